import { type Cursor, MalformedBytes, readVarint, varintLength, writeVarint } from './versions/dot-codec.ts'
import { type Fault, fault } from './fault.ts'
import { hash32 } from './hash.ts'
import { type Key, positionOf } from './key.ts'
import { limits } from './limits.ts'

/** A consumer's position in the changes of a bucket. Each data thread has a list of them, so one mark for each is enough. */
export interface FeedPosition {
  /** Three numbers for each mark, sorted by id. Read them through `FeedMarks`. */
  readonly marks: readonly number[]
  /** Set during a fresh start: where the snapshot continues. */
  readonly snapshot: SnapshotPlace | undefined
  /**
   * Fingerprints of the last changes, at most one for each key. The other owners note a change a moment later, and it need not
   * come again for that. Hosts before `wireOfStoredLists` cannot read a position that has them.
   */
  readonly recent?: readonly number[] | undefined
}

export interface SnapshotPlace {
  readonly partition: number
  /** The last key that was delivered; undefined if none of this partition has been delivered yet. */
  readonly after: Key | undefined
}

/** Version 2 has `recent`. */
const formatVersionMax = 2
const recentMax = 8
/** A fingerprint has 16 bits of its key, and this many values of its state. */
const stateValues = 2 ** 36
const placeBytes = 4
const checksumBytes = 4
const checksumSeed = 0x0fee_d001
const placeSeed = 0x0fee_d002
export const positionCharactersMax = 64 * 1024
const pattern = /^[A-Za-z0-9_-]+$/
const ofOtherBucket = refused('belongs to another bucket')
const ofOtherCluster = refused('belongs to another bucket or cluster')

/**
 * An opaque token for consumers: base64url of version, hash of the place, marks, fingerprints, snapshot, XXH32. Without a snapshot,
 * a hash of the bucket stands in its place, which hosts up to 0.7.0 neither write nor read.
 * @param place the cluster and bucket that the position belongs to, with a space between them
 */
export function encodePosition({ marks, snapshot, recent }: FeedPosition, place: string): string {
  const key = Buffer.from(snapshot?.after ?? '', 'latin1')
  let length = 1 + placeBytes + varintLength(marks.length / 3) + 1 + checksumBytes
  for (let at = 0; at < marks.length; at += 3)
    length += varintLength(marks[at]!) + varintLength(marks[at + 1]!) + varintLength(marks[at + 2]! - marks[at + 1]!)
  length += snapshot === undefined ? placeBytes : varintLength(snapshot.partition) + key.length
  if (recent !== undefined) length += recent.reduce((sum, each) => sum + varintLength(each), varintLength(recent.length))
  const bytes = Buffer.allocUnsafe(length)
  bytes[0] = recent === undefined ? 1 : 2
  let at = writeVarint(bytes, bytes.writeUInt32LE(hashOf(place), 1), marks.length / 3)
  for (let mark = 0; mark < marks.length; mark += 3) {
    at = writeVarint(bytes, at, marks[mark]!)
    at = writeVarint(bytes, at, marks[mark + 1]!)
    at = writeVarint(bytes, at, marks[mark + 2]! - marks[mark + 1]!)
  }
  if (recent !== undefined) for (const each of [recent.length, ...recent]) at = writeVarint(bytes, at, each)
  bytes[at++] = snapshot === undefined ? 0 : 1
  if (snapshot === undefined) at = bytes.writeUInt32LE(bucketHashOf(place), at)
  else {
    at = writeVarint(bytes, at, snapshot.partition)
    at += key.copy(bytes, at)
  }
  bytes.writeUInt32LE(hash32(bytes.subarray(0, at), checksumSeed), at)
  return bytes.toString('base64url')
}

/** Decodes a consumer's token. @returns a fault for anything that `encodePosition` did not produce for this place */
export function decodePosition(token: string, place: string): FeedPosition | Fault {
  if (token.length > positionCharactersMax || !pattern.test(token)) return refused('was not issued by a host')
  const bytes = Buffer.from(token, 'base64url')
  const end = bytes.length - checksumBytes
  if (end < 2 + placeBytes || bytes.toString('base64url') !== token) return refused('is truncated')
  if (hash32(bytes.subarray(0, end), checksumSeed) !== bytes.readUInt32LE(end)) return refused('is truncated or was altered')
  if (bytes[0] === 0 || bytes[0]! > formatVersionMax)
    return refused(`has version ${bytes[0]}, but this host supports versions up to ${formatVersionMax}`)
  try {
    const cursor = { bytes: bytes.subarray(0, end), at: 1 + placeBytes }
    const position = read(cursor)
    if (bytes.readUInt32LE(1) === hashOf(place)) return position
    const namesBucket = position.snapshot === undefined && cursor.at + placeBytes <= end
    return namesBucket && bytes.readUInt32LE(cursor.at) !== bucketHashOf(place) ? ofOtherBucket : ofOtherCluster
  } catch (error) {
    if (error instanceof MalformedBytes) return refused(`is malformed (${error.message})`)
    throw error
  }
}

/** Whether another cluster may have issued the token for this bucket, as before a restore. Its consumer gets a gap. */
export function isOfOtherCluster(token: string, place: string): boolean {
  return decodePosition(token, place) === ofOtherCluster
}

/** @throws {MalformedBytes} */
function read(cursor: Cursor): FeedPosition {
  const { bytes } = cursor
  const count = readVarint(cursor)
  const marks: number[] = []
  for (let mark = 0; mark < count; mark++) {
    const id = readVarint(cursor)
    const from = readVarint(cursor)
    const to = from + readVarint(cursor)
    if (!Number.isSafeInteger(to)) throw new MalformedBytes('a number in it is out of range', cursor.at)
    marks.push(id, from, to)
  }
  const rest = bytes[0] === 1 ? { marks } : { marks, recent: readRecent(cursor) }
  if (bytes[cursor.at++] !== 1) return { snapshot: undefined, ...rest }
  const partition = readVarint(cursor)
  if (partition >= limits.partitionsMax) throw new MalformedBytes('a partition is out of range', cursor.at)
  const after = Buffer.from(bytes.subarray(cursor.at)).toString('latin1')
  return { snapshot: { partition, after: after === '' ? undefined : (after as Key) }, ...rest }
}

function readRecent(cursor: Cursor): number[] {
  const count = readVarint(cursor)
  if (count > recentMax) throw new MalformedBytes('it lists too many recent changes', cursor.at)
  return Array.from({ length: count }, () => readVarint(cursor))
}

/** @param state a digest of what the key holds */
export function fingerprintOf(key: Key, state: number): number {
  return (positionOf(key) & 0xffff) * stateValues + (state % stateValues)
}

/** `recent` after one more change. */
export function withFingerprint(recent: readonly number[], fingerprint: number): readonly number[] {
  return [...withoutKeyOf(recent, fingerprint).slice(1 - recentMax), fingerprint]
}

export function withoutKey(recent: readonly number[], key: Key): readonly number[] {
  return withoutKeyOf(recent, fingerprintOf(key, 0))
}

function withoutKeyOf(recent: readonly number[], fingerprint: number): readonly number[] {
  const key = Math.floor(fingerprint / stateValues)
  return recent.filter(each => Math.floor(each / stateValues) !== key)
}

function hashOf(place: string): number {
  return hash32(Buffer.from(place, 'utf8'), placeSeed)
}

function bucketHashOf(place: string): number {
  return hashOf(place.slice(place.lastIndexOf(' ') + 1))
}

function refused(why: string): Fault {
  return fault(
    'bad_request',
    `the position ${why}: send the last position that you got for this bucket, or omit it to start from now`
  )
}
