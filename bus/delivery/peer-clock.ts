/*
 * Tells how old a frame is, without wall clocks. Each frame names a time at or before which it left, by its sender's monotonic
 * clock. So its receiver knows that this clock *leads* its own by at least that time minus the time of arrival, and says so in
 * its own frames. With the lead that a frame reports, its time turns into one of the receiver's clock that is never too late.
 * @see docs/decisions/0003-deadlines-travel-as-time-left.md
 */
import { driftShare } from '../../model/membership/clock-offset.ts'

/**
 * The share of its budget that a message may lose to inexact times. Higher: a write has less of its timeout. Lower: more writes wait
 * for a round trip first, and more frames are split.
 */
export const inexactShare = 1 / 16

/** Until a round trip has been measured, a greater error is put down to drift or a pause. */
const roundTripMsAssumed = 250

const unknown = Number.NEGATIVE_INFINITY

/** What a thread knows of the clock of one life of another. */
export class PeerClock {
  /** The least by which the other clock led this one at `#heardMs`. */
  #theirLeadMs = unknown
  /** The least by which this clock leads the other, as the last frame has reported it. */
  #ownLeadMs = unknown
  #heardMs = 0
  /** The error that asking again would leave: the least since the last answer. */
  #roundTripMs = roundTripMsAssumed
  /** Whether messages wait for the other side's answer. */
  isAwaited = false

  /** What to report in a frame; -Infinity if nothing was heard yet. */
  leadAt(nowMs: number): number {
    // The time of a frame whose messages have waited for credit is before `#heardMs`. Drift counts in that direction too.
    return this.#theirLeadMs - Math.abs(nowMs - this.#heardMs) * driftShare
  }

  /** A frame has arrived. @param ownLeadMs -Infinity unless it is about this life of this thread */
  heard(theirMs: number, ownLeadMs: number, isAnswer: boolean, nowMs: number): void {
    const knownMs = this.leadAt(nowMs)
    // Both clocks cannot lead. One has stood still, as on a suspended machine, so only this frame counts.
    this.#theirLeadMs = knownMs + ownLeadMs > 0 ? theirMs - nowMs : Math.max(knownMs, theirMs - nowMs)
    this.#ownLeadMs = ownLeadMs
    this.#heardMs = nowMs
    if (ownLeadMs !== unknown && (isAnswer || this.#errorMs < this.#roundTripMs)) this.#roundTripMs = this.#errorMs
  }

  get #errorMs(): number {
    return Math.max(0, -(this.#theirLeadMs + this.#ownLeadMs))
  }

  /**
   * How long ago, at most, the other clock showed `theirMs` when the last frame arrived.
   * @returns undefined if it takes a round trip to know that well enough for this budget
   */
  ageOf(theirMs: number, budgetMs: number): number | undefined {
    const isExact = this.#errorMs <= this.#roundTripMs + budgetMs * inexactShare
    return isExact ? Math.max(0, this.#heardMs - theirMs - this.#ownLeadMs) : undefined
  }
}
