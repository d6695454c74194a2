import { isParked, timeOf } from '../../model/jobs/job-pointer.ts'
import type { JobRecord, StoredJob } from '../../model/jobs/job-record.ts'

/** A worker that waits for a key looks at it at least this often. */
export const lookMsMax = 2_000
/** How long a key is left free for an older job. */
const yieldMs = lookMsMax + 1_000
/** The periods of an older job's wait double from the first to the longest. */
const periodMsFirst = 4_000
const periodMsMax = 64_000
const overtakingsMax = 10_000

interface Overtaking {
  readonly period: number
  /** When the last job that overtook has ended. */
  readonly endedMs: number
  yieldsUntilMs: number
}

/**
 * Keeps jobs that follow each other without a pause from holding their key for ever. No worker knows whether another handles the
 * key's older job. So the key is left free once in each period of that job's wait, on which all workers agree.
 *
 * For example, one worker runs a key's `sync` again and again, while its `mail` waits for another worker. The first pauses so that
 * the second can take the key. That delays `sync` even if no worker handles `mail`.
 */
export class OvertakenJobs {
  /** By the overtaken pointer and the name that overtakes it, least recent first. */
  readonly #overtakings = new Map<string, Overtaking>()

  /** @param record as it was before the job ran */
  ran(record: JobRecord, job: StoredJob, beganMs: number, endedMs: number): void {
    const older = oldestBefore(record, job)
    if (older === undefined) return
    const id = `${older} ${job.name}`
    this.#overtakings.delete(id)
    if (this.#overtakings.size >= overtakingsMax) this.#overtakings.delete(this.#overtakings.keys().next().value!)
    this.#overtakings.set(id, { period: periodOf(older, beganMs), endedMs, yieldsUntilMs: 0 })
  }

  /**
   * @param isForeign whether another program has set the job, and so may have kept the key busy unseen
   * @returns the time before which the job must not begin
   */
  yieldsUntilMs(record: JobRecord, job: StoredJob, isForeign: boolean, wallMs: number): number {
    const older = oldestBefore(record, job)
    const last = older === undefined ? undefined : this.#overtakings.get(`${older} ${job.name}`)
    if (last === undefined) return 0
    const period = periodOf(older!, wallMs)
    const wasBusy = wallMs - last.endedMs < (isForeign ? 2 * periodMsMax : yieldMs)
    if (period > last.period && wasBusy && last.yieldsUntilMs === 0) last.yieldsUntilMs = wallMs + yieldMs
    return last.yieldsUntilMs
  }
}

function oldestBefore({ jobs }: JobRecord, job: StoredJob): string | undefined {
  let oldest = job.pointer
  for (const { pointer } of jobs) if (!isParked(pointer) && timeOf(pointer) < timeOf(oldest)) oldest = pointer
  return oldest === job.pointer ? undefined : oldest
}

/** A number that rises with each period. */
function periodOf(pointer: string, wallMs: number): number {
  const waitedMs = wallMs - timeOf(pointer)
  const doublings = Math.log2(Math.max(0.5, Math.min(waitedMs, periodMsMax) / periodMsFirst))
  return Math.floor(doublings) + Math.floor(waitedMs / periodMsMax)
}
