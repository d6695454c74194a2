import type { Hash } from 'node:crypto'
import { open } from 'node:fs/promises'
import type { Key } from '../../model/key.ts'
import {
  bodyLengthOf,
  checkEnd,
  DamagedSegment,
  decodeBody,
  decodeHeader,
  endBytes,
  entryHeadBytes,
  headerBytes,
  type SegmentEntry,
  type SegmentHeader
} from './segment-format.ts'

export interface SegmentReading {
  /** Partition to which the segment has to belong. */
  readonly partition: number
  readonly partitions: number
  /** Called for each damaged entry that can be skipped. If not set, the first such entry throws. */
  readonly onDamage?: (damage: DamagedSegment) => void
  /** Receives all bytes. */
  readonly hash?: Hash
}

const chunkBytes = 256 * 1024

/**
 * The entries of a segment, ascending by key.
 * @throws {DamagedSegment} the segment is incomplete, damaged, or belongs to another partition
 */
export async function* entriesOf(path: string, reading: SegmentReading): AsyncGenerator<SegmentEntry> {
  const file = new ChunkedFile(path, reading.hash)
  try {
    checkPlace(decodeHeader(await file.take(headerBytes, 'its header')), reading)
    let last: Key | undefined
    for (let number = 1; ; number++) {
      const head = await file.take(entryHeadBytes, `entry ${number}`)
      const length = bodyLengthOf(head, number)
      if (length === undefined) {
        const rest = await file.take(endBytes - entryHeadBytes, 'its trailer')
        checkEnd(Buffer.concat([head, rest]), number - 1)
        return await file.checkOver()
      }
      const body = await file.take(length, `entry ${number}`)
      try {
        const entry = decodeBody(head, body, reading.partition, number)
        if (last !== undefined && entry.key <= last) throw new DamagedSegment(`entry ${number} is out of order`, true)
        last = entry.key
        yield entry
      } catch (error) {
        if (!(error instanceof DamagedSegment) || !error.goesOn || reading.onDamage === undefined) throw error
        reading.onDamage(error)
      }
    }
  } finally {
    await file.close()
  }
}

function checkPlace({ partition, partitions }: SegmentHeader, wanted: SegmentReading): void {
  if (partition === wanted.partition && partitions === wanted.partitions) return
  throw new DamagedSegment(
    `it belongs to partition ${partition} of ${partitions}, not to ${wanted.partition} of ${wanted.partitions}`
  )
}

/** Reads a file sequentially in chunks. */
class ChunkedFile {
  readonly #path: string
  readonly #hash: Hash | undefined
  #file: Awaited<ReturnType<typeof open>> | undefined
  #chunk = Buffer.alloc(0)
  #at = 0

  constructor(path: string, hash: Hash | undefined) {
    this.#path = path
    this.#hash = hash
  }

  /** The next `count` bytes. Their buffer is never reused. @throws {DamagedSegment} the file is too short */
  async take(count: number, what: string): Promise<Buffer> {
    while (this.#chunk.length - this.#at < count) {
      if (!(await this.#readChunk(count))) throw new DamagedSegment(`it ends in the middle of ${what}: it was truncated`)
    }
    const bytes = this.#chunk.subarray(this.#at, this.#at + count)
    this.#at += count
    return bytes
  }

  /** @throws {DamagedSegment} there is more data */
  async checkOver(): Promise<void> {
    if (this.#at < this.#chunk.length || (await this.#readChunk(1))) throw new DamagedSegment('there is data after its trailer')
  }

  async close(): Promise<void> {
    await this.#file?.close()
  }

  async #readChunk(wanted: number): Promise<boolean> {
    this.#file ??= await open(this.#path)
    const buffer = Buffer.allocUnsafe(Math.max(chunkBytes, wanted))
    const { bytesRead } = await this.#file.read(buffer, 0, buffer.length, null)
    if (bytesRead === 0) return false
    const fresh = buffer.subarray(0, bytesRead)
    this.#hash?.update(fresh)
    this.#chunk = this.#at < this.#chunk.length ? Buffer.concat([this.#chunk.subarray(this.#at), fresh]) : fresh
    this.#at = 0
    return true
  }
}
