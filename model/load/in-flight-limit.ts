import { limits } from '../limits.ts'

const { inFlightPeriodMs, inFlightRequestsMin } = limits
/** Requests may take this many times as long as they do with few in flight. */
const slowdownMax = 1.5
/** A request that takes this many times as long as the average waits for something other than its turn. */
const stuckFactor = 4
/** Busy hosts answer something within this time. */
const silentMs = 500
/** Growth of the limit per period of silence. Higher: requests pass a stopped host sooner. Lower: a short stall admits fewer. */
const silentGrowth = 4
/** Weight of one request in the running averages. */
const weight = 1 / 128
/** Higher: other requests wait longer behind large values. Lower: a burst of large values takes more round trips at first. */
const bytesPerPlace = 16 * 1024

/** As how many requests a value of this size counts against the limit. */
export function placesOf(bytes: number): number {
  return 1 + Math.floor(bytes / bytesPerPlace)
}

/**
 * How many requests a door lets into the cluster at once: as many as are answered in one period. More would only wait at the
 * owners, after work was spent on them. The limit follows the answers, so it falls whichever host or disk is the one that is full.
 * Requests that are slow even with few in flight, such as those for a distant datacenter, get a longer period.
 *
 * This is Little's law: requests in flight = throughput × time in flight. At the end of each period, the limit is set to the
 * measured throughput times the period, so that a request takes about one period:
 *
 *     period = max(inFlightPeriodMs, slowdownMax × the usual time with few requests in flight)
 *     limit  = max(inFlightRequestsMin, answers / elapsed time × period)
 *
 * If the limit is reached and requests take less than a period, each place is used more than once in it, so the limit grows. If
 * they take longer, it shrinks.
 * @see Little, A Proof for the Queuing Formula L = λW (1961); Cardwell et al., BBR (ACM Queue, 2016)
 */
export class InFlightLimit {
  limit: number = inFlightRequestsMin
  #periodStartMs = 0
  #answers = 0
  #answeredMs = 0
  #usualMs = 0
  /** The usual time of requests that began with few in flight. */
  #uncrowdedMs = 0

  /** Older requests should not count as in flight. Those that wait for a frozen host would otherwise keep all others out. */
  get stuckMs(): number {
    return Math.max(inFlightPeriodMs, stuckFactor * this.#usualMs)
  }

  /**
   * The limit that applies now. If nothing at all is answered, the requests in flight wait for a host that has stopped, and those
   * behind them may not need it. No answer updates the limit then. So after `silentMs` it grows exponentially, by `silentGrowth`
   * in each `inFlightPeriodMs`, until a request gets through to a host that answers. That answer ends the growth, and the
   * measured limit applies again. Silence counts only while a request waits, so an idle door does not raise its limit.
   * @param waitingSinceMs when the oldest waiting request arrived
   */
  limitAt(nowMs: number, waitingSinceMs: number): number {
    const overMs = nowMs - Math.max(this.#answeredMs, waitingSinceMs) - silentMs
    return overMs <= 0 ? this.limit : this.limit * silentGrowth ** (overMs / inFlightPeriodMs)
  }

  /** @param ahead number of requests that were in flight when this one began @param places see `placesOf` */
  answered(tookMs: number, ahead: number, nowMs: number, places = 1): void {
    const share = weight * places
    this.#answers += places
    this.#answeredMs = nowMs
    this.#usualMs += (tookMs - this.#usualMs) * share
    if (ahead < inFlightRequestsMin && this.limit === inFlightRequestsMin)
      this.#uncrowdedMs += (tookMs - this.#uncrowdedMs) * share
    this.#uncrowdedMs = Math.min(this.#uncrowdedMs, this.#usualMs)
    const periodMs = Math.max(inFlightPeriodMs, slowdownMax * this.#uncrowdedMs)
    const passedMs = nowMs - this.#periodStartMs
    if (passedMs < periodMs) return
    this.limit = Math.max(inFlightRequestsMin, (this.#answers * periodMs) / passedMs)
    this.#periodStartMs = nowMs
    this.#answers = 0
  }
}
