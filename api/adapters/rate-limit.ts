import type { ClientRateLimitInfo, Store } from 'express-rate-limit'
import type { Bucket } from '../client/bucket.ts'
import { bad } from '../client/operation-options.ts'
import { type AdaptedStore, bucketOf, fitsKey, hashOf, secondsOf, withDefaults } from './adapted-bucket.ts'
import { ttlIn } from '../../model/unix-time.ts'
import { checkMilliseconds } from '../client/duration-warnings.ts'

export interface CarillonStoreOptions {
  readonly store: AdaptedStore
  /** A plain or consistent bucket; default `rate-limits`. */
  readonly bucket?: string | undefined
  /** Put before each client's key; default `rl:`. Limiters that are given the same prefix and `windowMs` count together. */
  readonly prefix?: string | undefined
}

/** The hits of one client since its first one. */
interface Window {
  readonly hits: number
  /** By the hosts' clocks. */
  readonly endMs: number
  /** The settings of the limiter that counts. Earlier releases do not store them. */
  readonly limiter?: string | undefined
}

/** A client's windows. That of the last writer is at the top, where earlier releases look for theirs. */
interface Windows extends Window {
  readonly others?: readonly Window[]
}

type Limit = number | ((...request: never[]) => unknown)

type Step = 'increment' | 'decrement' | 'reset' | 'get'

/** A call that waits for its step to be stored. */
interface Call {
  readonly step: Step
  /** @param window the limiter's window after the step */
  readonly resolve: (window: Window | undefined) => void
  readonly reject: (error: unknown) => void
}

/** The unanswered calls for one key, oldest first. */
interface Queue {
  readonly calls: Call[]
  /** Resolves once no call is left. */
  readonly drained: Promise<void>
}

const defaults = { bucket: 'rate-limits', prefix: 'rl:' }

/** How far two servers may disagree on the hosts' time. */
const skewMsMax = 1_000

/**
 * Longest pause after a lost attempt, as a multiple of the time of that attempt. Each server has only one write of a key in
 * flight, and all of the key's hits wait for it. So longer pauses would add more latency than they save in conflicts.
 */
const pauseFactorMax = 2
/** Short pauses need more attempts than `update` makes by default: among n busy servers, about one in n succeeds. */
const attemptsMax = 1_000

/**
 * A store for express-rate-limit; see docs/adapters.md.
 *
 * It counts by conditional writes rather than by `increment`, because servers of earlier releases have to share its counts.
 */
export class CarillonStore implements Store {
  /** Tells express-rate-limit whether two limiters count together. */
  prefix: string
  readonly localKeys = false
  readonly #store: AdaptedStore
  readonly #bucket: Bucket<Windows>
  readonly #keyPrefix: string
  readonly #hasOwnPrefix: boolean
  /** A flood from one client costs one write at a time. */
  readonly #queues = new Map<string, Queue>()
  /** The last `resetAll`, which later calls wait for. */
  #lastReset: Promise<unknown> = Promise.resolve()
  #windowMs = 60_000
  /** Undefined without a limiter, as in a script that unblocks a client. All windows are then its own. */
  #limiter: string | undefined

  /** @throws {BadRequest} */
  constructor(options: CarillonStoreOptions) {
    const bucket = bucketOf<Windows>(options?.store, options?.bucket ?? defaults.bucket, 'new CarillonStore({ store })')
    this.#bucket = bucket.withShortPauses(pauseFactorMax)
    this.#keyPrefix = withDefaults(options, defaults).prefix
    this.#hasOwnPrefix = options.prefix !== undefined
    this.#store = options.store
    this.prefix = this.#keyPrefix
  }

  /** Called by express-rate-limit and hono-rate-limiter, whose functions for a `limit` differ in their parameters. */
  init({ windowMs, limit }: { readonly windowMs: number | string; readonly limit?: Limit | undefined }): void {
    // It may be text from an environment variable.
    this.#windowMs = Number(windowMs)
    checkMilliseconds(this.#windowMs, 'windowMs of a rate limit', ttlIn(this.#bucket.name))
    const isByLimit = !this.#hasOwnPrefix && limit !== undefined && typeof limit !== 'function'
    this.#limiter = isByLimit ? `${limit}/${windowMs}` : `${windowMs}`
    if (!this.#hasOwnPrefix) this.prefix = `${this.#keyPrefix}${this.#limiter}:`
  }

  async get(client: string): Promise<ClientRateLimitInfo | undefined> {
    const window = await this.#take('get', client)
    return window && this.#infoOf(window)
  }

  async increment(client: string): Promise<ClientRateLimitInfo> {
    return this.#infoOf((await this.#take('increment', client))!)
  }

  async decrement(client: string): Promise<void> {
    await this.#take('decrement', client)
  }

  async resetKey(client: string): Promise<void> {
    await this.#take('reset', client)
  }

  /** Resets all limiters with this prefix. */
  async resetAll(): Promise<void> {
    const earlier = [...this.#queues.values()].map(({ drained }) => drained)
    this.#queues.clear()
    this.#lastReset = Promise.allSettled([this.#lastReset, ...earlier]).then(() =>
      this.#bucket.clear({ prefix: this.#keyPrefix })
    )
    await this.#lastReset
  }

  /** @returns the limiter's window after the step */
  async #take(step: Step, client: string): Promise<Window | undefined> {
    // Not in `init`, whose errors are only logged.
    if (!(this.#windowMs > 0 && Number.isFinite(this.#windowMs))) throw bad('windowMs', this.#windowMs, 'a number above 0')
    const key = this.#keyOf(client)
    const { calls } = this.#queues.get(key) ?? this.#newQueue(key)
    return new Promise((resolve, reject) => calls.push({ step, resolve, reject }))
  }

  #newQueue(key: string): Queue {
    const calls: Call[] = []
    const drain = async () => {
      while (calls.length > 0) await this.#write(key, calls)
      if (this.#queues.get(key) === queue) this.#queues.delete(key)
    }
    const queue = { calls, drained: this.#lastReset.then(drain, drain) }
    this.#queues.set(key, queue)
    return queue
  }

  /**
   * Stores the steps of the waiting calls in one write, and answers and removes those calls. An attempt that has lost stored
   * nothing, so the next one also includes the calls that have arrived meanwhile.
   * @param ttlMs only frees the space, since `endMs` ends a window. It has to outlast the windows of all limiters.
   */
  async #write(key: string, calls: Call[], ttlMs = this.#windowMs): Promise<void> {
    /** The limiter's window after each call of the last attempt. */
    let results: (Window | undefined)[] = []
    let neededMs = 0
    const change = (stored: Windows | undefined): Windows | undefined => {
      const nowMs = this.#store.wallMs()
      const running = windowsIn(stored).filter(({ endMs }) => endMs > nowMs)
      const before = running.find(window => this.#isOwn(window, nowMs))
      let own = before
      results = calls.map(({ step }) => (own = this.#after(step, own, nowMs)))
      const others = running.filter(window => (own === undefined ? !this.#isOwn(window, nowMs) : window !== before))
      const windows = own === undefined ? others : [own, ...others]
      neededMs = own === before ? 0 : Math.max(...windows.map(({ endMs }) => endMs - nowMs))
      return own === before || neededMs > ttlMs + skewMsMax ? undefined : recordOf(windows)
    }
    try {
      const ttl = Math.ceil(secondsOf(ttlMs + skewMsMax))
      await this.#bucket.update(key, change, { merge: merged, ttl, attempts: attemptsMax })
    } catch (error) {
      // If the first read has failed, all calls have waited for it.
      for (const { reject } of calls.splice(0, results.length || calls.length)) reject(error)
      return
    }
    if (neededMs > ttlMs + skewMsMax) return this.#write(key, calls, neededMs)
    for (const [at, { resolve }] of calls.splice(0, results.length).entries()) resolve(results[at])
  }

  #after(step: Step, window: Window | undefined, nowMs: number): Window | undefined {
    if (step === 'get') return window
    if (step === 'reset') return undefined
    if (step === 'decrement') return window && { ...window, hits: Math.max(0, window.hits - 1) }
    const limiter = window?.limiter ?? this.#limiter
    return { hits: (window?.hits ?? 0) + 1, endMs: window?.endMs ?? nowMs + this.#windowMs, limiter }
  }

  /** A window of an earlier release goes to the first limiter that could have begun it. */
  #isOwn({ limiter, endMs }: Window, nowMs: number): boolean {
    if (this.#limiter === undefined) return true
    return limiter === undefined ? endMs <= nowMs + this.#windowMs + skewMsMax : limiter === this.#limiter
  }

  /** The limiter compares `resetTime` with this machine's clock, and shows whole seconds. */
  #infoOf({ hits, endMs }: Window): ClientRateLimitInfo {
    const aheadMs = Math.round((this.#store.wallMs() - Date.now()) / 1_000) * 1_000
    return { totalHits: hits, resetTime: new Date(endMs - aheadMs) }
  }

  /** A client may be named by a token that is too long for a key. */
  #keyOf(client: string): string {
    const key = this.#keyPrefix + client
    return fitsKey(key) ? key : this.#keyPrefix + hashOf(key)
  }
}

export default CarillonStore

function windowsIn(stored: Windows | undefined): Window[] {
  if (stored === undefined) return []
  const { others = [], ...first } = stored
  return [first, ...others]
}

function recordOf([first = { hits: 0, endMs: 0 }, ...others]: readonly Window[]): Windows {
  return others.length === 0 ? first : { others, ...first }
}

/** After a partition, each limiter keeps the window that ends last, with the higher count of the two sides. */
function merged(records: readonly Windows[]): Windows {
  const all = records.flatMap(windowsIn).sort((a, b) => b.endMs - a.endMs || b.hits - a.hits)
  return recordOf(all.filter(window => window === all.find(({ limiter }) => limiter === window.limiter)))
}
