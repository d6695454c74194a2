const endBytes = 64

/** Text that is collected from several chunks, up to a limit. */
export class PartText {
  readonly #bytesMax: number
  #parts: Buffer[] = []
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  add(bytes: Buffer): void {
    this.#bytes += bytes.length
    if (this.#bytes > this.#bytesMax) this.#parts = []
    else if (bytes.length > 0) this.#parts.push(bytes)
  }

  /**
   * Whether the text ends with `pattern`, which must match fewer than 64 characters.
   * @param ignored number of trailing characters to ignore
   */
  endsWith(pattern: RegExp, ignored: number): boolean {
    let end = Buffer.alloc(0)
    for (let at = this.#parts.length - 1; at >= 0 && end.length < endBytes; at--)
      end = Buffer.concat([this.#parts[at]!.subarray(-endBytes), end])
    return pattern.test(end.toString('latin1', 0, end.length - ignored))
  }

  /** Returns the text and starts over. Returns undefined if the text was over the limit. */
  taken(): string | undefined {
    const text = this.#bytes > this.#bytesMax ? undefined : Buffer.concat(this.#parts).toString('utf8')
    this.#parts = []
    this.#bytes = 0
    return text
  }
}
