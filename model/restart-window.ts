import { backoffMs } from './backoff.ts'

export type RestartVerdict = 'restart' | 'escalate'

/**
 * Limits how often an actor may be restarted: more than `intensity` restarts within `periodMs` escalate to the supervisor above.
 * As in OTP, the current restart counts, and so does one that is exactly `periodMs` old.
 * @see Erlang/OTP, supervisor.erl, add_restart/1 and in_period/2; Design Principles, "Maximum Restart Intensity"
 */
export class RestartWindow {
  readonly intensity: number
  readonly periodMs: number
  /** Times of restarts, ascending; never more than intensity + 1. */
  #restartsMs: number[] = []

  constructor(intensity: number, periodMs: number) {
    if (!Number.isInteger(intensity) || intensity < 0)
      throw new RangeError(`intensity is ${intensity}: use a whole number of restarts, 0 or more`)
    if (!(periodMs > 0) || !Number.isFinite(periodMs))
      throw new RangeError(`period is ${periodMs} ms: use a finite number above 0`)
    this.intensity = intensity
    this.periodMs = periodMs
  }

  /** @param nowMs of a monotonic clock */
  record(nowMs: number): RestartVerdict {
    this.#forget(nowMs)
    this.#restartsMs.push(nowMs)
    if (this.#restartsMs.length <= this.intensity) return 'restart'
    // The latest restarts are kept, so that a supervisor that continues anyway keeps escalating. Older ones make no difference.
    if (this.#restartsMs.length > this.intensity + 1) this.#restartsMs.shift()
    return 'escalate'
  }

  /** Number of restarts in the window at `nowMs`, at most `intensity` + 1. */
  restartsWithin(nowMs: number): number {
    this.#forget(nowMs)
    return this.#restartsMs.length
  }

  /** How long the restart that was just recorded has to wait. */
  delayMs(backoff: { readonly baseMs: number; readonly maxMs: number } | undefined): number {
    return backoff === undefined ? 0 : backoffMs(this.#restartsMs.length - 1, backoff.baseMs, backoff.maxMs)
  }

  #forget(nowMs: number): void {
    const since = nowMs - this.periodMs
    let old = 0
    while (old < this.#restartsMs.length && this.#restartsMs[old]! < since) old++
    if (old > 0) this.#restartsMs.splice(0, old)
  }
}

export function restartWindow(intensity: number, periodMs: number): RestartWindow {
  return new RestartWindow(intensity, periodMs)
}
