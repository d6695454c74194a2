import { createHash } from 'node:crypto'
import { limits } from '../../model/limits.ts'
import type { KeyOutcome } from '../client/calls/batch.ts'
import type { Bucket } from '../client/bucket.ts'
import { badRequest } from '../requests/errors.ts'
import { bad, checkNames } from '../client/operation-options.ts'
import type { Store } from '../client/store.ts'
import type { ValueCodec } from '../client/values/value-codec.ts'

/** What an adapter needs of a store from `connect`, `openStore` or `testStore`. */
export type AdaptedStore = Pick<Store, 'bucket' | 'wallMs'>

/** A host tries each of them several times. */
const deleteAttemptsMax = 16

/** Options with their defaults; an option that is undefined keeps its default. @throws {BadRequest} */
export function withDefaults<T extends Record<string, string | number | boolean>>(options: object, defaults: T): T {
  checkNames(options, ['store', ...Object.keys(defaults)])
  const given = Object.entries(options).filter(([name, value]) => name in defaults && value !== undefined)
  for (const [name, value] of given)
    if (typeof value !== typeof defaults[name]) throw bad(name, value, `a ${typeof defaults[name]}`)
  return { ...defaults, ...Object.fromEntries(given) }
}

/** @param usage shows how the adapter is created @throws {BadRequest} */
export function bucketOf<T>(store: AdaptedStore | undefined, name: string, usage: string, codec?: ValueCodec<T>): Bucket<T> {
  if (typeof store?.bucket === 'function' && typeof store.wallMs === 'function')
    return store.bucket(name, { codec }).failingFast()
  const what = store instanceof Promise ? 'a promise' : 'missing, or not a Store'
  throw badRequest(`the store is ${what}: await connect(), openStore() or testStore(), then call ${usage}`)
}

/**
 * Deletes with a condition, so that the key's owner orders the delete among other conditional writes. A plain delete would leave
 * the value of a concurrent one.
 * @returns whether each key had a value
 */
export async function deleteValues<T>(bucket: Bucket<T>, keys: readonly string[], attempt = 1): Promise<boolean[]> {
  // The reads take their places at once. Later, they could find the value of a set that was called after this delete.
  const [deletes, reads] = await Promise.all([
    bucket.batch(keys.map(key => ({ op: 'delete', key, ifMatch: '*' }))),
    bucket.getMany(keys)
  ])
  const existed = deletes.map(async (deleted, at) => {
    if (deleted.ok) return true
    if (deleted.error.code !== 'precondition_failed') throw deleted.error
    // Either there is no value, or other writers kept winning.
    if (valueIn(reads[at]!) === undefined) return false
    if (attempt === deleteAttemptsMax) throw deleted.error
    return (await deleteValues(bucket, [keys[at]!], attempt + 1))[0]!
  })
  return Promise.all(existed)
}

/** @throws {StoreError} the read failed */
export function valueIn<T>(read: KeyOutcome<T>): T | undefined {
  if (!read.ok) throw read.error
  return read.found?.value
}

export function fitsKey(text: string): boolean {
  return Buffer.byteLength(text) <= limits.keyBytesMax
}

/** Stands for a text that is too long for a key. */
export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

/** A time to live for the store. A longer time than it can hold means no expiry. */
export function secondsOf(ms: number): number {
  return Math.min(Math.ceil(ms) / 1_000, limits.ttlSecondsMax)
}
