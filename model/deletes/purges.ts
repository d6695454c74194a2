import { type CausalContext, emptyContext } from '../causal-context.ts'
import { limits } from '../limits.ts'
import { newest, type Siblings } from '../versions/siblings.ts'
import { counterOf, emptyVector, join, raised, uidOf, type VersionVector } from '../versions/version-vector.ts'

/**
 * What the purged tombstones of a partition had covered, by bucket. A floor also covers events that the cluster never held, such
 * as those of a backup. A version that these vectors do not cover was not deleted, whatever the floor says. `stampMs` is the
 * latest stamp of those tombstones; earlier releases drop it.
 * @see docs/decisions/0044-restores-need-evidence.md
 */
export type Purges = readonly (readonly [bucket: string, covered: VersionVector, stampMs?: number])[]

/** Its vector applies to all buckets. */
const anyBucket = ''

/** @param purges undefined if the floor comes from an earlier release, which may have purged anything under it */
export function purgesUnder(floor: VersionVector, purges: Purges | undefined): Purges {
  return purges ?? (floor.length === 0 ? [] : [[anyBucket, floor]])
}

/** The purge of one record. */
export function purgeOf(bucket: string, record: Siblings): Purges[number] {
  const { vector, cloud } = record.context
  let covered = vector
  for (let at = 0; at < cloud.length; at += 2) covered = raised(covered, cloud[at]!, cloud[at + 1]!)
  return [bucket, covered, newest(record)?.modifiedMs ?? 0]
}

/** Covers every version of the bucket whose tombstone was purged. */
export function purgedIn(purges: Purges, bucket: string): VersionVector {
  return purges.reduce((all, [name, covered]) => (name === bucket || name === anyBucket ? join(all, covered) : all), emptyVector)
}

/**
 * What a last-write-wins version with this stamp has to replace by its context, since it might lose to it by its stamp. Another
 * owner, an old disk or a late message may still have a tombstone that was purged here.
 * @param floor of the version's key. Only this proves that all those events are obsolete, unless the replica holds them
 * @see docs/decisions/0009-tombstones-by-floors.md#a-write-after-a-purge
 */
export function purgedRivalsOf(purges: Purges, bucket: string, floor: VersionVector, modifiedMs: number): CausalContext {
  const rivals = purges.filter(([, , stampMs = 0]) => stampMs >= modifiedMs)
  const purged = purgedIn(rivals, bucket)
  const vector: number[] = []
  for (let at = 0; at < purged.length; at += 2) {
    const vnode = purged[at]!
    const counter = Math.min(purged[at + 1]!, counterOf(floor, vnode))
    // Eras, rounds and stamps have the uid 0, and are no events.
    if (counter > 0 && uidOf(vnode) !== 0) vector.push(vnode, counter)
  }
  return { ...emptyContext, vector }
}

/** The latest stamp of all purged tombstones. */
export function latestStampIn(purges: Purges): number {
  return purges.reduce((latest, [, , stampMs = 0]) => Math.max(latest, stampMs), 0)
}

/** Covers all that either covers. Buckets beyond `limits.purgeEntriesMax` share one entry. */
export function joinPurges(a: Purges, b: Purges): Purges {
  const byBucket = new Map(a.map(purge => [purge[0], purge]))
  const add = (bucket: string, [, covered, stampMs = 0]: Purges[number]): void => {
    const [, earlier = emptyVector, earlierMs = 0] = byBucket.get(bucket) ?? []
    byBucket.set(bucket, [bucket, join(earlier, covered), Math.max(earlierMs, stampMs)])
  }
  for (const purge of b) add(purge[0], purge)
  let entries = 0
  for (const [bucket, purge] of byBucket) {
    if (bucket === anyBucket) continue
    entries += purge[1].length / 2
    if (entries <= limits.purgeEntriesMax) continue
    byBucket.delete(bucket)
    add(anyBucket, purge)
  }
  return [...byBucket.values()]
}
