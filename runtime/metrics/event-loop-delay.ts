import { type Cancellable, type Clock, untilNextMs } from '../time/clock.ts'
import { type Histogram, type Metrics } from './metrics.ts'

/** Interval while the thread is busy. Shorter delays may be missed. */
const busyIntervalMs = 100
/** A thread that has waited for this share of an interval is idle, and is woken less often. */
const idleShareMin = 0.95

/** Histogram buckets for delays, in seconds. The first one absorbs the normal latency of timers. */
export const loopDelayBounds: readonly number[] = Object.freeze([0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10])

/** The part of a thread's name that it shares with others of its kind: `data` for `data-0`. */
export function kindOfThread(name: string): string {
  return name.replace(/-\d+$/, '')
}

/** Measures how late the timers of the calling thread run, which is how long its event loop was busy with something else. */
export class EventLoopDelay {
  readonly #clock: Clock
  readonly #seconds: Histogram
  readonly #idleIntervalMs: number
  readonly #beat: (() => void) | undefined
  #timer: Cancellable | undefined

  /** @param idleIntervalMs interval while the thread is idle @param beat called with each measurement */
  constructor(metrics: Metrics, clock: Clock, thread: string, idleIntervalMs = 1_000, beat?: () => void) {
    this.#clock = clock
    this.#idleIntervalMs = idleIntervalMs
    this.#beat = beat
    const help = 'How late timers run because their thread is busy, by kind of thread'
    this.#seconds = metrics.histogram('event_loop_delay_seconds', help, loopDelayBounds, { thread: kindOfThread(thread) })
    this.#next(false)
  }

  close(): void {
    this.#timer?.cancel()
  }

  #next(isIdle: boolean): void {
    const clock = this.#clock
    const [fromMs, idleMs] = [clock.now(), clock.idleMs?.() ?? 0]
    const delayMs = untilNextMs(fromMs, Math.min(isIdle ? Number.POSITIVE_INFINITY : busyIntervalMs, this.#idleIntervalMs))
    this.#timer = clock.after(delayMs, () => {
      const passedMs = clock.now() - fromMs
      this.#seconds.record(Math.max(0, passedMs - delayMs) / 1000)
      this.#beat?.()
      this.#next((clock.idleMs?.() ?? 0) - idleMs > idleShareMin * passedMs)
    })
  }
}
