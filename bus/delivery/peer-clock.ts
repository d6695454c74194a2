/*
 * Tells how old a frame is, without wall clocks. Each frame names a time at or before which it left, by its sender's monotonic
 * clock. So its receiver knows that this clock *leads* its own by at least that time minus the time of arrival, and says so in
 * its own frames. With the lead that a frame reports, its time turns into one of the receiver's clock that is never too late.
 *
 * A lead gets out of date faster than `driftShare` allows while a clock is being slewed. If that may hide a delay, the receiver sets
 * the clock in its own frames forward, by the most that slewing explains. All leads that were measured before are then too low
 * again, and the sender, whatever its release, replaces its own with the next frame that it reads.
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

/** How fast two clocks can part while they are corrected. By default, chrony runs a clock up to a twelfth fast or slow. */
const slewShare = 1 / 5
/** After a shorter silence, the clocks are not doubted. Higher: slewing hides longer delays. Lower: more writes wait under load. */
const doubtedSilenceMsMin = 500
/** A frame is on time if its trip seems within this of the usual one. The costs are those of `doubtedSilenceMsMin`. */
const onTimeMsMax = 100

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
  /** How far slewing may have moved the clocks unnoticed, since `allowForSlewing`. */
  #doubtMs = 0
  /** How far the times in frames to the other thread are ahead of this clock. The fields above do not include it. */
  #skippedMs = 0

  /** For the other thread's next life, which may already have read frames. So their times must not go back. */
  next(): PeerClock {
    const next = new PeerClock()
    next.#skippedMs = this.#skippedMs
    return next
  }

  /** The time to put into a frame. */
  shownAt(nowMs: number): number {
    return nowMs + this.#skippedMs
  }

  /** What to report in a frame; -Infinity if nothing was heard yet. */
  leadAt(nowMs: number): number {
    return this.#knownLeadAt(nowMs) - this.#skippedMs
  }

  #knownLeadAt(nowMs: number): number {
    // The time of a frame whose messages have waited for credit is before `#heardMs`. Drift counts in that direction too.
    return this.#theirLeadMs - Math.abs(nowMs - this.#heardMs) * driftShare
  }

  /**
   * A frame has arrived.
   * @param reportedLeadMs -Infinity unless it is about this life of this thread
   * @param hasStoodStill tells whether this thread has just had a pause, in which the frame may have waited
   */
  heard(theirMs: number, reportedLeadMs: number, isAnswer: boolean, nowMs: number, hasStoodStill?: () => boolean): void {
    const knownMs = this.#knownLeadAt(nowMs)
    const ownLeadMs = reportedLeadMs - this.#skippedMs
    const silenceMs = knownMs === unknown ? 0 : nowMs - this.#heardMs
    // Both clocks cannot lead. One has stood still, as on a suspended machine, so only this frame counts.
    this.#theirLeadMs = knownMs + ownLeadMs > 0 ? theirMs - nowMs : Math.max(knownMs, theirMs - nowMs)
    this.#ownLeadMs = ownLeadMs
    this.#heardMs = nowMs
    if (ownLeadMs !== unknown && (isAnswer || this.#errorMs < this.#roundTripMs)) this.#roundTripMs = this.#errorMs
    if (ownLeadMs === unknown || silenceMs < doubtedSilenceMsMin) return
    // A frame that seems to be on time confirms the lead, unless it has waited just as long as the clocks have moved.
    const tripMs = nowMs - theirMs - ownLeadMs
    const isOnTime = tripMs >= -onTimeMsMax && tripMs <= this.#errorMs + onTimeMsMax
    if (!isOnTime || hasStoodStill?.() === true) this.#doubtMs += silenceMs * slewShare
  }

  /** Call before a new message is dated. If the clocks are in doubt, ages are too high from here on, until the sender has answered. */
  allowForSlewing(): void {
    this.#skippedMs += this.#doubtMs
    this.#ownLeadMs -= this.#doubtMs
    this.#theirLeadMs -= this.#doubtMs
    this.#doubtMs = 0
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
