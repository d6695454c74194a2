import { performance } from 'node:perf_hooks'
import type { Fault } from '../../model/fault.ts'
import type { Completion } from '../../storage/record-store.ts'
import type { WriteSettings } from './variants.ts'

export interface Paced {
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
}

/** How often to check for puts that are due, if the rate is fixed. */
const tickMs = 5

/** Runs a number of puts with a limited number in flight. With a rate, no put starts before it is due. */
export class PacedPuts {
  readonly result: Promise<Paced>
  readonly #put: (number: number, completion: Completion) => void
  readonly #puts: number
  readonly #inFlight: number
  readonly #rate: number
  readonly #latencies: Float64Array
  readonly #startMs = performance.now()
  #started = 0
  #completed = 0
  #resolve: (paced: Paced) => void = () => {}
  #reject: (error: Error) => void = () => {}

  constructor({ inFlight, rate }: WriteSettings, puts: number, put: (number: number, completion: Completion) => void) {
    this.#put = put
    this.#puts = puts
    this.#inFlight = inFlight
    this.#rate = rate
    this.#latencies = new Float64Array(puts)
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
    if (rate === 0) this.#startDue()
    else this.#tick()
  }

  #tick(): void {
    this.#startDue()
    if (this.#started < this.#puts) setTimeout(() => this.#tick(), tickMs)
  }

  #startDue(): void {
    const now = performance.now()
    const due = this.#rate === 0 ? this.#puts : Math.ceil(((now - this.#startMs) / 1_000) * this.#rate) + 1
    while (this.#started < Math.min(due, this.#puts) && this.#started - this.#completed < this.#inFlight) {
      const startMs = performance.now()
      this.#put(this.#started++, { settled: fault => this.#settled(startMs, fault) })
    }
  }

  #settled(startMs: number, fault: Fault | undefined): void {
    if (fault !== undefined) return this.#reject(new Error(`${fault.code}: ${fault.detail}`))
    this.#latencies[this.#completed++] = performance.now() - startMs
    if (this.#completed < this.#puts) return this.#rate === 0 ? this.#startDue() : undefined
    const sorted = this.#latencies.sort()
    this.#resolve({
      perSecond: this.#puts / ((performance.now() - this.#startMs) / 1_000),
      p50Ms: sorted[sorted.length >> 1] ?? 0,
      p99Ms: sorted[Math.floor(sorted.length * 0.99)] ?? 0
    })
  }
}
