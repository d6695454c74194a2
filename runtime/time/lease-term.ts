import type { Cancellable, Clock } from './clock.ts'

/** Share of a lease for which its holder trusts it. The rest allows for clocks that differ, and for late timers. */
const trustedShare = 0.9
/** How often a holder checks whether its machine has slept. Timers stand still during a sleep. */
const sleepCheckMs = 1_000

export type LeaseClock = Pick<Clock, 'now' | 'after' | 'sleptMs'>

/** The time that one write of a lock or lease buys. Create it just before the write is sent. A machine's sleep counts too. */
export class LeaseTerm {
  readonly #clock: LeaseClock
  readonly #leaseMs: number
  readonly #sentMs: number
  readonly #sleptMs: number

  constructor(clock: LeaseClock, leaseMs: number) {
    this.#clock = clock
    this.#leaseMs = leaseMs
    this.#sentMs = clock.now()
    this.#sleptMs = clock.sleptMs?.() ?? 0
  }

  get isOver(): boolean {
    return this.leftMs() === 0
  }

  /** Time until this share of the lease has passed; by default, until the holder has to give up. */
  leftMs(share = trustedShare): number {
    const nowMs = this.#clock.now() + Math.max(0, (this.#clock.sleptMs?.() ?? 0) - this.#sleptMs)
    return Math.max(0, this.#sentMs + this.#leaseMs * share - nowMs)
  }

  /** Calls `run` when the holder has to give up. That may be a little before `isOver` shows it. */
  atEnd(run: () => void): Cancellable {
    return this.at(trustedShare, run)
  }

  /** Calls `run` when this share of the lease has passed. */
  at(share: number, run: () => void): Cancellable {
    const clock = this.#clock
    let timer: Cancellable
    const wait = (): void => {
      const leftMs = this.leftMs(share)
      timer = clock.sleptMs === undefined || leftMs <= sleepCheckMs ? clock.after(leftMs, run) : clock.after(sleepCheckMs, wait)
    }
    wait()
    return { cancel: () => timer.cancel() }
  }
}
