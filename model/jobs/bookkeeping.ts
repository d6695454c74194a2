import { largestBytesOf } from './envelope.ts'
import type { JobRecord } from './job-record.ts'

/*
 * Bookkeeping is a claim, renewal, outcome, fence, retry or cancel. It is no program's write: it passes the limits on those, and
 * saves no key from a clear. See docs/decisions/0057-jobs.md.
 */

/** Whether `after` has the value of `before`, and only jobs that it had, with the same data. */
export function addsNothing(before: JobRecord, after: JobRecord): boolean {
  if (before.value !== after.value) return false
  const earlier = new Map(before.jobs.map(job => [job.id, job]))
  return after.jobs.every(({ id, name, data }) => {
    const job = earlier.get(id)
    earlier.delete(id)
    return job?.name === name && (job.data === data || JSON.stringify(job.data) === JSON.stringify(data))
  })
}

/** @param bytes size of the envelope of `after`. It has to fit the room that the last update has left for workers */
export function isBookkeeping(before: JobRecord, after: JobRecord, bytes: number): boolean {
  return addsNothing(before, after) && bytes <= largestBytesOf(after)
}
