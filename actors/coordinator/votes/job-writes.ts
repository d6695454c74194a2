import { type Fault, fault } from '../../../model/fault.ts'
import { addsNothing, isBookkeeping } from '../../../model/jobs/bookkeeping.ts'
import { envelopeOf, jsonIn, largestBytesOf, recordIn, recordInVersion } from '../../../model/jobs/envelope.ts'
import { deleted, emptyRecord, hasWork, type JobRecord } from '../../../model/jobs/job-record.ts'
import { isTooDeep, jsonDepthMax } from '../../../model/json-text.ts'
import { keyLengthOf } from '../../../model/key.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import type { TypedValue } from '../../../model/versions/value-coding.ts'
import type { DeleteRequest, PutRequest } from '../coordinator-protocol.ts'

/** What a write needs in a bucket with jobs. */
export interface JobTerms {
  readonly pairBytesMax: number
  /** Applies the bucket's compression. */
  toStore(value: TypedValue): TypedValue
}

/** `as-given` and `bookkeeping` store what the request says. `merged` stores an envelope instead, even for a delete. */
export type JobWrite =
  | { readonly kind: 'as-given' | 'bookkeeping' | 'unchanged' }
  | { readonly kind: 'merged'; readonly stored: TypedValue }
  | { readonly kind: 'refused'; readonly why: Fault }

export const asGiven: JobWrite = Object.freeze({ kind: 'as-given' })
const bookkeeping: JobWrite = Object.freeze({ kind: 'bookkeeping' })

const wouldExpire = refusal(
  'the jobs of this key would expire with its value: use a ttl of 0, and set a job that deletes the key'
)
const notJson = refusal(
  `the key has jobs, so its value has to be JSON in UTF-8, nested less than ${jsonDepthMax} levels deep: send that, or delete the key with its jobs first`
)
const notBookkeeping = refusal(
  'the write is marked as bookkeeping, but changes a value or adds to its jobs: send it without the mark'
)

/**
 * What becomes of a write in a bucket with jobs, once its conditions are met.
 * @param live the key's value, unless that is deleted or has expired
 * @param expiresMs the expiry that the write would give it
 * @see docs/decisions/0057-jobs.md
 */
export function jobWriteOf(
  request: PutRequest | DeleteRequest,
  live: Sibling | undefined,
  expiresMs: number,
  terms: JobTerms,
  wallMs: number
): JobWrite {
  const before = live && recordInVersion(live)
  if (request.kind === 'delete') return deleteOf(request, before, terms, wallMs)
  const given = request.mode === 'touch' ? undefined : recordIn(request.value)
  if (expiresMs !== 0 && hasWork(given ?? before ?? emptyRecord)) return wouldExpire
  if (request.isBookkeeping) {
    if (before === undefined || request.mode !== 'put') return notBookkeeping
    // Earlier releases let jobs have an expiry, which their next claim removes.
    const keepsExpiry = expiresMs === live!.expiresMs || (expiresMs === 0 && hasWork(before))
    // The fence of a plain value writes it again as it is.
    const after = given ?? (hasWork(before) ? undefined : { ...emptyRecord, value: jsonIn(request.value) ?? '' })
    return keepsExpiry && after !== undefined && isBookkeeping(before, after, request.value.length) ? bookkeeping : notBookkeeping
  }
  if (before === undefined || !hasWork(before) || request.mode === 'touch') return asGiven
  if (given === undefined) return plainWriteOf(request, before, terms)
  // Workers of earlier releases set no mark, but only workers change a lease.
  return given.lease?.untilMs !== before.lease?.untilMs && addsNothing(before, given) ? bookkeeping : asGiven
}

function plainWriteOf(request: PutRequest, before: JobRecord, terms: JobTerms): JobWrite {
  const value = jsonIn(request.value)
  if (value === undefined || isTooDeep(`[${value}]`)) return notJson
  const after = { ...before, value }
  const [size, limit] = [keyLengthOf(request.key) + largestBytesOf(after), terms.pairBytesMax]
  if (size <= limit) return merged(after, terms)
  const detail = `key, value and the key's jobs need ${size} bytes, over the limit of ${limit}: make the value smaller`
  return { kind: 'refused', why: fault('too_large', detail, { limit, size, outcome: 'refused' }) }
}

function deleteOf(request: DeleteRequest, before: JobRecord | undefined, terms: JobTerms, wallMs: number): JobWrite {
  const hasNoValue = before !== undefined && before.value === undefined
  if (request.isBookkeeping) return hasNoValue ? asGiven : notBookkeeping
  if (before?.lease === undefined || before.lease.untilMs <= wallMs) return asGiven
  // That is how a worker of an earlier release ends the lease of a deleted key.
  if (hasNoValue && request.ifMatch !== '' && request.ifMatch !== '*') return asGiven
  return hasNoValue && before.jobs.length === 0 ? { kind: 'unchanged' } : merged(deleted(before), terms)
}

/** For a clear: whether bookkeeping may have made `version` of what it has `found`. */
export function continuesRecord(version: Sibling, found: Sibling): boolean {
  const [before, after] = [recordInVersion(found), recordInVersion(version)]
  return before !== undefined && after !== undefined && addsNothing(before, after)
}

function merged(record: JobRecord, terms: JobTerms): JobWrite {
  return { kind: 'merged', stored: terms.toStore({ value: envelopeOf(record), contentType: 'application/json' }) }
}

function refusal(detail: string): JobWrite {
  return { kind: 'refused', why: fault('bad_request', detail, { outcome: 'refused' }) }
}
