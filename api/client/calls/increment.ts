import { numberIn, operationOf } from '../../../model/count.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import type { BucketPorts } from '../bucket-ports.ts'
import {
  optionNames,
  timeoutOf,
  traceparentOf,
  type Ttl,
  ttlOf,
  wholeNumber,
  type WriteOptions,
  writeQuorum
} from '../operation-options.ts'
import { type Stored, storedOf } from '../values/found.ts'
import type { SessionMemory } from './session-memory.ts'

export interface IncrementOptions extends Omit<WriteOptions, 'context' | 'ifMatch'> {
  /** The amount to add: a whole number, which may be negative. Default: 1. */
  readonly by?: number | undefined
  /**
   * Time to live from now. It applies only if the key has no value, or if its value has no expiry, so later increments do not
   * extend it. Default: the bucket's setting.
   */
  readonly ttl?: Ttl | undefined
}

/** Result of an increment. */
export interface Incremented extends Stored {
  /** The number after this increment. */
  readonly value: number
  /** Expiry in milliseconds since 1970; undefined if the value does not expire. */
  readonly expiresMs: number | undefined
}

const addOne = operationOf(1)

/** It is never repeated after an indeterminate outcome, since it could count twice. @throws {StoreError} */
export async function increment(
  ports: BucketPorts,
  key: Key,
  options: IncrementOptions | undefined,
  session: SessionMemory | undefined
): Promise<Incremented> {
  const quorum = writeQuorum(options, optionNames.increment)
  const timeoutMs = timeoutOf(options?.timeoutMs, ports.timeoutMs)
  const traceparent = traceparentOf(options)
  const by = options?.by
  const value = by === undefined ? addOne : operationOf(wholeNumber('by', by, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER))
  const ttlSeconds = ttlOf(options?.ttl, bucketOf(key))
  const put = { key, value, contentType: mutationType, context: undefined, mode: 'put', ifMatch: '', ttlSeconds } as const
  const send = () => ports.core.put(put, quorum, timeoutMs, traceparent)
  const sendInSession = async () => {
    const reply = await send()
    session!.remember(key, reply.context)
    return reply
  }
  const work = session === undefined ? send : sendInSession
  const written = await ports.order.run(key, `shared count ${ttlSeconds}`, timeoutMs, work, ports.window, value.length)
  const { context, etag, consistency, answered, receipt } = storedOf(written)
  return {
    value: numberIn(written.value!),
    expiresMs: written.expiresMs || undefined,
    context,
    etag,
    consistency,
    answered,
    receipt
  }
}
