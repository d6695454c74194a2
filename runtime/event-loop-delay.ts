import type { Cancellable, Clock } from './clock.ts'
import { type Histogram, type Metrics } from './metrics.ts'

/** Delays shorter than this may be missed. A shorter interval would wake an idle thread more often. */
const intervalMs = 100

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
  #timer: Cancellable | undefined

  constructor(metrics: Metrics, clock: Clock, thread: string) {
    this.#clock = clock
    const help = 'How late timers run because their thread is busy, by kind of thread'
    this.#seconds = metrics.histogram('event_loop_delay_seconds', help, loopDelayBounds, { thread: kindOfThread(thread) })
    this.#next()
  }

  close(): void {
    this.#timer?.cancel()
  }

  #next(): void {
    const dueMs = this.#clock.now() + intervalMs
    this.#timer = this.#clock.after(intervalMs, () => {
      this.#seconds.record(Math.max(0, this.#clock.now() - dueMs) / 1000)
      this.#next()
    })
  }
}
