import type { Key } from '../../../model/key.ts'
import { Expiries } from './expiries.ts'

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

/** A list for each partition in which this thread erases expired values. Its vnode keeps it, and lends it to the eraser. */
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

  lend(partition: number, keysMax: number): ErasureList {
    const empty = (): ErasureList => ({ expiries: new Expiries(keysMax), scannedMs: undefined })
    const list = this.#lists.get(partition) ?? empty()
    this.#lists.set(partition, empty())
    return list
  }

  takeBack(partition: number, list: ErasureList): void {
    const meanwhile = this.#lists.get(partition)
    if (meanwhile === undefined) return
    list.expiries.addAll(meanwhile.expiries)
    this.#lists.set(partition, list)
  }

  drop(partition: number): void {
    this.#lists.delete(partition)
  }
}
