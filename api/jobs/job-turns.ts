import { type Clock, pause } from '../../runtime/time/clock.ts'

/** How often a job that waits is asked whether it still wants its turn. */
const checkMs = 1_000
/** Handlers begin for this long in one turn of the event loop. Quick ones share a turn, so their writes share messages. */
const startsMs = 20

interface Waiter {
  readonly isAlone: boolean
  readonly admitted: AbortController
}

/** Lets the jobs of one store run side by side, except those that have to run alone. Others run between two of those. */
export class JobTurns {
  readonly #clock: Clock
  readonly #waiting = new Set<Waiter>()
  #running = 0
  #isAlone = false
  /** When the first handler of this turn of the event loop began. */
  #firstStartMs: number | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether a handler may begin in this turn of the event loop. If not, timers and replies have to come first. */
  mayStart(): boolean {
    const nowMs = this.#clock.now()
    if (this.#firstStartMs === undefined) this.#clock.defer(() => (this.#firstStartMs = undefined))
    return nowMs - (this.#firstStartMs ??= nowMs) < startsMs
  }

  /** @param isWanted must not reject @returns undefined if the turn was given up */
  async run<T>(isAlone: boolean, work: () => Promise<T>, isWanted: () => Promise<boolean>): Promise<T | undefined> {
    const hasTurn = (this.#waiting.size === 0 && this.#enters(isAlone)) || (await this.#wait(isAlone, isWanted))
    try {
      return hasTurn ? await work() : undefined
    } finally {
      if (hasTurn) this.#running--
      if (hasTurn && isAlone) this.#admit([...this.#waiting].filter(waiter => !waiter.isAlone))
      this.#admit(this.#waiting)
    }
  }

  /** @returns whether it has entered */
  async #wait(isAlone: boolean, isWanted: () => Promise<boolean>): Promise<boolean> {
    const waiter = { isAlone, admitted: new AbortController() }
    const { signal } = waiter.admitted
    this.#waiting.add(waiter)
    do await pause(this.#clock, checkMs, signal)
    while (!signal.aborted && (await isWanted()))
    this.#waiting.delete(waiter)
    return signal.aborted
  }

  #admit(waiters: Iterable<Waiter>): void {
    for (const waiter of waiters) {
      if (!this.#enters(waiter.isAlone)) return
      this.#waiting.delete(waiter)
      waiter.admitted.abort()
    }
  }

  #enters(isAlone: boolean): boolean {
    if (this.#running > 0 && (isAlone || this.#isAlone)) return false
    this.#running++
    this.#isAlone = isAlone
    return true
  }
}
