import { decodeContext } from '../../model/causal-context.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { type Key, keyOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { touchOf } from '../requests/store-core.ts'
import { pairFault, valueOf } from '../given-value.ts'
import { elementsOf, type JsonMembers, membersOf, requiredText, textMember, unknownMember } from '../../model/json-text.ts'
import { type KeyEncoding, keyBytesOf } from '../key-text.ts'
import type { KvAction } from '../nats/kv-request.ts'
import { OptionsReader } from '../request-options.ts'

export const batchOps = ['get', 'put', 'create', 'delete', 'update', 'set', 'touch'] as const
export type BatchOp = (typeof batchOps)[number]

/** One operation of a batch, checked and ready to be sent. */
export interface BatchOperation {
  readonly op: BatchOp
  /** The key as its client wrote it. */
  readonly shownKey: string
  readonly action: KvAction
  /** For a put or create: `value` and the members that describe it. */
  readonly shownValue: string
}

/** What applies to all operations of a batch. */
export interface BatchTerms {
  readonly bucket: string
  readonly encoding: KeyEncoding
  readonly pairBytesMax: number
  /** Time to live, as in a put; 0 uses the bucket's setting. */
  readonly ttlSeconds: number
}

/** Members of the body. `keys` is shorthand for a get of each key. */
export const batchMembers = ['operations', 'keys'] as const
/** Members that describe a change to a plain number, counter, set, map, register or flag. */
const changeMembers = ['count', 'increment', 'add', 'remove', 'set', 'id'] as const
const valueMembers = ['op', 'key', 'value', 'context', 'encoding', 'content_type', 'ttl'] as const
const knownMembers: Readonly<Record<BatchOp, readonly string[]>> = Object.freeze({
  get: ['op', 'key'],
  put: [...valueMembers, 'if_match'],
  create: valueMembers,
  delete: ['op', 'key', 'context', 'if_match'],
  update: ['op', 'key', ...changeMembers, 'ttl'],
  set: [...valueMembers.filter(name => name !== 'context'), 'if_match'],
  touch: ['op', 'key', 'ttl', 'if_match']
})
const etagPattern = /^(?:\*|"?[0-9a-f]{1,14}"?)$/

/** @returns the JSON text of each operation; a fault if there are too many, before any of them has run */
export function operationTextsOf(members: JsonMembers): readonly string[] | Fault {
  const operations = members.get('operations')
  const keys = members.get('keys')
  if (operations !== undefined && keys !== undefined)
    return fault('bad_request', 'the body has both "operations" and "keys": remove "keys", and add a get operation for each key')
  if (keys !== undefined) {
    const texts = elementsOf(keys, '"keys"', limits.batchOperationsMax)
    return isFault(texts) ? texts : texts.map(key => `{"op":"get","key":${key}}`)
  }
  if (operations !== undefined) return elementsOf(operations, '"operations"', limits.batchOperationsMax)
  return fault('bad_request', 'the body has no "operations": send a JSON array of operations, or of "keys" to read')
}

/** @param text valid JSON */
export function batchOperationOf(text: string, settings: BatchTerms): BatchOperation | Fault {
  const members = membersOf(text, 'an operation')
  if (isFault(members)) return members
  const op = requiredText(members, 'op', 'an operation')
  if (isFault(op)) return op
  if (!isOp(op)) return fault('bad_request', `"op" is ${JSON.stringify(op.slice(0, 64))}: expected ${batchOps.join(', ')}`)
  // Clients that have one record type for all operations send null for the members that an operation lacks.
  const given = new Map([...members].filter(([name, value]) => value !== 'null' || isNullMeant(op, name)))
  const unknown = unknownMember(given, knownMembers[op], op === 'update' ? 'an update' : `a ${op}`)
  if (unknown !== undefined) return unknown
  const shownKey = requiredText(members, 'key', 'an operation')
  if (isFault(shownKey)) return shownKey
  const bytes = keyBytesOf(shownKey, settings.encoding)
  if (isFault(bytes)) return bytes
  const key = keyOf(settings.bucket, bytes)
  if (op === 'get') return { op, shownKey, action: { kind: 'get', key }, shownValue: '' }
  const ttlSeconds = ttlIn(given, settings)
  if (isFault(ttlSeconds)) return ttlSeconds
  if (op === 'update') return updateOf(members, key, shownKey, { ...settings, ttlSeconds })
  const seen = seenIn(members)
  if (isFault(seen)) return seen
  if (op === 'delete') return { op, shownKey, action: { kind: 'delete', key, ...seen }, shownValue: '' }
  if (op === 'touch') return { op, shownKey, action: { kind: 'put', ...touchOf(key, ttlSeconds, seen.ifMatch) }, shownValue: '' }
  const value = valueOf(members)
  if (isFault(value)) return value
  const { bytes: stored, contentType, shown } = value
  const action = { kind: 'put', key, value: stored, contentType, mode: op, ttlSeconds, ...seen } as const
  return pairFault(key, stored.length, settings.pairBytesMax) ?? { op, shownKey, action, shownValue: shown }
}

function isNullMeant(op: BatchOp, name: string): boolean {
  return op === 'set' ? name === 'value' : op !== 'get' && op !== 'delete' && op !== 'touch'
}

function isOp(text: string): text is BatchOp {
  return (batchOps as readonly string[]).includes(text)
}

/** The operation's own time to live, or else that of the batch. */
function ttlIn(members: JsonMembers, { ttlSeconds }: BatchTerms): number | Fault {
  const text = members.get('ttl')
  if (text === undefined) return ttlSeconds
  const reader = new OptionsReader()
  const taken = reader.take('ttl', text === '"keep"' ? 'keep' : text, '"ttl"')
  return isFault(taken) ? taken : reader.ttlSeconds
}

/** What the writer has seen, and the condition of its write. */
function seenIn(members: JsonMembers): Pick<KvAction & { kind: 'delete' }, 'context' | 'ifMatch'> | Fault {
  const token = textMember(members, 'context')
  if (isFault(token)) return token
  const context = token === undefined ? undefined : decodeContext(token)
  if (isFault(context)) return context
  const etag = textMember(members, 'if_match')
  if (isFault(etag)) return etag
  if (etag !== undefined && !etagPattern.test(etag))
    return fault(
      'bad_request',
      `"if_match" is ${JSON.stringify(etag.slice(0, 64))}: expected the ETag of a read of this key, or *`
    )
  return { context, ifMatch: etag?.replaceAll('"', '') ?? '' }
}

/** The members of the change are passed on as they were written: in their order, and with all digits. */
function updateOf(members: JsonMembers, key: Key, shownKey: string, settings: BatchTerms): BatchOperation | Fault {
  const change = [...members].flatMap(([name, text]) => (changeMembers.some(each => each === name) ? [`"${name}":${text}`] : []))
  const value = Buffer.from(`{${change.join(',')}}`, 'utf8')
  const { ttlSeconds, pairBytesMax } = settings
  const action = { kind: 'put', key, value, contentType: mutationType, context: undefined, mode: 'put', ifMatch: '', ttlSeconds }
  return pairFault(key, value.length, pairBytesMax) ?? { op: 'update', shownKey, action: action as KvAction, shownValue: '' }
}
