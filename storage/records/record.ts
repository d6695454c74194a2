import { hash32 } from '../../model/hash.ts'
import type { Key } from '../../model/key.ts'
import { CorruptRecord } from '../record-store.ts'

/**
 * Format of one record, in the log and in the table:
 *
 *     0  u8   format version
 *     1  u8   flags; bit 0: packed, see `packed-payload.ts`; bit 1: encrypted, see `record-cipher.ts`
 *     2  u32  XXH32 of the payload, little endian, seeded with `recordSeed`
 *     6  …    payload
 */
export const recordHeaderBytes = 6

export const formatVersion = 1
export const packedFlag = 1
export const encryptedFlag = 2

export function hasPackedFlag(framed: Buffer): boolean {
  return (framed[1]! & packedFlag) !== 0
}

/** How a store writes records to its log and table, and reads them there. */
export interface RecordFormat {
  /** Size of the framed record. */
  sizeOf(payload: Uint8Array): number
  /** @returns the end of the framed record in `target` */
  write(target: Uint8Array, at: number, partition: number, key: Key, payload: Uint8Array, isPacked?: boolean): number
  /**
   * Verifies a framed record and copies its payload.
   * @param framed may be longer than the record, because LMDB returns a reused buffer
   * @param length size of the record
   * @param allocate allocates the copy; default: Node's pool of small buffers
   * @param isPacked the caller expects a packed record, and unpacks the result
   * @throws {CorruptRecord} if the checksum does not match, or the format is unknown
   */
  read(
    framed: Buffer,
    length: number,
    partition: number,
    key: Key,
    allocate?: (bytes: number) => Buffer,
    isPacked?: boolean
  ): Uint8Array
  /** Whether the record is in the current format and, if encrypted, under the current key. */
  isCurrent(framed: Buffer): boolean
}

/**
 * Hash of partition and key. It seeds the checksum, so that a record stored under the wrong key is detected. FNV-1a over the
 * key's characters, each of which is one byte, so the string need not be converted.
 * @param flags covered only for packed records, since releases up to 0.4.0 read the others
 */
export function recordSeed(partition: number, key: Key, flags = 0): number {
  let hash = Math.imul(0x811c9dc5 ^ partition ^ ((flags & packedFlag) === 0 ? 0 : flags << 16), 0x01000193)
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193)
  return hash >>> 0
}

/** Below this many characters, a loop is faster than a call into Node. */
const loopCharactersMax = 64

/** Writes the bytes of a key. @returns the end of the key in `target` */
export function writeKey(target: Buffer, at: number, key: string): number {
  const length = key.length
  if (length > loopCharactersMax) target.latin1Write(key, at, length)
  else for (let index = 0; index < length; index++) target[at + index] = key.charCodeAt(index)
  return at + length
}

/** From this many bytes on, a call that copies is faster than a loop. */
const callBytesMin = 72

/** @returns the end of the copy in `target` */
export function copyBytes(source: Uint8Array, from: number, length: number, target: Uint8Array, to: number): number {
  if (length >= callBytesMin) target.set(new Uint8Array(source.buffer, source.byteOffset + from, length), to)
  else for (let at = 0; at < length; at++) target[to + at] = source[from + at]!
  return to + length
}

/** @returns the end of the record in `target` */
export function frameRecord(
  target: Uint8Array,
  at: number,
  partition: number,
  key: Key,
  payload: Uint8Array,
  isPacked = false
): number {
  const flags = isPacked ? packedFlag : 0
  target[at] = formatVersion
  target[at + 1] = flags
  writeChecksum(target, at, hash32(payload, recordSeed(partition, key, flags)))
  target.set(payload, at + recordHeaderBytes)
  return at + recordHeaderBytes + payload.length
}

/** @param at start of the framed record */
export function writeChecksum(target: Uint8Array, at: number, checksum: number): void {
  target[at + 2] = checksum
  target[at + 3] = checksum >>> 8
  target[at + 4] = checksum >>> 16
  target[at + 5] = checksum >>> 24
}

/** @returns undefined if the record has this checksum */
export function checksumFaultOf(framed: Buffer, actual: number): string | undefined {
  const stored = (framed[2]! | (framed[3]! << 8) | (framed[4]! << 16) | (framed[5]! << 24)) >>> 0
  return stored === actual
    ? undefined
    : `its checksum is ${actual.toString(16)}, but the stored checksum is ${stored.toString(16)}`
}

/** See `RecordFormat.read`. */
export function unframeRecord(
  framed: Buffer,
  length: number,
  partition: number,
  key: Key,
  allocate: (bytes: number) => Buffer = Buffer.allocUnsafe,
  isPacked = false
): Uint8Array {
  const flags = isPacked ? packedFlag : 0
  if (length < recordHeaderBytes) throw new CorruptRecord(key, `it has ${length} bytes, fewer than its header`)
  if (framed[0] !== formatVersion) throw new CorruptRecord(key, `its format version is ${framed[0]}, expected ${formatVersion}`)
  if (framed[1] !== flags) throw new CorruptRecord(key, `its flags are ${framed[1]}, expected ${flags}`)
  const payload = allocate(length - recordHeaderBytes)
  copyBytes(framed, recordHeaderBytes, length - recordHeaderBytes, payload, 0)
  const why = checksumFaultOf(framed, hash32(payload, recordSeed(partition, key, flags)))
  if (why !== undefined) throw new CorruptRecord(key, why)
  return payload
}

/** Like `unframeRecord`, without a copy. @returns undefined if the record is damaged */
export function payloadView(framed: Buffer, partition: number, key: Key): Uint8Array | undefined {
  if (framed.length < recordHeaderBytes || framed[0] !== formatVersion || framed[1] !== 0) return undefined
  const payload = new Uint8Array(framed.buffer, framed.byteOffset + recordHeaderBytes, framed.length - recordHeaderBytes)
  return checksumFaultOf(framed, hash32(payload, recordSeed(partition, key))) === undefined ? payload : undefined
}

/** A record with bytes of its own. */
export function framedRecord(format: RecordFormat, partition: number, key: Key, payload: Uint8Array, isPacked = false): Buffer {
  const framed = Buffer.allocUnsafe(format.sizeOf(payload))
  format.write(framed, 0, partition, key, payload, isPacked)
  return framed
}

/** Records that are not encrypted. */
export const plainFormat: RecordFormat = Object.freeze({
  sizeOf: (payload: Uint8Array) => recordHeaderBytes + payload.length,
  write: frameRecord,
  read: unframeRecord,
  isCurrent: (framed: Buffer) => (framed[1]! & ~packedFlag) === 0
})
