import { createHash } from 'node:crypto'
import type { ClientRateLimitInfo, Options, Store } from 'express-rate-limit'
import { limits } from '../../model/limits.ts'
import type { Bucket } from '../client/bucket.ts'
import { bad } from '../client/operation-options.ts'
import { type AdaptedStore, bucketOf, deleteValue, withDefaults } from './adapted-bucket.ts'

export interface CarillonStoreOptions {
  readonly store: AdaptedStore
  /** A plain or consistent bucket; default `rate-limits`. */
  readonly bucket?: string | undefined
  /** Put before each client's key; default `rl:`. Limiters with the same prefix count together. */
  readonly prefix?: string | undefined
}

/** The hits of one client since its first one. */
interface Window {
  readonly hits: number
  /** By the hosts' clocks. */
  readonly endMs: number
}

/** Changes of one key that are written together. */
interface Round {
  added: number
  removed: number
  readonly written: Promise<Window | undefined>
}

const defaults = { bucket: 'rate-limits', prefix: 'rl:' }

/**
 * A store for express-rate-limit; see docs/adapters.md.
 *
 * It counts by conditional writes. A bucket of counters would need an operator to create it, and could give two concurrent hits
 * the same number.
 */
export class CarillonStore implements Store {
  readonly prefix: string
  readonly localKeys = false
  readonly #store: AdaptedStore
  readonly #bucket: Bucket<Window>
  /** Rounds that still take changes. A flood from one client so costs one write at a time, and no queue. */
  readonly #open = new Map<string, Round>()
  #windowMs = 60_000

  /** @throws {BadRequest} */
  constructor(options: CarillonStoreOptions) {
    this.#bucket = bucketOf(options?.store, options?.bucket ?? defaults.bucket, 'new CarillonStore({ store })')
    this.prefix = withDefaults(options, defaults).prefix
    this.#store = options.store
  }

  /** Called by express-rate-limit. */
  init({ windowMs }: Pick<Options, 'windowMs'>): void {
    this.#windowMs = windowMs
  }

  async get(client: string): Promise<ClientRateLimitInfo | undefined> {
    const found = await this.#bucket.get(this.#keyOf(client))
    const window = this.#running(found && merged(found.siblings.map(({ value }) => value)))
    return window && this.#infoOf(window.hits, window)
  }

  async increment(client: string): Promise<ClientRateLimitInfo> {
    // Not in `init`, whose errors are only logged.
    if (!(this.#windowMs > 0)) throw bad('windowMs', this.#windowMs, 'a number above 0')
    const round = this.#roundOf(this.#keyOf(client))
    const place = ++round.added
    const window = (await round.written)!
    return this.#infoOf(window.hits - round.added + place, window)
  }

  async decrement(client: string): Promise<void> {
    const round = this.#roundOf(this.#keyOf(client))
    round.removed++
    await round.written
  }

  async resetKey(client: string): Promise<void> {
    await deleteValue(this.#bucket, this.#keyOf(client))
  }

  async resetAll(): Promise<void> {
    await this.#bucket.clear({ prefix: this.prefix })
  }

  #roundOf(key: string): Round {
    const open = this.#open.get(key)
    if (open !== undefined) return open
    const close = () => this.#open.get(key) === round && this.#open.delete(key)
    const change = (stored: Window | undefined): Window | undefined => {
      close()
      const window = this.#running(stored)
      if (window !== undefined) return { hits: Math.max(0, window.hits - round.removed) + round.added, endMs: window.endMs }
      return round.added === 0 ? undefined : { hits: round.added, endMs: this.#store.wallMs() + this.#windowMs }
    }
    // The client runs updates of one key in order. `endMs` ends the window; the ttl only frees its space.
    const updated = this.#bucket.update(key, change, { merge: merged, ttl: Math.ceil(this.#windowMs / 1_000) })
    const round: Round = { added: 0, removed: 0, written: updated.then(result => result?.value).finally(close) }
    this.#open.set(key, round)
    return round
  }

  #running(window: Window | undefined): Window | undefined {
    return window !== undefined && window.endMs > this.#store.wallMs() ? window : undefined
  }

  /** The limiter compares `resetTime` with this machine's clock, and shows whole seconds. */
  #infoOf(totalHits: number, { endMs }: Window): ClientRateLimitInfo {
    const aheadMs = Math.round((this.#store.wallMs() - Date.now()) / 1_000) * 1_000
    return { totalHits, resetTime: new Date(endMs - aheadMs) }
  }

  /** A client may be named by a token that is too long for a key. */
  #keyOf(client: string): string {
    const key = this.prefix + client
    return Buffer.byteLength(key) <= limits.keyBytesMax ? key : this.prefix + createHash('sha256').update(key).digest('hex')
  }
}

export default CarillonStore

/** After a partition: the window that ends last, with the higher count of the two sides. */
function merged(windows: readonly Window[]): Window {
  return windows.toSorted((a, b) => b.endMs - a.endMs || b.hits - a.hits)[0]!
}
