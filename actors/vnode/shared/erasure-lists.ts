import type { Key } from '../../../model/key.ts'
import { Expiries, type ExpiringKey } from './expiries.ts'

/** The keys of one partition that expire next. */
export interface ErasureList {
  readonly expiries: Expiries
  /** When the last scan ended, on the monotonic clock. -Infinity: none was needed yet. Undefined: the list may lack keys. */
  scannedMs: number | undefined
}

export interface ErasureListView {
  readonly expiries: Pick<Expiries, 'size' | 'horizonMs' | 'hasDue'>
  readonly scannedMs: number | undefined
}

export interface Loan {
  /** Lends the keys that are due by this time, in milliseconds since 1970. */
  readonly byMs: number
  /** Whether the borrower will scan the partition. The list then starts over, with room for `keysMax` keys. */
  readonly scans: boolean
  readonly keysMax: number
}

export interface LentExpiries {
  readonly keys: readonly ExpiringKey[]
  /** As in `ErasureList`. */
  readonly scannedMs: number | undefined
}

export interface ReturnedExpiries extends LentExpiries {
  /** Keys that are due from this time on may be missing. */
  readonly horizonMs: number
}

/** A list for each partition in which this thread erases expired values. Its vnode keeps it, and lends keys to the eraser. */
export class ErasureLists {
  readonly #lists = new Map<number, ErasureList>()

  listOf(partition: number): ErasureListView | undefined {
    return this.#lists.get(partition)
  }

  /** Includes every key with a value that has expired; undefined if the list may lack some. */
  expiredBy(partition: number, nowMs: number): Set<Key> | undefined {
    const list = this.#lists.get(partition)
    return list?.scannedMs === undefined ? undefined : list.expiries.expiredBy(nowMs)
  }

  /** @param expiresMs milliseconds since 1970 */
  add(partition: number, key: Key, expiresMs: number): void {
    this.#lists.get(partition)?.expiries.add(partition, key, expiresMs)
  }

  lend(partition: number, { byMs, scans, keysMax }: Loan): LentExpiries {
    const list = scans ? undefined : this.#lists.get(partition)
    const expiries = list?.scannedMs === undefined ? new Expiries(keysMax) : list.expiries
    this.#lists.set(partition, { expiries, scannedMs: undefined })
    return { keys: expiries.take(byMs), scannedMs: list?.scannedMs }
  }

  takeBack(partition: number, { keys, scannedMs, horizonMs }: ReturnedExpiries): void {
    const list = this.#lists.get(partition)
    if (list === undefined) return
    list.expiries.addAll(keys, horizonMs)
    list.scannedMs = scannedMs
  }

  drop(partition: number): void {
    this.#lists.delete(partition)
  }
}
