import { DamagedDump } from '../byte-reader.ts'

/**
 * The elements of a listpack, the compact list of Redis 5 and later. Integers become their decimal text, as Redis returns them.
 * @throws {DamagedDump}
 */
export function listpackElements(bytes: Buffer): Buffer[] {
  return elementsOf(bytes, 'listpack', 6, (at, elements) => {
    const [size, element] = listpackElement(bytes, at)
    elements.push(element)
    // The length of the entry follows, in groups of 7 bits, for reading backwards.
    return at + size + (size <= 127 ? 1 : size < 16_383 ? 2 : size < 2_097_151 ? 3 : size < 268_435_455 ? 4 : 5)
  })
}

/**
 * The elements of a ziplist, the compact list up to Redis 6.
 * @throws {DamagedDump}
 */
export function ziplistElements(bytes: Buffer): Buffer[] {
  return elementsOf(bytes, 'ziplist', 10, (start, elements) => {
    // Each entry begins with the length of the one before it.
    const at = start + (bytes[start] === 0xfe ? 5 : 1)
    const first = bytes.readUInt8(at)
    const string = (from: number, length: number): number => {
      elements.push(cut(bytes, from, length))
      return from + length
    }
    const integer = (size: number, value: number | bigint): number => {
      elements.push(digitsOf(value))
      return at + 1 + size
    }
    if (first < 0x40) return string(at + 1, first)
    if (first < 0x80) return string(at + 2, bytes.readUInt16BE(at) & 0x3fff)
    if (first === 0x80) return string(at + 5, bytes.readUInt32BE(at + 1))
    if (first === 0xc0) return integer(2, bytes.readInt16LE(at + 1))
    if (first === 0xd0) return integer(4, bytes.readInt32LE(at + 1))
    if (first === 0xe0) return integer(8, bytes.readBigInt64LE(at + 1))
    if (first === 0xf0) return integer(3, bytes.readIntLE(at + 1, 3))
    if (first === 0xfe) return integer(1, bytes.readInt8(at + 1))
    if (first > 0xf0 && first < 0xfe) return integer(0, (first & 0x0f) - 1)
    throw damaged('ziplist')
  })
}

/**
 * The members of an intset, a set of integers.
 * @throws {DamagedDump}
 */
export function intsetElements(bytes: Buffer): Buffer[] {
  if (bytes.length < 8) throw damaged('intset')
  const size = bytes.readUInt32LE(0)
  const count = bytes.readUInt32LE(4)
  if (![2, 4, 8].includes(size) || bytes.length !== 8 + size * count) throw damaged('intset')
  return Array.from({ length: count }, (_, index) => {
    const at = 8 + index * size
    return digitsOf(size === 8 ? bytes.readBigInt64LE(at) : bytes.readIntLE(at, size))
  })
}

/** @param next reads the element at a position, and returns the position of the next one */
function elementsOf(
  bytes: Buffer,
  kind: string,
  headerBytes: number,
  next: (at: number, elements: Buffer[]) => number
): Buffer[] {
  const elements: Buffer[] = []
  try {
    let at = headerBytes
    while (bytes.readUInt8(at) !== 0xff) at = next(at, elements)
    if (at === bytes.length - 1) return elements
  } catch (error) {
    // A read beyond the end.
    if (!(error instanceof RangeError)) throw error
  }
  throw damaged(kind)
}

/** @returns the entry's size in bytes, excluding its trailing length field, and the element */
function listpackElement(bytes: Buffer, at: number): readonly [size: number, element: Buffer] {
  const first = bytes.readUInt8(at)
  const string = (header: number, length: number) => [header + length, cut(bytes, at + header, length)] as const
  if (first < 0x80) return [1, digitsOf(first)]
  if (first < 0xc0) return string(1, first & 0x3f)
  if (first < 0xe0) return [2, digitsOf(((bytes.readUInt16BE(at) & 0x1fff) << 19) >> 19)]
  if (first < 0xf0) return string(2, bytes.readUInt16BE(at) & 0x0fff)
  if (first === 0xf0) return string(5, bytes.readUInt32LE(at + 1))
  if (first === 0xf1) return [3, digitsOf(bytes.readInt16LE(at + 1))]
  if (first === 0xf2) return [4, digitsOf(bytes.readIntLE(at + 1, 3))]
  if (first === 0xf3) return [5, digitsOf(bytes.readInt32LE(at + 1))]
  if (first === 0xf4) return [9, digitsOf(bytes.readBigInt64LE(at + 1))]
  throw damaged('listpack')
}

function cut(bytes: Buffer, at: number, length: number): Buffer {
  if (at + length > bytes.length) throw new RangeError('beyond the end')
  return bytes.subarray(at, at + length)
}

export function digitsOf(value: number | bigint): Buffer {
  return Buffer.from(String(value), 'latin1')
}

function damaged(kind: string): DamagedDump {
  return new DamagedDump(`a ${kind} is damaged: make a new dump`)
}
