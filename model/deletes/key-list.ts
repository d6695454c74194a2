import type { Key } from '../key.ts'
import { SortedKeys } from '../sorted-keys.ts'

export type ListedKey = readonly [key: Key, partition: number]

/** Keys of any buckets, in order. A long list is read a page at a time, and may change between the pages. */
export class KeyList {
  /** Holds them as the keys of a bucket without a name. Undefined while there are none, as in most lists. */
  #keys: SortedKeys | undefined
  #bytes = 0

  get size(): number {
    return this.#keys?.size ?? 0
  }

  /** An estimate of the memory in use. Keys that begin alike need less. */
  get bytes(): number {
    return this.#bytes
  }

  /** Idempotent. */
  add(partition: number, key: Key): void {
    const { size } = (this.#keys ??= new SortedKeys(''))
    this.#keys.add(partition, `\0${key}` as Key)
    if (this.size > size) this.#bytes += bytesOf(key)
  }

  delete(partition: number, key: Key): void {
    const { size } = this
    this.#keys?.delete(partition, `\0${key}` as Key)
    if (this.size < size) this.#bytes -= bytesOf(key)
    if (this.size === 0) this.#keys = undefined
  }

  /** The first keys between two bounds, which are both excluded. */
  page(keysMax: number, after?: Key, end?: Key): ListedKey[] {
    return this.#read(keysMax, false, after, end)
  }

  /** The last keys, in reverse order. */
  last(keysMax: number): ListedKey[] {
    return this.#read(keysMax, true)
  }

  #read(keysMax: number, isReverse: boolean, after = '', end?: Key): ListedKey[] {
    const found: ListedKey[] = []
    const range = { after: `\0${after}` as Key, end: (end === undefined ? '\x01' : `\0${end}`) as Key, isReverse }
    this.#keys?.walk(range, (partition, key) => found.push([key.slice(1) as Key, partition]) < keysMax)
    return found
  }
}

/** Each key has a head of four bytes, and blocks are half full after a split. */
function bytesOf(key: Key): number {
  return 2 * (key.length + 4)
}
