/**
 * Measures from outside how long the head of a queue has waited, so that messages need no timestamps. Marks pass through the
 * queue along with the messages. Everything ahead of the oldest mark still in the queue has waited at least as long as that mark.
 * The result never exceeds the true wait, and is short of it by at most the time between two marks.
 */
export class QueueWait {
  /** Ring buffer of the times at which the marks in the queue were added. */
  readonly #putAtMs: Float64Array
  #head = 0
  #marks = 0

  /** @param marksMax marks that may be in the queue at once; above it `wantsMark` is false */
  constructor(marksMax: number) {
    this.#putAtMs = new Float64Array(marksMax)
  }

  get marks(): number {
    return this.#marks
  }

  /** Whether another mark may be added. */
  get wantsMark(): boolean {
    return this.#marks < this.#putAtMs.length
  }

  /** A mark is added at the end of the queue. @param nowMs not less than before */
  put(nowMs: number): void {
    if (!this.wantsMark) throw new RangeError(`${this.#marks} marks are already in the queue: check wantsMark first`)
    this.#putAtMs[(this.#head + this.#marks) % this.#putAtMs.length] = nowMs
    this.#marks++
  }

  /** The mark that was added at that time has left the queue. Earlier ones still missing were lost because the queue was full. */
  passed(putAtMs: number): void {
    while (this.#marks > 0 && this.#oldestMs <= putAtMs) {
      this.#head = (this.#head + 1) % this.#putAtMs.length
      this.#marks--
    }
  }

  /** Lower bound on the wait of the message that leaves the queue now; 0 if no mark is behind it. */
  waitedMs(nowMs: number): number {
    return this.#marks === 0 ? 0 : Math.max(0, nowMs - this.#oldestMs)
  }

  get #oldestMs(): number {
    return this.#putAtMs[this.#head] as number
  }
}
