import { bucketOf, type Key, keyLengthOf } from '../../../model/key.ts'
import { rangeOfPrefix } from '../../../model/key-range.ts'
import { limits } from '../../../model/limits.ts'
import { SortedKeys } from '../../../model/sorted-keys.ts'
import type { RecordStore } from '../../../storage/record-store.ts'

type IndexedStore = Pick<RecordStore, 'failures' | 'keys' | 'summary'>

/** Keys that an index has yet to read. */
export interface UnreadKeys {
  readonly bucket: string
  /** Tells the index from earlier ones of its bucket. */
  readonly build: number
  readonly partition: number
  readonly after: Key
  readonly end: Key
  /** The size of the next slice. */
  readonly keysMax: number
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
  /** Slices that listings have paid for, and that were not taken yet. */
  credit: number
  /** The first slice of each partition is a small sample. No other is read until all samples have given an estimate. */
  unsampled: number
  /** The records of the sampled partitions. */
  records: number
  /** The estimate, from the last sample until the index is complete; otherwise 0. */
  reservedBytes: number
}

interface Demand {
  /** Short listings in this period. */
  listings: number
  drops: number
  /** Periods that have to end before another index is built. */
  pause: number
}

/** `too_large`: by its estimate. `over_budget`: by what it holds. */
export type DropReason = 'too_large' | 'over_budget' | 'refused_write' | 'damage'

/** @param neededBytes what all indexes needed together, including this one */
type OnDrop = (bucket: string, reason: DropReason, neededBytes: number) => void

/** A bucket gets an index after this many short listings in one period, and loses it after a period without any. */
export const listingsBeforeIndex = 32
export const indexPeriodMs = 300_000
/** The pause after a drop is four times the one before, up to a day. */
const pausePeriodsMax = 288
const bucketsMax = 1_024
const slicesInFlightMax = 16
const sliceKeysMax = 1_024
/** A build goes on only while its bucket is listed, so that a few listings never cause a scan of a huge bucket. */
const slicesPerListing = 16
/** Keys in the samples of all partitions together. They are neighbours, and so share as much as they will in the index. */
const sampledKeys = 4_096

/**
 * The keys of the buckets that are listed often, in order. A complete index has exactly the keys that a scan of the thread's store
 * would meet: deleted, expired and damaged ones too. Vnodes report new and erased keys from the moment that a build begins, and the
 * range server does all else.
 * @see docs/decisions/0052-listings.md
 */
export class KeyIndexes {
  readonly bytesMax: number
  readonly #store: IndexedStore
  readonly #indexes = new Map<string, KeyIndex>()
  readonly #demands = new Map<string, Demand>()
  #onDrop: OnDrop | undefined
  #builds = 0

  constructor(store: IndexedStore, bytesMax: number = limits.keyIndexBudget.bytesMin) {
    this.#store = store
    this.bytesMax = bytesMax
  }

  get bytes(): number {
    let bytes = 0
    for (const { keys } of this.#indexes.values()) bytes += keys.bytes
    return bytes
  }

  /** Starts without indexes, since the slices of an earlier range server are lost. */
  open(onDrop: OnDrop): void {
    this.#indexes.clear()
    this.#onDrop = onDrop
  }

  added(partition: number, key: Key): void {
    if (this.#indexes.size > 0) this.#add(bucketOf(key), partition, [key])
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
    return isComplete(index) && partitions.every(partition => index.partitions.has(partition)) ? index.keys : undefined
  }

  /** Counts a short listing, which pays for some slices of a build. @param partitions all of the thread */
  listed(bucket: string, partitions: ReadonlySet<number>): void {
    if (!this.#demands.has(bucket) && this.#demands.size < bucketsMax)
      this.#demands.set(bucket, { listings: 0, drops: 0, pause: 0 })
    const demand = this.#demands.get(bucket)
    if (demand === undefined) return
    if (++demand.listings >= listingsBeforeIndex && demand.pause === 0 && !this.#indexes.has(bucket))
      this.#begin(bucket, partitions)
    const index = this.#indexes.get(bucket)
    if (index !== undefined && !isComplete(index)) index.credit += slicesPerListing
  }

  /** Takes the next slice of a build, if one is due. The caller has to pass it to `fill`. */
  nextSlice(bucket: string): UnreadKeys | undefined {
    const index = this.#indexes.get(bucket)
    if (index === undefined || index.unread.length === 0 || index.credit === 0) return undefined
    if (index.reading >= Math.min(slicesInFlightMax, index.unsampled || slicesInFlightMax)) return undefined
    index.credit--
    index.reading++
    // The partitions take turns, so their keys go to the same few blocks, which stay in the processor's cache.
    return index.unread.shift()
  }

  fill(unread: UnreadKeys): void {
    const { bucket, build, partition, after, end, keysMax } = unread
    const index = this.#indexes.get(bucket)
    if (index?.build !== build) return
    const { keys, next } = this.#store.keys(partition, after, keysMax, end)
    this.#add(bucket, partition, keys)
    if (next !== undefined) index.unread.push({ ...unread, after: next, keysMax: sliceKeysMax })
    index.reading--
    if (isComplete(index)) index.reservedBytes = 0
    else if (index.unsampled > 0) {
      const summary = next === undefined ? undefined : this.#store.summary(partition)
      index.records += summary?.buckets.get(bucket)?.records ?? keys.length
      if (--index.unsampled > 0) return
      index.reservedBytes = index.keys.bytesFor(index.records)
      this.#keepBudget()
    }
  }

  drop(bucket: string, reason: DropReason): void {
    const demand = this.#demands.get(bucket)!
    demand.pause = Math.min(pausePeriodsMax, 4 ** ++demand.drops)
    this.#onDrop?.(bucket, reason, this.#neededBytes)
    this.#indexes.delete(bucket)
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

  get #neededBytes(): number {
    let bytes = 0
    for (const index of this.#indexes.values()) bytes += neededBytesOf(index)
    return bytes
  }

  #begin(bucket: string, partitions: ReadonlySet<number>): void {
    const build = ++this.#builds
    const { after, end } = rangeOfPrefix(`${bucket}\0` as Key)
    const keysMax = Math.min(sliceKeysMax, Math.ceil(sampledKeys / partitions.size))
    this.#indexes.set(bucket, {
      build,
      keys: new SortedKeys(bucket),
      partitions: new Set(partitions),
      failures: this.#store.failures,
      unread: [...partitions].map(partition => ({ bucket, build, partition, after, end, keysMax })),
      reading: 0,
      credit: 0,
      unsampled: partitions.size,
      records: 0,
      reservedBytes: 0
    })
    this.#keepBudget()
  }

  #add(bucket: string, partition: number, added: readonly Key[]): void {
    const keys = this.#indexes.get(bucket)?.keys
    if (keys === undefined) return
    const { bytes } = keys
    for (const key of added) {
      if (keyLengthOf(key) > limits.keyBytesMax) return this.drop(bucket, 'damage')
      keys.add(partition, key)
    }
    if (keys.bytes > bytes) this.#keepBudget()
  }

  #keepBudget(): void {
    while (this.#neededBytes > this.bytesMax) {
      const [bucket, largest] = [...this.#indexes].reduce((a, b) => (neededBytesOf(b[1]) > neededBytesOf(a[1]) ? b : a))
      this.drop(bucket, largest.reservedBytes > largest.keys.bytes ? 'too_large' : 'over_budget')
    }
  }
}

function isComplete({ unread, reading }: KeyIndex): boolean {
  return unread.length + reading === 0
}

function neededBytesOf({ keys, reservedBytes }: KeyIndex): number {
  return Math.max(keys.bytes, reservedBytes)
}
