import { DamagedDump } from '../byte-reader.ts'

/**
 * Unpacks one block of S2, an extension of Snappy: literals, and copies of earlier output.
 * @param sizeMax a block that declares a larger size is refused
 * @throws {DamagedDump}
 */
export function unpackedBlock(packed: Buffer, sizeMax: number): Buffer {
  const [size, start] = varint(packed)
  if (size > sizeMax) throw damaged()
  const result = Buffer.allocUnsafe(size)
  let end = 0
  let offset = 0
  try {
    for (let at = start; at < packed.length; ) {
      const tag = packed.readUInt8(at)
      let length = (tag >> 2) + 1
      if ((tag & 3) === 0) {
        const lengthBytes = Math.max(0, length - 60)
        if (lengthBytes > 0) length = packed.readUIntLE(at + 1, lengthBytes) + 1
        at += 1 + lengthBytes
        if (at + length > packed.length || end + length > size) throw damaged()
        packed.copy(result, end, at, at + length)
        at += length
        end += length
        continue
      }
      if ((tag & 3) === 1) {
        const distance = ((tag & 0xe0) << 3) | packed.readUInt8(at + 1)
        const code = (tag >> 2) & 7
        at += 2
        length = code + 4
        if (distance > 0) offset = distance
        else if (code > 4) {
          // Reuses the previous distance. The length follows in 1 to 3 bytes.
          const lengthBytes = code - 4
          length = packed.readUIntLE(at, lengthBytes) + 4 + [4, 2 ** 8, 2 ** 16][lengthBytes - 1]!
          at += lengthBytes
        }
      } else {
        const distanceBytes = (tag & 3) === 2 ? 2 : 4
        offset = packed.readUIntLE(at + 1, distanceBytes)
        at += 1 + distanceBytes
      }
      if (offset === 0 || offset > end || end + length > size) throw damaged()
      if (offset >= length) result.copyWithin(end, end - offset, end - offset + length)
      // The two ranges overlap: a run repeats itself.
      else for (let index = end; index < end + length; index++) result[index] = result[index - offset]!
      end += length
    }
  } catch (error) {
    // A read beyond the end.
    throw error instanceof RangeError ? damaged() : error
  }
  if (end !== size) throw damaged()
  return result
}

function varint(bytes: Buffer): readonly [value: number, end: number] {
  let value = 0
  for (let at = 0; at < 5; at++) {
    const byte = bytes[at] ?? 0x80
    value += (byte & 0x7f) * 2 ** (7 * at)
    if (byte < 0x80) return [value, at + 1]
  }
  throw damaged()
}

function damaged(): DamagedDump {
  return new DamagedDump('a compressed block is damaged: make a new backup')
}
