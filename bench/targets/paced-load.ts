import { build, type Histogram } from 'hdr-histogram-js'
import { percentileMs } from '../peers/figures.ts'
import type { Work } from '../peers/load.ts'

const tickMs = 1
/**
 * Accepted delay of a timer. After a longer delay, latency counts from when the operation should have started. Otherwise a stall
 * would hide the operations that it delays.
 */
const latenessMs = 2
const inFlightMax = 16_384
const microsecondsMax = 120_000_000

export interface PacedFigures {
  readonly operations: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly failed: number
  /** Error codes of the failed operations, each with its count. */
  readonly failures: string
}

/**
 * Starts operations at a fixed rate, no matter how many have completed, until `end` is called. It sleeps between ticks, since a
 * busy loop would take half of a machine with two cores away from the hosts.
 * @see Tene: How NOT to Measure Latency (coordinated omission)
 */
export class PacedLoad {
  readonly #work: Work
  readonly #perMs: number
  readonly #startMs = performance.now()
  readonly #latencies: Histogram = build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: microsecondsMax,
    numberOfSignificantValueDigits: 3,
    bitBucketSize: 32
  })
  readonly #failures = new Map<string, number>()
  #started = 0
  #inFlight = 0
  #isEnding = false
  #drained: () => void = () => {}

  constructor(work: Work, perSecond: number) {
    this.#work = work
    this.#perMs = perSecond / 1_000
    this.#tick()
  }

  #tick = (): void => {
    if (this.#isEnding) return
    const nowMs = performance.now()
    // The first operation is due at the start.
    const due = 1 + Math.floor((nowMs - this.#startMs) * this.#perMs)
    while (this.#started < due && this.#inFlight < inFlightMax) {
      const plannedMs = this.#startMs + this.#started++ / this.#perMs
      this.#startOne(nowMs - plannedMs > latenessMs ? plannedMs : nowMs)
    }
    setTimeout(this.#tick, tickMs)
  }

  #startOne(fromMs: number): void {
    this.#inFlight++
    this.#work().then(
      () => {
        const us = Math.round((performance.now() - fromMs) * 1_000)
        this.#latencies.recordValue(Math.min(Math.max(1, us), microsecondsMax))
        this.#completed()
      },
      (error: unknown) => {
        const { code = 'unknown' } = error as { code?: string }
        this.#failures.set(code, (this.#failures.get(code) ?? 0) + 1)
        this.#completed()
      }
    )
  }

  #completed(): void {
    if (--this.#inFlight === 0 && this.#isEnding) this.#drained()
  }

  /** Starts no more operations, and waits for those in flight, which count as well. */
  async end(): Promise<PacedFigures> {
    this.#isEnding = true
    if (this.#inFlight > 0) await new Promise<void>(resolve => (this.#drained = resolve))
    const latencies = this.#latencies
    return {
      operations: latencies.totalCount,
      p50Ms: percentileMs(latencies, 50),
      p99Ms: percentileMs(latencies, 99),
      failed: [...this.#failures.values()].reduce((sum, each) => sum + each, 0),
      failures: [...this.#failures].map(([code, count]) => `${code} ${count}`).join(', ')
    }
  }
}
