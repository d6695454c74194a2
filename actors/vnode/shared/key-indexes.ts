import { bucketOf, type Key, keyLengthOf } from '../../../model/key.ts'
import { rangeOfPrefix } from '../../../model/key-range.ts'
import { limits } from '../../../model/limits.ts'
import { SortedKeys } from '../../../model/sorted-keys.ts'
import type { RecordStore, StorePage } from '../../../storage/record-store.ts'

/** Keys that an index has yet to read. */
export interface UnreadKeys {
  readonly bucket: string
  /** Tells the index from earlier ones of its bucket. */
  readonly build: number
  readonly partition: number
  readonly after: Key
  readonly end: Key
}

interface KeyIndex {
  readonly build: number
  readonly keys: SortedKeys
  readonly partitions: ReadonlySet<number>
  /** The store's count when the build began. A refused change makes the index wrong. */
  readonly failures: number
  /** The index is complete when nothing is unread, and no slice is being read. */
  readonly unread: UnreadKeys[]
  reading: number
}

interface Demand {
  /** Short listings in this period. */
  listings: number
  drops: number
  /** Periods that have to end before another index is built. */
  pause: number
}

export type DropReason = 'over_budget' | 'refused_write' | 'damage'

/** A bucket gets an index after this many short listings in one period, and loses it after a period without any. */
export const listingsBeforeIndex = 32
export const indexPeriodMs = 300_000
/** The pause after a drop is four times the one before, up to a day. */
const pausePeriodsMax = 288
const bucketsMax = 1_024
const slicesInFlightMax = 16

/**
 * The keys of the buckets that are listed often, in order. A complete index has exactly the keys that a scan of the thread's store
 * would meet: deleted, expired and damaged ones too. Vnodes report new and erased keys from the moment that a build begins, and the
 * range server does all else.
 * @see docs/decisions/0052-listings.md
 */
export class KeyIndexes {
  readonly #store: Pick<RecordStore, 'failures'>
  readonly #bytesMax: number
  readonly #indexes = new Map<string, KeyIndex>()
  readonly #demands = new Map<string, Demand>()
  #onDrop: ((bucket: string, reason: DropReason) => void) | undefined
  #builds = 0

  constructor(store: Pick<RecordStore, 'failures'>, bytesMax: number = limits.keyIndexBudget.bytesMin) {
    this.#store = store
    this.#bytesMax = bytesMax
  }

  get bytes(): number {
    let bytes = 0
    for (const { keys } of this.#indexes.values()) bytes += keys.bytes
    return bytes
  }

  /** Starts without indexes, since the slices of an earlier range server are lost. */
  open(onDrop: (bucket: string, reason: DropReason) => void): void {
    this.#indexes.clear()
    this.#onDrop = onDrop
  }

  added(partition: number, key: Key): void {
    if (this.#indexes.size > 0) this.#add(bucketOf(key), partition, key)
  }

  erased(partition: number, key: Key): void {
    if (this.#indexes.size > 0) this.#indexes.get(bucketOf(key))?.keys.delete(partition, key)
  }

  /** @returns undefined unless the bucket's index has all keys of these partitions */
  keysOf(bucket: string, partitions: readonly number[]): Pick<SortedKeys, 'walk'> | undefined {
    const index = this.#indexes.get(bucket)
    if (index === undefined) return undefined
    if (index.failures !== this.#store.failures) {
      this.drop(bucket, 'refused_write')
      return undefined
    }
    const isComplete = index.unread.length + index.reading === 0
    return isComplete && partitions.every(partition => index.partitions.has(partition)) ? index.keys : undefined
  }

  /**
   * Counts a short listing. Each pays for one slice of a build, so that a build never costs much more than the listings do.
   * @param partitions all of the thread
   * @returns what the caller has to read a slice of, and pass to `fill`
   */
  listed(bucket: string, partitions: ReadonlySet<number>): UnreadKeys | undefined {
    if (!this.#demands.has(bucket) && this.#demands.size < bucketsMax)
      this.#demands.set(bucket, { listings: 0, drops: 0, pause: 0 })
    const demand = this.#demands.get(bucket)
    if (demand === undefined) return undefined
    if (++demand.listings >= listingsBeforeIndex && demand.pause === 0 && !this.#indexes.has(bucket))
      this.#begin(bucket, partitions)
    const index = this.#indexes.get(bucket)
    if (index === undefined || index.unread.length === 0 || index.reading >= slicesInFlightMax) return undefined
    index.reading++
    return index.unread.pop()
  }

  /** @param page was read in this turn */
  fill(unread: UnreadKeys, { pairs, corrupt, next }: StorePage): void {
    const { bucket, build, partition } = unread
    const index = this.#indexes.get(bucket)
    if (index?.build !== build) return
    for (const { key } of pairs) this.#add(bucket, partition, key)
    for (const key of corrupt) this.#add(bucket, partition, key)
    if (next !== undefined) index.unread.push({ ...unread, after: next })
    index.reading--
  }

  drop(bucket: string, reason: DropReason): void {
    const demand = this.#demands.get(bucket)!
    demand.pause = Math.min(pausePeriodsMax, 4 ** ++demand.drops)
    this.#indexes.delete(bucket)
    this.#onDrop?.(bucket, reason)
  }

  /** Call it every `indexPeriodMs`. */
  endPeriod(): void {
    for (const [bucket, demand] of this.#demands) {
      if (demand.pause > 0) demand.pause--
      else if (demand.listings === 0) {
        this.#demands.delete(bucket)
        this.#indexes.delete(bucket)
      }
      demand.listings = 0
    }
  }

  #begin(bucket: string, partitions: ReadonlySet<number>): void {
    const build = ++this.#builds
    const { after, end } = rangeOfPrefix(`${bucket}\0` as Key)
    this.#indexes.set(bucket, {
      build,
      keys: new SortedKeys(bucket),
      partitions: new Set(partitions),
      failures: this.#store.failures,
      unread: [...partitions].map(partition => ({ bucket, build, partition, after, end })),
      reading: 0
    })
    this.#keepBudget()
  }

  #add(bucket: string, partition: number, key: Key): void {
    const keys = this.#indexes.get(bucket)?.keys
    if (keys === undefined) return
    if (keyLengthOf(key) > limits.keyBytesMax) return this.drop(bucket, 'damage')
    const { bytes } = keys
    keys.add(partition, key)
    if (keys.bytes > bytes) this.#keepBudget()
  }

  #keepBudget(): void {
    if (this.bytes <= this.#bytesMax) return
    const [largest] = [...this.#indexes].reduce((a, b) => (b[1].keys.bytes > a[1].keys.bytes ? b : a))
    this.drop(largest, 'over_budget')
  }
}
