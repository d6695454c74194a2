import type { Key } from '../../../model/key.ts'
import { Expiries, type ExpiringKey, type ExpiryRoom } from './expiries.ts'

/** The keys of one partition that expire next. A recording would copy a plain object, and lose its `expiries`. */
export class ErasureList {
  readonly expiries: Expiries
  /** When the last scan ended, on the monotonic clock. -Infinity: none was needed yet. Undefined: the list may lack keys. */
  scannedMs: number | undefined
  /** Number of `update-expiries` since the list began. */
  updates = 0

  /** @param horizonMs no value expires earlier; undefined if a scan has to find that out */
  constructor(room: ExpiryRoom, horizonMs: number | undefined) {
    this.expiries = new Expiries(room, horizonMs)
    this.scannedMs = horizonMs === undefined ? undefined : Number.NEGATIVE_INFINITY
  }
}

/** Plain values, so that a recording of the eraser can hold them. */
export type ErasureListView = Pick<Expiries, 'size' | 'horizonMs'> & Readonly<Pick<ErasureList, 'scannedMs'>>

/** A list for each partition in which this thread erases expired values. Its vnode keeps it, and the eraser reads it. */
export class ErasureLists {
  readonly #byPartition = new Map<number, ErasureList>()

  /** Begins an empty list: see `ErasureList`. */
  begin(partition: number, room: ExpiryRoom, horizonMs: number | undefined): void {
    this.#byPartition.set(partition, new ErasureList(room, horizonMs))
  }

  /** The list itself, for its vnode. */
  get(partition: number): ErasureList | undefined {
    return this.#byPartition.get(partition)
  }

  drop(partition: number): void {
    this.#byPartition.delete(partition)
  }

  listOf(partition: number): ErasureListView | undefined {
    const list = this.#byPartition.get(partition)
    return list && { size: list.expiries.size, horizonMs: list.expiries.horizonMs, scannedMs: list.scannedMs }
  }

  /** See `Expiries.due`. */
  due(partition: number, nowMs: number, keysMax: number, after?: ExpiringKey): ExpiringKey[] {
    return this.#byPartition.get(partition)?.expiries.due(nowMs, keysMax, after) ?? []
  }

  /** Includes every key with a value that has expired; undefined if the list may lack some, or if they are over `keysMax`. */
  expiredBy(partition: number, nowMs: number, keysMax: number): Set<Key> | undefined {
    const list = this.#byPartition.get(partition)
    return list?.scannedMs === undefined ? undefined : list.expiries.expiredBy(nowMs, keysMax)
  }

  /** @param expiresMs milliseconds since 1970 */
  add(partition: number, key: Key, expiresMs: number): void {
    this.#byPartition.get(partition)?.expiries.add(partition, key, expiresMs)
  }
}
