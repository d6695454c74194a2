/** An answer is forgotten this long after it has arrived. */
export const answerAgeMsMax = 30_000

interface Entry<T> {
  readonly answer: Promise<T>
  /** Infinity while it is in flight. */
  arrivedMs: number
}

/** Answers that are costly to get, by name. Callers share one that is in flight, and may accept a recent one. */
export class SharedAnswers<T> {
  readonly #entries = new Map<string, Entry<T>>()
  readonly #clock: { now(): number }

  constructor(clock: { now(): number }) {
    this.#clock = clock
  }

  /** A failure is not kept. @param ageMs how old an answer may be */
  get(ask: () => Promise<T>, ageMs = 0, name = ''): Promise<T> {
    const nowMs = this.#clock.now()
    for (const [each, { arrivedMs }] of this.#entries)
      if (nowMs - arrivedMs >= (each === name ? ageMs : answerAgeMsMax)) this.forget(each)
    const known = this.#entries.get(name)
    if (known !== undefined) return known.answer
    const entry = { answer: ask(), arrivedMs: Infinity }
    this.#entries.set(name, entry)
    entry.answer.then(
      () => (entry.arrivedMs = this.#clock.now()),
      () => (entry.arrivedMs = -Infinity)
    )
    return entry.answer
  }

  /** Call it after a change. */
  forget(name = ''): void {
    this.#entries.delete(name)
  }
}
