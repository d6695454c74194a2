// Once a call is optimized, Node 22.7 writes Latin-1 instead of UTF-8, even in `Buffer.from`. Every host, store and client loads
// this module, so none of them runs there. See https://github.com/nodejs/node/issues/54521.
if (process.versions.node.startsWith('22.7.'))
  throw new Error('Carillon does not run on Node 22.7, which corrupts text that is not ASCII: install Node 22.8 or newer')

const sizeAtFirst = 4096
const singleByteOnly = /^[\0-\xff]*$/

/** Writes numbers, strings and bytes one after another into a growing buffer. Numbers are little-endian. */
export class Writer {
  buffer: Buffer
  position = 0
  readonly #allocate: (bytesMin: number) => Buffer

  /** @param bytes initial size of the buffer @param allocate provides its buffers */
  constructor(bytes = sizeAtFirst, allocate: (bytesMin: number) => Buffer = Buffer.allocUnsafeSlow) {
    this.buffer = allocate(bytes)
    this.#allocate = allocate
  }

  /** Discards the content but keeps the buffer. */
  clear(): void {
    this.position = 0
  }

  /** The content as a view, which is valid until the next write. */
  view(): Buffer {
    return this.buffer.subarray(0, this.position)
  }

  /** Makes room for `bytes` more. */
  ensure(bytes: number): void {
    if (this.position + bytes > this.buffer.length) this.#grow(bytes)
  }

  #grow(bytes: number): void {
    let size = this.buffer.length * 2
    while (size < this.position + bytes) size *= 2
    const wider = this.#allocate(size)
    this.buffer.copy(wider, 0, 0, this.position)
    this.buffer = wider
  }

  /** Leaves a gap to be filled in later. @returns where it starts */
  reserve(bytes: number): number {
    this.ensure(bytes)
    const at = this.position
    this.position += bytes
    return at
  }

  u8(value: number): void {
    if (this.position === this.buffer.length) this.#grow(1)
    this.buffer[this.position++] = value
  }

  u16(value: number): void {
    this.ensure(2)
    this.buffer[this.position++] = value
    this.buffer[this.position++] = value >>> 8
  }

  u32(value: number): void {
    this.ensure(4)
    const { buffer, position } = this
    buffer[position] = value
    buffer[position + 1] = value >>> 8
    buffer[position + 2] = value >>> 16
    buffer[position + 3] = value >>> 24
    this.position = position + 4
  }

  f64(value: number): void {
    this.ensure(8)
    this.position = this.buffer.writeDoubleLE(value, this.position)
  }

  /**
   * Seven bits per byte, lowest first: 1 byte below 128, 5 for 32 bits, 8 at most.
   * @param value an integer, 0 ≤ value ≤ 2^53 − 1
   * @throws {RangeError} if it is not
   */
  varint(value: number): void {
    if (this.position + 8 > this.buffer.length) this.#grow(8)
    if (value >= 0x80) {
      value = this.#varintHead(value)
    } else if ((value | 0) !== value || value < 0) {
      throw new RangeError(`${value} is not a valid varint: use an integer, 0 to 2^53 - 1`)
    }
    this.buffer[this.position++] = value
  }

  #varintHead(value: number): number {
    if (!Number.isSafeInteger(value)) throw new RangeError(`${value} is not a valid varint: use an integer, 0 to 2^53 - 1`)
    const { buffer } = this
    let { position } = this
    while (value > 0x7fff_ffff) {
      buffer[position++] = (value & 0x7f) | 0x80
      value = Math.floor(value / 128)
    }
    while (value >= 0x80) {
      buffer[position++] = (value & 0x7f) | 0x80
      value >>>= 7
    }
    this.position = position
    return value
  }

  /** Writes a varint of three bytes into a gap of three. @param value below 2^21 */
  patchVarint3(at: number, value: number): void {
    this.buffer[at] = (value & 0x7f) | 0x80
    this.buffer[at + 1] = ((value >>> 7) & 0x7f) | 0x80
    this.buffer[at + 2] = value >>> 14
  }

  /** Writes the bytes without their length. */
  raw(bytes: Uint8Array): void {
    const { length } = bytes
    this.ensure(length)
    const { buffer, position } = this
    // For a few bytes, a loop is faster than a call into the runtime.
    if (length > 24) buffer.set(bytes, position)
    else for (let at = 0; at < length; at++) buffer[position + at] = bytes[at] as number
    this.position = position + length
  }

  /** Writes the length, then the bytes. */
  bytes(bytes: Uint8Array): void {
    this.varint(bytes.length)
    this.raw(bytes)
  }

  /**
   * Writes the length, then one byte for each character.
   * @param from number of characters to skip
   * @throws {RangeError} if a character is above U+00FF
   */
  latin1(text: string, from = 0): void {
    const length = text.length - from
    this.varint(length)
    this.ensure(length)
    if (length > 48) {
      if (!singleByteOnly.test(text)) throw new RangeError('a binary string holds a character above U+00FF')
      this.position += this.buffer.latin1Write(from === 0 ? text : text.slice(from), this.position)
      return
    }
    const { buffer } = this
    let { position } = this
    for (let at = from; at < text.length; at++) {
      const code = text.charCodeAt(at)
      if (code > 0xff) throw new RangeError('a binary string holds a character above U+00FF')
      buffer[position++] = code
    }
    this.position = position
  }

  /**
   * Writes the length in one byte, then ASCII text. For names and addresses that are known to be tokens.
   * @param from number of characters to skip
   * @throws {RangeError} if it is longer than 255
   */
  token(text: string, from: number): void {
    const { length } = text
    if (length - from > 255) throw new RangeError(`a name of ${length - from} characters is too long`)
    this.ensure(length - from + 1)
    const { buffer } = this
    let { position } = this
    buffer[position++] = length - from
    for (let at = from; at < length; at++) buffer[position++] = text.charCodeAt(at)
    this.position = position
  }

  /** Writes the length in bytes, then the text as UTF-8. A lone surrogate becomes U+FFFD. */
  utf8(text: string): void {
    const length = Buffer.byteLength(text)
    this.varint(length)
    this.ensure(length)
    this.position += this.buffer.utf8Write(text, this.position)
  }
}
