import { counted, listed } from '../../api/wording.ts'
import { type ComparisonProgress, comparisonProgress } from './comparison-progress.ts'
import { RepairPiece } from './repair-piece.ts'
import type { WorkShown } from './work.ts'

/** Progress or result of a repair. */
export interface RepairFigures {
  /** Pieces of work that were started. Work for a host that has been down all along is left out. */
  readonly pieces: number
  /** How many of `pieces` are complete. */
  readonly through: number
  /** Records that exchanges merged. */
  readonly repaired: number
  /** Hints that reached their targets. */
  readonly delivered: number
  /** Records that could not be merged, even in later runs. */
  readonly failed: number
  readonly bytes: number
  /** Hosts that do not answer. */
  readonly away: readonly string[]
  /** Of the comparisons that still run. */
  readonly comparison?: ComparisonProgress
}

/** Follows the work that `repair` started, from the later reports of the hosts. They retry by themselves until it is complete. */
export class RepairProgress {
  readonly #pieces = new Map<string, RepairPiece>()
  #away: readonly string[] = []

  constructor(start: WorkShown, nowMs: number) {
    this.follow(start, nowMs)
  }

  /** Takes a report that was requested after the previous one had arrived. */
  follow({ hosts }: WorkShown, nowMs: number): void {
    this.#away = hosts.filter(({ reached }) => !reached).map(({ host }) => host)
    // A host that is starting lists no work until it knows the ring.
    const silent = new Set(hosts.filter(({ items }) => items.length === 0).map(({ host }) => host))
    const reports = new Map(
      hosts.flatMap(({ host, items }) => items.map(item => [[host, item.job].join(), { host, item }] as const))
    )
    for (const [name, { host, item }] of reports) {
      const isRepair = item.kind === 'exchange' || item.kind === 'handoff'
      if (isRepair && !this.#pieces.has(name)) this.#pieces.set(name, new RepairPiece(host, item))
    }
    for (const [name, piece] of this.#pieces) {
      if (reports.has(name) || silent.has(piece.host)) piece.follow(reports.get(name)?.item, nowMs)
      // The ring no longer needs this work.
      else if (piece.state !== 'complete') this.#pieces.delete(name)
    }
  }

  /** Whether nothing is left to wait for. The repair is then complete, unless it has a `failure`. */
  get hasEnded(): boolean {
    return this.#that('open').length === 0
  }

  /** Why the repair cannot complete. */
  get failure(): string | undefined {
    const failed = this.#that('failed')
    if (failed.length > 0) {
      const hosts = new Set(failed.flatMap(({ host, item }) => [host, item.subject]))
      return `${counted(this.figures.failed, 'record')} could not be repaired: see the logs of ${listed([...hosts])} for the reason`
    }
    if (this.#away.length > 0) return `some hosts did not answer: ${this.#away.join(', ')}`
    const apart = new Set(this.#that('blocked').map(({ host, item }) => `${host} cannot reach ${item.subject}`))
    return apart.size === 0 ? undefined : `${listed([...apart])}: run carillon doctor`
  }

  get figures(): RepairFigures {
    const begun = [...this.#pieces.values()].filter(({ hasBegun }) => hasBegun)
    const sum = (name: keyof RepairPiece['gained']): number => begun.reduce((total, { gained }) => total + gained[name], 0)
    const comparison = comparisonProgress(this.#that('open').map(({ item }) => item))
    return {
      pieces: begun.length,
      through: this.#that('complete').length,
      repaired: sum('repaired'),
      delivered: sum('hints'),
      failed: this.#that('failed').reduce((total, { failed }) => total + Math.max(1, failed), 0),
      bytes: sum('bytes'),
      away: this.#away,
      ...(comparison && { comparison })
    }
  }

  #that(state: RepairPiece['state']): RepairPiece[] {
    return [...this.#pieces.values()].filter(piece => piece.state === state)
  }
}
