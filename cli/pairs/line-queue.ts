/** Most lines that wait for an earlier one. Beyond it, no new work is started. */
export const linesHeldMax = 1_000
const charactersHeldMax = 16 * 1024 * 1024
/** Lines are written in batches of about this many characters. */
const textCharacters = 64 * 1024

/** A line that is still being produced. */
interface Place {
  line: string | undefined
}

/** Writes lines in order, though they are produced concurrently. */
export class LineQueue {
  readonly #write: (text: string) => Promise<void>
  /** Places of lines that are not written yet, in output order. */
  readonly #places: Place[] = []
  #characters = 0
  /** Text of the lines that are ready to be written. */
  #text = ''

  /** @param write resolves once the output accepts more */
  constructor(write: (text: string) => Promise<void>) {
    this.#write = write
  }

  /** Whether so much output waits for the first line that no more may be added. */
  get isFull(): boolean {
    return this.#places.length >= linesHeldMax || this.#characters >= charactersHeldMax
  }

  /** Reserves the next place. @returns a function that takes its line, or '' for none */
  place(): (line: string) => void {
    const place: Place = { line: undefined }
    this.#places.push(place)
    return line => {
      place.line = line
      this.#characters += line.length
    }
  }

  /** Writes the lines that are complete up to the first missing one. @param isEnd write even a small batch */
  async advance(isEnd = false): Promise<void> {
    for (let line = this.#places[0]?.line; line !== undefined; line = this.#places[0]?.line) {
      this.#places.shift()
      this.#characters -= line.length
      this.#text += line
      if (this.#text.length >= textCharacters) await this.#flush()
    }
    if (isEnd) await this.#flush()
  }

  async #flush(): Promise<void> {
    if (this.#text === '') return
    const text = this.#text
    this.#text = ''
    await this.#write(text)
  }
}
