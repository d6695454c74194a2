import { RepeatedLines, type Repetition } from './repeated-lines.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'

/** Counts repeated lines, and writes the counts when they are due. The timer runs only while lines are repeating. */
export class CountedLines<L extends { readonly atMs: number }> {
  readonly #clock: Clock
  readonly #repeated: RepeatedLines<L>
  #timer: Cancellable | undefined
  #isClosed = false

  /** @param write is called with each count */
  constructor(clock: Clock, write: (repetition: Repetition<L>) => void) {
    this.#clock = clock
    this.#repeated = new RepeatedLines(write)
  }

  /** @returns whether the line is the first of its kind, and has to be written */
  isNew(kind: string, line: L): boolean {
    if (this.#isClosed || this.#repeated.isNew(kind, line, this.#clock.now())) return true
    this.#scheduleCounts()
    return false
  }

  /** Writes all counts. Lines that follow are not counted. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#timer = undefined
    this.#repeated.endIntervals(Number.POSITIVE_INFINITY)
  }

  #scheduleCounts(): void {
    const nextMs = this.#repeated.nextMs
    if (this.#timer !== undefined || nextMs === undefined) return
    this.#timer = this.#clock.after(Math.max(0, nextMs - this.#clock.now()), () => {
      this.#timer = undefined
      this.#repeated.endIntervals(this.#clock.now())
      this.#scheduleCounts()
    })
  }
}
