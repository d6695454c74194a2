/** An answer is forgotten this long after it has arrived. */
export const answerAgeMsMax = 30_000

interface Entry<T> {
  readonly answer: Promise<T>
  /** By the wall clock, which also counts a machine's sleep; undefined while it is in flight. */
  arrivedMs?: number
}

/** Answers that are costly to get, by name. Callers share one that is in flight, and may accept a recent one. */
export class SharedAnswers<T> {
  readonly #entries = new Map<string, Entry<T>>()
  readonly #clock: { wallMs(): number }

  constructor(clock: { wallMs(): number }) {
    this.#clock = clock
  }

  /** A failure is not kept. @param ageMs how old an answer may be */
  get(ask: () => Promise<T>, ageMs = 0, name = ''): Promise<T> {
    const nowMs = this.#clock.wallMs()
    for (const [each, { arrivedMs }] of this.#entries)
      if (arrivedMs !== undefined && Math.abs(nowMs - arrivedMs) >= (each === name ? ageMs : answerAgeMsMax)) this.forget(each)
    const known = this.#entries.get(name)
    if (known !== undefined) return known.answer
    const entry: Entry<T> = { answer: ask() }
    this.#entries.set(name, entry)
    entry.answer.then(
      () => (entry.arrivedMs = this.#clock.wallMs()),
      () => (entry.arrivedMs = -Infinity)
    )
    return entry.answer
  }

  /** Call it after a change. */
  forget(name = ''): void {
    this.#entries.delete(name)
  }
}
