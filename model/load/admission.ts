import { limits } from '../limits.ts'

/**
 * Measures from outside how long the head of a queue has waited, so that messages need no timestamps. Probes pass through the
 * queue along with the messages. Everything ahead of the oldest probe still in the queue has waited at least as long as that
 * probe. The result never exceeds the true wait, and is short of it by at most the time between two probes.
 */
export class QueueWait {
  /** Ring buffer of the times at which the probes in the queue were added. */
  readonly #putAtMs: Float64Array
  #head = 0
  #probes = 0

  /** @param probesMax probes that may be in the queue at once; above it `wantsProbe` is false */
  constructor(probesMax: number) {
    this.#putAtMs = new Float64Array(probesMax)
  }

  get probes(): number {
    return this.#probes
  }

  /** Whether another probe may be added. */
  get wantsProbe(): boolean {
    return this.#probes < this.#putAtMs.length
  }

  /** A probe is added at the end of the queue. @param nowMs not less than before */
  put(nowMs: number): void {
    if (!this.wantsProbe) throw new RangeError(`${this.#probes} probes are already in the queue: check wantsProbe first`)
    this.#putAtMs[(this.#head + this.#probes) % this.#putAtMs.length] = nowMs
    this.#probes++
  }

  /**
   * The probe that was added at that time has left the queue. Earlier ones still missing were lost because the queue was full.
   */
  passed(putAtMs: number): void {
    while (this.#probes > 0 && this.#oldestMs <= putAtMs) {
      this.#head = (this.#head + 1) % this.#putAtMs.length
      this.#probes--
    }
  }

  /** Lower bound on the wait of the message that leaves the queue now; 0 if no probe is behind it. */
  waitedMs(nowMs: number): number {
    return this.#probes === 0 ? 0 : Math.max(0, nowMs - this.#oldestMs)
  }

  get #oldestMs(): number {
    return this.#putAtMs[this.#head] as number
  }
}

/** Thresholds for refusing requests because their queue is too long, in milliseconds. */
export interface AdmissionTerms {
  /** Target wait. Requests that waited less are always accepted. */
  readonly targetMs: number
  /** In a burst, requests may wait longer than the target for up to this long. */
  readonly burstMs: number
  /** Requests that waited this long are refused. */
  readonly waitMsMax: number
  /** A request that has more time left extends both limits to that time, up to this. */
  readonly patienceMsMax: number
  /** After a refusal, waits over the target are refused for this long without another burst allowance. */
  readonly alertMs: number
}

/** A request that has less than the burst's patience divided by this is refused without an alert. */
const patientFactor = 2

/** Thresholds for a host's own queues. */
export const admissionTerms: AdmissionTerms = Object.freeze({
  targetMs: limits.admissionTargetMs,
  burstMs: limits.admissionBurstMs,
  waitMsMax: limits.admissionWaitMsMax,
  patienceMsMax: limits.admissionPatienceMsMax,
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
  /** The longest patience of any request since then. */
  #patienceMs = 0
  #lastMs = Number.NEGATIVE_INFINITY
  #alertUntilMs = Number.NEGATIVE_INFINITY

  constructor(terms: AdmissionTerms) {
    this.#terms = terms
  }

  /**
   * Accepts or refuses a request that leaves the queue. A refusal extends the alert. It also starts one, unless the queue holds a
   * burst of much more patient requests, which can still be served in time.
   * @param waitedMs how long the request has waited
   * @param nowMs monotonic
   * @param leftMs time until the request's deadline
   */
  admit(waitedMs: number, nowMs: number, leftMs = 0): boolean {
    const { targetMs, burstMs, waitMsMax, patienceMsMax, alertMs } = this.#terms
    // No request arrived for this long, so there was no standing queue.
    if (nowMs - this.#lastMs > burstMs) this.#standingSinceMs = Number.POSITIVE_INFINITY
    this.#lastMs = nowMs
    if (waitedMs < targetMs) {
      this.#standingSinceMs = Number.POSITIVE_INFINITY
      return true
    }
    const patienceMs = Math.min(leftMs, patienceMsMax)
    this.#patienceMs = this.#standingSinceMs > nowMs ? patienceMs : Math.max(this.#patienceMs, patienceMs)
    this.#standingSinceMs = Math.min(this.#standingSinceMs, nowMs)
    if (this.refuseIfAlert(nowMs)) return false
    const standingMs = nowMs - this.#standingSinceMs
    if (waitedMs < Math.max(waitMsMax, patienceMs) && standingMs < Math.max(burstMs, patienceMs)) return true
    const areOthersPatient = patientFactor * patienceMs < this.#patienceMs && standingMs < this.#patienceMs
    if (!areOthersPatient) this.#alertUntilMs = nowMs + alertMs
    return false
  }

  /**
   * For a request that arrives, and would wait longer than the target.
   * @returns true if it is refused, which extends the alert
   */
  refuseIfAlert(nowMs: number): boolean {
    if (!this.isAlert(nowMs)) return false
    this.#alertUntilMs = nowMs + this.#terms.alertMs
    return true
  }

  /** Whether waits over the target are refused immediately. */
  isAlert(nowMs: number): boolean {
    return nowMs < this.#alertUntilMs
  }
}
