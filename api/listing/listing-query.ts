import { hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import { type Key, keyBefore, keyOf } from '../../model/key.ts'
import { type KeyRange, rangeOfPrefix } from '../../model/key-range.ts'
import { limits } from '../../model/limits.ts'
import { wireOfAll, wireOfGroupsAndRanges } from '../../model/wire-version.ts'
import { badRequest } from '../requests/errors.ts'

export const keysPerPageDefault = 100
export const listingLevels = Object.freeze(['one', 'quorum'] as const)

/** One page of a listing, as every door asks for it. */
export interface ListingQuery {
  readonly bucket: string
  readonly prefix: Uint8Array
  /** The lowest key (inclusive) and the upper bound (exclusive), in either direction. */
  readonly from?: Uint8Array | undefined
  readonly to?: Uint8Array | undefined
  readonly reverse?: boolean | undefined
  /** Cursor of the previous page; '' for the first page. */
  readonly cursor: string
  /** 1..limits.listPageMax */
  readonly limit: number
  /** The page ends when its keys and records reach this size. For `values`, their decompressed size counts. */
  readonly bytesMax: number
  /** `values`: each key comes with a record. `records`: only if a get would return the same one. */
  readonly content: 'keys' | 'values' | 'records'
  /**
   * - `one`: the keys of one owner of each partition
   * - `quorum`: the keys for which a strong read finds a value; always strict
   * - `union`: the keys that any owner has, of which a majority has to answer; in a consistent bucket only those are asked
   */
  readonly level: (typeof listingLevels)[number] | 'union'
  /** Fail instead of omitting a partition that does not answer. `always`: the user has no option for it. */
  readonly strict: boolean | 'always'
  /** The page ends after this many rounds, even if it has no key yet. */
  readonly roundsMax?: number | undefined
  /** How long the caller waits for the page, in milliseconds. */
  readonly timeoutMs?: number | undefined
}

/** The keys that all pages together cover. */
export function rangeOf({ bucket, prefix, from, to, reverse = false }: ListingQuery): KeyRange {
  const all = rangeOfPrefix(keyOf(bucket, prefix))
  const after: Key = from === undefined ? all.after : keyBefore(keyOf(bucket, from))
  const end: Key = to === undefined ? all.end : keyOf(bucket, to)
  return { after: after > all.after ? after : all.after, end: end < all.end ? end : all.end, isReverse: reverse }
}

/** An earlier release would refuse `reverse`, or ignore it. @throws {StoreError} bad_request */
export function checkDirection(reverse: boolean | undefined, view: RingView): void {
  if (reverse === true && wireOfAll(hostsOfAll(view)) < wireOfGroupsAndRanges)
    throw badRequest('some hosts run a release that cannot list in reverse: upgrade all hosts first')
}

/** @throws {StoreError} bad_request */
export function checkedLimit(limit: number): number {
  if (Number.isInteger(limit) && limit >= 1 && limit <= limits.listPageMax) return limit
  throw badRequest(`limit is ${limit}: expected a whole number from 1 to ${limits.listPageMax}`)
}
