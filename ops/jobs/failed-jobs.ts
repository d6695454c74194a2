import { together } from '../../api/client/calls/batch.ts'
import type { JobRecords } from '../../api/jobs/job-records.ts'
import { type Access, mayUse } from '../../model/access/access.ts'
import { isParked, timeOf } from '../../model/jobs/job-pointer.ts'
import { jobAt, type JobRecord, retried, type StoredJob, stateOf, withoutJob } from '../../model/jobs/job-record.ts'
import { keyOfText } from '../../model/key.ts'
import { type FollowedPointer, inFlightMax, parkedPointers, type PointerRange, retriesAfter } from './job-pages.ts'
import type { FailedState, JobsChanged, JobVerb } from './job-words.ts'

/** What to do with which parked and failing jobs. */
export interface FailedJobsOrder {
  readonly verb: JobVerb
  readonly access: Access
  readonly name: string | undefined
  readonly error: string | undefined
  readonly state: FailedState | undefined
  /** Jobs that begin to fail later are left alone. So a retry ends even if its jobs fail again at once. */
  readonly beganMs: number
}

/** Where the pointers of failed jobs are, in the order in which a job moves through them. */
export function failedRanges(wallMs: number): readonly PointerRange[] {
  const { from: _, ...retries } = retriesAfter(wallMs)
  return [retries, parkedPointers]
}

/** Carries out the order for the jobs of one page of pointers. @throws {StoreError} */
export async function changeFailed(
  records: JobRecords,
  rows: readonly FollowedPointer[],
  order: FailedJobsOrder
): Promise<JobsChanged> {
  const sums = { bucket: records.bucket, changed: 0, forbidden: 0 }
  const edit = (record: JobRecord, name: string): JobRecord | undefined => {
    const [job, now] = [record.jobs.find(each => each.name === name), records.now()]
    if (job === undefined || !isMeant(job, order)) return undefined
    if (order.verb === 'cancel') return withoutJob(record, job.id)
    const state = stateOf(job, record, now.wallMs)
    // A job that was set again with a delay must not run before its time.
    return state === 'running' || (state === 'waiting' && job.attempt === 0) ? undefined : retried(record, job, now)
  }
  await together(rows, inFlightMax, async ({ key, job: name, pointer, known }) => {
    const stored = keyOfText(records.bucket, key)
    if (edit(known.record, name) === undefined) return
    if (mayUse(order.access, 'write', stored)) {
      const { written } = await records.commit(key, record => edit(record, name), { known })
      if (written !== undefined) sums.changed++
      return
    }
    // A count by name or error would give away what the grants hide.
    const mayCount = (order.name ?? order.error) === undefined || mayUse(order.access, 'read', stored)
    if (mayCount && jobAt(known.record, pointer) !== undefined) sums.forbidden++
  })
  return sums
}

function isMeant({ name, error = '', pointer, failedMs }: StoredJob, order: FailedJobsOrder): boolean {
  if (order.state === (isParked(pointer) ? 'failing' : 'parked')) return false
  // Workers of earlier releases do not note when a job began to fail.
  const sinceMs = failedMs ?? (isParked(pointer) ? timeOf(pointer) : Infinity)
  return sinceMs <= order.beganMs && name === (order.name ?? name) && isSameText(error, order.error ?? error)
}

/** Compares as UTF-8: an error may end in half a surrogate pair, which a URL or a flag cannot carry. */
function isSameText(one: string, other: string): boolean {
  return Buffer.from(one).equals(Buffer.from(other))
}
