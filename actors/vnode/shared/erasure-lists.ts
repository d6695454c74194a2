import type { Key } from '../../../model/key.ts'
import type { Expiries } from './expiries.ts'

/** The keys of one partition that expire next. */
export interface ErasureList {
  readonly expiries: Expiries
  /** When the last scan ended, on the monotonic clock. -Infinity: none was needed yet. Undefined: the list may lack keys. */
  scannedMs: number | undefined
  /** Number of `update-expiries` since the list began. */
  updates: number
}

export interface ErasureListView {
  readonly expiries: Pick<Expiries, 'size' | 'horizonMs' | 'hasDue' | 'due'>
  readonly scannedMs: number | undefined
}

/** A list for each partition in which this thread erases expired values. Its vnode keeps it, and the eraser reads it. */
export class ErasureLists {
  readonly byPartition = new Map<number, ErasureList>()

  listOf(partition: number): ErasureListView | undefined {
    return this.byPartition.get(partition)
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
