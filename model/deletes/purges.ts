import type { CausalContext } from '../causal-context.ts'
import { limits } from '../limits.ts'
import { emptyVector, join, raised, type VersionVector } from '../versions/version-vector.ts'

/**
 * What the purged tombstones of a partition had covered, by bucket. A floor also covers events that the cluster never held, such
 * as those of a backup. A version that these vectors do not cover was not deleted, whatever the floor says.
 * @see docs/decisions/0044-restores-need-evidence.md
 */
export type Purges = readonly (readonly [bucket: string, covered: VersionVector])[]

/** Its vector applies to all buckets. */
const anyBucket = ''

/** @param purges undefined if the floor comes from an earlier release, which may have purged anything under it */
export function purgesUnder(floor: VersionVector, purges: Purges | undefined): Purges {
  return purges ?? (floor.length === 0 ? [] : [[anyBucket, floor]])
}

/** The purge of one record with this context. */
export function purgeOf(bucket: string, { vector, cloud }: CausalContext): Purges[number] {
  let covered = vector
  for (let at = 0; at < cloud.length; at += 2) covered = raised(covered, cloud[at]!, cloud[at + 1]!)
  return [bucket, covered]
}

/** Covers every version of the bucket whose tombstone was purged. */
export function purgedIn(purges: Purges, bucket: string): VersionVector {
  return purges.reduce((all, [name, covered]) => (name === bucket || name === anyBucket ? join(all, covered) : all), emptyVector)
}

/** Covers all that either covers. Buckets beyond `limits.purgeEntriesMax` share one vector. */
export function joinPurges(a: Purges, b: Purges): Purges {
  const vectors = new Map(a)
  const add = (bucket: string, covered: VersionVector) => vectors.set(bucket, join(vectors.get(bucket) ?? emptyVector, covered))
  for (const [bucket, covered] of b) add(bucket, covered)
  let entries = 0
  for (const [bucket, covered] of vectors) {
    if (bucket === anyBucket) continue
    entries += covered.length / 2
    if (entries <= limits.purgeEntriesMax) continue
    vectors.delete(bucket)
    add(anyBucket, covered)
  }
  return [...vectors]
}
