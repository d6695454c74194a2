import { assert } from '../../../model/assertion.ts'
import type { Key } from '../../../model/key.ts'
import { bytesInShare, isInRange, type KeyRange, keysInShare, rangeUpTo, sortedIn } from '../../../model/key-range.ts'
import type { RecordStore } from '../../../storage/record-store.ts'

export interface RangeTerms {
  readonly partitions: readonly number[]
  readonly range: KeyRange
  readonly pairsMax: number
  /** The pair that reaches this size is the last one. */
  readonly bytesMax: number
}

export interface PlacedKey {
  readonly partition: number
  readonly key: Key
}

export interface PlacedPair extends PlacedKey {
  readonly siblings: Uint8Array
}

/** All that the partitions hold from the start of the range up to and including `next`, in order. */
export interface RangePage {
  readonly pairs: readonly PlacedPair[]
  readonly corrupt: readonly PlacedKey[]
  /** Undefined at the end of the range. */
  readonly next: Key | undefined
}

/** Work in one slice, about a millisecond. A seek, a record and `bytesPerStep` of its size each count as a step. */
const sliceStepsMax = 512
const bytesPerStep = 1_024
export const sliceBytesMax = sliceStepsMax * bytesPerStep
/** Most partitions that are prefetched together. */
const prefetchedMax = 64

/**
 * Finds the first keys of a range in many partitions of one thread, with one seek in each. The partitions that were read show how
 * far the page will reach, so the range narrows, and little is read in vain.
 * @see docs/decisions/0052-listings.md
 */
export class RangeScan {
  readonly #terms: RangeTerms
  readonly #keep: (record: Uint8Array) => Uint8Array | undefined
  /** Ends at `#next`, once that is set. `#pairs` has all that the first `#read` partitions hold in it. */
  #range: KeyRange
  #next: Key | undefined
  #pairs: PlacedPair[] = []
  readonly #corrupt: PlacedKey[] = []
  #bytes = 0
  #read = 0
  /** Index of the partition at which the last prefetch ended. */
  #warm = 0

  /** @param keep what the page holds of a record; undefined leaves its key out */
  constructor(terms: RangeTerms, keep: (record: Uint8Array) => Uint8Array | undefined = record => record) {
    assert(terms.pairsMax >= 1 && terms.bytesMax >= 1, 'a page of a range has room for a pair')
    this.#terms = terms
    this.#keep = keep
    this.#range = terms.range
  }

  /**
   * Reads one slice.
   * @param resume is called if more is left, as soon as that can be read. It has to schedule the next slice as background work
   * @returns undefined if more is left
   */
  advance(store: Pick<RecordStore, 'scan' | 'prefetcher'>, resume: () => void): RangePage | undefined {
    const { partitions, pairsMax, bytesMax } = this.#terms
    const eachMax = keysInShare(pairsMax, 1 / partitions.length)
    for (let steps = 0; this.#read < partitions.length; ) {
      if (steps >= sliceStepsMax) {
        resume()
        return undefined
      }
      if (this.#read >= this.#warm && store.prefetcher.areRangesCold()) {
        this.#warm = this.#read + prefetchedMax
        store.prefetcher.fetchRanges(partitions.slice(this.#read, this.#warm), this.#range, eachMax, resume)
        return undefined
      }
      steps += this.#readPartition(store, partitions[this.#read++]!, eachMax)
      const hasDoubled = (this.#read & (this.#read - 1)) === 0
      if (hasDoubled || this.#read === partitions.length || this.#bytes > 2 * bytesMax) this.#trim(this.#read / partitions.length)
    }
    return { pairs: this.#pairs, corrupt: this.#corrupt.filter(({ key }) => isInRange(this.#range, key)), next: this.#next }
  }

  /** @returns the number of steps */
  #readPartition(store: Pick<RecordStore, 'scan'>, partition: number, eachMax: number): number {
    const { after, end, isReverse } = this.#range
    // Once the range has narrowed, it limits the read. A partition with more than its share must not shorten the page.
    const pairsMax = Math.min(sliceStepsMax, this.#next === undefined ? eachMax : 2 * eachMax)
    const { pairs, corrupt, next } = store.scan(partition, after, pairsMax, end, sliceBytesMax, isReverse)
    let steps = 1
    for (const { key, record } of pairs) {
      steps += 1 + record.length / bytesPerStep
      const siblings = this.#keep(record)
      if (siblings === undefined) continue
      this.#pairs.push({ partition, key, siblings })
      this.#bytes += key.length + siblings.length
    }
    for (const key of corrupt) this.#corrupt.push({ partition, key })
    if (next !== undefined) this.#endAt(next)
    return steps
  }

  /** Keeps as many pairs as this share of the partitions is likely to add to the page. */
  #trim(share: number): void {
    const [pairsMax, bytesMax] = [keysInShare(this.#terms.pairsMax, share), bytesInShare(this.#terms.bytesMax, share)]
    const pairs = sortedIn(this.#range, this.#pairs)
    while (pairs.length > 0 && !isInRange(this.#range, pairs.at(-1)!.key)) pairs.pop()
    let kept = 0
    for (this.#bytes = 0; kept < Math.min(pairs.length, pairsMax) && this.#bytes < bytesMax; kept++)
      this.#bytes += pairs[kept]!.key.length + pairs[kept]!.siblings.length
    if (kept < pairs.length) this.#endAt(pairs[kept - 1]!.key)
    this.#pairs = pairs.slice(0, kept)
  }

  #endAt(key: Key): void {
    assert(isInRange(this.#range, key), 'the range of a scan only narrows')
    this.#next = key
    this.#range = rangeUpTo(this.#range, key)
  }
}
