import { type Cursor, MalformedBytes, readVarint, varintLength, writeVarint } from '../versions/dot-codec.ts'
import { hash53, hashOfText } from '../hash.ts'
import type { VnodeId } from '../versions/version-vector.ts'
import { isSameId, type MutationId } from './applied-ids.ts'
import { canonicalText } from './canonical-text.ts'
import type { Step } from './mutation.ts'

/** A mutation with an id, as one vnode applied it. */
export interface LoggedMutation extends MutationId {
  /** Position in the log. Concurrent mutations may have the same one. */
  readonly position: number
  /** Hash of the steps; compare it with `isSameFingerprint`. */
  readonly fingerprint: number
  readonly vnode: VnodeId
  /** Counters of the first and the last dot that it minted. */
  readonly first: number
  readonly last: number
  /** What it added to counters: [hash of the field, amount, …]. */
  readonly increments: readonly number[]
}

/** The last mutations with ids of one key, at all vnodes, oldest first. */
export type MutationLog = readonly LoggedMutation[]

/** How many mutations with ids a key remembers. Each takes 15 to 30 bytes of its record. */
export const loggedMax = 256
/** Increments that a log keeps. It is reached only if mutations change many fields at once; the oldest then keep only their id. */
const incrementsMax = 4_096
/** How long a tombstone that holds a log is kept at least, in milliseconds. */
export const deletedLogKeptMs = 300_000

const shortRange = 2 ** 32
const upperMax = 2 ** 21 - 1

/**
 * The lower 32 bits are a hash of the steps as they were written. If the steps have objects, the upper 21 bits are a hash that
 * ignores the order of their members. Steps on different fields may come in any order.
 * @param isShort leaves the upper bits out, as hosts before `wireOfMemberOrder` expect
 */
export function fingerprintOf(steps: readonly Step[], isShort = false): number {
  const fieldOf = (step: Step): string => ('field' in step ? (step.field ?? '') : '')
  const sorted = steps.toSorted((a, b) => Number(fieldOf(a) > fieldOf(b)) - Number(fieldOf(a) < fieldOf(b)))
  const values = sorted.map(step => Object.values(step) as unknown)
  const text = JSON.stringify(values)
  const upper = isShort || !text.includes('{') ? 0 : 1 + (hashOfText(canonicalText(values)) % upperMax)
  return upper * shortRange + hashOfText(text)
}

/** Whether two mutations with one id have the same steps. */
export function isSameFingerprint(a: number, b: number): boolean {
  if (a % shortRange === b % shortRange) return true
  return a >= shortRange && Math.floor(a / shortRange) === Math.floor(b / shortRange)
}

export function fieldHashOf(field: string | undefined): number {
  return field === undefined ? 0 : hash53(Buffer.from(field, 'utf8'))
}

export function joinedLog(logs: readonly MutationLog[]): MutationLog {
  if (logs.length <= 1) return logs[0] ?? []
  const all = logs.flat().sort((a, b) => a.position - b.position || a.vnode - b.vnode || a.first - b.first)
  return all.filter(({ vnode, first }, at) => vnode !== all[at - 1]?.vnode || first !== all[at - 1]?.first)
}

/** For each mutation that is in the log more than once, all its applications. */
export function repeatedMutations(log: MutationLog): LoggedMutation[][] {
  const byHash = new Map<number, LoggedMutation[]>()
  const repeated = new Set<LoggedMutation[]>()
  for (const mutation of log) {
    let hash = (mutation.client + mutation.number) & 0x3fff_ffff
    let same = byHash.get(hash)
    while (same !== undefined && !(isSameId(same[0]!, mutation) && isSameFingerprint(same[0]!.fingerprint, mutation.fingerprint)))
      same = byHash.get(++hash)
    if (same === undefined) byHash.set(hash, [mutation])
    else if (same.push(mutation) > 1) repeated.add(same)
  }
  return [...repeated]
}

/** Drops the oldest mutations. @param pinned mutations that readers still need; up to `loggedMax` of them stay as well */
export function trimmedLog(log: MutationLog, pinned: ReadonlySet<LoggedMutation>): MutationLog {
  const older = log.slice(0, -loggedMax).filter(mutation => pinned.has(mutation))
  const kept = [...older.slice(-loggedMax), ...log.slice(-loggedMax)]
  let increments = 0
  for (let at = kept.length - 1; at >= 0; at--) {
    const mutation = kept[at]!
    increments += mutation.increments.length / 2
    if (increments > incrementsMax && !pinned.has(mutation)) kept[at] = { ...mutation, increments: [] }
  }
  return kept
}

/**
 * A list of varints. The first is 1 if a mutation is repeated, so that readers can usually skip the rest. A hash or a vnode id is
 * written once, after the next free index; later its index stands for it.
 */
export function encodeLog(log: MutationLog): Uint8Array {
  const numbers = log.length === 0 ? [] : [Math.min(1, repeatedMutations(log).length)]
  const indexes = new Map<number, number>()
  const pushLong = (value: number): void => {
    const index = indexes.get(value)
    if (index !== undefined) return void numbers.push(index)
    numbers.push(indexes.size, value)
    indexes.set(value, indexes.size)
  }
  let before = 0
  for (const { position, client, number, digits, fingerprint, vnode, first, last, increments } of log) {
    for (const value of [client, fingerprint, vnode]) pushLong(value)
    numbers.push(position - before, number, digits, first, last - first, increments.length / 2)
    for (let at = 0; at < increments.length; at += 2) {
      pushLong(increments[at]!)
      numbers.push(increments[at + 1]! < 0 ? 1 : 0, Math.abs(increments[at + 1]!))
    }
    before = position
  }
  const bytes = Buffer.allocUnsafe(numbers.reduce((length, value) => length + varintLength(value), 0))
  let at = 0
  for (const value of numbers) at = writeVarint(bytes, at, value)
  return bytes
}

/** @throws {MalformedBytes} */
export function decodeLog(bytes: Uint8Array): MutationLog {
  const cursor: Cursor = { bytes, at: 1 }
  const longs: number[] = []
  const read = (): number => readVarint(cursor)
  const readLong = (): number => {
    const index = read()
    if (index > longs.length) throw new MalformedBytes('an index is out of range', cursor.at)
    return (longs[index] ??= read())
  }
  const log: LoggedMutation[] = []
  for (let position = 0; cursor.at < bytes.length; ) {
    const client = readLong()
    const fingerprint = readLong()
    const vnode = readLong()
    position += read()
    const number = read()
    const digits = read()
    const first = read()
    const last = first + read()
    const increments: number[] = []
    for (let left = read(); left > 0; left--) increments.push(readLong(), read() === 0 ? read() : -read())
    log.push({ position, client, number, digits, fingerprint, vnode, first, last, increments })
  }
  return log
}
