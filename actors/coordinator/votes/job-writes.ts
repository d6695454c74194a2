import { type Fault, fault } from '../../../model/fault.ts'
import { addedMemberOf, addsNothing, isBookkeeping } from '../../../model/jobs/bookkeeping.ts'
import { envelopeOf, jsonIn, largestBytesOf, recordIn, recordInVersion } from '../../../model/jobs/envelope.ts'
import { deleted, emptyRecord, hasWork, type JobRecord, lacksValue } from '../../../model/jobs/job-record.ts'
import { isTooDeep, jsonDepthMax } from '../../../model/json-text.ts'
import { keyLengthOf, pairTooLarge } from '../../../model/key.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import { plainVersion, type TypedValue } from '../../../model/versions/value-coding.ts'
import type { DeleteRequest, PutRequest } from '../coordinator-protocol.ts'

/** What a write needs in a bucket with jobs. */
export interface JobTerms {
  readonly pairBytesMax: number
  /** Applies the bucket's compression. */
  toStore(value: TypedValue): TypedValue
}

/** `as-given` stores what the request says. `merged` stores an envelope instead, even for a delete. */
export type JobWrite =
  | { readonly kind: 'unchanged' }
  | { readonly kind: 'as-given'; readonly isBookkeeping: boolean }
  | { readonly kind: 'merged'; readonly stored: TypedValue; readonly isBookkeeping: boolean }
  | { readonly kind: 'refused'; readonly why: Fault }

export const asGiven: JobWrite = Object.freeze({ kind: 'as-given', isBookkeeping: false })
const bookkeeping: JobWrite = Object.freeze({ kind: 'as-given', isBookkeeping: true })

const wouldExpire = refusal(
  'the jobs of this key would expire with its value: use a ttl of 0, and set a job that deletes the key'
)
const notJson = refusal(
  `the key has jobs, so its value has to be JSON in UTF-8, nested less than ${jsonDepthMax} levels deep: send such a value, or first delete the key and its jobs`
)
const notBookkeeping = refusal(
  'the write is flagged as job bookkeeping, but changes the value or adds to its jobs: send it without that flag'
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
    const isValid = keepsExpiry && after !== undefined && isBookkeeping(before, after, request.value.length)
    return isValid ? bookkeepingOf(before, after, terms) : notBookkeeping
  }
  const foreign = given && before && addedMemberOf(before, given)
  if (foreign !== undefined && updatesEnvelope(request, live!))
    return refusal(
      `the update sets the member ${JSON.stringify(foreign.slice(0, 64))} in the key's job envelope instead of in its value: ` +
        'change the value through store.withJobs, or write it without the envelope'
    )
  if (before === undefined || !hasWork(before) || request.mode === 'touch') return asGiven
  if (given === undefined) return plainWriteOf(request, before, terms)
  // The key was deleted while a job ran, and its creator does not know that lease.
  if (request.mode === 'create')
    return expiresMs === 0 ? mergedIfFits(request, { ...given, lease: before.lease }, terms) : wouldExpire
  // Workers of earlier releases set no flag, but only workers change a lease.
  return given.lease?.untilMs !== before.lease?.untilMs && addsNothing(before, given)
    ? bookkeepingOf(before, given, terms)
    : asGiven
}

/** Workers up to 0.4.0 leave foreign members out, so the host puts them back. */
function bookkeepingOf({ foreign }: JobRecord, after: JobRecord, terms: JobTerms): JobWrite {
  return foreign?.size === after.foreign?.size ? bookkeeping : merged({ ...after, foreign }, terms, true)
}

/** Whether the writer has read an envelope, which it may have taken for the value. Imports and mirrors write without a read. */
function updatesEnvelope({ ifMatch, context }: PutRequest, live: Sibling): boolean {
  const record = recordIn(plainVersion(live).value)
  // A restore replaces an envelope without a value, but does not name its ETag.
  return record !== undefined && (ifMatch !== '' || (context !== undefined && !lacksValue(record)))
}

function plainWriteOf(request: PutRequest, before: JobRecord, terms: JobTerms): JobWrite {
  const value = jsonIn(request.value)
  if (value === undefined || isTooDeep(`[${value}]`)) return notJson
  return mergedIfFits(request, { ...before, value }, terms)
}

function mergedIfFits(request: PutRequest, after: JobRecord, terms: JobTerms): JobWrite {
  const [size, limit] = [keyLengthOf(request.key) + largestBytesOf(after), terms.pairBytesMax]
  if (size <= limit || request.isRestore) return merged(after, terms)
  return { kind: 'refused', why: pairTooLarge(size, limit, "key, value and the key's jobs need", 'make the value smaller') }
}

function deleteOf(request: DeleteRequest, before: JobRecord | undefined, terms: JobTerms, wallMs: number): JobWrite {
  const hasNoValue = lacksValue(before)
  if (request.isBookkeeping) {
    if (before === undefined || before.value !== undefined) return notBookkeeping
    return hasNoValue ? asGiven : bookkeepingOf(before, emptyRecord, terms)
  }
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

function merged(record: JobRecord, terms: JobTerms, isBookkeeping = false): JobWrite {
  return { kind: 'merged', stored: terms.toStore({ value: envelopeOf(record), contentType: 'application/json' }), isBookkeeping }
}

function refusal(detail: string): JobWrite {
  return { kind: 'refused', why: fault('bad_request', detail, { outcome: 'refused' }) }
}
