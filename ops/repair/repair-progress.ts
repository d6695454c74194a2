import type { WorkShown } from './work.ts'

type Item = WorkShown['hosts'][number]['items'][number]

/** Progress or result of a repair. */
export interface RepairFigures {
  /** Pieces of work that were started. Work for a host that is down is left out. */
  readonly pieces: number
  /** How many of `pieces` are complete. */
  readonly through: number
  /** Records that exchanges merged. */
  readonly repaired: number
  /** Hints that reached their targets. */
  readonly delivered: number
  /** Records that could not be merged. */
  readonly failed: number
  readonly bytes: number
  /** Hosts that do not answer. */
  readonly away: readonly string[]
}

interface Begun {
  readonly item: Item
  /** The requested run is complete when the run counter reaches this. */
  readonly runsWanted: number
}

/** Follows the work that `repair` started, from the later reports of the hosts. */
export class RepairProgress {
  readonly #begun = new Map<string, Begun>()

  constructor(start: WorkShown) {
    for (const { host, items } of start.hosts) {
      for (const item of items) {
        if (!item.ready) continue
        // Work that was already running is run once more afterwards.
        this.#begun.set(`${host} ${item.job}`, { item, runsWanted: item.runs + (item.state === 'running' ? 2 : 1) })
      }
    }
  }

  figures(now: WorkShown): RepairFigures {
    const figures = { pieces: 0, through: 0, repaired: 0, delivered: 0, failed: 0, bytes: 0 }
    for (const { host, reached, items } of now.hosts) {
      if (!reached) continue
      for (const item of items) {
        const begun = this.#begun.get(`${host} ${item.job}`)
        if (begun === undefined || !item.ready) continue
        // A restarted host counts from 0, and has forgotten the request.
        const hasRestarted = item.runs < begun.item.runs
        figures.pieces++
        if (item.runs >= (hasRestarted ? 1 : begun.runsWanted)) figures.through++
        const gained = (name: string) => (item.totals[name] ?? 0) - (hasRestarted ? 0 : (begun.item.totals[name] ?? 0))
        figures.repaired += gained('repaired')
        figures.delivered += gained('delivered')
        figures.failed += gained('failed')
        figures.bytes += gained('bytes')
      }
    }
    return { ...figures, away: now.hosts.filter(({ reached }) => !reached).map(({ host }) => host) }
  }
}
