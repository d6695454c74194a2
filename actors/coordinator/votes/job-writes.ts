import { type Fault, fault } from '../../../model/fault.ts'
import { addsNothing, isBookkeeping } from '../../../model/jobs/bookkeeping.ts'
import { envelopeOf, foreignMemberIn, jsonIn, largestBytesOf, recordIn, recordInVersion } from '../../../model/jobs/envelope.ts'
import { deleted, emptyRecord, hasWork, type JobRecord, lacksValue } from '../../../model/jobs/job-record.ts'
import { isTooDeep, jsonDepthMax } from '../../../model/json-text.ts'
import { keyLengthOf } from '../../../model/key.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import { plainVersion, type TypedValue } from '../../../model/versions/value-coding.ts'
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
 * Whether the request asks if the key has a value, and `live` is an envelope without one. An ETag and a reservation ask about the
 * record instead: a reservation that replaced a record would make its writer drop the lease.
 */
export function findsNoValue(request: PutRequest | DeleteRequest, live: Sibling): boolean {
  const mode = request.kind === 'put' ? request.mode : undefined
  if (request.ifMatch !== '*' && mode !== 'create' && mode !== 'touch') return false
  return lacksValue(recordInVersion(live)) && !(request.kind === 'put' && lacksValue(recordIn(request.value)))
}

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
  const foreign = given && foreignMemberIn(request.value)
  if (foreign !== undefined && (lacksValue(given) || (before !== undefined && changesEnvelope(request, live!))))
    return refusal(
      `the envelope of a key with jobs cannot keep the member ${JSON.stringify(foreign.slice(0, 64))}: ` +
        'change the value through store.withJobs, or write it without the envelope'
    )
  if (before === undefined || !hasWork(before) || request.mode === 'touch') return asGiven
  if (given === undefined) return plainWriteOf(request, before, terms)
  // The key was deleted while a job ran, and its creator does not know that lease.
  if (request.mode === 'create')
    return expiresMs === 0 ? mergedIfFits(request, { ...given, lease: before.lease }, terms) : wouldExpire
  // Workers of earlier releases set no mark, but only workers change a lease.
  return given.lease?.untilMs !== before.lease?.untilMs && addsNothing(before, given) ? bookkeeping : asGiven
}

/** Earlier releases stored envelopes with foreign members. Restores and fences have to write those as they are. */
function changesEnvelope(request: PutRequest, live: Sibling): boolean {
  const { value } = plainVersion(live)
  const record = recordIn(value)
  // A restore replaces an envelope without a value, but does not name its ETag.
  if (record === undefined || (lacksValue(record) && request.ifMatch === '')) return false
  return Buffer.compare(value, request.value) !== 0
}

function plainWriteOf(request: PutRequest, before: JobRecord, terms: JobTerms): JobWrite {
  const value = jsonIn(request.value)
  if (value === undefined || isTooDeep(`[${value}]`)) return notJson
  return mergedIfFits(request, { ...before, value }, terms)
}

function mergedIfFits(request: PutRequest, after: JobRecord, terms: JobTerms): JobWrite {
  const [size, limit] = [keyLengthOf(request.key) + largestBytesOf(after), terms.pairBytesMax]
  if (size <= limit) return merged(after, terms)
  const detail = `key, value and the key's jobs need ${size} bytes, over the limit of ${limit}: make the value smaller`
  return { kind: 'refused', why: fault('too_large', detail, { limit, size, outcome: 'refused' }) }
}

function deleteOf(request: DeleteRequest, before: JobRecord | undefined, terms: JobTerms, wallMs: number): JobWrite {
  const hasNoValue = lacksValue(before)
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
