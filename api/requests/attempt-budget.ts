import { RetryBudget } from '../../model/load/retry-budget.ts'
import type { CoordinatorHandle } from './routes.ts'

/** Extra attempts that can be saved up, that one success earns, and that a second earns even if nothing succeeds. */
const savedMax = 100
const perSuccess = 0.1
const perSecond = 10

/** When a coordinator last answered, and when the newest request that it has answered was sent. */
interface Progress {
  heardMs: number
  reachedMs: number
}

/**
 * Limits the attempts that add to the load of busy hosts to a share of the successes. Passing by a host that has stopped is free.
 * @see docs/decisions/0056-bursts.md
 */
export class AttemptBudget {
  readonly #progress = new WeakMap<CoordinatorHandle, Progress>()
  /** The latest `reachedMs` of any coordinator. */
  #reachedMs = Number.NEGATIVE_INFINITY
  readonly #budget = new RetryBudget(perSuccess, savedMax)
  #earnedMs = Number.NEGATIVE_INFINITY

  succeeded(): void {
    this.#budget.succeeded()
  }

  /** @returns false if the budget is used up */
  spend(nowMs: number): boolean {
    this.#budget.earn(((nowMs - this.#earnedMs) / 1_000) * perSecond)
    this.#earnedMs = nowMs
    return this.#budget.take()
  }

  /** A request that was sent at `sentMs` was served. @param coordinator undefined if it is not known by which */
  heard(coordinator: CoordinatorHandle | undefined, sentMs: number, nowMs: number): void {
    if (sentMs > this.#reachedMs) this.#reachedMs = sentMs
    if (coordinator === undefined) return
    const progress = this.#progress.get(coordinator)
    if (progress === undefined) return void this.#progress.set(coordinator, { heardMs: nowMs, reachedMs: sentMs })
    progress.heardMs = nowMs
    if (sentMs > progress.reachedMs) progress.reachedMs = sentMs
  }

  /**
   * Whether the coordinator is still working towards a request: it has answered in the second half of the wait, but nothing that
   * was sent in that half. Otherwise it has stopped, or the request is lost.
   */
  isBusy(coordinator: CoordinatorHandle, sentMs: number, nowMs: number): boolean {
    const progress = this.#progress.get(coordinator)
    const halfwayMs = (sentMs + nowMs) / 2
    return progress !== undefined && progress.heardMs >= halfwayMs && progress.reachedMs < halfwayMs
  }

  /** Whether a slow get may go to one more host. That is free if some host keeps up, and none of the awaited ones is merely busy. */
  allowsHedge(awaited: readonly CoordinatorHandle[], sentMs: number, nowMs: number): boolean {
    return (this.#reachedMs >= sentMs && !awaited.some(each => this.isBusy(each, sentMs, nowMs))) || this.spend(nowMs)
  }
}
