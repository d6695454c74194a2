import { hash32 } from '../../model/hash.ts'
import type { Key } from '../../model/key.ts'
import { keyFault, keyLengthOf, bucketFault, bucketOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { WorkFailure } from '../work-failure.ts'
import { recordBytesMax } from './record-pieces.ts'

/**
 * A segment: records of one partition, ascending by key. All numbers are little-endian.
 *
 *     header   6  "CARSEG"
 *              1  version of this format: 1
 *              1  0: all records of the partition; 1: what has changed since the segments before it
 *              4  partition
 *              4  partitions of the ring
 *              4  XXH32 of the 16 bytes before
 *     entry    4  bytes of the body
 *              4  XXH32 of the body, seeded with the partition
 *              …  body: 1 kind (0 record, 1 gone), 2 length of the key, key (bucket NUL key), record (see `siblings-codec`)
 *     end      4  0xffffffff
 *              4  number of entries
 *              4  XXH32 of the 8 bytes before
 *
 * A file is named by the SHA-256 of all its bytes.
 */
export const headerBytes = 20
export const entryHeadBytes = 8
export const endBytes = 12
const magic = Buffer.from('CARSEG', 'latin1')
const formatVersion = 1
const endMark = 0xffff_ffff
const bodyHeadBytes = 3
/** Larger than any body that is written. */
const bodyBytesMax = bodyHeadBytes + limits.bucketNameCharactersMax + 1 + limits.keyBytesMax + recordBytesMax

export interface SegmentHeader {
  readonly isDelta: boolean
  readonly partition: number
  readonly partitions: number
}

export interface SegmentEntry {
  readonly key: Key
  /** The record as stored; undefined if the key was removed since the previous segment. */
  readonly record: Uint8Array | undefined
}

/** A segment that is complete and on disk. */
export interface WrittenSegment {
  /** Name of the file: its SHA-256 as 64 hex digits. */
  readonly hash: string
  readonly bytes: number
  readonly entries: number
}

/** The content of a segment differs from what was written. */
export class DamagedSegment extends WorkFailure {
  /** Whether the entries after the damage can still be read. */
  readonly goesOn: boolean

  constructor(what: string, goesOn = false) {
    super(what)
    this.name = 'DamagedSegment'
    this.goesOn = goesOn
  }
}

export function encodeHeader({ isDelta, partition, partitions }: SegmentHeader): Buffer {
  const bytes = Buffer.alloc(headerBytes)
  magic.copy(bytes)
  bytes[6] = formatVersion
  bytes[7] = isDelta ? 1 : 0
  bytes.writeUInt32LE(partition, 8)
  bytes.writeUInt32LE(partitions, 12)
  bytes.writeUInt32LE(hash32(bytes.subarray(0, 16), 0), 16)
  return bytes
}

/** @throws {DamagedSegment} */
export function decodeHeader(bytes: Buffer): SegmentHeader {
  if (bytes.length < headerBytes)
    throw new DamagedSegment(`it is only ${bytes.length} bytes long, which is shorter than its header`)
  if (!bytes.subarray(0, magic.length).equals(magic)) throw new DamagedSegment('it is not a segment of a backup')
  if (bytes[6] !== formatVersion)
    throw new DamagedSegment(
      `its format has version ${bytes[6]}, but this command supports ${formatVersion}: use the release of Carillon that wrote it`
    )
  if (bytes.readUInt32LE(16) !== hash32(bytes.subarray(0, 16), 0))
    throw new DamagedSegment('the checksum of its header does not match')
  return { isDelta: bytes[7] === 1, partition: bytes.readUInt32LE(8), partitions: bytes.readUInt32LE(12) }
}

export function encodeEntry({ key, record }: SegmentEntry, partition: number): Buffer {
  const length = bodyHeadBytes + key.length + (record?.length ?? 0)
  const bytes = Buffer.allocUnsafe(entryHeadBytes + length)
  bytes.writeUInt32LE(length, 0)
  bytes[entryHeadBytes] = record === undefined ? 1 : 0
  bytes.writeUInt16LE(key.length, entryHeadBytes + 1)
  bytes.latin1Write(key, entryHeadBytes + bodyHeadBytes)
  if (record !== undefined) bytes.set(record, entryHeadBytes + bodyHeadBytes + key.length)
  bytes.writeUInt32LE(hash32(bytes.subarray(entryHeadBytes), partition), 4)
  return bytes
}

/** The size of a segment with these records. @param bytes of their keys and records together */
export function segmentBytesOf(records: number, bytes: number): number {
  return headerBytes + records * (entryHeadBytes + bodyHeadBytes) + bytes + endBytes
}

export function encodeEnd(entries: number): Buffer {
  const bytes = Buffer.allocUnsafe(endBytes)
  bytes.writeUInt32LE(endMark, 0)
  bytes.writeUInt32LE(entries, 4)
  bytes.writeUInt32LE(hash32(bytes.subarray(0, 8), 0), 8)
  return bytes
}

/**
 * Length of the body that follows.
 * @param head the 8 bytes before it
 * @returns undefined at the end of the segment
 * @throws {DamagedSegment}
 */
export function bodyLengthOf(head: Buffer, number: number): number | undefined {
  const length = head.readUInt32LE(0)
  if (length === endMark) return undefined
  if (length >= bodyHeadBytes && length <= bodyBytesMax) return length
  throw new DamagedSegment(
    `entry ${number} has a declared length of ${length} bytes, but the valid range is ${bodyHeadBytes} to ${bodyBytesMax}`
  )
}

/** @throws {DamagedSegment} */
export function decodeBody(head: Buffer, body: Buffer, partition: number, number: number): SegmentEntry {
  const keyLength = body.readUInt16LE(1)
  const kind = body[0]
  const isSound = head.readUInt32LE(4) === hash32(body, partition)
  if (!isSound) throw new DamagedSegment(`the checksum of entry ${number}${nameIn(body, keyLength)} does not match`, true)
  if (bodyHeadBytes + keyLength > body.length || (kind === 1 && bodyHeadBytes + keyLength !== body.length) || kind! > 1)
    throw new DamagedSegment(`entry ${number} has an unknown format`, true)
  const key = body.latin1Slice(bodyHeadBytes, bodyHeadBytes + keyLength) as Key
  if (!key.includes('\0') || bucketFault(bucketOf(key)) !== undefined || keyFault(keyLengthOf(key)) !== undefined)
    throw new DamagedSegment(`entry ${number} has an invalid key`, true)
  return { key, record: kind === 1 ? undefined : body.subarray(bodyHeadBytes + keyLength) }
}

/** @throws {DamagedSegment} */
export function checkEnd(end: Buffer, entries: number): void {
  if (end.readUInt32LE(8) !== hash32(end.subarray(0, 8), 0))
    throw new DamagedSegment('the checksum of its trailer does not match')
  const claimed = end.readUInt32LE(4)
  if (claimed !== entries) throw new DamagedSegment(`it has ${entries} entries, but declares ${claimed}`)
}

/** The key of an entry, for messages. The key itself may be damaged. */
function nameIn(body: Buffer, keyLength: number): string {
  if (bodyHeadBytes + keyLength > body.length) return ''
  const [bucket, ...rest] = body.latin1Slice(bodyHeadBytes, bodyHeadBytes + keyLength).split('\0')
  return ` (bucket ${JSON.stringify(bucket?.slice(0, 64))}, key ${JSON.stringify(Buffer.from(rest.join('\0'), 'latin1').toString('utf8').slice(0, 200))})`
}
