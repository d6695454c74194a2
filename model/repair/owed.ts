import { hashOfText } from '../hash.ts'
import type { Key } from '../key.ts'

/**
 * Storage key of a note that another datacenter still lacks a write made here: `NUL o`, the datacenter as 8 hex digits, then the
 * user's key. There is one note for each datacenter and key, however often the key is written in the meantime.
 */
const owedBegin = '\0o'
const tagDigits = 8
const headBytes = 16

export const owedStart = owedBegin as Key
export const owedEnd = '\0p' as Key

/** What one datacenter still has to receive for one key. */
export interface Owed {
  /** Wall-clock time of the oldest write that is still missing there, in ms. */
  readonly sinceMs: number
  /** Digest of the latest write. Only an acknowledgement for a state at least that recent settles the note. */
  readonly digest: number
  /** The record itself, if this host does not own the key and may drop its own copy; empty: send the copy that it holds. */
  readonly siblings: Uint8Array
}

/** What a damaged note still says: the record that this host holds is owed. */
export const damagedNote: Owed = Object.freeze({ sinceMs: 0, digest: 0, siblings: new Uint8Array(0) })

/** Number that stands for a datacenter in storage keys: a 32-bit hash of its name. */
export function owedTagOf(dc: string): number {
  return hashOfText(dc)
}

export function owedStartOf(tag: number): Key {
  return `${owedBegin}${tag.toString(16).padStart(tagDigits, '0')}` as Key
}

export function owedKeyOf(tag: number, key: Key): Key {
  return `${owedStartOf(tag)}${key}` as Key
}

export function tagOfOwed(owedKey: Key): number {
  return Number.parseInt(owedKey.slice(owedBegin.length, owedBegin.length + tagDigits), 16)
}

export function keyOfOwed(owedKey: Key): Key {
  return owedKey.slice(owedBegin.length + tagDigits) as Key
}

export function encodeOwed({ sinceMs, digest, siblings }: Owed): Uint8Array {
  const bytes = Buffer.allocUnsafe(headBytes + siblings.length)
  bytes.writeDoubleBE(sinceMs, 0)
  bytes.writeDoubleBE(digest, 8)
  bytes.set(siblings, headBytes)
  return bytes
}

/** @throws {RangeError} if the record is not such a note */
export function decodeOwed(record: Uint8Array): Owed {
  if (record.length < headBytes)
    throw new RangeError(`a pending replication record has ${record.length} bytes, but needs at least ${headBytes}`)
  const bytes = Buffer.from(record.buffer, record.byteOffset, record.byteLength)
  return { sinceMs: bytes.readDoubleBE(0), digest: bytes.readDoubleBE(8), siblings: bytes.subarray(headBytes) }
}
