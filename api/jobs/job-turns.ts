/** Lets the jobs of one store run side by side, except those that have to run alone. They wait in order. */
export class JobTurns {
  readonly #waiting: { readonly isAlone: boolean; readonly begin: () => void }[] = []
  #running = 0
  #isAlone = false

  async run<T>(isAlone: boolean, work: () => Promise<T>): Promise<T> {
    if (this.#waiting.length > 0 || !this.#enters(isAlone))
      await new Promise<void>(begin => this.#waiting.push({ isAlone, begin }))
    try {
      return await work()
    } finally {
      this.#running--
      while (this.#waiting.length > 0 && this.#enters(this.#waiting[0]!.isAlone)) this.#waiting.shift()!.begin()
    }
  }

  #enters(isAlone: boolean): boolean {
    if (this.#running > 0 && (isAlone || this.#isAlone)) return false
    this.#running++
    this.#isAlone = isAlone
    return true
  }
}
