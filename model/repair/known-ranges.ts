import { hexWord } from '../hex-word.ts'
import type { Key } from '../key.ts'
import { digestOf } from '../versions/siblings-codec.ts'
import { MerkleTree } from './merkle-tree.ts'

/**
 * Records that the reader of a page has already. A range begins after the one before it, and the first one where the page begins.
 * `root` is the Merkle root of its records.
 */
export type KnownRange = readonly [last: Key, root: string]

/** 16 hex digits. */
export function rootOf(tree: MerkleTree): string {
  return hexWord(tree.high(0)) + hexWord(tree.low(0))
}

/** @returns the index of the key's range; -1 if it lies behind all */
export function rangeOf(known: readonly KnownRange[], key: Key): number {
  return known.findIndex(([last]) => key <= last)
}

/** Whether a page that ends at `next` holds all of the range. */
export function isCovered([last]: KnownRange, next: Key | undefined): boolean {
  return next === undefined || last <= next
}

/**
 * Leaves out the ranges in which a page has exactly the known records.
 * @param all the records up to `next`, in key order
 * @returns the other records, and the indexes of those ranges
 */
export function withoutKnown<Pair extends { readonly key: Key; readonly siblings: Uint8Array }>(
  all: readonly Pair[],
  next: Key | undefined,
  known: readonly KnownRange[]
): { readonly pairs: readonly Pair[]; readonly same: readonly number[] } {
  const pairs: Pair[] = []
  const same: number[] = []
  let at = 0
  for (const [index, [last, root]] of known.filter(range => isCovered(range, next)).entries()) {
    const [start, tree] = [at, new MerkleTree(1)]
    for (; at < all.length && all[at]!.key <= last; at++) tree.add(all[at]!.key, digestOf(all[at]!.siblings))
    if (rootOf(tree) === root) same.push(index)
    else pairs.push(...all.slice(start, at))
  }
  return { pairs: [...pairs, ...all.slice(at)], same }
}
