import { readdirSync } from 'node:fs'
import { cpus } from 'node:os'
import { median } from '../bench/peers/figures.ts'
import { diskBytes, memoryMb } from '../bench/targets/processes.ts'
import type { ChaosHost } from './chaos-host.ts'
import type { Report } from './report.ts'

const sampleMs = 20_000
/** Caches, trees and the compiler need this long to fill up. Shorter runs show no trend. */
const warmUpMs = 15 * 60_000
/** The rest of a run is divided into parts, whose medians show a trend. */
const parts = 6
/** Maximum ratio of the last part's median to the first part's. */
const growthMax = 1.25

/** `memory_mb` includes a varying amount of V8 garbage; `heap_mb` is what remains after garbage collection. */
const needKinds = ['memory_mb', 'heap_mb', 'descriptors', 'disk_mb'] as const
type NeedKind = (typeof needKinds)[number]
type Needs = Readonly<Record<NeedKind, number>>

/** Watches the resource use of hosts while clients and faults keep them busy. In a long run, nothing may grow. */
export class HostNeeds {
  readonly #startMs = performance.now()
  readonly #cpuAtStart = cpuTimes()
  readonly #samples: { readonly atMs: number; readonly needs: Needs }[] = []
  readonly #timer: NodeJS.Timeout

  constructor(hosts: readonly ChaosHost[]) {
    this.#timer = setInterval(() => {
      const atMs = performance.now() - this.#startMs
      for (const host of hosts)
        void needsOf(host).then(needs => {
          if (needs !== undefined) this.#samples.push({ atMs, needs })
        })
    }, sampleMs)
  }

  stop(report: Report): void {
    clearInterval(this.#timer)
    const now = cpuTimes()
    const [busy, all] = [now.busy - this.#cpuAtStart.busy, now.all - this.#cpuAtStart.all]
    report.figure('load of the machine', { busy_percent: Math.round((busy / all) * 100) })
    const spanMs = performance.now() - this.#startMs
    if (spanMs < 2 * warmUpMs) return
    const partMs = (spanMs - warmUpMs) / parts
    for (const kind of needKinds) {
      const medians = Array.from({ length: parts }, (_, part) => {
        const fromMs = warmUpMs + part * partMs
        const samples = this.#samples.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + partMs)
        return Math.round(median(samples.map(({ needs }) => needs[kind])))
      })
      report.figure(`${kind} of a host`, {
        medians,
        most: Math.max(...this.#samples.map(({ needs }) => Math.round(needs[kind])))
      })
      const [from, to] = [medians[0]!, medians.at(-1)!]
      if (to > from * growthMax) report.violate(`${kind} of a host grew from ${from} to ${to}`)
    }
  }
}

/** @returns undefined while the host does not answer */
async function needsOf(host: ChaosHost): Promise<Needs | undefined> {
  const pids = [host.pid, host.natsPid()].filter(pid => pid !== undefined)
  try {
    const memory = memoryMb(pids, 'Pss_Anon')
    if (pids.length < 2 || memory === undefined) return undefined
    const descriptors = pids.reduce((sum, pid) => sum + readdirSync(`/proc/${pid}/fd`).length, 0)
    const disk = diskBytes(host.place.data)
    const heap = (await host.metrics())('heap_bytes')
    return { memory_mb: memory, heap_mb: heap / 2 ** 20, descriptors, disk_mb: disk / 2 ** 20 }
  } catch {
    // One of the host's processes has just exited, or a file was removed.
    return undefined
  }
}

function cpuTimes(): { readonly busy: number; readonly all: number } {
  let [idle, all] = [0, 0]
  for (const { times } of cpus()) {
    idle += times.idle
    all += times.user + times.nice + times.sys + times.irq + times.idle
  }
  return { busy: all - idle, all }
}
