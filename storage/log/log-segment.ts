import { crc32 } from 'node:zlib'
import type { Key } from '../../model/key.ts'
import { plainFormat, type RecordFormat, writeKey } from '../records/record.ts'

/**
 * One file of the commit log. All numbers are little endian.
 *
 *     header, 64 bytes        u32 magic, u16 version, u16 thread, u32 generation, f64 number, u32 CRC-32 of these, zeros
 *     batch, any number       u32 magic, u32 CRC-32 of what follows, u32 bytes of payload, u32 2^31 + flushed bytes, payload
 *                             of 0 bytes: the end mark, written when the segment is sealed or idle. A further batch replaces it
 *     payload                 entries: u8 kind (0 put, 1 erase), u16 partition, u16 bytes of key, u32 bytes of record, key, record
 *
 * A batch's CRC is seeded with the segment's identity. Files are reused, so this keeps batches of an earlier segment
 * from being mistaken for those of the current one.
 *
 * The flushed bytes say how much of the file was durable when the batch was written. Releases up to 0.4.0 write the batch's number
 * in their place, and never read it.
 */
export interface SegmentName {
  /** Number of host starts when the segment was written. */
  readonly generation: number
  readonly thread: number
  /** 1, 2, … within a generation and thread. After a failure of the disk it skips to the next series. */
  readonly number: number
}

export const segmentHeaderBytes = 64
export const batchHeaderBytes = 16
const entryHeaderBytes = 9
const segmentMagic = 0x474c5243
const segmentVersion = 1
const batchMagic = 0x48435442
const batchMagicBytes = Buffer.from([0x42, 0x54, 0x43, 0x48])
const checkedHeaderBytes = 20
const flushedBase = 2 ** 31

export const logExtension = '.log'
/** An obsolete file, kept for reuse. */
export const spareExtension = '.spare'
/** Added to the name of a segment that has lost writes. The file stays until an operator removes it. */
export const damagedExtension = '.damaged'

export function segmentFile(name: SegmentName): string {
  return `${pad(name.generation, 10)}-${pad(name.thread, 5)}-${pad(name.number, 12)}${logExtension}`
}

function pad(value: number, digits: number): string {
  return String(value).padStart(digits, '0')
}

const filePattern = /^(\d{10})-(\d{5})-(\d{12})\.(?:log|spare)$/

/** @returns undefined if the file is neither a segment nor a spare */
export function segmentNameOf(file: string): SegmentName | undefined {
  const parts = filePattern.exec(file)
  return parts === null ? undefined : { generation: Number(parts[1]), thread: Number(parts[2]), number: Number(parts[3]) }
}

/** The order in which segments must be applied. */
export function bySegment(a: SegmentName, b: SegmentName): number {
  return a.generation - b.generation || a.thread - b.thread || a.number - b.number
}

/** A gap between the numbers of two segments is only right before the first of a series. */
export const seriesSegments = 1_000

export function startsSeries({ number }: SegmentName): boolean {
  return number % seriesSegments === 1
}

export function segmentHeader(name: SegmentName): Buffer {
  const header = Buffer.alloc(segmentHeaderBytes)
  header.writeUInt32LE(segmentMagic, 0)
  header.writeUInt16LE(segmentVersion, 4)
  header.writeUInt16LE(name.thread, 6)
  header.writeUInt32LE(name.generation, 8)
  header.writeDoubleLE(name.number, 12)
  header.writeUInt32LE(crc32(header.subarray(0, checkedHeaderBytes)), checkedHeaderBytes)
  return header
}

/** @returns why `bytes` does not start with the header of segment `name`; undefined if it does */
export function headerDamage(bytes: Buffer, name: SegmentName): string | undefined {
  if (bytes.length < segmentHeaderBytes) return `it ends within its header, after ${bytes.length} bytes`
  if (bytes.readUInt32LE(0) !== segmentMagic) return 'it does not begin with the magic number of a log segment'
  if (bytes.readUInt16LE(4) !== segmentVersion)
    return `its format version is ${bytes.readUInt16LE(4)}, expected ${segmentVersion}`
  if (crc32(bytes.subarray(0, checkedHeaderBytes)) !== bytes.readUInt32LE(checkedHeaderBytes))
    return "its header's checksum does not match"
  return bytes.subarray(0, segmentHeaderBytes).equals(segmentHeader(name))
    ? undefined
    : 'its header and its file name identify different segments'
}

/**
 * Seed for the checksums of the segment's batches. It covers only the fields: a CRC over data followed by its own CRC is the same
 * for all data.
 */
export function segmentSeed(name: SegmentName): number {
  return crc32(segmentHeader(name).subarray(0, checkedHeaderBytes))
}

/** Size of an entry in a batch. `record` undefined: an erase. */
export function entryBytes(key: Key, record: Uint8Array | undefined, format = plainFormat): number {
  return entryHeaderBytes + key.length + (record === undefined ? 0 : format.sizeOf(record))
}

/** @returns the end of the entry in `target` */
export function writeEntry(
  target: Buffer,
  at: number,
  partition: number,
  key: Key,
  record: Uint8Array | undefined,
  format: RecordFormat = plainFormat
): number {
  const bytes = record === undefined ? 0 : format.sizeOf(record)
  const length = key.length
  target[at] = record === undefined ? 1 : 0
  target[at + 1] = partition
  target[at + 2] = partition >>> 8
  target[at + 3] = length
  target[at + 4] = length >>> 8
  target[at + 5] = bytes
  target[at + 6] = bytes >>> 8
  target[at + 7] = bytes >>> 16
  target[at + 8] = bytes >>> 24
  const end = writeKey(target, at + entryHeaderBytes, key)
  return record === undefined ? end : format.write(target, end, partition, key, record)
}

/** Fills in the header of a batch that occupies `batch` from 0 to `end`. */
export function sealBatch(batch: Buffer, end: number, seed: number, flushedBytes: number): void {
  batch.writeUInt32LE(batchMagic, 0)
  batch.writeUInt32LE(end - batchHeaderBytes, 8)
  batch.writeUInt32LE(flushedBase + flushedBytes, 12)
  batch.writeUInt32LE(crc32(batch.subarray(8, end), seed), 4)
}

/** The empty batch that ends a segment. Without it, nothing would show that the last batch was flushed. */
export function endMark(seed: number, flushedBytes: number): Buffer {
  const mark = Buffer.alloc(batchHeaderBytes)
  sealBatch(mark, batchHeaderBytes, seed, flushedBytes)
  return mark
}

/** How much of the file was durable when the intact batch at `at` was written. If it does not say, all before it may have been. */
export function flushedBefore(bytes: Buffer, at: number): number {
  const field = bytes.readUInt32LE(at + 12)
  return field < flushedBase ? at : field - flushedBase
}

/** Whether the bytes at `at` start like a batch. */
export function isBatchBegun(bytes: Buffer, at: number): boolean {
  return at + 4 <= bytes.length && bytes.readUInt32LE(at) === batchMagic
}

/** @returns the end of the intact batch at `at`; -1 if there is none */
export function batchEnd(bytes: Buffer, at: number, seed: number): number {
  if (at + batchHeaderBytes > bytes.length || bytes.readUInt32LE(at) !== batchMagic) return -1
  const end = at + batchHeaderBytes + bytes.readUInt32LE(at + 8)
  if (end > bytes.length) return -1
  return crc32(bytes.subarray(at + 8, end), seed) === bytes.readUInt32LE(at + 4) ? end : -1
}

/** @returns where a batch may start, at `from` or later; -1 if nowhere */
export function nextBatchStart(bytes: Buffer, from: number): number {
  return bytes.indexOf(batchMagicBytes, from)
}

/** One decoded entry. It is reused for the next one, so that reading a segment creates no garbage. */
export interface EntryView {
  partition: number
  key: Key
  /** Start of the packed record. */
  recordStart: number
  /** End of the packed record; equal to `recordStart` for an erase. */
  recordEnd: number
}

/** @param end end of the batch @returns the end of the entry at `at`; −1 if it does not fit into the batch */
export function readEntry(bytes: Buffer, at: number, end: number, view: EntryView): number {
  const keyStart = at + entryHeaderBytes
  if (keyStart > end) return -1
  const keyEnd = keyStart + bytes.readUInt16LE(at + 3)
  if (keyEnd > end) return -1
  view.partition = bytes.readUInt16LE(at + 1)
  view.key = bytes.latin1Slice(keyStart, keyEnd) as Key
  view.recordStart = keyEnd
  view.recordEnd = keyEnd + bytes.readUInt32LE(at + 5)
  return view.recordEnd > end ? -1 : view.recordEnd
}
