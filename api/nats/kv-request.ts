import { createHash } from 'node:crypto'
import { type DeleteOf, type PutOf, touchOf } from '../requests/store-core.ts'
import type { QuorumOptions } from '../../actors/coordinator/coordinator-protocol.ts'
import { keyHeader, type KvOperation, type KvRequestSubject } from '../../bus/subjects/subject.ts'
import { type CausalContext, decodeContext } from '../../model/causal-context.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault, type Key, keyFault, keyLengthOf, keyOf, pairTooLarge } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { idCharactersMax, mutationType, withDefaultId } from '../../model/mergeable/mutation.ts'
import type { Session } from '../../model/session/session.ts'
import { sessionCharactersMax, sessionOf } from '../../model/session/session-token.ts'
import { isEmptyPayload } from '../../model/json-text.ts'
import { bytesType } from '../json-value.ts'
import { keyBytesOf, type KeyEncoding, keyEncodings } from '../key-text.ts'
import { badParameter, oneOf, OptionsReader } from '../request-options.ts'
import { deadlineHeader, deadlineOf } from '../late/caller-deadline.ts'
import { heldHeader } from './connection.ts'

/** Headers of a message: each name with its values. */
export type HeaderEntries = Iterable<readonly [string, readonly string[]]>

export type KvAction =
  { readonly kind: 'get'; readonly key: Key } | ({ readonly kind: 'put' } & PutOf) | ({ readonly kind: 'delete' } & DeleteOf)

/** What the headers say about the age of a request. */
export interface Lateness {
  /** `Carillon-Deadline` */
  readonly deadlineWallMs?: number
  /** See `heldHeader`. */
  readonly heldMs?: number
}

export interface KvRequest {
  /** The user named in the subject, if any. */
  readonly user?: string | undefined
  readonly action: KvAction
  readonly options: QuorumOptions
  /** Timeout in milliseconds; 0: the door's default. */
  readonly timeoutMs: number
  readonly lateness: Lateness | undefined
  readonly shows: Shown
  /** What the client has written and read before, if the request has a session token. */
  readonly session: Session | undefined
  /** W3C trace context, as the client sent it. */
  readonly traceparent: string | undefined
  readonly tracestate: string | undefined
}

/** Which concurrent values a get returns: all, as one JSON array, or a single one by its position. Position 0 is the newest. */
export type Shown = 'siblings' | number

const prefix = 'carillon-'
const keyName = keyHeader.toLowerCase()
/** Headers of HTTP and of NATS KV that a client expects to take effect, each with what to send instead. */
const spellings: ReadonlyMap<string, string> = new Map([
  ['etag', 'use Carillon-If-Match'],
  ['carillon-etag', 'use Carillon-If-Match'],
  ['if-unmodified-since', 'use Carillon-If-Match'],
  ['carillon-if-none-match', 'use the subject kv.create'],
  ['carillon-replace', 'use the subject kv.set'],
  ['context', 'use Carillon-Context'],
  ['ttl', 'use Carillon-TTL'],
  ['content-encoding', 'send the value exactly as it should be stored'],
  ['content-range', 'send the whole value'],
  ['nats-ttl', 'use Carillon-TTL'],
  ['nats-expected-last-subject-sequence', 'use Carillon-If-Match, or the subject kv.create'],
  ['kv-operation', 'use the subject kv.delete']
])
const ascii = /^[\x20-\x7e]+$/

/**
 * Parses a message of the key-value door. Header names are case-insensitive. Unknown `Carillon-` headers are refused, so that a
 * misspelt one is not silently ignored.
 */
export function kvRequestOf(
  cluster: string,
  asked: KvRequestSubject | undefined,
  headers: HeaderEntries | undefined,
  payload: Uint8Array,
  pairBytesMax: number
): KvRequest | Fault {
  if (asked === undefined || asked.operation === 'batch' || asked.operation === 'jobs') {
    return fault(
      'bad_request',
      `the subject is not valid: expected ${cluster}.kv.get|put|create|delete|update|set|touch.BUCKET.KEY, or ${cluster}.kv.changes.BUCKET`
    )
  }
  const wrongBucket = bucketFault(asked.bucket)
  if (wrongBucket !== undefined) return wrongBucket
  const given = headers === undefined ? nothingGiven : givenBy(headers, asked.operation)
  if (isFault(given)) return given
  const key = keyGiven(asked.bucket, asked.key, given.key)
  if (isFault(key)) return key
  const kind = asked.operation === 'get' || asked.operation === 'delete' ? asked.operation : 'put'
  const unused = given.options.ttlFault(kind) ?? unusedFault(asked.operation === 'touch' ? 'touch' : kind, given, payload)
  if (unused !== undefined) return unused
  const action = actionOf(asked.operation, key, given, payload, pairBytesMax)
  if (isFault(action)) return action
  return {
    user: asked.user,
    action: withMessageId(action, given.messageId),
    options: given.options.optionsOf(kind),
    timeoutMs: given.options.timeoutMs,
    lateness: given.lateness,
    shows: given.shows,
    session: given.session,
    traceparent: given.traceparent,
    tracestate: given.tracestate
  }
}

/**
 * Makes `Nats-Msg-Id` the id of an operation on a counter, set or map, unless the operation has one.
 * @param index of the operation in its batch
 */
export function withMessageId(action: KvAction, messageId: string, index?: number): KvAction {
  if (messageId === '' || action.kind !== 'put' || action.contentType !== mutationType) return action
  const id = index === undefined ? messageId : `${messageId}\n${index}`
  const short = id.length <= idCharactersMax ? id : createHash('sha256').update(id).digest('base64url')
  return { ...action, value: withDefaultId(action.value, short) }
}

/** What the headers of a request say. */
export interface Given {
  readonly options: OptionsReader
  readonly lateness: Lateness | undefined
  readonly key: string | undefined
  readonly context: CausalContext | undefined
  readonly ifMatch: string
  /** `If-None-Match: *` */
  readonly isCreate: boolean
  readonly contentType: string
  readonly shows: Shown
  /** `Nats-Msg-Id`; '' if there is none. */
  readonly messageId: string
  /** How the keys of a batch are written. */
  readonly encoding: KeyEncoding
  readonly session: Session | undefined
  readonly traceparent: string | undefined
  readonly tracestate: string | undefined
}

function blankGiven(): { -readonly [Name in keyof Given]: Given[Name] } {
  return {
    options: new OptionsReader(),
    lateness: undefined,
    key: undefined,
    context: undefined,
    ifMatch: '',
    isCreate: false,
    contentType: bytesType,
    shows: 0,
    messageId: '',
    encoding: 'utf8',
    session: undefined,
    traceparent: undefined,
    tracestate: undefined
  }
}

export const nothingGiven: Given = Object.freeze(blankGiven())

export function givenBy(headers: HeaderEntries, operation: KvOperation): Given | Fault {
  const given = blankGiven()
  for (const [name, values] of headers) {
    const lower = name.toLowerCase()
    if (lower === 'content-type') given.contentType = values[0] ?? bytesType
    else if (lower === 'traceparent') given.traceparent = values[0]
    else if (lower === 'tracestate') given.tracestate = values.join(',')
    else if (lower === 'nats-msg-id') given.messageId = values[0] ?? ''
    else if (lower === heldHeader) given.lateness = { heldMs: Number(values[0]) || 0, ...given.lateness }
    if (!isForDoor(lower)) continue
    const value = values[0] ?? ''
    if (values.length > 1)
      return fault('bad_request', `the header ${lower.slice(0, 64)} is given ${values.length} times: give it once`)
    if (lower === keyName) {
      given.key = value
    } else if (lower === deadlineHeader) {
      const deadlineWallMs = deadlineOf(value)
      if (isFault(deadlineWallMs)) return deadlineWallMs
      given.lateness = { deadlineWallMs, ...given.lateness }
    } else if (lower === 'if-none-match') {
      if (value !== '*') return badParameter(name, value, '"*". An ETag in this header works only over HTTP')
      given.isCreate = true
    } else if (lower === 'carillon-context') {
      if (operation === 'get') continue
      const decoded = decodeContext(value)
      if (isFault(decoded)) return decoded
      given.context = decoded
    } else if (lower === 'carillon-if-match' || lower === 'if-match') {
      if (!/^(?:\*|"?[0-9a-f]{1,14}"?)$/.test(value) || (given.ifMatch !== '' && given.ifMatch !== value.replaceAll('"', '')))
        return badParameter(name, value, 'one Carillon-ETag of this key, or *')
      given.ifMatch = value.replaceAll('"', '')
    } else if (lower === 'carillon-accept') {
      const parsed = shownBy(name, value)
      if (isFault(parsed)) return parsed
      given.shows = parsed
    } else if (lower === 'carillon-encoding' && operation === 'batch') {
      const parsed = oneOf(name, value, keyEncodings)
      if (isFault(parsed)) return parsed
      given.encoding = parsed
    } else if (lower === 'carillon-session') {
      const parsed = sessionIn(name, value)
      if (isFault(parsed)) return parsed
      given.session = parsed
    } else {
      const taken = lower.startsWith(prefix) && given.options.take(lower.slice(prefix.length), value, name)
      if (taken !== true) return taken === false ? unknownHeader(name) : taken
    }
  }
  const max = limits.contentTypeCharactersMax
  if (given.contentType.length > max || !ascii.test(given.contentType))
    return badParameter('Content-Type', given.contentType, `1 to ${max} printable ASCII characters`)
  return given
}

function sessionIn(name: string, value: string): Session | Fault {
  const fits = value.length > 0 && value.length <= sessionCharactersMax
  return fits ? sessionOf(value) : badParameter(name, value, `1 to ${sessionCharactersMax} characters`)
}

function shownBy(name: string, value: string): Shown | Fault {
  if (value === 'siblings') return value
  const sibling = value === 'newest' ? '0' : /^sibling=(\d{1,4})$/.exec(value)?.[1]
  return sibling === undefined ? badParameter(name, value, 'siblings, newest, or sibling= with a number from 0') : Number(sibling)
}

/** Whether a header is meant for the store. All others belong to the application or its libraries. */
function isForDoor(lowerName: string): boolean {
  return lowerName.startsWith(prefix) || lowerName === 'if-match' || lowerName === 'if-none-match' || spellings.has(lowerName)
}

function unknownHeader(name: string): Fault {
  const remedy = spellings.get(name.toLowerCase()) ?? 'see docs/nats.md for the supported ones'
  return fault('bad_request', `the header ${JSON.stringify(name.slice(0, 64))} is unknown: ${remedy}`)
}

/** For requests that have all their terms in the payload. Clients may send session, timeout and deadline with any. */
export function unusedHeaderFault(headers: HeaderEntries | undefined): Fault | undefined {
  for (const [name] of headers ?? []) {
    const lower = name.toLowerCase()
    if (isForDoor(lower) && lower !== 'carillon-session' && lower !== 'carillon-timeout' && lower !== deadlineHeader)
      return fault(
        'bad_request',
        `the header ${name.slice(0, 64)} has no effect on this request: put the option into the payload instead`
      )
  }
  return undefined
}

/** @returns a fault if a get, touch or delete has a condition or payload that it would ignore */
function unusedFault(kind: KvAction['kind'] | 'touch', { ifMatch, isCreate }: Given, payload: Uint8Array): Fault | undefined {
  if (kind === 'put') return undefined
  if (isCreate) return fault('bad_request', `If-None-Match has no effect on a ${kind}: remove it`)
  if (kind === 'get' && ifMatch !== '')
    return fault('bad_request', 'Carillon-If-Match has no effect on a get: remove it, and compare the Carillon-ETag of the reply')
  if (isEmptyPayload(payload)) return undefined
  return fault(
    'bad_request',
    `a ${kind} takes no payload: send options as headers, such as Carillon-${kind === 'touch' ? 'TTL' : 'Context'}`
  )
}

function keyGiven(bucket: string, inSubject: string | undefined, inHeader: string | undefined): Key | Fault {
  if (inSubject !== undefined && inHeader !== undefined)
    return fault('bad_request', `the key is given in both the subject and ${keyHeader}: remove it from the subject`)
  if (inHeader !== undefined) {
    const bytes = keyBytesOf(inHeader, 'base64url')
    return isFault(bytes) ? bytes : keyOf(bucket, bytes)
  }
  if (inSubject === undefined)
    return fault('bad_request', `the key is missing: append it to the subject, or send it as base64url in ${keyHeader}`)
  // ASCII is its own binary string.
  if (ascii.test(inSubject)) return keyFault(inSubject.length) ?? (`${bucket}\0${inSubject}` as Key)
  // Invalid UTF-8 was replaced on the way here, so the intended key is unknown.
  if (inSubject.includes('\ufffd'))
    return fault('bad_request', `the key in the subject is not UTF-8: send it as base64url in ${keyHeader}`)
  const bytes = keyBytesOf(inSubject, 'utf8')
  return isFault(bytes) ? bytes : keyOf(bucket, bytes)
}

function actionOf(operation: KvOperation, key: Key, given: Given, payload: Uint8Array, pairBytesMax: number): KvAction | Fault {
  const { context, ifMatch } = given
  if (operation === 'get') return { kind: 'get', key }
  if (operation === 'delete') return { kind: 'delete', key, context, ifMatch }
  if (operation === 'touch') return { kind: 'put', ...touchOf(key, given.options.ttlSeconds, ifMatch), context }
  const size = keyLengthOf(key) + payload.length
  if (size > pairBytesMax) return pairTooLarge(size, pairBytesMax)
  return {
    kind: 'put',
    key,
    value: payload,
    contentType: operation === 'update' ? mutationType : given.contentType,
    context,
    mode: operation === 'create' || given.isCreate ? 'create' : operation === 'set' ? 'set' : 'put',
    ifMatch,
    ttlSeconds: given.options.ttlSeconds
  }
}
