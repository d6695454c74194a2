import type {
  PeekAsked,
  PeekListRequest,
  PeekRequest,
  HostCheck,
  StoreRequest
} from '../../actors/coordinator/coordinator-protocol.ts'
import { keepTtl, ttlSecondsFrom } from '../../actors/coordinator/option-table.ts'
import { areOptions } from '../../actors/coordinator/wire/options-wire.ts'
import type { Message } from '../../bus/bus.ts'
import { type CausalContext, entriesOf } from '../../model/causal-context.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault, bucketOf, isPointerBucket, type Key, keyFault, pointerBucketOf, pairTooLarge } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { isWholeNumber } from '../../model/value-checks.ts'

const etagCharactersMax = 64
const vnodeIdMax = 2 ** 52
const epochCharactersMax = 64

/**
 * Validates a request from a client. No field is trusted, because anyone could have built the frame.
 * @returns the request, rebuilt from the checked fields; a fault if it is invalid
 */
export function clientRequestOf(
  message: Message,
  pairBytesMax: number
): StoreRequest | PeekRequest | PeekListRequest | HostCheck | Fault {
  const given = message as unknown as Readonly<Record<string, unknown>>
  const { kind } = message
  if (kind === 'host-check') {
    const { put } = given
    if (!isWholeNumber(put, 0, Number.MAX_SAFE_INTEGER))
      return fault('bad_request', 'the field "put" is not valid: expected the correlation ID of the put, a whole number')
    return { kind, put, replyTo: message.replyTo as never }
  }
  if (kind === 'peek-list') return peekListOf(message, given)
  if (kind !== 'get' && kind !== 'put' && kind !== 'delete' && kind !== 'peek')
    return fault(
      'bad_request',
      `a client cannot send a request of kind ${JSON.stringify(kind.slice(0, 40))}: expected get, peek, put, host-check or delete`
    )
  if (kind !== 'peek' && given['hops'] !== 0) return fault('bad_request', '"hops" is not 0: a client cannot forward requests')
  const key = checkedKey(given['key'])
  if (isFault(key)) return key
  const { options } = given
  if (!areOptions(options)) return malformedOptions
  const replyTo = message.replyTo as never
  if (kind === 'peek') {
    const { slot, isDigest, epoch } = given
    if (!isWholeNumber(slot, 0, limits.replicasMax) || typeof isDigest !== 'boolean' || !isEpoch(epoch)) return malformedPeek
    return { kind, key, options, slot, isDigest, epoch, replyTo }
  }
  const { timeoutMs } = given
  if (timeoutMs !== undefined && !isWholeNumber(timeoutMs, 0, limits.requestTimeoutMsMax))
    return fault('bad_request', '"timeoutMs" is not valid: expected a whole number of milliseconds')
  // The host that decides a record checks this mark. No host can check a pointer.
  const isMarked = given['isBookkeeping'] === true && !isPointerBucket(bucketOf(key))
  if (kind === 'get') return marked(isMarked, { kind, key, options, hops: 0, timeoutMs, replyTo })
  const { context, ifMatch } = given
  if (context !== undefined && !isContext(context))
    return fault('bad_request', `the context is malformed, or has more than ${limits.contextEntriesMax} entries`)
  if (typeof ifMatch !== 'string' || ifMatch.length > etagCharactersMax)
    return fault('bad_request', '"ifMatch" is not an ETag: send the ETag that a read returned')
  if (kind === 'delete') return marked(isMarked, { kind, key, context, ifMatch, options, hops: 0, timeoutMs, replyTo })
  const { value, contentType, mode, ttlSeconds, countsAcks } = given
  if (!(value instanceof Uint8Array)) return fault('bad_request', 'the value is not binary: send bytes')
  const size = key.length - key.indexOf('\0') - 1 + value.length
  if (size > (isMarked ? limits.pairBytesCeiling : pairBytesMax)) return pairTooLarge(size, pairBytesMax)
  if (typeof contentType !== 'string' || !isContentType(contentType))
    return fault('bad_request', 'the content type is not 1 to 128 printable ASCII characters')
  if (mode !== 'put' && mode !== 'create' && mode !== 'set' && mode !== 'touch')
    return fault('bad_request', '"mode" is not valid: expected put, create, set or touch')
  if (typeof ttlSeconds !== 'number' || (ttlSeconds !== keepTtl && ttlSecondsFrom(ttlSeconds) === undefined))
    return fault('bad_request', '"ttlSeconds" is not valid: expected a number of seconds')
  if (!isFlag(countsAcks)) return fault('bad_request', '"countsAcks" is not valid: expected true or false')
  const isCounted = countsAcks === true
  const terms = { contentType, context, ifMatch, ttlSeconds, options, countsAcks: isCounted }
  const put = { kind, key, value, mode, ...terms, hops: 0, timeoutMs, replyTo } as const
  return marked(isMarked, given['isContextImplied'] === true ? { isContextImplied: true, ...put } : put)
}

function marked(isBookkeeping: boolean, request: StoreRequest): StoreRequest {
  return isBookkeeping ? { isBookkeeping, ...request } : request
}

const malformedPeek = fault(
  'bad_request',
  'a direct read of a replica is malformed: "slot" must be a replica number, "isDigest" a boolean, and "epoch" the epoch of a ring'
)

function peekListOf(message: Message, given: Readonly<Record<string, unknown>>): PeekListRequest | Fault {
  const { options, epoch, asked } = given
  if (!areOptions(options)) return malformedOptions
  if (!isEpoch(epoch) || !Array.isArray(asked) || asked.length > limits.peekListMax) return malformedPeek
  const checked: PeekAsked[] = []
  for (const each of asked as readonly (Readonly<Record<string, unknown>> | null)[]) {
    const key = checkedKey(each?.['key'])
    if (isFault(key)) return key
    const { slot, isDigest, number } = each!
    if (
      !isWholeNumber(slot, 0, limits.replicasMax) ||
      typeof isDigest !== 'boolean' ||
      !isWholeNumber(number, 0, Number.MAX_SAFE_INTEGER)
    )
      return malformedPeek
    checked.push({ key, slot, isDigest, number })
  }
  return { kind: 'peek-list', options, epoch, asked: checked, replyTo: message.replyTo as never }
}

function isEpoch(epoch: unknown): epoch is string {
  return typeof epoch === 'string' && epoch.length <= epochCharactersMax
}

/** The buckets of pointers have the longest names. */
const keyCharactersMax = pointerBucketOf('').length + limits.bucketNameCharactersMax + 1 + limits.keyBytesMax

function checkedKey(key: unknown): Key | Fault {
  if (typeof key !== 'string' || key.length > keyCharactersMax) {
    return typeof key === 'string' ? (keyFault(key.length - key.indexOf('\0') - 1) ?? malformedKey) : malformedKey
  }
  const end = key.indexOf('\0')
  if (end < 0) return malformedKey
  const wrong = bucketFault(key.slice(0, end)) ?? keyFault(key.length - end - 1)
  if (wrong !== undefined) return wrong
  for (let at = end + 1; at < key.length; at++) if (key.charCodeAt(at) > 0xff) return malformedKey
  return key as Key
}

const malformedOptions = fault('bad_request', 'the options of the request are malformed')
const malformedKey = fault('bad_request', 'the key is malformed: expected the bucket and the key, with one character per byte')

function isFlag(value: unknown): boolean {
  return value === undefined || typeof value === 'boolean'
}

function isContext(value: unknown): value is CausalContext {
  if (typeof value !== 'object' || value === null) return false
  const { vector, cloud } = value as Partial<CausalContext>
  return areDots(vector, true) && areDots(cloud, false) && entriesOf(value as CausalContext) <= limits.contextEntriesMax
}

/** Flat list of pairs, ascending by vnode and then by counter. */
function areDots(dots: unknown, isVector: boolean): boolean {
  if (!Array.isArray(dots) || dots.length % 2 !== 0) return false
  for (let at = 0; at < dots.length; at += 2) {
    const vnode: unknown = dots[at]
    const counter: unknown = dots[at + 1]
    if (!isWholeNumber(vnode, 0, vnodeIdMax) || !isWholeNumber(counter, 0, Number.MAX_SAFE_INTEGER) || counter === 0) return false
    if (at === 0) continue
    const before = dots[at - 2] as number
    if (vnode < before || (vnode === before && (isVector || counter <= (dots[at - 1] as number)))) return false
  }
  return true
}

function isContentType(text: string): boolean {
  if (text === mutationType) return true
  return text.length > 0 && text.length <= limits.contentTypeCharactersMax && /^[\x20-\x7e]+$/.test(text)
}
