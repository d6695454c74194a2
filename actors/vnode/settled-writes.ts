import type { Fault } from '../../model/fault.ts'
import type { Completion } from '../../storage/record-store.ts'
import type { WriteFaults } from './write-faults.ts'

/** Waits for several writes of one partition, then reports the first failure among them, if any. */
export class SettledWrites implements Completion {
  readonly #partition: number
  readonly #faults: WriteFaults
  readonly #onSettled: (why: Fault | undefined) => void
  /**
   * Starts at one, for `close`. The group therefore cannot settle before all writes have started, and settles even if there are
   * none.
   */
  #outstanding = 1
  #why: Fault | undefined

  constructor(partition: number, faults: WriteFaults, onSettled: (why: Fault | undefined) => void) {
    this.#partition = partition
    this.#faults = faults
    this.#onSettled = onSettled
  }

  /** Announces one more write that uses this completion. */
  expect(): this {
    this.#outstanding++
    return this
  }

  /** No more writes will follow. */
  close(): void {
    this.#countDown()
  }

  settled(why: Fault | undefined): void {
    if (why !== undefined) {
      this.#faults.add(this.#partition)
      this.#why ??= why
    }
    this.#countDown()
  }

  #countDown(): void {
    if (--this.#outstanding === 0) this.#onSettled(this.#why)
  }
}
