import { bucketOf, type Key } from '../../../model/key.ts'
import type { Summary } from '../../../model/repair/summary.ts'
import type { RecordReader, StorePage } from '../../../storage/record-store.ts'
import { allBuckets, type BucketChoice, isChosen } from '../../ring/key-classes.ts'

/** The buckets that have such records, and are worth a scan: all if there is no summary; undefined if there are none. */
export function bucketsWith(count: 'expiring' | 'tombstones', summary: Summary | undefined): BucketChoice | undefined {
  if (summary === undefined) return allBuckets
  const names = [...summary.buckets].flatMap(([name, bucket]) => (bucket[count] > 0 ? name : [])).sort()
  return names.length === 0 ? undefined : { names, isListed: true }
}

/** How many records a scan of these buckets reads; 0 if there is no summary. */
export function recordsIn(choice: BucketChoice | undefined, summary: Summary | undefined): number {
  if (choice === undefined || summary === undefined) return 0
  const named = choice.names.reduce((sum, name) => sum + (summary.buckets.get(name)?.records ?? 0), 0)
  return choice.isListed ? named : summary.total('records') - named
}

/** The first key of the chosen buckets after `after`, damaged or not. Reads one record of each listed bucket at most. */
export function firstChosen(store: RecordReader, partition: number, after: Key, choice: BucketChoice): Key | undefined {
  for (let from = after; ; ) {
    const { pairs, corrupt } = store.scan(partition, from, 1)
    const key = corrupt[0] ?? pairs[0]?.key
    if (key === undefined || isChosen(choice, bucketOf(key))) return key
    const bucket = bucketOf(key)
    const next = choice.isListed ? choice.names.find(name => name > bucket) : `${bucket}\x01`
    if (next === undefined) return undefined
    from = next as Key
  }
}

/** As `RecordStore.scan`, for the chosen buckets only. */
export function scanChosen(
  store: RecordReader,
  partition: number,
  after: Key,
  pairsMax: number,
  choice: BucketChoice,
  bytesMax?: number
): StorePage {
  const first = firstChosen(store, partition, after, choice)
  if (first === undefined) return { pairs: [], corrupt: [], next: undefined }
  const start = bucketOf(first) as Key
  const { pairs, corrupt, next } = store.scan(partition, start > after ? start : after, pairsMax, undefined, bytesMax)
  const isWanted = (key: Key): boolean => isChosen(choice, bucketOf(key))
  return { pairs: pairs.filter(({ key }) => isWanted(key)), corrupt: corrupt.filter(isWanted), next }
}
