import { AbortError, StoreError } from '../../requests/errors.ts'

const stalledCodes: readonly string[] = ['timeout', 'unavailable', 'quorum_unavailable', 'overloaded']

/**
 * Fewest stalls in a row that end a batch. Higher: a narrow batch lasts longer in an outage. Lower: a few keys that cannot be
 * reached stop the others.
 */
const stallsMin = 16

/** Whether a call has failed without showing that the hosts serve its key. */
export function isStall(error: unknown): boolean {
  return error instanceof StoreError && stalledCodes.includes(error.code)
}

/** Limits how many calls of one batch are in flight. All of them take their places on their keys when the batch is made. */
export class BatchWindow {
  readonly #nowMs: () => number
  /** More than fit the window, which fills up with the stalled calls even if most keys are served. */
  readonly #stallsMin: number
  #room: number
  /** At most as many as the batch has calls. Those before `#next` have started. */
  readonly #waiting: ((() => void) | undefined)[] = []
  #next = 0
  /** When a call was last served while others waited, or when the first of them began to wait. */
  #servedMs = 0
  /** Calls that have stalled since then. */
  #stalls = 0

  constructor(inFlightMax: number, nowMs: () => number) {
    this.#room = inFlightMax
    this.#stallsMin = Math.max(stallsMin, inFlightMax + 1)
    this.#nowMs = nowMs
  }

  get hasRoom(): boolean {
    return this.#room > 0
  }

  /** Whether calls have only stalled for this long. Each call in flight ends within its timeout, so this needs no timer. */
  hasStalledFor(timeoutMs: number): boolean {
    return this.#stalls >= this.#stallsMin && this.#nowMs() - this.#servedMs >= timeoutMs
  }

  /** Call only if there is room. @param work must not throw; it may reject */
  run<T>(work: () => Promise<T>): Promise<T> {
    this.#room -= 1
    const result = work()
    result.then(this.#served, this.#failed)
    return result
  }

  /** As `run`, once the calls before it have left room. */
  runLater<T>(work: () => Promise<T>): Promise<T> {
    if (this.#next === this.#waiting.length) this.#servedMs = this.#nowMs()
    return new Promise(resolve => this.#waiting.push(() => resolve(this.run(work))))
  }

  readonly #served = (): void => {
    this.#stalls = 0
    if (this.#next < this.#waiting.length) this.#servedMs = this.#nowMs()
    this.#startNext()
  }

  readonly #failed = (error: unknown): void => {
    if (isStall(error)) this.#stalls += 1
    else if (!(error instanceof AbortError)) return this.#served()
    this.#startNext()
  }

  #startNext(): void {
    this.#room += 1
    const start = this.#waiting[this.#next]
    if (start === undefined) return
    this.#waiting[this.#next++] = undefined
    start()
  }
}
