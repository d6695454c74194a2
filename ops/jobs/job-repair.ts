import { StoreError } from '../../api/requests/errors.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import type { CutRequests } from '../backup/cut-requests.ts'
import { withRetries } from '../retries.ts'
import { WorkFailure } from '../work-failure.ts'
import type { JobBucketNamed, JobsRepaired } from './job-words.ts'

/** Drives the repair of jobs step by step, with figures that can be read while it runs. Writers and workers may go on meanwhile. */
export class JobRepair {
  /** The buckets that are complete. */
  readonly repaired: JobsRepaired[] = []
  /** Pointers that were written so far. */
  pointers = 0
  readonly #failures: string[] = []
  readonly #requests: CutRequests
  readonly #clock: Clock

  constructor(requests: CutRequests, clock: Clock) {
    this.#requests = requests
    this.#clock = clock
  }

  /** @throws {WorkFailure} */
  buckets(): Promise<readonly JobBucketNamed[]> {
    return withRetries(this.#clock, () => this.#requests.jobBuckets()).catch((error: unknown) => {
      throw error instanceof StoreError ? new WorkFailure(unrepaired('repair', error)) : error
    })
  }

  /** A bucket that fails does not hold up the others. Call `check` afterwards. */
  async run(buckets: readonly { readonly bucket: string }[], signal?: AbortSignal): Promise<void> {
    for (const { bucket } of buckets) {
      try {
        this.repaired.push(await this.#repair(bucket, signal))
      } catch (error) {
        if (!(error instanceof StoreError || error instanceof WorkFailure)) throw error
        const hasNoJobs = error instanceof StoreError && error.code === 'not_found'
        this.#failures.push(hasNoJobs ? error.message : unrepaired(`repair --bucket ${bucket}`, error))
      }
    }
  }

  /** @throws {WorkFailure} a bucket is not complete */
  check(): void {
    if (this.#failures.length > 0) throw new WorkFailure(this.#failures.join('; '))
  }

  async #repair(bucket: string, signal: AbortSignal | undefined): Promise<JobsRepaired> {
    const sums = { bucket, pointers: 0, empty: 0, stale: 0 }
    for (let cursor: string | null = ''; cursor !== null; ) {
      if (signal?.aborted === true) throw new WorkFailure('the repair was interrupted')
      const from: string = cursor
      const step = await withRetries(this.#clock, () => this.#requests.repairJobs(bucket, from))
      for (const name of ['pointers', 'empty', 'stale'] as const) sums[name] += step[name]
      this.pointers += step.pointers
      cursor = step.cursor
    }
    return sums
  }
}

function unrepaired(command: string, { message }: Error): string {
  return `jobs may not run until carillon jobs ${command} succeeds (${message})`
}
