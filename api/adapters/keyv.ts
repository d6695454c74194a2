import { EventEmitter } from 'node:events'
import { Keyv } from 'keyv'
import { together } from '../client/batch.ts'
import type { Bucket } from '../client/bucket.ts'
import { checkNames } from '../client/operation-options.ts'
import { anyValue, type ValueCodec } from '../client/value-codec.ts'
import { type AdaptedStore, bucketOf, deleteValue, secondsOf } from './adapted-bucket.ts'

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

/** Requests of one call with many keys. */
const inFlightMax = 256

const isKeyv5 = 'useKeyPrefix' in Keyv.prototype

/** A storage adapter for Keyv 5 and 6; see docs/adapters.md. Each Keyv needs its own, because it sets `namespace`. */
export class KeyvCarillon extends EventEmitter {
  namespace: string | undefined
  /** Keyv 5 offers `iterator()` only for the dialects that it knows. */
  readonly opts = { dialect: 'redis', url: '' }
  readonly #bucket: Bucket

  /** @throws {BadRequest} */
  constructor(store: AdaptedStore, options: KeyvCarillonOptions = {}) {
    super()
    checkNames(options, ['bucket'])
    this.#bucket = bucketOf(store, options.bucket ?? 'keyv', 'new KeyvCarillon(store)', textAsIs)
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    try {
      return (await this.#bucket.get(this.#prefix + key))?.value as Value | undefined
    } catch (error) {
      // Keyv 5 reports other failures itself, but takes this one for a miss.
      if (isKeyv5 && this.listenerCount('error') > 0) this.emit('error', error)
      throw error
    }
  }

  /** @param ttlMs default: the bucket's `ttl` */
  async set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    if (ttlMs !== undefined && ttlMs < 0) await this.delete(key)
    else await this.#bucket.set(this.#prefix + key, value, { ttl: ttlMs ? secondsOf(ttlMs) : undefined })
    return true
  }

  async has(key: string): Promise<boolean> {
    return this.#bucket.has(this.#prefix + key)
  }

  /** @returns whether there was a value */
  async delete(key: string): Promise<boolean> {
    return deleteValue(this.#bucket, this.#prefix + key)
  }

  /** Deletes the keys of this namespace. */
  async clear(): Promise<void> {
    await this.#bucket.clear({ prefix: this.#prefix })
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    const outcomes = await this.#bucket.getMany(keys.map(key => this.#prefix + key))
    return outcomes.map(outcome => {
      if (!outcome.ok) throw outcome.error
      return outcome.found?.value as Value | undefined
    })
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return together(keys, inFlightMax, key => this.has(key))
  }

  /** @returns true for each entry. The type is open because Keyv 5 declares `void`, but passes the result on. */
  async setMany(entries: { key: string; value: unknown; ttl?: number | undefined }[]): Promise<any> {
    return together(entries, inFlightMax, ({ key, value, ttl }) => this.set(key, value, ttl))
  }

  /** @returns whether each key had a value; for Keyv 5, whether all had one */
  async deleteMany(keys: string[]): Promise<any> {
    const deleted = await together(keys, inFlightMax, key => this.delete(key))
    return isKeyv5 ? deleted.every(Boolean) : deleted
  }

  async *iterator<Value>(): AsyncGenerator<[string, Awaited<Value>], void> {
    const prefix = this.#prefix
    for await (const { key, value } of this.#bucket.entries({ prefix })) yield [key.slice(prefix.length), value as Awaited<Value>]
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
  return new Keyv<Value>({ store: new KeyvCarillon(store, { bucket }), useKeyPrefix: false, ...forKeyv })
}

export default KeyvCarillon
