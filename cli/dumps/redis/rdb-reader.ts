import { limits } from '../../../model/limits.ts'
import { type ByteReader, DamagedDump } from '../byte-reader.ts'
import { digitsOf } from './packed-lists.ts'

/** Maximum size of a string held in memory. Any value with a longer string is too large for a cluster to store. */
const stringBytesMax = 2 * limits.pairBytesCeiling

/** Reads lengths and strings in the encoding of Redis dumps. */
export class RdbReader {
  readonly bytes: ByteReader

  constructor(bytes: ByteReader) {
    this.bytes = bytes
  }

  /** Numbers beyond 2^53 are rounded: only positions in streams are that large, and they are not imported. */
  async length(): Promise<number> {
    return this.#lengthAfter(await this.bytes.byte())
  }

  /** @returns undefined if the string was skipped because it is over the size limit */
  async string(): Promise<Buffer | undefined> {
    const first = await this.bytes.byte()
    switch (first) {
      case 0xc0:
        return digitsOf((await this.bytes.take(1)).readInt8())
      case 0xc1:
        return digitsOf((await this.bytes.take(2)).readInt16LE())
      case 0xc2:
        return digitsOf((await this.bytes.take(4)).readInt32LE())
      case 0xc3: {
        const packedBytes = await this.length()
        const size = await this.length()
        const packed = await this.#takeOrSkip(packedBytes, Math.max(packedBytes, size))
        return packed === undefined ? undefined : unpackedLzf(packed, size)
      }
      default: {
        const size = await this.#lengthAfter(first)
        return this.#takeOrSkip(size, size)
      }
    }
  }

  async #takeOrSkip(count: number, size: number): Promise<Buffer | undefined> {
    if (size <= stringBytesMax) return this.bytes.take(count)
    await this.bytes.skip(count)
    return undefined
  }

  async #lengthAfter(first: number): Promise<number> {
    if (first < 0x40) return first
    if (first < 0x80) return ((first & 0x3f) << 8) | (await this.bytes.byte())
    if (first === 0x80) return (await this.bytes.take(4)).readUInt32BE()
    if (first === 0x81) return Number((await this.bytes.take(8)).readBigUInt64BE())
    throw new DamagedDump(`there is an invalid length before byte ${this.bytes.position}: make a new dump`)
  }
}

/**
 * Unpacks a string that Redis compressed with LZF: literal runs, and copies of output from up to 8 KB earlier.
 * @param size length of the result, which the caller must limit
 * @throws {DamagedDump}
 */
export function unpackedLzf(packed: Uint8Array, size: number): Buffer {
  const result = Buffer.alloc(size)
  let end = 0
  for (let at = 0; at < packed.length; ) {
    const control = packed[at++]!
    if (control < 32) {
      const count = control + 1
      if (at + count > packed.length || end + count > size) throw damaged()
      result.set(packed.subarray(at, at + count), end)
      at += count
      end += count
      continue
    }
    let count = control >> 5
    if (count === 7) count += packed[at++] ?? Number.NaN
    let from = end - ((control & 0x1f) << 8) - 1 - (packed[at++] ?? Number.NaN)
    count += 2
    if (!(from >= 0 && end + count <= size)) throw damaged()
    // The two ranges may overlap: a run repeats itself.
    for (; count > 0; count--) result[end++] = result[from++]!
  }
  if (end !== size) throw damaged()
  return result
}

function damaged(): DamagedDump {
  return new DamagedDump('a compressed string is damaged: make a new dump')
}
