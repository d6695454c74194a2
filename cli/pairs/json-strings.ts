const quote = 0x22
const backslash = 0x5c

/** Follows JSON byte by byte, to know where its strings are. Brackets mean nothing there. */
export class JsonStrings {
  isOpen = false
  #isEscaped = false

  /** Whether the next byte belongs to a string, its quotes included. */
  includes(byte: number): boolean {
    if (!this.isOpen) return (this.isOpen = byte === quote)
    if (this.#isEscaped) this.#isEscaped = false
    else if (byte === backslash) this.#isEscaped = true
    else if (byte === quote) this.isOpen = false
    return true
  }
}
