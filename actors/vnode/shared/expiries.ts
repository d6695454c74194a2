import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'

/** A key, the partition that it is in, and the end of the second in which it expires. */
export type ExpiringKey = readonly [key: Key, partition: number, dueMs: number]

const second = 1_000

/** Rounds down to a whole second. Keys are grouped by second, so all keys that expire up to the result are due at `nowMs`. */
export function wholeSecond(nowMs: number): number {
  return nowMs - (nowMs % second)
}

/**
 * The keys whose values expire next. A later write may have changed the expiry, so check the record when a key
 * is due. Only a limited number of keys is held. Keys that expire later are found by a later scan.
 */
export class Expiries {
  readonly #keysMax: number
  /** Keys by the second in which they are due. */
  readonly #seconds = new Map<number, Map<Key, number>>()
  #size = 0
  /** Keys that are due from this second on are not held. */
  #horizon = Number.POSITIVE_INFINITY

  constructor(keysMax: number = limits.expiriesHeld) {
    this.#keysMax = keysMax
  }

  get size(): number {
    return this.#size
  }

  /** All keys that are due before this time are held. In milliseconds since 1970. */
  get horizonMs(): number {
    return this.#horizon * second
  }

  /** Forgets everything. The caller must add all keys again that expire before `horizonMs`. */
  clear(horizonMs = Number.POSITIVE_INFINITY): void {
    this.#seconds.clear()
    this.#size = 0
    this.#horizon = Math.ceil(horizonMs / second)
  }

  /** @param expiresMs milliseconds since 1970; Infinity: never */
  add(partition: number, key: Key, expiresMs: number): void {
    const due = Math.ceil(expiresMs / second)
    if (due >= this.#horizon) return
    const keys = this.#seconds.get(due) ?? new Map<Key, number>()
    this.#seconds.set(due, keys)
    if (!keys.has(key)) this.#size++
    keys.set(key, partition)
    if (this.#size > this.#keysMax) this.#shrink()
  }

  /** @param horizonMs that of the list which the keys come from. Those that it had no room for are missing here too */
  addAll(keys: readonly ExpiringKey[], horizonMs = Number.POSITIVE_INFINITY): void {
    this.#horizon = Math.min(this.#horizon, Math.ceil(horizonMs / second))
    for (const [key, partition, dueMs] of keys) this.add(partition, key, dueMs)
  }

  hasDue(nowMs: number): boolean {
    for (const due of this.#seconds.keys()) if (due * second <= nowMs) return true
    return false
  }

  /** The keys that may have expired by this time; undefined if it is beyond the horizon. */
  expiredBy(nowMs: number): Set<Key> | undefined {
    const last = Math.ceil(nowMs / second)
    if (last >= this.#horizon) return undefined
    return new Set([...this.#seconds].flatMap(([due, keys]) => (due <= last ? [...keys.keys()] : [])))
  }

  /** Removes and returns the keys that are due. */
  take(nowMs: number, keysMax = Number.POSITIVE_INFINITY): ExpiringKey[] {
    const taken: ExpiringKey[] = []
    for (const [due, keys] of this.#seconds) {
      if (due * second > nowMs) continue
      for (const [key, partition] of keys) {
        if (taken.length >= keysMax) return taken
        taken.push([key, partition, due * second])
        keys.delete(key)
        this.#size--
      }
      this.#seconds.delete(due)
    }
    return taken
  }

  /** Drops the half of the keys that is due last. */
  #shrink(): void {
    const later = [...this.#seconds.keys()].sort((a, b) => b - a)
    for (const due of later) {
      if (this.#size <= this.#keysMax / 2) return
      this.#size -= this.#seconds.get(due)!.size
      this.#seconds.delete(due)
      this.#horizon = Math.min(this.#horizon, due)
    }
  }
}
