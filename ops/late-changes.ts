import { onAbort } from '../api/requests/abort.ts'
import { lateUntilMs } from '../api/client/calls/late-attempts.ts'
import { ConnectionLost, StoreError } from '../api/requests/errors.ts'
import { limits } from '../model/limits.ts'
import { type Clock, pause } from '../runtime/time/clock.ts'

/**
 * The changes that a command has given up, but that a host may still carry out. The command retries them at once, and waits for
 * them only at its end, so that none undoes what is written afterwards.
 * @see docs/consistency.md#late-requests
 */
export class LateChanges {
  readonly #clock: Clock
  readonly #onWait: ((ms: number) => void) | undefined
  /** Each ends within its timeout. */
  readonly #inFlight = new Set<Promise<unknown>>()
  #untilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, onWait?: (ms: number) => void) {
    this.#clock = clock
    this.#onWait = onWait
  }

  /** Whether a change that has failed may still begin. */
  get areExpected(): boolean {
    return this.#clock.now() < this.#untilMs
  }

  /** A change may still begin within this time. */
  expect(withinMs: number): void {
    this.#untilMs = Math.max(this.#untilMs, this.#clock.now() + withinMs + limits.lateMarginMs)
  }

  /** @param workMs how long a host may go on with a request that it has begun @returns whether the change may still begin */
  failed(error: unknown, begunMs: number, timeoutMs: number, workMs = 0): boolean {
    if (!(error instanceof StoreError) || error.outcome === 'refused') return false
    if (error.outcome === undefined && error.code !== 'timeout' && !(error instanceof ConnectionLost)) return false
    this.#untilMs = Math.max(this.#untilMs, lateUntilMs(error, begunMs, timeoutMs, this.#clock.now()) + workMs)
    return true
  }

  /** Follows a request that has just been sent, and whose reply the command may not wait for. */
  follow(reply: Promise<unknown>, timeoutMs: number, workMs: number): void {
    const begunMs = this.#clock.now()
    const ended: Promise<unknown> = reply
      .catch((error: unknown) => this.failed(error, begunMs, timeoutMs, workMs))
      .then(() => this.#inFlight.delete(ended))
    this.#inFlight.add(ended)
  }

  /** Resolves once none of the changes so far can begin any more, or the signal aborts. */
  async outlast(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return
    await new Promise<void>(resolve => {
      const stopListening = onAbort(signal, resolve)
      void Promise.all(this.#inFlight).then(stopListening).then(resolve)
    })
    const leftMs = this.#untilMs - this.#clock.now()
    if (leftMs <= 0) return
    this.#onWait?.(leftMs)
    await pause(this.#clock, leftMs, signal)
  }
}
