import { closedDetail, fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { Clock } from '../../../runtime/time/clock.ts'
import { abortError, checkAbort, onAbort } from '../../requests/abort.ts'
import { timeoutAfter } from '../../requests/blocked-time.ts'
import { errorOf } from '../../requests/errors.ts'

/** A host takes 256 admin requests at once, and each of its threads 128 long listings. */
const places = 64
/** After this time a request gives up its place, so that long work or a frozen host does not hold up the others. */
const heldMsMax = 1_000
/** Share of its timeout for which a request may wait. It needs the rest for its answer. */
const waitShare = 0.9

interface Waiter {
  start(): void
  fail(error: Error): void
}

/** Limits how many admin requests of a store are in flight, such as those for the pages of listings. The others wait in order. */
export class AdminWindow {
  readonly #clock: Clock
  readonly #waiting = new Set<Waiter>()
  #held = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get hasRoom(): boolean {
    return this.#held < places
  }

  /**
   * @param work gets the rest of `timeoutMs`, and starts at once if there is room
   * @param signal ends the wait, but not the work
   * @throws {StoreError} also `overloaded`, `aborted` or `unavailable` if the work was never started
   */
  async run<T>(timeoutMs: number, signal: AbortSignal | undefined, work: (leftMs: number) => Promise<T>): Promise<T> {
    checkAbort(signal)
    if (this.hasRoom) return await this.#hold(work, timeoutMs)
    const limit = limits.clientCallsMax
    if (this.#waiting.size >= limit) throw noRoom(`the queue for listings and admin requests is full (${limit} are waiting)`)
    const untilMs = this.#clock.now() + timeoutMs
    const leftMs = (): number => Math.ceil(Math.max(untilMs - this.#clock.now(), timeoutMs * (1 - waitShare)))
    return await new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#waiting.delete(waiter)
        timer.cancel()
        stopListening?.()
      }
      const waiter: Waiter = {
        start: () => (leave(), resolve(this.#hold(work, leftMs()))),
        fail: error => (leave(), reject(error))
      }
      const timer = timeoutAfter(this.#clock, timeoutMs * waitShare, () =>
        waiter.fail(noRoom(`timed out after ${timeoutMs} ms while queued behind other listings or admin requests`))
      )
      const stopListening = signal && onAbort(signal, () => waiter.fail(abortError(signal)))
      this.#waiting.add(waiter)
    })
  }

  /** Fails the requests that wait. */
  close(): void {
    for (const waiter of this.#waiting) waiter.fail(errorOf(fault('unavailable', closedDetail, { outcome: 'refused' })))
  }

  async #hold<T>(work: (leftMs: number) => Promise<T>, leftMs: number): Promise<T> {
    let isHeld = true
    const release = (): void => {
      if (!isHeld) return
      isHeld = false
      timer.cancel()
      this.#held -= 1
      const [next] = this.#waiting
      next?.start()
    }
    const timer = this.#clock.after(heldMsMax, release)
    this.#held += 1
    try {
      return await work(leftMs)
    } finally {
      release()
    }
  }
}

function noRoom(why: string): Error {
  return errorOf(fault('overloaded', `${why}: start fewer requests at the same time`, { outcome: 'refused' }))
}
