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
