import { type Key, keyBefore } from './key.ts'

/** The keys between two bounds, both exclusive, and the direction in which they are read. */
export interface KeyRange {
  readonly after: Key
  readonly end: Key
  readonly isReverse: boolean
}

/** @param prefix what the keys begin with, bucket included */
export function rangeOfPrefix(prefix: Key): KeyRange {
  let last = prefix.length - 1
  while (prefix[last] === '\xff') last--
  const end = prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1)
  return { after: keyBefore(prefix), end: end as Key, isReverse: false }
}

export function isInRange({ after, end }: KeyRange, key: Key): boolean {
  return key > after && key < end
}

/** What is left of a range once it has been read up to and including `key`. */
export function rangeBeyond(range: KeyRange, key: Key): KeyRange {
  return range.isReverse ? { ...range, end: key } : { ...range, after: key }
}

/** The first part of a range, up to and including `key`. */
export function rangeUpTo(range: KeyRange, key: Key): KeyRange {
  return range.isReverse ? { ...range, after: keyBefore(key) } : { ...range, end: `${key}\0` as Key }
}

/** Sorts in the direction of the range, in place. */
export function sortedIn<P extends { readonly key: Key }>({ isReverse }: KeyRange, pairs: P[]): P[] {
  return pairs.sort(isReverse ? (a, b) => (a.key > b.key ? -1 : 1) : (a, b) => (a.key < b.key ? -1 : 1))
}

/**
 * How many of the next `wanted` keys lie in a share of the partitions, at most. Keys are spread by their hash, so this is the mean
 * and three standard deviations. If there are more, a listing needs another round.
 */
export function keysInShare(wanted: number, share: number): number {
  const mean = wanted * share
  return Math.min(wanted, Math.ceil(mean + 3 * Math.sqrt(mean * (1 - share))) + 3)
}

/** As `keysInShare`, for their size. */
export function bytesInShare(bytes: number, share: number): number {
  return Math.ceil(bytes * Math.min(1, share + 1 / 4))
}

/** @param partitions in ascending order */
export function hasPartition(partitions: readonly number[], partition: number): boolean {
  let low = 0
  for (let high = partitions.length - 1; low < high; ) {
    const middle = (low + high) >>> 1
    if (partitions[middle]! < partition) low = middle + 1
    else high = middle
  }
  return partitions[low] === partition
}
