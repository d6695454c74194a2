import { limits } from '../limits.ts'

/** Growth of the limit in each period, so that requests that are slow for another reason than load do not stay limited. */
const growth = 1.02

/**
 * Limits the requests in flight at a door while the cluster is overloaded, so that the excess is refused before any work is done
 * for it. The limit is the number of requests that were served in one period, so those that get in take about one period.
 * @see Little, A Proof for the Queuing Formula L = λW (1961)
 */
export class IntakeLimit {
  /** Infinity: there is no overload. */
  #limit = Number.POSITIVE_INFINITY
  #periodStartMs = 0
  #served = 0
  #isOverloaded = false
  #refusedMs = 0

  /** A request has succeeded. */
  served(): void {
    this.#served++
  }

  /** A request got in, and was then refused for overload. */
  overloaded(nowMs: number): void {
    this.#isOverloaded = true
    this.#refusedMs = nowMs
  }

  takes(inFlight: number, nowMs: number): boolean {
    if (nowMs - this.#periodStartMs >= limits.intakePeriodMs) this.#adjust(inFlight, nowMs)
    if (inFlight < this.#limit) return true
    this.#refusedMs = nowMs
    return false
  }

  #adjust(inFlight: number, nowMs: number): void {
    const servedInPeriod = (this.#served * limits.intakePeriodMs) / (nowMs - this.#periodStartMs)
    const least = this.#isOverloaded ? limits.intakeRequestsMin : this.#limit * growth
    const calmMs = nowMs - this.#refusedMs
    // A door that idles between bursts serves less than it could, and the refusals of each burst would keep its limit alive.
    const idlePeriods = inFlight < limits.intakeRequestsMin / 2 ? Math.floor(calmMs / limits.intakePeriodMs) : 0
    this.#limit = calmMs < limits.admissionAlertMs ? Math.max(least * 2 ** idlePeriods, servedInPeriod) : Number.POSITIVE_INFINITY
    this.#periodStartMs = nowMs
    this.#served = 0
    this.#isOverloaded = false
  }
}
