import type { WorkItem } from '../../actors/repair/work/work-protocol.ts'

/** How long a repair waits for work that cannot run or keeps failing. A host can restart within this time. */
export const repairPatienceMs = 60_000

/**
 * - `blocked`: its host does not answer, or does not reach the other one
 * - `failed`: some records cannot be merged
 */
type PieceState = 'open' | 'complete' | 'blocked' | 'failed'

/** One exchange or handoff of a repair, followed until a run that began after its first report has left nothing to do. */
export class RepairPiece {
  readonly host: string
  /** The latest report. */
  item: WorkItem
  state: PieceState = 'open'
  /** What it has done since the first report, across restarts of its host. */
  readonly gained = { repaired: 0, hints: 0, failed: 0, abandoned: 0, bytes: 0 }
  /** Records that failed in the latest run that had any. */
  failed = 0
  #runWanted: number
  #readyMs = Number.NEGATIVE_INFINITY
  #failingSinceMs = Number.POSITIVE_INFINITY

  constructor(host: string, item: WorkItem) {
    this.host = host
    this.item = item
    // Work that was already running is run once more afterwards.
    this.#runWanted = item.runs + (item.state === 'running' ? 2 : 1)
  }

  /** Whether it could run at any time. If not, the repair does not wait for it. */
  get hasBegun(): boolean {
    return this.state === 'complete' || this.#readyMs > Number.NEGATIVE_INFINITY
  }

  /** @param item undefined if its host did not report */
  follow(item: WorkItem | undefined, nowMs: number): void {
    if (this.state === 'complete') return
    if (item !== undefined) this.#count(item, nowMs)
    if (item?.ready) this.#readyMs = nowMs
    else this.#failingSinceMs = Number.POSITIVE_INFINITY
    if (item !== undefined && lastCompleteRunOf(item) >= this.#runWanted) this.state = 'complete'
    else if (nowMs - this.#readyMs >= repairPatienceMs) this.state = 'blocked'
    else this.state = this.gained.abandoned > 0 || nowMs - this.#failingSinceMs >= repairPatienceMs ? 'failed' : 'open'
    // The runs so far were incomplete, even if a partial run of 0.4.0 clears `unfinished` later.
    this.#runWanted = Math.max(this.#runWanted, this.item.runs + 1)
  }

  #count(item: WorkItem, nowMs: number): void {
    const { runs, totals } = this.item
    const names = Object.keys(this.gained) as (keyof RepairPiece['gained'])[]
    // A restarted host counts from 0, and runs all its work without being asked.
    const hasRestarted = item.runs < runs || names.some(name => (item.totals[name] ?? 0) < (totals[name] ?? 0))
    if (hasRestarted) this.#runWanted = 1
    const added = (name: string): number => (item.totals[name] ?? 0) - (hasRestarted ? 0 : (totals[name] ?? 0))
    for (const name of names) this.gained[name] += added(name)
    this.failed = added('failed') || this.failed
    this.item = item
    // Handoffs, and exchanges up to 0.4.0, abandon nothing: they fail in run after run.
    if (item.runs === runs || item.comparison !== undefined) return
    this.#failingSinceMs = added('failed') > added('hints') ? Math.min(this.#failingSinceMs, nowMs) : Number.POSITIVE_INFINITY
  }
}

/** Hosts up to 0.4.0 tell only between runs how the last one ended. An exchange that did not reach its peer seems finished there. */
export function lastCompleteRunOf({ last_complete_run: last, kind, state, ready, runs, unfinished, figures }: WorkItem): number {
  const hasMissedPeer = kind === 'exchange' && figures['trees'] === 0 && figures['bytes'] === 0
  return last ?? (state === 'waiting' && ready && unfinished !== true && !hasMissedPeer ? runs : 0)
}
