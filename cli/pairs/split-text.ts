const quote = 0x22
const backslash = 0x5c

/** Bytes that arrive in several chunks. Beyond a limit they are only counted. */
export class CollectedBytes {
  readonly #bytesMax: number
  #parts: Buffer[] = []
  #length = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get isEmpty(): boolean {
    return this.#length === 0
  }

  add(bytes: Buffer): void {
    this.#length += bytes.length
    if (this.#length > this.#bytesMax) this.#parts = []
    else if (bytes.length > 0) this.#parts.push(bytes)
  }

  /** The last bytes: at least `count`, if there are as many. */
  tail(count: number): Buffer {
    let end = Buffer.alloc(0)
    for (let at = this.#parts.length - 1; at >= 0 && end.length < count; at--)
      end = Buffer.concat([this.#parts[at]!.subarray(-count), end])
    return end
  }

  /** Returns the bytes, and starts over. @returns undefined if they were over the limit */
  take(last?: Buffer): Buffer | undefined {
    if (last !== undefined) this.add(last)
    const parts = this.#parts
    const isTooLong = this.#length > this.#bytesMax
    this.#parts = []
    this.#length = 0
    return isTooLong ? undefined : parts.length === 1 ? parts[0] : Buffer.concat(parts)
  }
}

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
