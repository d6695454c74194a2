import { limits } from './limits.ts'

/** Thresholds for refusing requests because their queue is too long, in milliseconds. */
export interface AdmissionTerms {
  /** Target wait. Requests that waited less are always accepted. */
  readonly targetMs: number
  /** In a burst, requests may wait longer than the target for up to this long. */
  readonly burstMs: number
  /** Requests that waited this long are always refused. */
  readonly waitMsMax: number
  /** After a refusal, waits over the target are refused for this long without another burst allowance. */
  readonly alertMs: number
}

/** Thresholds for a host's own queues. */
export const admissionTerms: AdmissionTerms = Object.freeze({
  targetMs: limits.admissionTargetMs,
  burstMs: limits.admissionBurstMs,
  waitMsMax: limits.admissionWaitMsMax,
  alertMs: limits.admissionAlertMs
})

/**
 * Decides whether to accept a request, by how long it has waited. A queue that empties now and then is a burst and is served. A
 * queue in which every request has waited longer than the target for a while is a standing queue, which only adds delay. Then
 * requests over the target are refused, which is cheap, until the queue is shorter. So the server is never idle, and accepted
 * requests have waited no longer than the target. Refusals arrive about as quickly.
 * @see Nichols, Jacobson: Controlling Queue Delay (ACM Queue, 2012); Maurer: Fail at Scale (ACM Queue, 2015)
 */
export class Admission {
  readonly #terms: AdmissionTerms
  /** Time since which every request has waited longer than the target; Infinity if the last one did not. */
  #standingSinceMs = Number.POSITIVE_INFINITY
  #lastMs = Number.NEGATIVE_INFINITY
  #alertUntilMs = Number.NEGATIVE_INFINITY

  constructor(terms: AdmissionTerms) {
    this.#terms = terms
  }

  /**
   * @param waitedMs how long the request has waited
   * @param nowMs monotonic
   */
  takes(waitedMs: number, nowMs: number): boolean {
    const { targetMs, burstMs, waitMsMax, alertMs } = this.#terms
    // No request arrived for this long, so there was no standing queue.
    if (nowMs - this.#lastMs > burstMs) this.#standingSinceMs = Number.POSITIVE_INFINITY
    this.#lastMs = nowMs
    if (waitedMs < targetMs) {
      this.#standingSinceMs = Number.POSITIVE_INFINITY
      return true
    }
    if (this.#standingSinceMs > nowMs) this.#standingSinceMs = nowMs
    const isBurst = waitedMs < waitMsMax && nowMs >= this.#alertUntilMs && nowMs - this.#standingSinceMs < burstMs
    if (!isBurst) this.#alertUntilMs = nowMs + alertMs
    return isBurst
  }

  /** Whether waits over the target are refused immediately. */
  isAlert(nowMs: number): boolean {
    return nowMs < this.#alertUntilMs
  }
}
