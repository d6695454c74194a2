import { limits } from '../../../model/limits.ts'
import { type ByteReader, DamagedDump } from '../byte-reader.ts'

/** A message of a stream, or a marker that one was deleted. */
export type BlockRecord =
  | { readonly kind: 'deleted'; readonly sequence: number }
  | {
      readonly kind: 'message'
      readonly sequence: number
      /** Milliseconds since 1970. */
      readonly timeMs: number
      readonly subject: string
      /** As sent: lines of `Name: value`. */
      readonly headers: string
      /** Undefined if the value is larger than Carillon can store. */
      readonly value: Buffer | undefined
    }

const headBytes = 22
const checksumBytes = 8
const hasHeadersBit = 0x80000000
const isErasedBit = 0x80000000
const isDeletionBit = 0x40000000
export const headersBytesMax = 64 * 1024

/**
 * Reads the messages of one block file.
 * @param size length of the file, in bytes
 * @throws {DamagedDump}
 */
export async function* blockRecords(reader: ByteReader, size: number): AsyncGenerator<BlockRecord> {
  for (let left = size; left > 0; ) {
    const head = await reader.take(headBytes)
    const lengthWord = head.readUInt32LE(0)
    const length = lengthWord % hasHeadersBit
    const subjectBytes = head.readUInt16LE(20)
    let rest = length - headBytes - checksumBytes - subjectBytes
    if (rest < 0 || length > left) throw damaged()
    left -= length
    // The two highest bits of the sequence number are flags.
    const highWord = head.readUInt32LE(8)
    const sequence = (highWord % isDeletionBit) * 2 ** 32 + head.readUInt32LE(4)
    if (highWord >= isDeletionBit || sequence === 0) {
      await reader.skip(length - headBytes)
      if (highWord < isErasedBit && sequence > 0) yield { kind: 'deleted', sequence }
      continue
    }
    const subject = (await reader.take(subjectBytes)).toString('utf8')
    let headers = ''
    if (lengthWord >= hasHeadersBit) {
      const headersBytes = (await reader.take(4)).readUInt32LE()
      rest -= 4 + headersBytes
      if (rest < 0 || headersBytes > headersBytesMax) throw damaged()
      headers = (await reader.take(headersBytes)).toString('utf8')
    }
    const value = rest <= limits.pairBytesCeiling ? await reader.take(rest) : undefined
    await reader.skip(value === undefined ? rest + checksumBytes : checksumBytes)
    yield { kind: 'message', sequence, timeMs: Number(head.readBigInt64LE(12) / 1_000_000n), subject, headers, value }
  }
}

/**
 * Parses the index file that nats-server up to 2.9 keeps next to a block. It gives the first message that still exists, and the
 * later ones that were deleted.
 */
export function blockIndex(bytes: Buffer): { readonly first: number; readonly deleted: readonly number[] } {
  let at = 2
  const next = (): number => {
    let value = 0
    for (let shift = 1; ; shift *= 128) {
      const byte = bytes[at++]
      if (byte === undefined) throw damaged()
      value += (byte & 0x7f) * shift
      if (byte < 0x80) return value
    }
  }
  // The fields are: message count, total size, then sequence number and time of the first and of the last message.
  const [, , first = 0] = Array.from({ length: 6 }, next)
  const count = next()
  at += checksumBytes
  const deleted: number[] = []
  while (deleted.length < count) deleted.push(first + next())
  return { first, deleted }
}

function damaged(): DamagedDump {
  return new DamagedDump('a block of messages is damaged: make a new backup')
}
