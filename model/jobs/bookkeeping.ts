import { largestBytesOf } from './envelope.ts'
import type { JobRecord } from './job-record.ts'

/*
 * Bookkeeping is a claim, renewal, outcome, fence, retry or cancel. It is no program's write: it passes the limits on those, and
 * saves no key from a clear. See docs/decisions/0057-jobs.md.
 */

/** The name of a foreign member that `after` adds or changes. */
export function addedMemberOf(before: JobRecord, after: JobRecord): string | undefined {
  return after.foreign && [...after.foreign].find(([name, json]) => before.foreign?.get(name) !== json)?.[0]
}

/** Whether `after` has the value of `before`, and only jobs and foreign members that it had, with the same data. */
export function addsNothing(before: JobRecord, after: JobRecord): boolean {
  if (before.value !== after.value || addedMemberOf(before, after) !== undefined) return false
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
