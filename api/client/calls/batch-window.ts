/** Limits how many calls of one batch are in flight. All of them take their places on their keys when the batch is made. */
export class BatchWindow {
  #room: number
  /** At most as many as the batch has calls. Those before `#next` have started. */
  readonly #waiting: ((() => void) | undefined)[] = []
  #next = 0

  constructor(inFlightMax: number) {
    this.#room = inFlightMax
  }

  get hasRoom(): boolean {
    return this.#room > 0
  }

  /** @param work must not throw; it may reject */
  run<T>(work: () => Promise<T>): Promise<T> {
    if (!this.hasRoom) return new Promise(resolve => this.#waiting.push(() => resolve(this.run(work))))
    this.#room -= 1
    const result = work()
    result.then(this.#ended, this.#ended)
    return result
  }

  readonly #ended = (): void => {
    this.#room += 1
    const start = this.#waiting[this.#next]
    if (start === undefined) return
    this.#waiting[this.#next++] = undefined
    start()
  }
}
