import { medianBy, percentileMs } from './figures.ts'
import type { CpuPerOperation } from './process-cpu.ts'
import type { IdleWait } from './idle-watch.ts'
import { Recorder, type LoadObserver } from './recorder.ts'

/** Figures of one interval of a sustained load. */
export interface LoadInterval {
  /** Start of the interval, in seconds since the start of the load. */
  readonly from_s: number
  readonly throughput: number
  readonly p50_ms: number
  readonly p99_ms: number
  readonly max_ms: number
  readonly errors: number
}

/** Figures that only a sustained load has. */
export interface SustainedFigures {
  /** How long the load lasted. */
  readonly seconds: number
  readonly interval_seconds: number
  readonly intervals: readonly LoadInterval[]
  readonly median: LoadInterval
  readonly slowest: LoadInterval
  /** How long the system went on working after the load. Null if it has no processes here, or the load was interrupted. */
  readonly rest: IdleWait | null
  /** Part of `cpu_us_per_op` that was used after the load. */
  readonly cpu_us_per_op_after_load: CpuPerOperation
}

/** Fraction of an interval that may be missing, since sums of lengths such as a third of a second are not exact. */
const roundingSlack = 1e-6

/** Divides a load into intervals of equal length, and measures each. */
export class LoadIntervals implements LoadObserver {
  readonly #seconds: number
  readonly #count: number
  readonly #onInterval: (interval: LoadInterval) => void
  readonly #complete: LoadInterval[] = []
  #recorder = new Recorder()

  /** @param count number of intervals in the load; operations that fail after its end count in the last one */
  constructor(seconds: number, count: number, onInterval: (interval: LoadInterval) => void = () => {}) {
    this.#seconds = seconds
    this.#count = count
    this.#onInterval = onInterval
  }

  succeeded(tookMs: number, atMs: number): void {
    this.#advance(atMs)
    this.#recorder.succeeded(tookMs, atMs)
  }

  failed(error: unknown, atMs: number): void {
    this.#advance(atMs)
    this.#recorder.failed(error, atMs)
  }

  /** End the load. @param seconds how long it lasted @returns its complete intervals */
  end(seconds: number): readonly LoadInterval[] {
    const filled = Math.min(this.#count, Math.floor(seconds / this.#seconds + roundingSlack))
    while (this.#complete.length < filled) this.#finish()
    return this.#complete
  }

  /** Finish all intervals up to this time. One in which no operation ended counts too, since it shows a stall. */
  #advance(atMs: number): void {
    while (this.#complete.length < this.#count - 1 && atMs >= (this.#complete.length + 1) * this.#seconds * 1000) this.#finish()
  }

  #finish(): void {
    const { operations, latencies, errors } = this.#recorder
    const interval = {
      from_s: rounded(this.#complete.length * this.#seconds),
      throughput: Math.round(operations / this.#seconds),
      p50_ms: percentileMs(latencies, 50),
      p99_ms: percentileMs(latencies, 99),
      max_ms: percentileMs(latencies, 100),
      errors: [...errors.values()].reduce((sum, times) => sum + times, 0)
    }
    this.#complete.push(interval)
    this.#recorder = new Recorder()
    this.#onInterval(interval)
  }
}

/**
 * Find the median interval and the slowest one, by throughput. At a fixed rate throughput says little, so p99 decides.
 * @param intervals at least one
 */
export function extremesOf(intervals: readonly LoadInterval[], hasRate: boolean): Pick<SustainedFigures, 'median' | 'slowest'> {
  const speed = ({ throughput, p99_ms }: LoadInterval): number => (hasRate ? -p99_ms : throughput)
  return {
    median: medianBy(intervals, speed),
    slowest: intervals.reduce((slowest, each) => (speed(each) < speed(slowest) ? each : slowest))
  }
}

function rounded(seconds: number): number {
  return Math.round(seconds * 100) / 100
}
