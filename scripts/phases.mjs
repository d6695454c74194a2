import { cpus } from 'node:os'

/** Measures the phases of a long run: how long each takes, and how much of the machine's CPU is busy and idle meanwhile. */
export class Phases {
  #rows = []
  #start = reading()

  /** @returns the result of `work` */
  async run(name, work) {
    const start = reading()
    try {
      return await work()
    } finally {
      // Such as a phase without any file.
      const isEmpty = performance.now() - start.atMs < 100
      if (!isEmpty) this.#rows.push(rowSince(start, name))
    }
  }

  toString() {
    return ['    time  busy CPU  idle CPU  phase', ...this.#rows, rowSince(this.#start, 'total')].join('\n')
  }
}

function reading() {
  const cores = cpus()
  const busyMs = cores.reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0)
  return { atMs: performance.now(), busyMs, busyMsPerCore: busyMs / Math.max(1, cores.length) }
}

function rowSince(start, name) {
  const end = reading()
  const ms = end.atMs - start.atMs
  const idle = Math.max(0, 1 - (end.busyMsPerCore - start.busyMsPerCore) / ms)
  const cell = figure => figure.toFixed(0).padStart(6)
  return `${cell(ms / 1000)} s  ${cell((end.busyMs - start.busyMs) / 1000)} s  ${cell(idle * 100)} %  ${name}`
}
