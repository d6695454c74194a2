import { fault } from '../../model/fault.ts'
import { pairTooLarge } from '../../model/key.ts'
import { timeOf } from '../../model/jobs/job-pointer.ts'
import { type JobRecord, stateOf } from '../../model/jobs/job-record.ts'
import { errorOf } from '../requests/errors.ts'
import { largestBytesOf } from '../../model/jobs/envelope.ts'

/*
 * What the TypeScript client and the doors both check and show of a record.
 */

/** @param wanted an ETag, `*` for any value, or '' for no condition @throws {PreconditionFailed} */
export function checkMatch(wanted: string, record: JobRecord, etag: string): void {
  if (wanted !== '' && (record.value === undefined || (wanted !== '*' && wanted !== etag)))
    throw errorOf(fault('precondition_failed', 'the key has changed, or has no value: read it again', { outcome: 'refused' }))
}

/** @throws {TooLarge} */
export function fitting(key: string, record: JobRecord, limit: number): JobRecord {
  const size = Buffer.byteLength(key) + largestBytesOf(record)
  if (size <= limit) return record
  throw errorOf(
    pairTooLarge(
      size,
      limit,
      'key, value and jobs, including space reserved for error messages, need',
      'spread the jobs over more keys'
    )
  )
}

export function statusesOf(record: JobRecord, wallMs: number) {
  return record.jobs.map(job => {
    const { name, data, id, pointer, attempt, error } = job
    return { name, data, id, state: stateOf(job, record, wallMs), dueMs: timeOf(pointer), attempt, error }
  })
}
