import { isTemporaryError, RateLimited, type StoreError } from '../api/requests/errors.ts'
import { backoffMs } from '../model/backoff.ts'
import { limits } from '../model/limits.ts'
import { type Clock, pause } from '../runtime/time/clock.ts'

/* How commands that go through many keys repeat their requests: `withRetries` after a failure, `RatePace` at a rate limit. */

export interface RetryTerms {
  readonly attemptsMax: number
  readonly pauseMsMin: number
  readonly pauseMsMax: number
  /** Spreads the retries of many requests in flight. */
  readonly random?: () => number
  /** Whether this temporary error may be retried; default: any. */
  readonly mayRetry?: (error: StoreError) => boolean
}

/** For a backup, a restore or a repair. It needs no chance, since these have only a few requests in flight. */
export const stepRetries: RetryTerms = Object.freeze({ attemptsMax: 6, pauseMsMin: 100, pauseMsMax: 3_000 })

/** For the request of one key among many. */
export function keyRetries(stop: AbortSignal): Required<RetryTerms> {
  // A rate limit gets this far only if the `RatePace` has given up.
  const mayRetry = ({ code }: StoreError): boolean => !stop.aborted && code !== 'rate_limited'
  return { attemptsMax: 5, pauseMsMin: 50, pauseMsMax: 1_000, random: Math.random, mayRetry }
}

/** Repeats a request while its errors may be temporary, up to a limit. @param ask gets the number of the attempt, from 1 */
export async function withRetries<T>(clock: Clock, ask: (attempt: number) => Promise<T>, terms = stepRetries): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await ask(attempt)
    } catch (error) {
      if (!isTemporaryError(error) || attempt === terms.attemptsMax || terms.mayRetry?.(error) === false) throw error
      await pauseBetween(clock, attempt, terms)
    }
  }
}

/** @param attempt number of the attempt, from 1 */
export function pauseBetween(clock: Clock, attempt: number, { pauseMsMin, pauseMsMax, random } = stepRetries): Promise<void> {
  return pause(clock, backoffMs(attempt - 1, pauseMsMin, pauseMsMax, random?.()))
}

/** If a limit refuses everything for this long, other clients use it up, and the command gives up. */
export const refusedMsMax = 300_000

/**
 * Slows requests down to what a rate limit lets through. A refused request waits as long as the host asks, and halves the number in
 * flight. Each one that passes raises that number by one. Refusals have no effect, so they do not count as attempts.
 */
export class RatePace {
  readonly #clock: Clock
  readonly #signal: AbortSignal | undefined
  readonly #inFlightMax: number
  #width: number
  #inFlight = 0
  /** As many as the caller has requests at once. */
  readonly #waiting: (() => void)[] = []
  /** When the first refusal since the last success came. */
  #refusedSinceMs: number | undefined

  /** @param signal ends the waits: each request then gets one more attempt */
  constructor(clock: Clock, signal?: AbortSignal, inFlightMax = Number.POSITIVE_INFINITY) {
    this.#clock = clock
    this.#signal = signal
    this.#inFlightMax = this.#width = inFlightMax
  }

  /** @param ask must not call `run` itself @throws {RateLimited} only after `refusedMsMax`, or once the signal has aborted */
  async run<T>(ask: () => Promise<T>): Promise<T> {
    for (let isRetry = false; ; isRetry = true) {
      if (this.#waiting.length === 0 && this.#inFlight < this.#width) this.#inFlight++
      else await this.#turn(isRetry)
      try {
        const result = await ask()
        this.#refusedSinceMs = undefined
        this.#width = Math.min(this.#inFlightMax, this.#width + 1)
        return result
      } catch (error) {
        if (!(error instanceof RateLimited) || this.#signal?.aborted === true) throw error
        this.#refusedSinceMs ??= this.#clock.now()
        if (this.#clock.now() - this.#refusedSinceMs >= refusedMsMax) throw error
        this.#width = Math.ceil(Math.min(this.#width, this.#inFlight) / 2)
        await this.#pause(error.retryAfterMs ?? limits.overloadRetryMs)
      } finally {
        this.#inFlight--
        this.#admit()
      }
    }
  }

  /** A retry goes first, since the caller may need its results in order. */
  #turn(isRetry: boolean): Promise<void> {
    return new Promise(resolve => {
      if (isRetry) this.#waiting.unshift(resolve)
      else this.#waiting.push(resolve)
      this.#admit()
    })
  }

  #admit(): void {
    while (this.#waiting.length > 0 && (this.#inFlight < this.#width || this.#signal?.aborted === true)) {
      this.#inFlight++
      this.#waiting.shift()!()
    }
  }

  /** Only the last request in flight waits. The others queue up behind it. */
  async #pause(ms: number): Promise<void> {
    if (this.#inFlight <= this.#width) await pause(this.#clock, ms, this.#signal)
  }
}
