/** A message in flight, and the state of the window when it was sent. */
export interface Departure {
  readonly bytes: number
  readonly sentMs: number
  readonly windowBytes: number
  /** Bytes in flight, including this message. */
  readonly flightBytes: number
}

export const firstWindowBytes = 16 * 1024
const windowBytesMax = 8 * 1024 * 1024
const windowBytesMin = 256
/** How long messages may queue on the link. Higher tolerates more jitter, but delays gossip, which waits in the same queue. */
const queueMs = 50
/** The round trip of the empty link is the shortest one of this period and the previous one. */
const periodMs = 4_000
/** A longer round trip is always taken for a queue. */
const emptyTripMsMax = 750
const restMsMax = 2_000
/** A queue delays all of the recent replies, and a busy machine only some. More of them find a queue later. */
const recentTripsMax = 8
const recentMs = 1_000
/** A longer delay counts at once, since such a queue would soon make gossip time out. */
const pauseMsMax = 400
/** The round trip that urgent messages may cause. Lower: a burst of them needs more round trips. Higher: gossip times out. */
const urgentTripMs = 1_000
/** Limit on their growth in one round trip, since other senders may grow at the same time. */
const urgentFactorMax = 3

/**
 * How many bytes one sender may have in flight on a link that it shares with an unknown number of others. The window follows the
 * round trip: it grows while that is close to the empty link's, and shrinks in proportion as a queue builds up.
 * @see Wei, Jin, Low, Hegde: FAST TCP (2006). Windows below one message: Kumar et al., Swift (SIGCOMM 2020)
 */
export class LinkWindow {
  #bytes = firstWindowBytes
  #tripMs = 0
  /** What the link carries within `urgentTripMs` at least, by the latest reply. */
  #provenBytes = 0
  #period = Number.NEGATIVE_INFINITY
  #shortestMs = emptyTripMsMax
  #shortestBeforeMs = emptyTripMsMax
  #restsUntilMs = 0
  readonly #recent: { readonly tripMs: number; readonly wallMs: number }[] = []

  get bytes(): number {
    return this.#bytes
  }

  /** The window for messages that clients wait for. The other one grows too slowly over a distance to take a burst in time. */
  get urgentBytes(): number {
    return Math.max(firstWindowBytes, this.#bytes, Math.min(windowBytesMax, this.#provenBytes))
  }

  /** The latest round trip; 0 before the first. */
  get tripMs(): number {
    return this.#tripMs
  }

  /** A message that is larger than the window is followed by a rest, so that the window holds on average. */
  get restsUntilMs(): number {
    return this.#restsUntilMs
  }

  get #emptyTripMs(): number {
    return Math.min(this.#shortestMs, this.#shortestBeforeMs)
  }

  /**
   * The bytes that may be in flight now. A queue that never empties would pass for distance, and grow. So all senders hold back at
   * the start of each period. The wall clock lets them do that together, without messages.
   */
  allowedAt(wallMs: number): number {
    return wallMs % periodMs < 2 * (this.#emptyTripMs + queueMs) && this.#tripMs > 0 ? this.#bytes / 4 : this.#bytes
  }

  /** @param flightBytes including this message */
  sent(bytes: number, flightBytes: number, nowMs: number, wallMs: number): Departure {
    // Others may have taken the link while this sender was idle.
    if (Math.floor(wallMs / periodMs) > this.#period + 2) {
      this.#bytes = Math.min(this.#bytes, firstWindowBytes)
      this.#provenBytes = 0
    }
    const trips = bytes / this.allowedAt(wallMs)
    if (trips > 1) this.#restsUntilMs = nowMs + Math.min(restMsMax, trips * this.#tripMs)
    return { bytes, sentMs: nowMs, windowBytes: this.#bytes, flightBytes }
  }

  /**
   * @param tripMs time until the reply, without the time that the receiver took
   * @param busyMs how much of it may be due to busy threads, which a smaller window would not cure
   * @param mayGrow false if the message was probably sent in vain
   */
  acknowledged({ bytes, windowBytes, flightBytes }: Departure, tripMs: number, wallMs: number, busyMs = 0, mayGrow = true): void {
    this.#measure(Math.max(1, tripMs), wallMs)
    const targetMs = this.#emptyTripMs + queueMs + busyMs
    const factor = Math.min(2, targetMs / this.#tripMs)
    this.#provenBytes = flightBytes * Math.min(urgentFactorMax, urgentTripMs / this.#tripMs)
    // Only the part of a window that was used has been tested.
    if (factor >= 1) this.#bytes = Math.max(this.#bytes, mayGrow ? scaled(Math.min(flightBytes, windowBytes), factor) : 0)
    else {
      const lastingMs = Math.max(targetMs, Math.min(...this.#recent.map(each => each.tripMs)))
      this.#bytes += ((scaled(windowBytes, targetMs / lastingMs) - this.#bytes) * bytes) / flightBytes
    }
    this.#bytes = Math.min(this.#bytes, windowBytesMax)
  }

  /** A message timed out, or its receiver is overloaded. Messages that were sent together halve the window once. */
  missed({ windowBytes }: Departure): void {
    this.#bytes = Math.max(windowBytesMin, Math.min(this.#bytes, windowBytes / 2))
    this.#provenBytes = 0
  }

  #measure(tripMs: number, wallMs: number): void {
    const period = Math.floor(wallMs / periodMs)
    if (period !== this.#period) {
      this.#shortestBeforeMs = period === this.#period + 1 ? this.#shortestMs : emptyTripMsMax
      this.#shortestMs = emptyTripMsMax
      this.#period = period
    }
    this.#shortestMs = Math.min(this.#shortestMs, tripMs)
    this.#tripMs = tripMs
    if (tripMs > this.#emptyTripMs + pauseMsMax) this.#recent.length = 0
    this.#recent.push({ tripMs, wallMs })
    while (this.#recent.length > recentTripsMax || wallMs - this.#recent[0]!.wallMs >= recentMs) this.#recent.shift()
  }
}

/** Small windows gain more in proportion, so that senders converge to equal shares. None falls below the least window. */
function scaled(bytes: number, factor: number): number {
  return bytes * factor + Math.sqrt(bytes * windowBytesMin)
}
