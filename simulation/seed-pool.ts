import { JobPool } from '../runtime/threads/job-pool.ts'
import type { Outcome } from './run.ts'
import type { ScenarioOptions } from './scenario.ts'

/**
 * Most objects of a run are short-lived, and a larger young generation collects them early. That gives a third more events per
 * second.
 */
export const youngHeapMbMax = 96

export interface SeedPoolOptions {
  /** Scenarios in the order in which they run. */
  readonly scenarios: Iterable<ScenarioOptions>
  readonly threads: number
  readonly signal?: AbortSignal
  /** Called when a run ends, in no particular order. */
  readonly onOutcome: (outcome: Outcome) => void
}

/**
 * Runs many scenarios, one at a time on each thread.
 * @returns once all runs have ended; after an abort, once the runs in progress have ended
 * @throws {Error} a run failed, or its thread crashed; the error names the seed
 */
export async function runSeeds({ scenarios, threads, signal, onOutcome }: SeedPoolOptions): Promise<void> {
  const pool = new JobPool({ threadsMax: threads, queueMax: 0, youngHeapMbMax })
  try {
    await pool.runEach<ScenarioOptions, Outcome>(new URL('./seed-job.js', import.meta.url), 'runSeed', scenarios, {
      timeoutMs: Number.POSITIVE_INFINITY,
      stop: signal,
      take: (result, { seed }) => {
        if (!result.ok)
          throw new Error(`the simulation of seed ${seed} was aborted: ${result.error.message}`, { cause: result.error })
        onOutcome(result.value)
      }
    })
  } finally {
    await pool.close()
  }
}
