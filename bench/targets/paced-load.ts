import { percentileMs } from '../peers/figures.ts'
import { drive, type Work } from '../peers/load.ts'
import type { LoadResult } from '../peers/recorder.ts'

export interface PacedFigures extends Failures {
  readonly operations: number
  readonly p50Ms: number
  readonly p99Ms: number
}

interface Failures {
  readonly failed: number
  /** Error codes of the failed operations, each with its count; undefined if none failed. */
  readonly failures: string | undefined
}

/** Adds up the failures of loads. */
export function failuresOf(loads: readonly Pick<LoadResult, 'errors'>[]): Failures {
  const counts = new Map<string, number>()
  for (const { errors } of loads) for (const [code, count] of errors) counts.set(code, (counts.get(code) ?? 0) + count)
  return {
    failed: [...counts.values()].reduce((sum, each) => sum + each, 0),
    failures: counts.size === 0 ? undefined : [...counts].map(([code, count]) => `${code} ${count}`).join(', ')
  }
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
      ...failuresOf([{ errors }])
    }
  }
}
