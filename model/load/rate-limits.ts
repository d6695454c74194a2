/** Tolerance for rounding errors when fractions of tokens are added up. */
const almostOne = 1 - 1e-9

/**
 * Token bucket rate limiter: holds at most `burst` tokens and gains `perSecond` each second. Each request takes one token.
 * @see Turner: New Directions in Communications (1986): the leaky bucket as a meter
 */
export class TokenBucket {
  readonly perSecond: number
  readonly burst: number
  #tokens: number
  #atMs: number

  /** Starts full. @param perSecond > 0 @param burst ≥ 1, since a request needs one token */
  constructor(perSecond: number, burst: number, nowMs: number) {
    if (!(perSecond > 0) || !(burst >= 1))
      throw new RangeError(`rate is ${perSecond} a second with a burst of ${burst}: use a rate above 0 and a burst of at least 1`)
    this.perSecond = perSecond
    this.burst = burst
    this.#tokens = burst
    this.#atMs = nowMs
  }

  /** Takes a token if there is one. @returns 0 if the request may pass; else the milliseconds until the next token */
  take(nowMs: number): number {
    const waitMs = this.wait(nowMs)
    if (waitMs === 0) this.#tokens = Math.max(0, this.#tokens - 1)
    return waitMs
  }

  /** @returns milliseconds until there is a token; 0 if there is one */
  wait(nowMs: number): number {
    if (nowMs > this.#atMs) {
      this.#tokens = Math.min(this.burst, this.#tokens + ((nowMs - this.#atMs) * this.perSecond) / 1000)
      this.#atMs = nowMs
    }
    return this.#tokens >= almostOne ? 0 : Math.max(1, Math.ceil(((1 - this.#tokens) * 1000) / this.perSecond))
  }

  /** Takes tokens for work that was already let through. If there are too few, later requests wait for them. */
  spend(tokens: number): void {
    this.#tokens -= tokens
  }

  /** Whether the bucket has filled up again, so that it can be discarded. */
  isFull(nowMs: number): boolean {
    return this.#tokens + ((nowMs - this.#atMs) * this.perSecond) / 1000 >= this.burst
  }
}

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
    return this.#bucketOf(name, perSecond, nowMs).take(nowMs)
  }

  /** Like `take`, for amounts that are known only afterwards, such as bytes. Nothing is counted until `spend`. */
  wait(name: string, perSecond: number, nowMs: number): number {
    return this.#bucketOf(name, perSecond, nowMs).wait(nowMs)
  }

  /** Counts an amount under a name that was passed to `wait`. If it is over the limit, the next requests wait longer. */
  spend(name: string, amount: number): void {
    const bucket = this.#buckets.get(name) ?? this.#shared
    bucket?.spend(amount)
  }

  #bucketOf(name: string, perSecond: number, nowMs: number): TokenBucket {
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
