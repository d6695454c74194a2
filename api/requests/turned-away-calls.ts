import type { Clock } from '../../runtime/time/clock.ts'
import { errorOf } from './errors.ts'
import { overtakenFault } from './request.ts'

/**
 * The calls that are refused without waiting in a lasting overload. They fail at the end of their turn, so that a loop of retries
 * cannot block the thread.
 */
export class TurnedAwayCalls {
  /**
   * Whether the program is reacting to these refusals. The calls that it makes then have to wait. Otherwise a loop, a pool of
   * workers or a batch would fail all its work in a moment.
   */
  areFailing = false
  readonly #clock: Clock
  readonly #rejects: ((error: Error) => void)[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(): Promise<never> {
    if (this.#rejects.length === 0) {
      // The continuations of the refused calls run between these two.
      this.#clock.defer(() => this.#failAll())
      this.#clock.defer(() => (this.areFailing = false))
    }
    return new Promise((_, reject) => this.#rejects.push(reject))
  }

  #failAll(): void {
    this.areFailing = true
    for (const reject of this.#rejects.splice(0)) reject(errorOf(overtakenFault))
  }
}
