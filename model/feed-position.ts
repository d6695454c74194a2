import { type Cursor, MalformedBytes, readVarint, varintLength, writeVarint } from './versions/dot-codec.ts'
import { type Fault, fault } from './fault.ts'
import { hash32 } from './hash.ts'
import { type Key, positionOf } from './key.ts'
import { limits } from './limits.ts'
import { vnodeIdOf } from './versions/version-vector.ts'

/** A consumer's position in the changes of a bucket. Each data thread has a list of them, so one mark for each is enough. */
export interface FeedPosition {
  /** Flat list of marks, sorted by id. */
  readonly marks: readonly number[]
  /** Set during a fresh start: where the snapshot continues. */
  readonly snapshot: SnapshotPlace | undefined
  /**
   * Fingerprints of the last changes, at most one for each key. The other owners note a change a moment later, and it need not
   * come again for that. Hosts before `wireOfStoredLists` cannot read a position that has them.
   */
  readonly recent?: readonly number[] | undefined
}

/**
 * With the id of a list: the consumer has all changes of the list's partitions up to `from`, and continues after `to`. The two
 * differ if the list lacks changes. With a vnode id: the consumer may have its versions up to the counter `to`. Earlier releases
 * number a list with the counter of its thread, so their marks have both meanings.
 */
export type Mark = readonly [id: number, from: number, to: number]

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
/** Above the ids of all lists and vnodes. */
const loneIdMin = 2 ** 52
/** Above the ids of all stored lists. Releases before `wireOfStoredLists` name a list by a vnode id, which may be higher. */
const storedListIdEnd = 2 ** 42
const leadIdMin = loneIdMin + storedListIdEnd
const placeBytes = 4
const checksumBytes = 4
const checksumSeed = 0x0fee_d001
const placeSeed = 0x0fee_d002
const charactersMax = 64 * 1024
const pattern = /^[A-Za-z0-9_-]+$/

/**
 * An opaque token for consumers: base64url of version, hash of the place, marks, fingerprints, snapshot, XXH32.
 * @param place the cluster and bucket that the position belongs to
 */
export function encodePosition({ marks, snapshot, recent }: FeedPosition, place: string): string {
  const key = Buffer.from(snapshot?.after ?? '', 'latin1')
  let length = 1 + placeBytes + varintLength(marks.length / 3) + 1 + checksumBytes
  for (let at = 0; at < marks.length; at += 3)
    length += varintLength(marks[at]!) + varintLength(marks[at + 1]!) + varintLength(marks[at + 2]! - marks[at + 1]!)
  if (snapshot !== undefined) length += varintLength(snapshot.partition) + key.length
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
  if (bytes[0] === 0 || bytes[0]! > formatVersionMax)
    return refused(`has version ${bytes[0]}, but this host supports versions up to ${formatVersionMax}`)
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
    const to = from + readVarint(cursor)
    if (!Number.isSafeInteger(to)) throw new MalformedBytes('a mark is out of range', cursor.at)
    marks.push(vnode, from, to)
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
  if (count > recentMax) throw new MalformedBytes('there are too many fingerprints', cursor.at)
  return Array.from({ length: count }, () => readVarint(cursor))
}

/** A mark with this id says that the host was away when the feed began. What its lists had by then is older than the feed. */
export function awayIdOf(uid: number): number {
  return vnodeIdOf(uid, 2 ** 20 - 1)
}

/**
 * A mark with this id names a change that the consumer got from the list, and that `from` more lists have yet to show. `to − from`
 * is the hash of its key. Hosts of 0.4.0 ignore such a mark.
 */
export function loneIdOf(list: number): number {
  return loneIdMin + list
}

/**
 * A mark with this id says that the consumer may have changes of the list up to `to`, although the list's own mark is lower. Its
 * `from` is 0. Hosts of 0.4.0 ignore such a mark.
 */
export function leadIdOf(list: number): number {
  return leadIdMin + list
}

export function isLoneMark([id, from]: Mark): boolean {
  return id >= loneIdMin && from > 0
}

/** Adds or replaces a mark. That of a lone change or a lead is removed if its `to` is 0. */
export function setMark(marks: Map<number, Mark>, mark: Mark): void {
  if (mark[0] >= loneIdMin && mark[2] === 0) marks.delete(mark[0])
  else marks.set(mark[0], mark)
}

/** The lead that says that the consumer may have changes of a list up to a number; undefined if the marks say so already. */
export function raisedLead(marks: ReadonlyMap<number, Mark>, list: number, to: number): Mark | undefined {
  const isNeeded = list < storedListIdEnd && [list, leadIdOf(list)].every(id => to > (marks.get(id)?.[2] ?? 0))
  return isNeeded ? [leadIdOf(list), 0, to] : undefined
}

/** Lets the marks say that the consumer may have what a later mark shows, without moving the places at which it resumes. */
export function setMarkAhead(marks: Map<number, Mark>, later: Mark): void {
  const [id, , to] = later
  const isLone = isLoneMark(later) || (id >= loneIdMin && id < leadIdMin)
  const mark = isLone ? later : raisedLead(marks, id < leadIdMin ? id : id - leadIdMin, to)
  if (mark !== undefined) setMark(marks, mark)
}

export function marksByList(marks: readonly number[]): Map<number, Mark> {
  const byList = new Map<number, Mark>()
  for (let at = 0; at < marks.length; at += 3) byList.set(marks[at]!, [marks[at]!, marks[at + 1]!, marks[at + 2]!])
  return byList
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

function refused(why: string): Fault {
  return fault('bad_request', `the position ${why}: send the last position that you got for this bucket, or none to start now`)
}
