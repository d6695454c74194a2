import { ByteReader, DamagedDump } from '../byte-reader.ts'
import { unpackedBlock } from './s2-block.ts'

/** CRC-32C (Castagnoli), reflected. */
const polynomial = 0x82f63b78
const table = Uint32Array.from({ length: 256 }, (_, byte) => {
  let value = byte
  for (let bit = 0; bit < 8; bit++) value = (value & 1) === 0 ? value >>> 1 : (value >>> 1) ^ polynomial
  return value
})

export function crc32c(bytes: Uint8Array): number {
  let value = 0xffffffff
  for (let at = 0; at < bytes.length; at++) value = (value >>> 8) ^ table[(value ^ bytes[at]!) & 0xff]!
  return (value ^ 0xffffffff) >>> 0
}

/** The first bytes of every S2 stream. */
export const s2Head: readonly number[] = [0xff, 6, 0, 0, ...Buffer.from('S2sTwO')]

const checksumBytes = 4
/** Maximum size of an unpacked block. */
const blockBytesMax = 4 * 1024 * 1024

/**
 * Unpacks an S2 stream, in which `nats stream backup` keeps its data.
 * @throws {DamagedDump}
 */
export async function* unpackedS2(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const reader = new ByteReader(chunks)
  try {
    while (!(await reader.isAtEnd())) {
      const header = await reader.take(4)
      const kind = header[0]!
      const length = header.readUIntLE(1, 3)
      if (kind > 1) {
        // A stream header, padding or an index. Kinds below 0x80 must not be skipped.
        if (kind < 0x80) throw new DamagedDump(`its compressed data has a chunk of unknown type ${kind}: make a new backup`)
        await reader.skip(length)
        continue
      }
      const body = await reader.take(length)
      if (length < checksumBytes) throw new DamagedDump('a compressed block is truncated: make a new backup')
      const data = body.subarray(checksumBytes)
      const block = kind === 1 ? data : unpackedBlock(data, blockBytesMax)
      if (maskedChecksum(block) !== body.readUInt32LE())
        throw new DamagedDump('the checksum of a compressed block does not match: make a new backup')
      yield block
    }
  } finally {
    await reader.close()
  }
}

/** Checksums are stored rotated and shifted, as in Snappy. */
function maskedChecksum(block: Uint8Array): number {
  const sum = crc32c(block)
  return (((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0
}
