/**
 * Offset of another host's wall clock from this host's, measured by one request and its reply. The other clock was read at some
 * point between the two, so the round trip bounds the error.
 * @see Cristian: Probabilistic clock synchronization (Distributed Computing, 1989)
 */
export interface ClockOffset {
  /** Milliseconds by which the other clock is ahead; negative if it is behind. */
  readonly offsetMs: number
  /** Maximum error of `offsetMs`. */
  readonly errorMs: number
}

/** A clock offset with the time of its measurement. */
export interface ClockReading extends ClockOffset {
  /** Monotonic. */
  readonly atMs: number
}

/**
 * Clocks that differ by more than this are reported. Higher: some last-write-wins buckets keep the older of two writes without
 * any warning to the operator. Lower: hosts that synchronize by NTP over a slow network are reported as well.
 */
export const clockOffsetMsMax = 500

/**
 * Two clocks that are never set drift apart by less than this: 500 ppm, the fastest rate at which the kernel corrects a clock.
 */
export const driftShare = 0.0005
/** Resolution: clocks are read in whole milliseconds. */
const grainMs = 1

/**
 * @param theirMs the other wall clock, as reported in the reply
 * @param wallMs this host's wall clock when the reply arrived
 * @param tookMs duration of the round trip
 */
export function clockReading(theirMs: number, wallMs: number, tookMs: number, atMs: number): ClockReading {
  return { offsetMs: theirMs - wallMs + tookMs / 2, errorMs: tookMs / 2 + grainMs, atMs }
}

/**
 * The more exact of two readings of one clock. If they contradict each other, a clock was set in between, and the later one
 * counts.
 */
export function betterReading(known: ClockReading | undefined, later: ClockReading): ClockReading {
  if (known === undefined) return later
  const errorMs = known.errorMs + (later.atMs - known.atMs) * driftShare
  const isSet = Math.abs(later.offsetMs - known.offsetMs) > errorMs + later.errorMs
  return isSet || later.errorMs <= errorMs ? later : known
}

/**
 * How far each clock is from the median of the others. If the number of others is even, anything between the two middle ones
 * counts as the median. So one wrong clock of three is found; if two clocks differ, both are reported.
 * @param offsets of all clocks, relative to any one of them
 * @returns in the same order; empty if there is only one clock
 */
export function offsetsFromOthers(offsets: readonly ClockOffset[]): readonly ClockOffset[] {
  const count = offsets.length
  if (count < 2) return []
  const order = [...offsets.keys()].sort((a, b) => offsets[a]!.offsetMs - offsets[b]!.offsetMs)
  const apart: ClockOffset[] = []
  for (const [place, index] of order.entries()) {
    const other = (at: number): ClockOffset => offsets[order[at < place ? at : at + 1]!]!
    const own = offsets[index]!
    const low = other((count - 2) >> 1)
    const high = other((count - 1) >> 1)
    const middle = own.offsetMs < low.offsetMs ? low : own.offsetMs > high.offsetMs ? high : own
    const errorMs = own.errorMs + (middle === own ? Math.max(low.errorMs, high.errorMs) : middle.errorMs)
    apart[index] = { offsetMs: own.offsetMs - middle.offsetMs, errorMs }
  }
  return apart
}

/** Whether a clock is certainly too far from the others, even allowing for the error. */
export function isClockApart({ offsetMs, errorMs }: ClockOffset): boolean {
  return Math.abs(offsetMs) - errorMs > clockOffsetMsMax
}

/** A wall clock that gains more than this between two readings has jumped. */
const jumpMsMin = 2_000
/** How long a wall clock must keep a new setting before `SteadyClock` follows it. */
export const jumpHeldMs = 3_600_000

/** Follows a wall clock, except that it ignores a jump until that has held for `jumpHeldMs`. */
export class SteadyClock {
  /** Wall time minus monotonic time. */
  #offsetMs: number | undefined
  #jump: { readonly offsetMs: number; readonly atMs: number } | undefined

  /** Like `read`, but it does not note a jump, and so never accepts one. */
  timeAt(wallMs: number, nowMs: number): number {
    const steadyMs = this.#offsetMs === undefined ? wallMs : nowMs + this.#offsetMs
    return Math.abs(wallMs - steadyMs) < jumpMsMin ? wallMs : steadyMs
  }

  /** @param nowMs monotonic time */
  read(wallMs: number, nowMs: number): number {
    const offsetMs = wallMs - nowMs
    const isNear = (otherMs: number): boolean => Math.abs(offsetMs - otherMs) < jumpMsMin
    if (isNear((this.#offsetMs ??= offsetMs))) this.#jump = undefined
    else if (this.#jump === undefined || !isNear(this.#jump.offsetMs)) this.#jump = { offsetMs, atMs: nowMs }
    if (this.#jump === undefined || nowMs - this.#jump.atMs >= jumpHeldMs) this.#offsetMs = offsetMs
    return nowMs + this.#offsetMs
  }
}

/** What a host's wall clock and its `SteadyClock` show, in milliseconds since 1970. */
export interface HostTime {
  readonly wallMs: number
  readonly steadyMs: number
}

/** The latest time that the wall clocks of all hosts have reached, and at least one of them without a jump. */
export function agreedTimeOf(times: readonly HostTime[]): number {
  return Math.min(...times.map(({ wallMs }) => wallMs), Math.max(...times.map(({ steadyMs }) => steadyMs)))
}

/** Completes "the clock is …". */
export function offsetText(offsetMs: number): string {
  return `${(Math.abs(offsetMs) / 1_000).toFixed(1)} s ${offsetMs > 0 ? 'ahead of' : 'behind'} the others`
}
