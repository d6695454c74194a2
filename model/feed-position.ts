import { type Cursor, MalformedBytes, readVarint, varintLength, writeVarint } from './versions/dot-codec.ts'
import { type Fault, fault } from './fault.ts'
import { hash32 } from './hash.ts'
import type { Key } from './key.ts'
import { limits } from './limits.ts'

/**
 * A consumer's position in the changes of a bucket. Each data thread numbers the changes that it stores with the counter of its
 * vnode id, so one number for each thread is enough.
 */
export interface FeedPosition {
  /**
   * Flat list `[vnode, from, to, …]`, sorted by vnode. For each vnode id, the consumer has all of that thread's changes up to
   * `from`, and may have those up to `to`.
   */
  readonly marks: readonly number[]
  /** Set during a fresh start: where the snapshot continues. */
  readonly snapshot: SnapshotPlace | undefined
}

export interface SnapshotPlace {
  readonly partition: number
  /** The last key that was delivered; undefined if none of this partition has been delivered yet. */
  readonly after: Key | undefined
}

const formatVersion = 1
const placeBytes = 4
const checksumBytes = 4
const checksumSeed = 0x0fee_d001
const placeSeed = 0x0fee_d002
const charactersMax = 64 * 1024
const pattern = /^[A-Za-z0-9_-]+$/

/**
 * An opaque token for consumers: base64url of version, hash of the place, marks, snapshot, XXH32.
 * @param place the cluster and bucket that the position belongs to
 */
export function encodePosition({ marks, snapshot }: FeedPosition, place: string): string {
  const key = Buffer.from(snapshot?.after ?? '', 'latin1')
  let length = 1 + placeBytes + varintLength(marks.length / 3) + 1 + checksumBytes
  for (let at = 0; at < marks.length; at += 3)
    length += varintLength(marks[at]!) + varintLength(marks[at + 1]!) + varintLength(marks[at + 2]! - marks[at + 1]!)
  if (snapshot !== undefined) length += varintLength(snapshot.partition) + key.length
  const bytes = Buffer.allocUnsafe(length)
  bytes[0] = formatVersion
  let at = writeVarint(bytes, bytes.writeUInt32LE(hashOf(place), 1), marks.length / 3)
  for (let mark = 0; mark < marks.length; mark += 3) {
    at = writeVarint(bytes, at, marks[mark]!)
    at = writeVarint(bytes, at, marks[mark + 1]!)
    at = writeVarint(bytes, at, marks[mark + 2]! - marks[mark + 1]!)
  }
  bytes[at++] = snapshot === undefined ? 0 : 1
  if (snapshot !== undefined) {
    at = writeVarint(bytes, at, snapshot.partition)
    at += key.copy(bytes, at)
  }
  bytes.writeUInt32LE(hash32(bytes.subarray(0, at), checksumSeed), at)
  return bytes.toString('base64url')
}

/** Decodes a consumer's token. @returns a fault for anything that `encodePosition` did not produce for this place */
export function decodePosition(token: string, place: string): FeedPosition | Fault {
  if (token.length > charactersMax || !pattern.test(token)) return refused('was not issued by a host')
  const bytes = Buffer.from(token, 'base64url')
  const end = bytes.length - checksumBytes
  if (end < 2 + placeBytes || bytes.toString('base64url') !== token) return refused('is truncated')
  if (hash32(bytes.subarray(0, end), checksumSeed) !== bytes.readUInt32LE(end)) return refused('is truncated or was altered')
  if (bytes[0] !== formatVersion) return refused(`has version ${bytes[0]}, but this host supports version ${formatVersion}`)
  if (bytes.readUInt32LE(1) !== hashOf(place)) return refused('belongs to another bucket or cluster')
  try {
    return read({ bytes: bytes.subarray(0, end), at: 1 + placeBytes })
  } catch (error) {
    if (error instanceof MalformedBytes) return refused(`is malformed (${error.message})`)
    throw error
  }
}

/** @throws {MalformedBytes} */
function read(cursor: Cursor): FeedPosition {
  const { bytes } = cursor
  const count = readVarint(cursor)
  const marks: number[] = []
  for (let mark = 0; mark < count; mark++) {
    const vnode = readVarint(cursor)
    const from = readVarint(cursor)
    marks.push(vnode, from, from + readVarint(cursor))
  }
  if (bytes[cursor.at++] !== 1) return { marks, snapshot: undefined }
  const partition = readVarint(cursor)
  if (partition >= limits.partitionsMax) throw new MalformedBytes('a partition is out of range', cursor.at)
  const after = Buffer.from(bytes.subarray(cursor.at)).toString('latin1')
  return { marks, snapshot: { partition, after: after === '' ? undefined : (after as Key) } }
}

function hashOf(place: string): number {
  return hash32(Buffer.from(place, 'utf8'), placeSeed)
}

function refused(why: string): Fault {
  return fault('bad_request', `the position ${why}: send the last position that you got for this bucket, or none to start now`)
}
