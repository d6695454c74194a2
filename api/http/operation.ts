import type { QuorumOptions, Receipt, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { KeyUse } from '../../model/access/access.ts'
import { type CausalContext, decodeContext, encodeContext } from '../../model/causal-context.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault, type Key, keyOf } from '../../model/key.ts'
import type { Session } from '../../model/session/session.ts'
import { sessionOf, tokenOf } from '../../model/session/session-token.ts'
import { pause } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { KeyStore } from '../requests/store-core.ts'
import { type KeyEncoding, keyBytesOf, keyEncodings } from '../key-text.ts'
import { type Reading, writtenEtag, writtenFence } from '../reading.ts'
import { badParameter, OptionsReader, oneOf, type StoreOperation, textOptionNames } from '../request-options.ts'
import { datacenterOf } from '../session/session-read.ts'
import { SessionStore } from '../session/session-store.ts'
import type { Caller } from './caller.ts'
import { type Comparison, digestsIn, isEtagList, namesEtag, revalidated } from './etags.ts'
import type { HttpReply, HttpRequest } from './exchange.ts'
import { type Query, repeatedParameter, unknownParameter } from './unused-input.ts'
import { errorOf } from '../requests/errors.ts'
import { timedOutAtDoor } from '../late/caller-deadline.ts'

const sessionHeader = 'carillon-session'
const headerPrefix = 'carillon-'
const parameterNames = [...textOptionNames, 'bucket', 'encoding', 'context', 'replace']
const nonOptionHeaders: readonly string[] = ['context', 'session', 'client', 'if-match', 'deadline']
/** What to send instead of a `Carillon-` header that only NATS has, or that a client may guess. */
const spellings: ReadonlyMap<string, string> = new Map([
  ['key', 'put the key in the path'],
  ['encoding', 'use the encoding parameter'],
  ['bucket', 'use the bucket parameter'],
  ['accept', 'remove it, since replies always include all concurrent values'],
  ['replace', 'use the replace parameter'],
  ['etag', 'use If-Match'],
  ['if-none-match', 'use If-None-Match']
])
/** Sent for an `If-Match` that contains no ETag of this store. Replicas then report that the value does not match. */
export const noDigest = 'none'

/** Options of one operation from query and headers. The key comes from the path or the body. */
export interface OperationTerms {
  /** The caller, and whether it reads or writes. `keyIn` checks each key against both. */
  readonly caller: Caller
  readonly use: KeyUse
  readonly bucket: string
  readonly encoding: KeyEncoding
  readonly options: QuorumOptions
  readonly timeoutMs: number
  /** When the timeout of a write began, by `performance.now`. */
  readonly startedMs: number
  readonly ttlSeconds: number
  /** Whether a put is a set. */
  readonly replaces: boolean
  /** Context from the header or the query; undefined if there is none. */
  readonly context: string | undefined
  /** The first digest in `If-Match`, or `*` for any value; '' if there is no condition. */
  readonly ifMatch: string
  /** All digests in `If-Match`. */
  readonly digests: readonly string[]
  /** `If-None-Match: *` */
  readonly create: boolean
  /** All digests in an `If-None-Match` other than `*`; undefined if there is none. */
  readonly unlessDigests: readonly string[] | undefined
  /** Trace context to pass on with the request. */
  readonly traceparent: string | undefined
  /** What the client has written and read before, if the request has a session token. */
  readonly session: Session | undefined
}

/** @param bucket bucket in the path, if any; the query must not name another one */
export function operationOf(
  request: HttpRequest,
  kind: StoreOperation,
  timeoutMsDefault: number,
  bucket?: string,
  isInBatch = false
): OperationTerms | Fault {
  const startedMs = kind === 'get' ? 0 : performance.now()
  const reader = new OptionsReader()
  let encoding: KeyEncoding = 'utf8'
  let context = headerOf(request, 'carillon-context')
  let named = bucket
  const query = request.query as Readonly<Record<string, string | string[]>>
  for (const name in query) {
    const value = query[name]!
    if (typeof value !== 'string') return repeatedParameter(name, value)
    const shownAs = `the ${name} parameter`
    if (name === 'bucket') {
      if (bucket !== undefined && bucket !== value)
        return badParameter(shownAs, value, `the same bucket as in the path (${bucket}), or no such parameter`)
      named = value
    } else if (name === 'encoding') {
      const given = oneOf(shownAs, value, keyEncodings)
      if (isFault(given)) return given
      encoding = given
    } else if (name === 'context') {
      context = value
    } else if (name !== 'replace') {
      const taken = reader.take(name, value, shownAs)
      if (taken === false) return unknownParameter(name, parameterNames)
      if (taken !== true) return taken
    }
  }
  const unused = takeHeaders(request, reader) ?? replaceFault(request) ?? (isInBatch ? undefined : reader.ttlFault(kind))
  if (unused !== undefined) return unused
  const bucketName = named ?? 'default'
  const wrongBucket = bucketFault(bucketName)
  if (wrongBucket !== undefined) return wrongBucket
  const conditions = kind === 'get' ? none : conditionsOf(request)
  if (isFault(conditions)) return conditions
  const token = headerOf(request, sessionHeader)
  const session = token === undefined ? undefined : sessionOf(token)
  if (isFault(session)) return session
  return {
    caller: request.caller,
    use: kind === 'get' ? 'read' : 'write',
    bucket: bucketName,
    encoding,
    options: reader.optionsOf(kind),
    timeoutMs: Math.min(reader.timeoutMs || timeoutMsDefault, request.leftMs ?? Number.POSITIVE_INFINITY),
    startedMs,
    ttlSeconds: reader.ttlSeconds,
    replaces: query['replace'] === 'true',
    context,
    ifMatch: conditions.ifMatch,
    digests: conditions.digests,
    create: conditions.create,
    unlessDigests: conditions.unlessDigests,
    traceparent: request.trace?.traceparent,
    session
  }
}

/** The rest of a write's timeout. The thread may have stood still since it began. @throws {StoreError} none is left */
export function writeTimeoutMs({ startedMs, timeoutMs }: OperationTerms): number {
  const leftMs = Math.ceil(timeoutMs - (performance.now() - startedMs))
  if (leftMs <= 0) throw errorOf(timedOutAtDoor)
  return leftMs
}

function replaceFault({ query, method }: HttpRequest): Fault | undefined {
  const { replace } = query as Query
  if (replace === undefined) return undefined
  if (method !== 'PUT')
    return fault('bad_request', `the replace parameter has no effect on a ${method}: use PUT, or the "set" op in a batch`)
  return replace === 'true' || replace === 'false' ? undefined : badParameter('the replace parameter', replace, 'true, false')
}

const timing = {
  isCoordinated: true,
  keysMax: Number.POSITIVE_INFINITY,
  nowMs: () => performance.now(),
  pause: (ms: number) => pause(systemClock, ms)
}

/** The store for this request: if it belongs to a session, reads cover what the session has seen. */
export function storeFor({ session }: OperationTerms, core: KeyStore): KeyStore {
  return session === undefined ? core : new SessionStore(core, session, timing)
}

/** Sets the header with the session's new token. */
export function tellSession(reply: HttpReply, { session }: OperationTerms, { view }: KeyStore): void {
  if (session !== undefined && view !== undefined) reply.header(sessionHeader, tokenOf(session, datacenterOf(view)))
}

/** Reads options that are given as headers, as over NATS. @returns a fault if a header would have no effect */
function takeHeaders(request: HttpRequest, reader: OptionsReader): Fault | undefined {
  if (request.headers['if-match'] !== undefined && request.headers['carillon-if-match'] !== undefined)
    return fault('bad_request', 'If-Match and Carillon-If-Match are the same condition: send only one')
  for (const header in request.headers) {
    if (!header.startsWith(headerPrefix)) continue
    const name = header.slice(headerPrefix.length)
    const value = headerOf(request, header)!
    const parameter = (request.query as Query)[name]
    if (parameter !== undefined && parameter !== value)
      return fault('bad_request', `the ${header} header and the ${name} parameter differ: send only one`)
    const taken = nonOptionHeaders.includes(name) || reader.take(name, value, `the header ${header}`)
    if (taken === true) continue
    if (taken !== false) return taken
    const remedy = spellings.get(name) ?? 'see docs/http.md for the supported ones'
    return fault('bad_request', `the header ${JSON.stringify(header.slice(0, 64))} is not supported over HTTP: ${remedy}`)
  }
  return undefined
}

/** The key that a request names. @returns a fault if it is not valid, or the caller may not use it */
export function keyIn(operation: OperationTerms, text: string): Key | Fault {
  const bytes = keyBytesOf(text, operation.encoding)
  if (isFault(bytes)) return bytes
  const key = keyOf(operation.bucket, bytes)
  return operation.caller.refusal(operation.use, key) ?? key
}

/** @returns a fault if the token did not come from a read or write */
export function contextOf(token: string | undefined): CausalContext | undefined | Fault {
  return token === undefined ? undefined : decodeContext(token)
}

type Conditions = Pick<OperationTerms, 'ifMatch' | 'digests' | 'create' | 'unlessDigests'>

const none: Conditions = Object.freeze({ ifMatch: '', digests: Object.freeze([]), create: false, unlessDigests: undefined })

function conditionsOf(request: HttpRequest): Conditions | Fault {
  const match = ifMatchOf(request)
  const noneMatch = headerOf(request, 'if-none-match')
  if (match === undefined && (request.headers['if-unmodified-since'] ?? request.headers.etag) !== undefined)
    return fault(
      'bad_request',
      'the headers If-Unmodified-Since and ETag cannot be used as conditions: send the ETag of the value in If-Match'
    )
  if (match === undefined && noneMatch === undefined) return none
  if (noneMatch !== undefined) {
    if (match !== undefined) return fault('bad_request', 'a write takes either If-Match or If-None-Match: send only one')
    if (noneMatch.trim() === '*') return { ...none, create: true }
    // A misspelt ETag would allow a write that the condition was meant to prevent.
    if (!isEtagList(noneMatch)) return badParameter('If-None-Match', noneMatch, '*, or ETags in quotes, separated by commas')
    return { ...none, unlessDigests: digestsIn(noneMatch, 'weak') }
  }
  if (match === undefined) return none
  if (match.trim() === '*') return { ...none, ifMatch: '*' }
  const digests = digestsIn(match, 'strong')
  return { ...none, ifMatch: digests[0] ?? noDigest, digests }
}

/** `If-Match`, or its form over NATS, in which the quotes are optional. */
function ifMatchOf(request: HttpRequest): string | undefined {
  return headerOf(request, 'if-match') ?? headerOf(request, 'carillon-if-match')?.replace(/^[0-9a-f]+$/, '"$&"')
}

export function headerOf(request: HttpRequest, name: string): string | undefined {
  const value = request.headers[name]
  return typeof value === 'string' ? value : value?.join(',')
}

/** Sets the headers that describe a read. */
export function tellReading(reply: HttpReply, got: { strength: string; answered: number }, reading: Reading): void {
  reply.header('carillon-consistency', got.strength)
  reply.header('carillon-answered', String(got.answered))
  reply.header('cache-control', revalidated)
  reply.header('carillon-siblings', String(reading.versions.length))
  if (reading.context !== undefined) reply.header('carillon-context', reading.context)
  if (reading.etag !== undefined && reading.versions.length > 0) reply.header('etag', reading.etag)
}

/** Sets the header with the receipt, for replies without a JSON body. Headers are ASCII, but names of hosts may not be. */
export function tellReceipt(reply: HttpReply, receipt: Receipt | undefined): void {
  if (receipt === undefined) return
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  reply.header('carillon-receipt', JSON.stringify(receipt).replace(/[^\x20-\x7e]/g, escaped))
}

/** Sets the headers that describe a write. */
export function tellWritten(reply: HttpReply, written: Written, { bucket }: OperationTerms, hasContext = true): void {
  reply.header('carillon-consistency', written.strength)
  reply.header('carillon-answered', String(written.answered))
  if (hasContext) reply.header('carillon-context', encodeContext(written.context))
  const etag = writtenEtag(written)
  if (etag !== undefined) reply.header('etag', etag)
  const fence = writtenFence(written, bucket)
  if (fence !== undefined) reply.header('carillon-fence', String(fence))
}

/** Evaluates the conditions of a read, which needs no replica. @returns the status to reply with, 0 for the value */
export function statusOfConditions(request: HttpRequest, reading: Reading): 0 | 304 | 412 {
  const { etag: present, versions } = reading
  const has = (condition: string, comparison: Comparison): boolean =>
    versions.length > 0 && namesEtag(condition, present!, comparison)
  const match = ifMatchOf(request)
  if (match !== undefined && !has(match, 'strong')) return 412
  const noneMatch = headerOf(request, 'if-none-match')
  return noneMatch !== undefined && has(noneMatch, 'weak') ? 304 : 0
}
