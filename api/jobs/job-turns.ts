import { type Clock, pause } from '../../runtime/time/clock.ts'

/** How often a job that waits is asked whether it still wants its turn. */
const checkMs = 1_000

/** Lets the jobs of one store run side by side, except those that have to run alone. They wait in order. */
export class JobTurns {
  readonly #clock: Clock
  readonly #waiting = new Set<{ readonly isAlone: boolean; readonly admitted: AbortController }>()
  #running = 0
  #isAlone = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** @param isWanted must not reject @returns undefined if the turn was given up */
  async run<T>(isAlone: boolean, work: () => Promise<T>, isWanted: () => Promise<boolean>): Promise<T | undefined> {
    const hasTurn = (this.#waiting.size === 0 && this.#enters(isAlone)) || (await this.#wait(isAlone, isWanted))
    try {
      return hasTurn ? await work() : undefined
    } finally {
      if (hasTurn) this.#running--
      this.#admit()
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

  #admit(): void {
    for (const waiter of this.#waiting) {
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
