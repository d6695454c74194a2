import { TokenBucket } from './token-bucket.ts'

/** Burst allowed after a pause, in seconds' worth of requests. */
const burstSeconds = 1

/**
 * Rate limits by name, with bounded memory. A name without recent requests is dropped, since its bucket is full again. If
 * `namesMax` names are busy at once, all others share one bucket. So a client cannot evade its limit by inventing new names.
 */
export class RateLimits {
  readonly #namesMax: number
  readonly #buckets = new Map<string, TokenBucket>()
  #shared: TokenBucket | undefined
  #sweptAtMs = Number.NEGATIVE_INFINITY

  constructor(namesMax: number) {
    this.#namesMax = namesMax
  }

  get size(): number {
    return this.#buckets.size
  }

  /**
   * Counts one request under a name.
   * @param perSecond its current limit, > 0; if it has changed, the bucket starts over
   * @returns 0 if the request may pass; else the milliseconds until a retry
   */
  take(name: string, perSecond: number, nowMs: number): number {
    return this.#of(name, perSecond, nowMs).take(nowMs)
  }

  /** Like `take`, for amounts that are known only afterwards, such as bytes. Nothing is counted until `spend`. */
  wait(name: string, perSecond: number, nowMs: number): number {
    return this.#of(name, perSecond, nowMs).wait(nowMs)
  }

  /** Counts an amount under a name that was passed to `wait`. If it is over the limit, the next requests wait longer. */
  spend(name: string, amount: number): void {
    const bucket = this.#buckets.get(name) ?? this.#shared
    bucket?.spend(amount)
  }

  #of(name: string, perSecond: number, nowMs: number): TokenBucket {
    const bucket = this.#buckets.get(name)
    if (bucket?.perSecond === perSecond) return bucket
    if (bucket === undefined && this.#buckets.size >= this.#namesMax) {
      this.#sweep(nowMs)
      if (this.#buckets.size >= this.#namesMax) {
        if (this.#shared?.perSecond !== perSecond) this.#shared = bucketOf(perSecond, nowMs)
        return this.#shared
      }
    }
    const fresh = bucketOf(perSecond, nowMs)
    this.#buckets.set(name, fresh)
    return fresh
  }

  /** Drops idle names. Runs at most once a second, because it visits all of them. */
  #sweep(nowMs: number): void {
    if (nowMs < this.#sweptAtMs + 1000) return
    this.#sweptAtMs = nowMs
    for (const [name, bucket] of this.#buckets) if (bucket.isFull(nowMs)) this.#buckets.delete(name)
  }
}

function bucketOf(perSecond: number, nowMs: number): TokenBucket {
  return new TokenBucket(perSecond, Math.max(1, perSecond * burstSeconds), nowMs)
}
