import { bufferOf } from '../../api/json-value.ts'
import { CollectedBytes } from '../../model/collected-bytes.ts'

/** A dump that cannot be read any further. The message says where and why. */
export class DamagedDump extends Error {
  constructor(text: string) {
    super(text)
    this.name = 'DamagedDump'
  }
}

const none = Buffer.alloc(0)

/**
 * Reads a given number of bytes at a time from a stream, across chunk boundaries. Only the current chunk and the requested bytes
 * are held in memory.
 */
export class ByteReader {
  readonly #chunks: AsyncIterator<Uint8Array>
  readonly #onBytes: (bytes: Uint8Array) => void
  #chunk: Buffer = none
  #at = 0
  #chunkOffset = 0

  /** @param onBytes called with all bytes that were read or skipped, in order */
  constructor(chunks: AsyncIterable<Uint8Array>, onBytes: (bytes: Uint8Array) => void = () => {}) {
    this.#chunks = chunks[Symbol.asyncIterator]()
    this.#onBytes = onBytes
  }

  /** Bytes read so far. */
  get position(): number {
    return this.#chunkOffset + this.#at
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#at === this.#chunk.length) {
      const next = await this.#chunks.next()
      if (next.done === true) return true
      this.#chunkOffset += this.#chunk.length
      this.#chunk = bufferOf(next.value)
      this.#at = 0
    }
    return false
  }

  async byte(): Promise<number> {
    return (await this.take(1))[0]!
  }

  /** Reads a number of 7 bits a byte, the lowest first. Numbers beyond 2^53 are rounded. @throws {DamagedDump} */
  async varint(): Promise<number> {
    let value = 0
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = await this.byte()
      value += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) return value
    }
    throw new DamagedDump(`there is an invalid number before byte ${this.position}: the file is damaged, so create it again`)
  }

  /**
   * @param count must be limited by the caller, since all these bytes are held in memory
   * @returns a view that stays valid
   * @throws {DamagedDump} the stream ends too early
   */
  async take(count: number): Promise<Buffer> {
    if (this.#chunk.length - this.#at >= count) return this.#consume(count)
    const collected = new CollectedBytes(count)
    while (collected.length < count) collected.add(await this.#next(count - collected.length))
    return collected.bytes
  }

  /** @throws {DamagedDump} the stream ends too early */
  async skip(count: number): Promise<void> {
    for (let left = count; left > 0; ) left -= (await this.#next(left)).length
  }

  /** Ends the stream, so that its file is closed. */
  async close(): Promise<void> {
    await this.#chunks.return?.()
  }

  async #next(countMax: number): Promise<Buffer> {
    if (await this.isAtEnd())
      throw new DamagedDump(
        `it ends in the middle of a value, after ${this.position} bytes: the file is incomplete, so copy or download it again`
      )
    return this.#consume(Math.min(countMax, this.#chunk.length - this.#at))
  }

  #consume(count: number): Buffer {
    const bytes = this.#chunk.subarray(this.#at, this.#at + count)
    this.#at += count
    this.#onBytes(bytes)
    return bytes
  }
}
