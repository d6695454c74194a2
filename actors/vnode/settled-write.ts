import type { Fault } from '../../model/fault.ts'
import type { Completion } from '../../storage/record-store.ts'
import type { WriteFaults } from './write-faults.ts'

/** Reports the outcome of one write, and counts it if it failed. For a group of writes, use `SettledWrites`. */
export class SettledWrite implements Completion {
  readonly #partition: number
  readonly #faults: WriteFaults
  readonly #onSettled: (why: Fault | undefined) => void

  constructor(partition: number, faults: WriteFaults, onSettled: (why: Fault | undefined) => void) {
    this.#partition = partition
    this.#faults = faults
    this.#onSettled = onSettled
  }

  settled(why: Fault | undefined): void {
    if (why !== undefined) this.#faults.add(this.#partition)
    this.#onSettled(why)
  }
}
