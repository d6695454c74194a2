import { EventEmitter } from 'node:events'
import { Keyv } from 'keyv'
import type { Operation } from '../client/calls/batch.ts'
import type { Bucket } from '../client/bucket.ts'
import { bad, checkNames, yieldingRead } from '../client/operation-options.ts'
import { anyValue, type ValueCodec } from '../client/values/value-codec.ts'
import { type AdaptedStore, bucketOf, deleteValues, fitsKey, hashOf, secondsOf, valueIn } from './adapted-bucket.ts'
import type { FaultCode } from '../../model/fault.ts'
import { ttlIn } from '../../model/unix-time.ts'
import { checkMilliseconds } from '../client/duration-warnings.ts'

export interface KeyvCarillonOptions {
  /** Default: `keyv`. */
  readonly bucket?: string | undefined
}

/** Keyv has already turned the value into text. A second round of JSON would only make it larger. */
const textAsIs: ValueCodec<unknown> = {
  encode: value =>
    typeof value === 'string' ? { bytes: Buffer.from(value), contentType: 'text/plain; charset=utf-8' } : anyValue.encode(value),
  decode: (bytes, contentType) => anyValue.decode(bytes, contentType)
}

interface Entry {
  readonly key: string
  readonly value: unknown
  /** Milliseconds. */
  readonly ttl?: number | undefined
}

/** Stands before the hash of a key that is too long. The value is then stored as an `Entry`, so that `iterator` has the key. */
const hashMark = '\0sha256:'

/** Beyond this many keys with an unconfirmed set, the oldest failure is forgotten. */
const unconfirmedMax = 20_000

const outageCodes: readonly FaultCode[] = ['timeout', 'unavailable', 'quorum_unavailable']

const isKeyv5 = 'useKeyPrefix' in Keyv.prototype

/**
 * Keyv awaits a few times before it passes a call on, most often for sets. So a delete would overtake the set that was called
 * before it. These are the microtasks by which each kind of call arrives earlier than a `setMany`.
 */
const headStarts = isKeyv5
  ? { clear: 3, read: 3, delete: 3, deleteMany: 3, set: 2, setMany: 0 }
  : { clear: 5, read: 4, delete: 4, deleteMany: 2, set: 2, setMany: 0 }

/** A storage adapter for Keyv 5 and 6; see docs/adapters.md. Each Keyv needs its own, because it sets `namespace`. */
export class KeyvCarillon extends EventEmitter {
  namespace: string | undefined
  /** Keyv 5 offers `iterator()` only for the dialects that it knows. */
  readonly opts = { dialect: 'redis', url: '' }
  readonly #bucket: Bucket
  /** Whether the last set of a key succeeds. It stays here until it has, or until the value before it is deleted. */
  readonly #unconfirmed = new Map<string, Promise<boolean>>()
  readonly #ttlPlace: string
  #hasWarnedOfSize = false

  /** @throws {BadRequest} */
  constructor(store: AdaptedStore, options: KeyvCarillonOptions = {}) {
    super()
    checkNames(options, ['bucket'])
    // Keys are set again after a delete, so a failed delete that turns up late must not hide the newer value.
    this.#bucket = bucketOf(store, options.bucket ?? 'keyv', 'new KeyvCarillon(store)', textAsIs).withWinningDeletes('older')
    this.#ttlPlace = ttlIn(this.#bucket.name)
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    try {
      return (await this.#inOrder('read', () => this.#get(key))) as Value | undefined
    } catch (error) {
      // Keyv 5 reports other failures itself, but takes this one for a miss.
      if (isKeyv5 && this.#hasKeyv) this.emit('error', error)
      throw error
    }
  }

  /** If it fails, the key's old value is no longer served. @param ttlMs default: the bucket's `ttl` */
  async set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    await this.#inOrder('set', () => this.#set([{ key, value, ttl: ttlMs }]))
    return true
  }

  async has(key: string): Promise<boolean> {
    return (await this.#inOrder('read', () => this.#get(key))) !== undefined
  }

  /** @returns whether there was a value */
  async delete(key: string): Promise<boolean> {
    return (await this.#inOrder('delete', () => deleteValues(this.#bucket, [this.#nameOf(key)])))[0]!
  }

  /** Deletes the keys of this namespace. */
  async clear(): Promise<void> {
    await this.#inOrder('clear', () => this.#bucket.clear({ prefix: this.#prefix }))
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    const names = keys.map(key => this.#nameOf(key))
    return this.#inOrder('read', async () => {
      const sets = names.map(name => this.#unconfirmed.get(name))
      const reads = await this.#bucket.getMany(names, yieldingRead)
      const values = reads.map(async (read, at) => this.#served(names[at]!, valueIn(read), sets[at]))
      return (await Promise.all(values)) as (Value | undefined)[]
    })
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map(value => value !== undefined)
  }

  /** @returns true for each entry. The type is open because Keyv 5 declares `void`, but passes the result on. */
  async setMany(entries: Entry[]): Promise<any> {
    return this.#inOrder('setMany', () => this.#set(entries))
  }

  /** @returns whether each key had a value; for Keyv 5, whether all had one */
  async deleteMany(keys: string[]): Promise<any> {
    const names = keys.map(key => this.#nameOf(key))
    const deleted = await this.#inOrder('deleteMany', () => deleteValues(this.#bucket, names))
    return isKeyv5 ? deleted.every(Boolean) : deleted
  }

  async *iterator<Value>(): AsyncGenerator<[string, Awaited<Value>], void> {
    const prefix = this.#prefix
    for await (const { key: name, value: stored } of this.#bucket.entries({ prefix })) {
      const value = await this.#served(name, stored, this.#unconfirmed.get(name))
      if (value !== undefined) yield [this.#longEntry(name, stored)?.key ?? name.slice(prefix.length), value as Awaited<Value>]
    }
  }

  /** Makes the calls of the client in the order in which the program has called Keyv. The client keeps that order. */
  async #inOrder<T>(kind: keyof typeof headStarts, call: () => Promise<T>): Promise<T> {
    if (this.#hasKeyv) for (let left = headStarts[kind]; left > 0; left--) await Promise.resolve()
    return call()
  }

  async #get(key: string): Promise<unknown> {
    const name = this.#nameOf(key)
    const set = this.#unconfirmed.get(name)
    return this.#served(name, (await this.#bucket.get(name, yieldingRead))?.value, set)
  }

  /** @param set the key's unconfirmed set when the read was called @returns undefined if that failed */
  async #served(name: string, stored: unknown, set: Promise<boolean> | undefined): Promise<unknown> {
    if (set === undefined || (await set)) return this.#longEntry(name, stored)?.value ?? stored
    await this.#evict(name, set)
    return undefined
  }

  #longEntry(name: string, stored: unknown): Entry | undefined {
    return typeof stored === 'string' && name.startsWith(this.#prefix + hashMark) ? (JSON.parse(stored) as Entry) : undefined
  }

  async #set(entries: readonly Entry[]): Promise<boolean[]> {
    const names = entries.map(({ key }) => this.#nameOf(key))
    const written = this.#write(names, entries)
    const ended = names.map(async (name, at) => {
      const set = written.then(
        outcomes => outcomes[at]!.ok,
        () => false
      )
      this.#unconfirmed.set(name, set)
      if (!(await set)) {
        const evicted = this.#evict(name, set)
        // In an outage, the caller would wait for a second timeout.
        const outcome = (await written.catch(() => undefined))?.[at]
        if (outcome?.ok !== false || !outageCodes.includes(outcome.error.code)) await evicted
      } else if (this.#unconfirmed.get(name) === set) this.#unconfirmed.delete(name)
    })
    await Promise.all(ended)
    const errors = (await written).flatMap(outcome => (outcome.ok ? [] : outcome.error))
    this.#warnOfSize(errors.find(({ code }) => code === 'too_large'))
    if (errors.length > 0) throw errors[0]!
    return names.map(() => true)
  }

  /** cache-manager and got ignore a set that fails, so such a value would never be cached, and nothing would say why. */
  #warnOfSize(error: Error | undefined): void {
    if (error === undefined || this.#hasWarnedOfSize) return
    this.#hasWarnedOfSize = true
    const text = `a value could not be cached in the bucket ${this.#bucket.name} (this warning is shown only once): ${error.message}`
    process.emitWarning(text, { code: 'CARILLON_VALUE_TOO_LARGE' })
  }

  async #write(names: readonly string[], entries: readonly Entry[]) {
    const operations = entries.map(({ key, value, ttl }, at): Operation<unknown> => {
      const [name, ms] = [names[at]!, millisecondsOf(ttl)]
      checkMilliseconds(ms, this.#ttlPlace)
      if (ms < 0) return { op: 'delete', key: name }
      const stored = name.startsWith(this.#prefix + hashMark) ? JSON.stringify({ key, value }) : value
      return { op: 'set', key: name, value: stored, ttl: ms === 0 ? undefined : secondsOf(ms) }
    })
    return this.#bucket.batch(operations)
  }

  /** Deletes the value that a failed set has left, unless another set has followed. If that fails, the next read tries again. */
  async #evict(name: string, set: Promise<boolean>): Promise<void> {
    if (this.#unconfirmed.get(name) !== set) return
    try {
      await this.#bucket.delete(name)
      if (this.#unconfirmed.get(name) === set) this.#unconfirmed.delete(name)
    } catch {
      if (this.#unconfirmed.size > unconfirmedMax) this.#unconfirmed.delete(this.#unconfirmed.keys().next().value!)
    }
  }

  /** The key in the bucket. One that looks like a hash is hashed too, so that it cannot name the entry of another. */
  #nameOf(key: string): string {
    const [name, hashed] = [this.#prefix + key, this.#prefix + hashMark]
    return fitsKey(name) && !name.startsWith(hashed) ? name : hashed + hashOf(name)
  }

  /** Every Keyv listens to the errors of its adapter. */
  get #hasKeyv(): boolean {
    return this.listenerCount('error') > 0
  }

  /** The namespace is escaped, so that clearing `a` leaves `a:b` alone. */
  get #prefix(): string {
    return `${encodeURIComponent(this.namespace ?? '')}:`
  }
}

/** A Keyv on the store. Its keys carry the namespace only once. */
export function createKeyv<Value = any>(
  store: AdaptedStore,
  options: KeyvCarillonOptions & { readonly namespace?: string; readonly ttl?: number } = {}
): Keyv<Value> {
  checkNames(options, ['bucket', 'namespace', 'ttl'])
  const { bucket, ...forKeyv } = options
  const ttl = millisecondsOf(options.ttl)
  return new Keyv<Value>({
    store: new KeyvCarillon(store, { bucket }),
    useKeyPrefix: false,
    ...forKeyv,
    ...(ttl !== 0 && { ttl })
  })
}

export default KeyvCarillon

/** Takes the text of a number too, as from an environment variable. @returns 0 if there is no ttl @throws {BadRequest} */
function millisecondsOf(ttl: unknown): number {
  const ms = typeof ttl === 'string' && ttl.trim() !== '' ? Number(ttl) : (ttl ?? 0)
  if (typeof ms !== 'number' || Number.isNaN(ms)) throw bad('ttl', ttl, 'a number of milliseconds')
  return ms
}
