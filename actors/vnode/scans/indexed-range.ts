import { hasPartition } from '../../../model/key-range.ts'
import type { SortedKeys } from '../../../model/sorted-keys.ts'
import { CorruptRecord, type RecordReader } from '../../../storage/record-store.ts'
import { type PlacedKey, type PlacedPair, type RangePage, type RangeTerms, sliceBytesMax } from './range-scan.ts'

/** The first keys of a range, according to an index. */
export interface FirstKeys {
  readonly keys: readonly PlacedKey[]
  readonly isAll: boolean
}

/** Most keys of a short listing. A longer one costs less as a scan, and is background work. */
export const shortKeysMax = 256
/** Most keys that are looked at, including those of partitions that were not asked for. */
const visitsMax = 2_048

/**
 * @param skipsSome whether the page leaves out keys without a value, so that it may need more keys than it holds
 * @returns undefined if the listing is not short
 */
export function firstKeys(index: Pick<SortedKeys, 'walk'>, terms: RangeTerms, skipsSome: boolean): FirstKeys | undefined {
  const { partitions, range, pairsMax } = terms
  const keysMax = skipsSome ? shortKeysMax : Math.min(pairsMax, shortKeysMax)
  const keys: PlacedKey[] = []
  let visits = 0
  const isAll = index.walk(range, (partition, key) => {
    if (keys.length === keysMax || ++visits > visitsMax) return false
    if (hasPartition(partitions, partition)) keys.push({ partition, key })
    return true
  })
  return isAll || keys.length >= pairsMax ? { keys, isAll } : undefined
}

/**
 * Reads the records of the keys, within one slice.
 * @param keep as for `RangeScan`
 * @returns undefined if the store lacks one of the keys. The key itself may be damaged, which only a scan can find
 */
export function readKeys(
  store: Pick<RecordReader, 'read'>,
  { keys, isAll }: FirstKeys,
  { pairsMax, bytesMax }: RangeTerms,
  keep: (record: Uint8Array) => Uint8Array | undefined = record => record
): RangePage | undefined {
  const pairs: PlacedPair[] = []
  const corrupt: PlacedKey[] = []
  let at = 0
  for (let kept = 0, read = 0; at < keys.length && pairs.length < pairsMax && kept < bytesMax && read < sliceBytesMax; at++) {
    const { partition, key } = keys[at]!
    try {
      // Like a scan, it adds nothing to the cache.
      const record = store.read(partition, key, true)
      if (record === undefined) return undefined
      read += record.length
      const siblings = keep(record)
      if (siblings === undefined) continue
      pairs.push({ partition, key, siblings })
      kept += key.length + siblings.length
    } catch (error) {
      if (!(error instanceof CorruptRecord)) throw error
      corrupt.push({ partition, key })
    }
  }
  return { pairs, corrupt, next: isAll && at === keys.length ? undefined : keys[at - 1]!.key }
}
