declare global {
  /**
   * Node's direct conversions between bytes and text, which skip the lookup of the encoding. They are public in Node, but missing
   * from its types.
   */
  interface Buffer {
    latin1Slice(start?: number, end?: number): string
    utf8Slice(start?: number, end?: number): string
    latin1Write(text: string, offset?: number, length?: number): number
    utf8Write(text: string, offset?: number, length?: number): number
  }
}

/** The bytes do not match the wire format. `offset` is where in the frame the fault was found. */
export class MalformedFrame extends Error {
  readonly offset: number

  constructor(what: string, offset: number) {
    super(`malformed frame at byte ${offset}: ${what}`)
    this.name = 'MalformedFrame'
    this.offset = offset
  }
}

const nothing = Buffer.alloc(0)

/**
 * Reads what a Writer wrote. It never reads past its end, whatever the bytes contain. Byte values are views on the frame, not
 * copies.
 */
export class Reader {
  buffer: Buffer = nothing
  position = 0
  end = 0

  /** Starts reading a new frame. @param end where to stop; default: the end of the bytes */
  open(bytes: Uint8Array, start = 0, end: number = bytes.length): this {
    this.buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.position = start
    this.end = end
    return this
  }

  /** Releases the bytes. */
  close(): void {
    this.buffer = nothing
    this.position = 0
    this.end = 0
  }

  get remaining(): number {
    return this.end - this.position
  }

  /** Always throws. For codecs that find an unexpected value. @throws {MalformedFrame} */
  fail(what: string): never {
    throw new MalformedFrame(what, this.position)
  }

  u8(): number {
    if (this.position >= this.end) this.fail('1 byte is expected, but none is left')
    return this.buffer[this.position++] as number
  }

  u16(): number {
    const at = this.#take(2)
    return (this.buffer[at] as number) | ((this.buffer[at + 1] as number) << 8)
  }

  u32(): number {
    const at = this.#take(4)
    const { buffer } = this
    return (
      ((buffer[at] as number) |
        ((buffer[at + 1] as number) << 8) |
        ((buffer[at + 2] as number) << 16) |
        ((buffer[at + 3] as number) << 24)) >>>
      0
    )
  }

  f64(): number {
    return this.buffer.readDoubleLE(this.#take(8))
  }

  varint(): number {
    if (this.position >= this.end) this.fail('1 byte is expected, but none is left')
    const first = this.buffer[this.position++] as number
    return first < 0x80 ? first : this.#varintTail(first & 0x7f)
  }

  #varintTail(value: number): number {
    let scale = 128
    for (let count = 1; count < 8; count++) {
      const byte = this.u8()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) this.fail('a varint is over 2^53 − 1')
        return value
      }
      scale *= 128
    }
    return this.fail('a varint is over 8 bytes')
  }

  /** The next `length` bytes. */
  raw(length: number): Buffer {
    const at = this.#take(length)
    return this.buffer.subarray(at, at + length)
  }

  /** Reads a length, then the bytes. */
  bytes(): Buffer {
    return this.raw(this.varint())
  }

  /** Reads a length of one byte, then ASCII text. */
  token(): string {
    const length = this.u8()
    const at = this.#take(length)
    return this.buffer.latin1Slice(at, at + length)
  }

  latin1(): string {
    const length = this.varint()
    const at = this.#take(length)
    return this.buffer.latin1Slice(at, at + length)
  }

  /** Reads text as `latin1` does. @param expected returned as it is if the text equals it, which saves a copy */
  latin1Like(expected: string): string {
    const { buffer, position } = this
    const { length } = expected
    if (length === 0 || length >= 0x80 || length >= this.end - position || buffer[position] !== length) return this.latin1()
    for (let at = 0; at < length; at++) if (buffer[position + 1 + at] !== expected.charCodeAt(at)) return this.latin1()
    this.position = position + 1 + length
    return expected
  }

  utf8(): string {
    const length = this.varint()
    const at = this.#take(length)
    return this.buffer.utf8Slice(at, at + length)
  }

  /**
   * Reads the number of entries that follow. Each takes at least `bytesEach` bytes, so a loop over them is bounded by the size of
   * the frame.
   */
  count(bytesEach = 1): number {
    const count = this.varint()
    const left = this.end - this.position
    if (count * bytesEach > left)
      this.fail(`${count} entries of ${bytesEach} or more bytes are expected, but only ${left} bytes are left`)
    return count
  }

  #take(length: number): number {
    const at = this.position
    if (length > this.end - at) this.fail(`${length} bytes are expected, but only ${this.end - at} are left`)
    this.position = at + length
    return at
  }
}
