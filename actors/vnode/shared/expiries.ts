import { KeyList, type ListedKey } from '../../../model/deletes/key-list.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'

/** A key, the partition that it is in, and when it is due. A list rounds that time up to a whole second. */
export type ExpiringKey = readonly [key: Key, partition: number, dueMs: number]

/** The limits of a list. */
export interface ExpiryRoom {
  readonly keysMax: number
  readonly bytesMax: number
}

const second = 1_000
/** An entry begins with its second, so that entries are ordered by time. Five bytes last for 34,000 years. */
const secondBytes = 5
const lastSecond = 256 ** secondBytes - 1
const droppedMax = 16

/** Rounds down to a whole second. Keys are grouped by second, so all keys that expire up to the result are due at `nowMs`. */
export function wholeSecond(nowMs: number): number {
  return nowMs - (nowMs % second)
}

/**
 * A list holds a fixed share of the records that its scan reads, so the scanning for each expiry does not grow with them.
 * @param lists number of lists that share the budget
 */
export function roomFor(records: number, lists = 1, budgetBytes: number = limits.keyListBudget.bytesMin): ExpiryRoom {
  return { keysMax: Math.max(limits.expiriesHeldMin / lists, records * limits.expiriesHeldShare), bytesMax: budgetBytes / lists }
}

/**
 * The keys whose values expire next. A later write may have changed the expiry, so check the record when a key
 * is due. Only a limited number of keys is held. Keys that expire later are found by a later scan.
 */
export class Expiries {
  /** A list that has more keys than a new room allows shrinks a little with each key that is added. */
  room: ExpiryRoom
  readonly #entries = new KeyList()
  #horizonMs: number
  #missed = 0

  /** @param horizonMs keys that expire from this time on are not held */
  constructor(room = roomFor(0), horizonMs = Number.POSITIVE_INFINITY) {
    this.room = room
    this.#horizonMs = dueMsOf(horizonMs)
  }

  get size(): number {
    return this.#entries.size
  }

  /** All keys that are due before this time are held, and some of those that are due at it. In milliseconds since 1970. */
  get horizonMs(): number {
    return this.#horizonMs
  }

  /** Number of keys so far for which there was no room. */
  get missed(): number {
    return this.#missed
  }

  /** Keeps the keys, and accepts later ones again. The caller must add all that are due from the former horizon on. */
  liftHorizon(): void {
    this.#horizonMs = Number.POSITIVE_INFINITY
  }

  /** @param expiresMs milliseconds since 1970; Infinity: never */
  add(partition: number, key: Key, expiresMs: number): void {
    if (expiresMs === Number.POSITIVE_INFINITY) return
    if (dueMsOf(expiresMs) >= this.#horizonMs) return void this.#missed++
    const entries = this.#entries
    entries.add(partition, entryOf(key, expiresMs))
    if (entries.size > this.room.keysMax) this.#dropLast()
    while (entries.bytes > this.room.bytesMax) this.#dropLast()
  }

  delete([key, partition, dueMs]: ExpiringKey): void {
    this.#entries.delete(partition, entryOf(key, dueMs))
  }

  /** The first keys that are due, oldest first. @param after the last key of the page before */
  due(nowMs: number, keysMax: number, after?: ExpiringKey): ExpiringKey[] {
    const end = entryOf('', wholeSecond(nowMs) + second)
    return this.#entries.page(keysMax, after && entryOf(after[0], after[2]), end).map(expiringOf)
  }

  hasDue(nowMs: number): boolean {
    return this.due(nowMs, 1).length > 0
  }

  /** The keys that may have expired by this time; undefined if it is beyond the horizon, or if they are over `keysMax`. */
  expiredBy(nowMs: number, keysMax: number): Set<Key> | undefined {
    if (dueMsOf(nowMs) >= this.#horizonMs) return undefined
    const due = this.due(dueMsOf(nowMs), keysMax + 1)
    return due.length > keysMax ? undefined : new Set(due.map(([key]) => key))
  }

  /** Drops a few of the keys that are due last. Finding them costs about as much as finding one. */
  #dropLast(): void {
    for (const last of this.#entries.last(Math.min(droppedMax, Math.ceil(this.size / droppedMax))).map(expiringOf)) {
      this.delete(last)
      this.#horizonMs = Math.min(this.#horizonMs, last[2])
      this.#missed++
    }
  }
}

function dueMsOf(expiresMs: number): number {
  return Math.ceil(expiresMs / second) * second
}

function entryOf(key: string, expiresMs: number): Key {
  const due = Math.max(0, Math.min(Math.ceil(expiresMs / second), lastSecond))
  return (String.fromCharCode(Math.floor(due / 2 ** 32), due >>> 24, (due >>> 16) & 255, (due >>> 8) & 255, due & 255) +
    key) as Key
}

function expiringOf([entry, partition]: ListedKey): ExpiringKey {
  let due = 0
  for (let at = 0; at < secondBytes; at++) due = due * 256 + entry.charCodeAt(at)
  return [entry.slice(secondBytes) as Key, partition, due * second]
}
