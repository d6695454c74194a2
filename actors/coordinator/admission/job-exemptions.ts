import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { largestBytesOf, recordIn } from '../../../model/jobs/envelope.ts'
import { emptyRecord, isOnlyLeased } from '../../../model/jobs/job-record.ts'
import { isPointerBucket } from '../../../model/key.ts'
import { wireOfEnvelopes } from '../../../model/wire-version.ts'
import type { PutRequest, StoreRequest } from '../coordinator-protocol.ts'
import type { CoordinatorState, Route } from '../coordinator-state.ts'

/** Whether the bucket's writes go through `jobWriteOf`. */
export function knowsEnvelopes({ jobs, type }: BucketProperties, { ring }: CoordinatorState): boolean {
  return jobs === 'on' && type === 'consistent' && ring !== undefined && ring.wire >= wireOfEnvelopes
}

/** The flag for bookkeeping counts only where `jobWriteOf` will check it. */
export function passesLimits(request: StoreRequest, properties: BucketProperties, state: CoordinatorState): boolean {
  return request.isBookkeeping === true && knowsEnvelopes(properties, state)
}

/** Whether a put is bookkeeping, or the delete of a key whose job runs, which the client sends as an envelope with the lease. */
export function needsNoRoom(request: PutRequest, { bucket, properties }: Route, state: CoordinatorState): boolean {
  // Doors remove this flag from a client's pointers.
  if (isPointerBucket(bucket)) return request.isBookkeeping === true
  if (!knowsEnvelopes(properties, state)) return false
  if (request.isBookkeeping) return true
  return request.ifMatch !== '' && request.value.length <= largestBytesOf(emptyRecord) && isOnlyLeased(recordIn(request.value))
}
