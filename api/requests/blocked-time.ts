import type { Cancellable, Clock } from '../../runtime/time/clock.ts'

/*
 * A program may block its own thread, by `execSync` or at a breakpoint. Afterwards Node runs its timers before it reads any input.
 */

/** A timer that is later than this may have passed input that is waiting. */
const lateMsMin = 16
const graceMsMax = 1_000
const beatMs = 1_000
/** A nats-server drops a client that has not answered its pings for 10 s, or sooner if it is configured so. */
const pauseMsMin = 4_000
/** Time to read what has arrived during a pause, up to the end of a dropped connection. */
const catchUpMs = 100

/** As `clock.after`, for a timeout. If the program was blocked when the time was up, the reply gets one more chance. */
export function timeoutAfter(clock: Clock, timeoutMs: number, run: () => void): Cancellable {
  const dueMs = clock.now() + timeoutMs
  let timer = clock.after(timeoutMs, () => {
    if (clock.now() - dueMs < lateMsMin) run()
    else timer = clock.after(Math.min(timeoutMs, graceMsMax), run)
  })
  return { cancel: () => timer.cancel() }
}

/** Notices pauses in which a server may have dropped the connection. A write into that would have an unknown outcome. */
export class PauseWatch {
  readonly #clock: Clock
  #timer!: Cancellable
  #awakeMs: number
  #caughtUpMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#awakeMs = clock.now()
    this.#beat()
  }

  /** How long a new request has to wait until the state of the connection is known; usually 0. */
  holdMs(nowMs: number): number {
    if (nowMs - this.#awakeMs >= pauseMsMin) this.#caughtUpMs = nowMs + catchUpMs
    this.#awakeMs = nowMs
    return Math.max(0, this.#caughtUpMs - nowMs)
  }

  close(): void {
    this.#timer.cancel()
  }

  #beat(): void {
    this.holdMs(this.#clock.now())
    this.#timer = this.#clock.after(beatMs, () => this.#beat())
  }
}
