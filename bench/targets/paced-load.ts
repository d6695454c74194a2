import { percentileMs } from '../peers/figures.ts'
import { drive, type Work } from '../peers/load.ts'
import type { LoadResult } from '../peers/recorder.ts'

export interface PacedFigures {
  readonly operations: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly failed: number
  /** Error codes of the failed operations, each with its count. */
  readonly failures: string
}

/** Starts operations at a fixed rate, no matter how many have completed, until `end` is called. */
export class PacedLoad {
  readonly #result: Promise<LoadResult>
  #isEnding = false

  constructor(work: Work, rate: number) {
    this.#result = drive(work, { inFlight: 1, rate, seconds: Number.POSITIVE_INFINITY }, undefined, () => this.#isEnding)
  }

  /** Starts no more operations, and waits for those in flight, which count as well. */
  async end(): Promise<PacedFigures> {
    this.#isEnding = true
    const { operations, latencies, errors } = await this.#result
    return {
      operations,
      p50Ms: percentileMs(latencies, 50),
      p99Ms: percentileMs(latencies, 99),
      failed: [...errors.values()].reduce((sum, each) => sum + each, 0),
      failures: [...errors].map(([code, count]) => `${code} ${count}`).join(', ')
    }
  }
}
