const none = Buffer.alloc(0)

/**
 * Bytes that arrive in pieces, from a socket, a pipe or a file. The sender chooses their size, and a list of pieces would cost
 * hundreds of bytes for each. So they are joined as they come, in a buffer of at most twice their size. A single piece is never
 * copied.
 */
export class CollectedBytes {
  readonly #bytesMax: number
  /** The first piece itself, which has no room and so is never written to, or a buffer of our own. */
  #buffer: Buffer = none
  #length = 0

  /** @param bytesMax beyond this limit, bytes are only counted */
  constructor(bytesMax = Infinity) {
    this.#bytesMax = bytesMax
  }

  /** Number of bytes added, including those beyond the limit. */
  get length(): number {
    return this.#length
  }

  /** The bytes up to the limit. Later calls do not change this view. */
  get bytes(): Buffer {
    const kept = Math.min(this.#length, this.#bytesMax)
    return kept === this.#buffer.length ? this.#buffer : this.#buffer.subarray(0, kept)
  }

  /** @param piece must not change afterwards @returns false if the bytes are now over the limit */
  add(piece: Uint8Array): boolean {
    const at = this.#length
    this.#length += piece.length
    const end = Math.min(this.#length, this.#bytesMax)
    if (at === 0) this.#buffer = Buffer.isBuffer(piece) ? piece : Buffer.from(piece.buffer, piece.byteOffset, piece.length)
    else if (at < end) {
      if (end > this.#buffer.length) {
        const larger = Buffer.allocUnsafe(Math.min(Math.max(end, 2 * at), this.#bytesMax))
        this.#buffer.copy(larger, 0, 0, at)
        this.#buffer = larger
      }
      this.#buffer.set(end === this.#length ? piece : piece.subarray(0, end - at), at)
    }
    return end === this.#length
  }

  /** Returns the bytes, and starts over. @returns undefined if they were over the limit */
  take(last?: Uint8Array): Buffer | undefined {
    if (last !== undefined) this.add(last)
    const bytes = this.#length > this.#bytesMax ? undefined : this.bytes
    this.#buffer = none
    this.#length = 0
    return bytes
  }
}

/** Reads a stream to its end. @returns undefined as soon as it is over the limit; the stream is then closed */
export async function collectBytes(pieces: AsyncIterable<Uint8Array>, bytesMax: number): Promise<Buffer | undefined> {
  const collected = new CollectedBytes(bytesMax)
  for await (const piece of pieces) if (!collected.add(piece)) break
  return collected.take()
}
