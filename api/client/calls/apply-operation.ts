import { bucketOf, type Key, keyLengthOf, pairTooLarge } from '../../../model/key.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { stringifyWithBigints } from '../../json-numbers.ts'
import type { BucketPorts } from '../bucket-ports.ts'
import { badRequest, errorOf, StoreError } from '../../requests/errors.ts'
import { type Stored, storedOf } from '../values/found.ts'
import type { CallKind } from './key-line.ts'
import { checkContent, warnOfLostMembers, warnOfNulls } from '../values/lost-content.ts'
import { optionNames, timeoutOf, traceparentOf, type Ttl, ttlOf, type WriteOptions, writeQuorum } from '../operation-options.ts'

/** A change to a counter, set, map, register or flag. In a map, each argument names the fields. */
export interface ValueOperation {
  /** What to add to a counter, as a whole number: `2`, or `{ visits: 2 }` in a map. */
  readonly increment?: number | Readonly<Record<string, number>> | undefined
  /** Elements to add to a set: `['a']`, or `{ tags: ['a'] }` in a map. */
  readonly add?: readonly unknown[] | Readonly<Record<string, readonly unknown[]>> | undefined
  /** Elements to remove from a set; in a map `{ tags: ['a'] }`, or a list of fields to remove. */
  readonly remove?: readonly unknown[] | Readonly<Record<string, readonly unknown[]>> | undefined
  /** The new value of a register or flag; in a map `{ name: 'x' }`. */
  readonly set?: unknown
  /**
   * Makes the operation count only once, even if it is retried with this id. Any text that no other operation on the key has. A key
   * remembers only its last 256 ids, so an event that is delivered again later counts again.
   */
  readonly id?: string | undefined
}

export interface ApplyOptions extends Omit<WriteOptions, 'context' | 'ifMatch'> {
  /** Time to live from now. Default: the bucket's setting. */
  readonly ttl?: Ttl | undefined
}

/** Maximum number of attempts for an operation with an id whose outcome is indeterminate. */
const attemptsMax = 3

export interface AppliedValue {
  /** The new value. */
  readonly value: unknown
  readonly stored: Stored
}

/** @throws {StoreError} */
export async function applyOperation(
  ports: BucketPorts,
  key: Key,
  operation: ValueOperation,
  options: ApplyOptions | undefined
): Promise<AppliedValue> {
  const quorum = writeQuorum(options, optionNames.apply)
  const timeoutMs = timeoutOf(options?.timeoutMs, ports.timeoutMs)
  const put = {
    key,
    value: bytesOf(key, operation, ports.hostsPairBytesMax()),
    contentType: mutationType,
    context: undefined,
    mode: 'put',
    ifMatch: '',
    ttlSeconds: ttlOf(options?.ttl, bucketOf(key))
  } as const
  const traceparent = traceparentOf(options)
  const hasId = operation?.id !== undefined
  const send = async (): Promise<AppliedValue> => {
    for (let attempt = 1; ; attempt++) {
      try {
        const written = await ports.core.put(put, quorum, timeoutMs, traceparent)
        const value = JSON.parse(Buffer.from(written.value ?? []).toString('utf8') || 'null') as unknown
        return { value, stored: storedOf(written) }
      } catch (error) {
        const isIndeterminate = error instanceof StoreError && error.outcome === 'indeterminate'
        if (attempt > 1 && error instanceof StoreError && !isIndeterminate) throw afterDoubt(error)
        if (!isIndeterminate || !hasId || attempt === attemptsMax) throw error
      }
    }
  }
  return ports.order.run(key, kindOf(operation, put.ttlSeconds), timeoutMs, send, ports.window, put.value.length)
}

/** The failure of a retry does not show that the attempt before it had no effect. */
function afterDoubt({ fault }: StoreError): StoreError {
  const detail = `${fault.detail}. An earlier attempt may have been stored, so use the same id if you retry`
  return errorOf({ ...fault, detail, outcome: 'indeterminate' })
}

/** @param limit on key and operation together @throws {StoreError} */
function bytesOf(key: Key, operation: ValueOperation, limit: number): Uint8Array {
  let text: string | undefined
  try {
    text = stringifyWithBigints(operation)
  } catch (error) {
    throw badRequest(`the operation cannot be serialized as JSON: ${(error as Error).message}`)
  }
  if (text === undefined) throw badRequest('the operation is undefined: use an object such as { increment: 1 }')
  for (const [name, argument] of Object.entries(operation ?? {})) checkContent(`the argument of ${name}`, argument)
  const bytes = Buffer.from(text, 'utf8')
  const size = keyLengthOf(key) + bytes.length
  if (size > limit) throw errorOf(pairTooLarge(size, limit, 'key and operation are', 'split the operation'))
  warnOfLostMembers(operation, text)
  warnOfNulls(operation, text)
  return bytes
}

/** Increments and additions give the same value in any order. Two concurrent removals may leave no key in place of an empty one. */
function kindOf(operation: ValueOperation, ttlSeconds: number): CallKind {
  const { remove, set } = operation ?? {}
  return set === undefined && remove === undefined ? `shared add ${ttlSeconds}` : 'alone'
}
