import type { Key } from '../../../model/key.ts'
import type { Expiries, ExpiringKey } from './expiries.ts'

/** The keys of one partition that expire next. */
export interface ErasureList {
  readonly expiries: Expiries
  /** When the last scan ended, on the monotonic clock. -Infinity: none was needed yet. Undefined: the list may lack keys. */
  scannedMs: number | undefined
  /** Number of `update-expiries` since the list began. */
  updates: number
}

/** Plain values, so that a recording of the eraser can hold them. */
export type ErasureListView = Pick<Expiries, 'size' | 'horizonMs'> & Readonly<Pick<ErasureList, 'scannedMs'>>

/** A list for each partition in which this thread erases expired values. Its vnode keeps it, and the eraser reads it. */
export class ErasureLists {
  readonly byPartition = new Map<number, ErasureList>()

  listOf(partition: number): ErasureListView | undefined {
    const list = this.byPartition.get(partition)
    return list && { size: list.expiries.size, horizonMs: list.expiries.horizonMs, scannedMs: list.scannedMs }
  }

  /** See `Expiries.due`. */
  due(partition: number, nowMs: number, keysMax: number, after?: ExpiringKey): ExpiringKey[] {
    return this.byPartition.get(partition)?.expiries.due(nowMs, keysMax, after) ?? []
  }

  /** Includes every key with a value that has expired; undefined if the list may lack some, or if they are over `keysMax`. */
  expiredBy(partition: number, nowMs: number, keysMax: number): Set<Key> | undefined {
    const list = this.byPartition.get(partition)
    return list?.scannedMs === undefined ? undefined : list.expiries.expiredBy(nowMs, keysMax)
  }

  /** @param expiresMs milliseconds since 1970 */
  add(partition: number, key: Key, expiresMs: number): void {
    this.byPartition.get(partition)?.expiries.add(partition, key, expiresMs)
  }
}
