import { timeOf } from '../../model/jobs/job-pointer.ts'
import type { StoredJob } from '../../model/jobs/job-record.ts'

/** How long a retry is left to other workers. It exceeds the time by which those may spread their visits. */
const yieldMs = 2_500
/** After this many retries in a row that no other worker took, a worker assumes that it is alone again. */
const unusedYieldsMax = 3
/** For this long after a failure, a worker does not count as healthy for jobs of that name. */
const unhealthyMs = 60_000
/** Most failed jobs that are remembered. */
const failedMax = 10_000

/**
 * Keeps a worker whose handler always fails from using up all attempts of its jobs. It learns of each retry first, so it would
 * always win. Once it has seen that another worker handles jobs of the same name, it leaves the retry to the others for a moment.
 */
export class RetryTurns {
  /** Ids of the jobs that have failed in this worker, least recent first. */
  readonly #failed = new Set<string>()
  /** By name, and by the hosts' clock. */
  readonly #lastFailureMs = new Map<string, number>()
  /** For each name that another worker handles, how many more retries may be left to it in vain. */
  readonly #yieldsLeft = new Map<string, number>()

  failed({ id, name }: StoredJob, wallMs: number): void {
    this.#failed.delete(id)
    if (this.#failed.size >= failedMax) this.#failed.delete(this.#failed.values().next().value!)
    this.#failed.add(id)
    this.#lastFailureMs.set(name, wallMs)
  }

  hasFailed(id: string): boolean {
    return this.#failed.has(id)
  }

  isHealthy(name: string, wallMs: number): boolean {
    return wallMs - (this.#lastFailureMs.get(name) ?? Number.NEGATIVE_INFINITY) > unhealthyMs
  }

  /** Another worker handles jobs of this name. */
  sawRival(name: string): void {
    this.#yieldsLeft.set(name, unusedYieldsMax)
  }

  /** @returns the time before which this worker must not begin the job */
  yieldsUntilMs(job: StoredJob): number {
    return this.#yields(job) ? timeOf(job.pointer) + yieldMs : 0
  }

  claimed(job: StoredJob): void {
    if (this.#yields(job)) this.#yieldsLeft.set(job.name, this.#yieldsLeft.get(job.name)! - 1)
  }

  /** An operator's retry starts again at attempt 0, and is not delayed. */
  #yields({ id, name, attempt }: StoredJob): boolean {
    return attempt > 0 && this.#failed.has(id) && (this.#yieldsLeft.get(name) ?? 0) > 0
  }
}
