import { isTouched } from '../../../model/deletes/clearing.ts'
import { nextModifiedMs, shownDigest, shownRecord, serialIn, shownSerialOf } from '../../../model/consistent/shown-value.ts'
import { afterCount, type Count } from '../../../model/count.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { bucketOf, lockBucket } from '../../../model/key.ts'
import { numberType } from '../../../model/versions/counted-versions.ts'
import { type Sibling, stampOfTouch, stampOfWrite } from '../../../model/versions/siblings.ts'
import type { TypedValue } from '../../../model/versions/value-coding.ts'
import type { StoreRequest } from '../coordinator-protocol.ts'
import { keepTtl } from '../option-table.ts'
import type { RequestProgress } from '../tracing/kept-request.ts'
import { revivalFault } from '../writes/kept-expiry.ts'
import { asGiven, continuesRecord, findsNoValue, type JobTerms, jobWriteOf } from './job-writes.ts'

type Write = Exclude<StoreRequest, { kind: 'get' }>

/** A request for a key of a consistent bucket. */
export interface DecidedRequest {
  readonly request: StoreRequest
  readonly startedMs: number
  readonly deadlineMs: number
  readonly progress: RequestProgress
  /** Number of votes that the request asks for. A majority is always required, even if this is lower. */
  readonly needed: number
  /** What a put stores, and when it expires. */
  readonly stored: TypedValue
  readonly expiresMs: number
  /** Set if the request is no client's delete, but erases a value that had expired by this time. */
  readonly erasesByMs?: number | undefined
  /** Set if the request adds to a number. */
  readonly count?: Count | undefined
  /** Set for a write in a bucket with jobs. */
  readonly jobs?: JobTerms | undefined
}

/** The result of applying a request to a given value. */
export interface Effect {
  readonly decided: DecidedRequest
  /** The value or tombstone after the request; undefined if the key was never written. Its dot is not set yet. */
  readonly value: Sibling | undefined
  readonly isChange: boolean
  /** Whether that value had expired when the request was applied. */
  readonly isExpired: boolean
  readonly refusal: Fault | undefined
}

/** The effects of applying several requests in order. */
export function effectsOf(requests: readonly DecidedRequest[], before: Sibling | undefined, wallMs: number): readonly Effect[] {
  let value = before
  return requests.map(request => {
    const step = stepOf(request, value, wallMs)
    value = step.value
    return { decided: request, value, isChange: step.isChange, isExpired: hasExpired(value, wallMs), refusal: step.refusal }
  })
}

export function hasExpired(value: Sibling | undefined, wallMs: number): boolean {
  return value !== undefined && !value.tombstone && value.expiresMs !== 0 && value.expiresMs <= wallMs
}

type Step = Pick<Effect, 'value' | 'isChange' | 'refusal'>

function stepOf(decided: DecidedRequest, before: Sibling | undefined, wallMs: number): Step {
  const { request, jobs } = decided
  if (request.kind === 'get') return unchanged(before, undefined)
  if (decided.erasesByMs !== undefined) return erased(decided, before, decided.erasesByMs, wallMs)
  const isLive = before !== undefined && !before.tombstone && !hasExpired(before, wallMs)
  if (decided.count !== undefined) return counted(decided.count, before, isLive, wallMs)
  const isFound = isLive && !(jobs !== undefined && findsNoValue(request, before))
  const refusal =
    refusalOf(request, before, isFound, jobs) ??
    (isLive ? undefined : revivalFault(request, shownRecord(before), decided.expiresMs, wallMs))
  if (refusal !== undefined) return unchanged(before, refusal)
  const isDelete = request.kind === 'delete'
  const isTouch = !isDelete && request.mode === 'touch'
  // A clear also deletes an expired value, which a host with a slower clock would still show.
  const isCleared =
    isDelete && request.clears !== undefined && before?.tombstone === false && !hasOutdatedContext(request, before, true, jobs)
  if ((isDelete || isTouch) && !isFound && !isCleared) return unchanged(before, undefined)
  const { expiresMs } = !isDelete && isLive && request.ttlSeconds === keepTtl ? before : decided
  const write = jobs === undefined ? asGiven : jobWriteOf(request, isLive ? before : undefined, expiresMs, jobs, wallMs)
  if (write.kind === 'refused') return unchanged(before, write.why)
  if (write.kind === 'unchanged') return unchanged(before, undefined)
  const { value, contentType } = write.kind === 'merged' ? write.stored : isTouch ? before! : decided.stored
  const tombstone = isDelete && write.kind !== 'merged'
  // The serial of a lock is its fence, and follows its round.
  const isRenewal = write.isBookkeeping || (isTouch && bucketOf(request.key) !== lockBucket)
  const modifiedMs = isRenewal ? stampOfTouch(before!) : stampOfWrite(nextModifiedMs(before, wallMs))
  const after: Sibling = { vnode: 0, counter: 0, value, contentType, modifiedMs, expiresMs, tombstone }
  return { value: after, isChange: true, refusal: undefined }
}

/** The number needs no mark, since a consistent key has no concurrent versions. */
function counted(count: Count, before: Sibling | undefined, isLive: boolean, wallMs: number): Step {
  const after = afterCount(isLive ? before : undefined, count)
  if (isFault(after)) return unchanged(before, after)
  const { value, expiresMs } = after
  const modifiedMs = stampOfWrite(nextModifiedMs(before, wallMs))
  const next: Sibling = { vnode: 0, counter: 0, value, contentType: numberType, modifiedMs, expiresMs, tombstone: false }
  return { value: next, isChange: true, refusal: undefined }
}

function erased(decided: DecidedRequest, before: Sibling | undefined, byMs: number, wallMs: number): Step {
  if (before === undefined || !hasExpired(before, byMs)) return unchanged(before, undefined)
  const value: Sibling = { ...before, ...decided.stored, modifiedMs: nextModifiedMs(before, wallMs), tombstone: true }
  return { value, isChange: true, refusal: undefined }
}

function unchanged(value: Sibling | undefined, refusal: Fault | undefined): Step {
  return { value, isChange: false, refusal }
}

function refusalOf(request: Write, before: Sibling | undefined, isLive: boolean, jobs: JobTerms | undefined): Fault | undefined {
  const isCreate = request.kind === 'put' && request.mode === 'create'
  const isOutdated = hasOutdatedContext(request, before, isLive, jobs)
  if (!isCreate && request.ifMatch === '' && !isOutdated) return undefined
  const etag = before !== undefined && isLive ? shownDigest(before).toString(16) : undefined
  const figures = { outcome: 'refused', ...(etag === undefined ? {} : { etag: `"${etag}"` }) } as const
  if (isCreate && etag !== undefined)
    return fault('key_exists', 'the key already exists: use PUT with If-Match to replace what you have read', figures)
  if (isOutdated) {
    const detail =
      'the key has changed since this context was read, and a consistent bucket does not keep concurrent values: read it again'
    return fault('precondition_failed', detail, figures)
  }
  if (request.ifMatch === '' || (etag !== undefined && (request.ifMatch === '*' || request.ifMatch === etag))) return undefined
  const detail =
    etag === undefined ? 'the key does not exist' : `the key has changed, and its ETag is now "${etag}": read it again`
  return fault('precondition_failed', detail, figures)
}

/**
 * Whether the key was written after the request's context. Such a request would replace what its client has not seen, or renew a
 * lock that another client has held meanwhile. A create and an ETag name the state of the key exactly, so they decide alone.
 */
function hasOutdatedContext(request: Write, before: Sibling | undefined, isLive: boolean, jobs: JobTerms | undefined): boolean {
  const { context, ifMatch } = request
  if (context === undefined || before === undefined || (ifMatch !== '' && ifMatch !== '*')) return false
  if (request.kind === 'put' && request.isContextImplied === true) return false
  if (request.kind === 'delete' && isTouched(before, request.clears?.winner, jobs && continuesRecord)) return false
  const serial = serialIn(context)
  if (serial === shownSerialOf(before)) return false
  return isLive || (request.kind === 'put' && request.mode === 'put' && serial !== 0)
}
