import { ReplyTimes } from '../../actors/coordinator/reply-times.ts'

/** A host counts as slow after this share of the request's timeout at the latest. */
const shareMax = 0.25
/** A host normally counts as slow after this many times the usual response time, within the bounds below. */
const slowFactor = 4
const slowMsMin = 500
const slowMsMax = 2_000
const usualMsAtFirst = 25
/** Minimum wait before a write checks whether its host is still up. The wait is normally `slowFactor` times the usual time. */
const hostCheckMsMin = 100

/**
 * Decides after how long a host counts as slow. That depends on how fast hosts usually answer: if all of them are slow, asking
 * more of them would only add to their load.
 */
export class HedgeDelay {
  readonly #times = new ReplyTimes(usualMsAtFirst)

  /** Records the response time of a coordinator. */
  answered(tookMs: number): void {
    this.#times.record(tookMs)
  }

  /** Time after which a write checks whether its host is still up, in milliseconds. */
  get lookMs(): number {
    return Math.max(slowFactor * this.#times.usualMs, hostCheckMsMin)
  }

  /** @param waits how many hosts the request has already found slow; each wait is twice as long as the last */
  msFor(timeoutMs: number, waits: number): number {
    const usualMs = Math.min(Math.max(slowFactor * this.#times.usualMs, slowMsMin), slowMsMax)
    return Math.min(timeoutMs * shareMax, usualMs * 2 ** waits)
  }
}
