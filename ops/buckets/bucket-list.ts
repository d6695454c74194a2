import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { bucketsWithProperties, chosenProperties, entryOf } from '../../actors/ring/bucket-table.ts'
import { type Access, knowsBucket, knowsKeys } from '../../model/access/access.ts'
import { type BucketProperties, propertyNames } from '../../model/bucket-properties.ts'
import { isPointerBucket } from '../../model/key.ts'
import type { BusiestOfHosts, BusyBucket } from '../busiest/busiest.ts'
import type { BucketSizes } from './bucket-sizes.ts'
import { type BucketShown, bucketShown } from './buckets.ts'

export interface ListedBucket {
  readonly bucket: string
  readonly properties: BucketShown
  /** Names of the properties that were set. The others are the cluster's defaults. */
  readonly own: readonly string[]
  /** Only with figures, and if the caller is an operator or may read the whole bucket. */
  readonly size?: { readonly keys: number; readonly bytes: number }
  /** As `size`, and only for the busiest buckets. */
  readonly requests?: { readonly minute: number; readonly per_minute: BusyBucket['requests_per_minute'] }
}

export interface BucketList {
  /** Sorted by name. */
  readonly buckets: readonly ListedBucket[]
  readonly defaults: BucketProperties
  /** Only with figures: the share of partitions that were counted. */
  readonly coverage?: number
}

/** The buckets that a caller may see: those with properties, those of its grants and, with figures, all that have keys. */
export function bucketListOf(
  described: RingKeeperReply,
  access: Access,
  [counted, busiest]: readonly [BucketSizes?, BusiestOfHosts?]
): BucketList {
  const { table, defaults } = described
  const sizes = new Map(counted?.sizes.map(({ bucket, ...size }) => [bucket, size]))
  const granted = access.reads.filter(each => each !== '').map(each => each.slice(0, each.indexOf('\0')))
  const names = [...new Set([...bucketsWithProperties(table), ...granted, ...sizes.keys()])]
  const listed = (bucket: string): ListedBucket => {
    const own = propertyNames.filter(name => name in (entryOf(table, bucket)?.properties ?? {}))
    const about = { bucket, properties: bucketShown(described, bucket), own }
    // The figures include keys outside the prefix of a grant.
    if (counted === undefined || !knowsKeys(access, `${bucket}\0`)) return about
    const busy = busiest?.buckets.find(each => each.bucket === bucket)
    return {
      ...about,
      size: sizes.get(bucket) ?? { keys: 0, bytes: 0 },
      ...(busy && { requests: { minute: busy.minute.requests, per_minute: busy.requests_per_minute } })
    }
  }
  const known = names.filter(bucket => !isPointerBucket(bucket) && knowsBucket(access, bucket)).sort()
  return {
    buckets: known.map(listed),
    defaults: chosenProperties(undefined, defaults),
    ...(counted && { coverage: counted.coverage })
  }
}
