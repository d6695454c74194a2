import { StoreError } from '../../api/requests/errors.ts'
import type { ProgramWorld } from '../programs/program-world.ts'
import { promised } from './slow-scenario.ts'

/** Time that a cluster has to notice a slow host. */
export const graceMs = 5_000
/** Time within which a job has to run, and a change has to reach its group. It outlasts a lease. */
export const arrivalMsMax = 20_000

/** Checks that calls succeed and work arrives, except in the times that the run has excused. */
export class ProgressWatch {
  calls = 0
  /** Calls that failed in an excused time. */
  excused = 0
  /** Number of calls that failed without an excuse, by kind. */
  readonly failed = new Map<string, number>()
  readonly #world: ProgramWorld
  /** Since when each piece of work is due. */
  readonly #expected = new Map<string, number>()
  readonly #arrived = new Set<string>()
  #excusedUntilMs = 0
  #quorumSinceMs = 0

  constructor(world: ProgramWorld) {
    this.#world = world
  }

  /** A fault begins. @param outageMs how long it leaves no healthy quorum */
  excuse(outageMs = 0): void {
    this.#excusedUntilMs = this.#world.nowMs + outageMs + graceMs
    if (outageMs > 0) this.#quorumSinceMs = this.#excusedUntilMs
  }

  hadQuorumSince(ms: number): boolean {
    return ms >= this.#quorumSinceMs
  }

  async call(kind: string, call: () => Promise<unknown>): Promise<void> {
    const beganMs = this.#world.nowMs
    this.calls++
    try {
      await call()
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      if (beganMs < this.#excusedUntilMs) this.excused++
      else this.fail(kind, `begun at ${(beganMs / 1000).toFixed(3)} s, it failed with ${error.code}: ${error.message}`)
    }
  }

  /** Reports the first failure of each kind, and counts all. */
  fail(kind: string, text: string): void {
    const before = this.failed.get(kind) ?? 0
    this.failed.set(kind, before + 1)
    if (before === 0) this.#world.report(promised.progress, undefined, `${kind}: ${text}`)
  }

  /** The work may have arrived before its write was acknowledged. */
  expect(work: string): void {
    if (!this.#arrived.has(work)) this.#expected.set(work, this.#world.nowMs)
  }

  arrived(work: string): void {
    this.#arrived.add(work)
    this.#expected.delete(work)
  }

  /** Reports the work that is overdue. @returns whether nothing is awaited any more */
  checkArrivals(): boolean {
    for (const [work, sinceMs] of this.#expected) {
      if (this.#world.nowMs - Math.max(sinceMs, this.#excusedUntilMs) < arrivalMsMax) continue
      this.fail('arrival', `${work} has been due since ${(sinceMs / 1000).toFixed(3)} s`)
      this.#expected.delete(work)
    }
    return this.#expected.size === 0
  }
}
