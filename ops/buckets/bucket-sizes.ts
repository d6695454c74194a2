import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { filledOwnersOf, propertiesOf, replicaCountsIn } from '../../actors/ring/bucket-table.ts'
import { isReachable, ownersOf, type RingView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import type { VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { refTo } from '../../bus/bus.ts'
import { performance } from '../../bus/real-time.ts'
import { isReservedBucket, type Key } from '../../model/key.ts'
import { wireOfTypes, wireSpoken } from '../../model/wire-version.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'

/** The size of a bucket. Each key counts once, however many replicas it has. */
export interface BucketSize {
  readonly bucket: string
  readonly keys: number
  /** Size of the keys and uncompressed values, with their versions. */
  readonly bytes: number
}

export interface BucketSizes {
  /** Sorted by bucket name. */
  readonly sizes: readonly BucketSize[]
  /** Share of the partitions that were counted in time, 0..1. */
  readonly coverage: number
}

/** Includes the wait for the replica's budget. */
const replicaTimeoutMs = 2_000
const partitionsAtOnce = 16

/**
 * Counts the keys of all buckets at one replica of each partition. Most counts are stored. Hosts of earlier releases read every
 * record instead, which takes a few seconds per million.
 * @param timeMs time limit; partitions that are not counted within it are left out
 */
export async function sizesOfBuckets(
  core: StoreCore,
  { view, table, defaults }: RingKeeperReply,
  timeMs: number
): Promise<BucketSizes> {
  // Hosts of earlier releases cannot count.
  if ((wireSpoken(view.hosts.map(({ version }) => version)) ?? 0) < wireOfTypes) return { sizes: [], coverage: 0 }
  const untilMs = performance.now() + timeMs
  const sums = new Map<string, BucketSize>()
  // An owner further down the list lacks the keys of buckets with a lower n.
  const lowestN = Math.min(...replicaCountsIn(table, view.replicas))
  let counted = 0
  let partition = 0
  const work = async (): Promise<void> => {
    while (partition < view.partitions) {
      const { sizes, place } = (await sizesIn(core, view, partition++, untilMs)) ?? {}
      if (sizes === undefined || place === undefined) continue
      if (place < lowestN) counted++
      for (const { bucket, keys, bytes } of sizes) {
        if (isReservedBucket(bucket) || place >= filledOwnersOf(propertiesOf(table, bucket, defaults))) continue
        const sum = sums.get(bucket)
        sums.set(bucket, { bucket, keys: keys + (sum?.keys ?? 0), bytes: bytes + (sum?.bytes ?? 0) })
      }
    }
  }
  await Promise.all(Array.from({ length: partitionsAtOnce }, work))
  const sizes = [...sums.values()].sort((a, b) => (a.bucket < b.bucket ? -1 : 1))
  return { sizes, coverage: counted / view.partitions }
}

/** @returns the sizes, and the counting owner's place in the list; undefined if none has counted the whole partition in time */
async function sizesIn(
  core: StoreCore,
  view: RingView,
  partition: number,
  untilMs: number
): Promise<{ sizes: BucketSize[]; place: number } | undefined> {
  for (const [place, host] of ownersOf(view, partition, view.replicas).entries()) {
    if (!isReachable(host)) continue
    const sizes: BucketSize[] = []
    try {
      for (let after: Key | undefined; performance.now() < untilMs; ) {
        const message = { kind: 'count', after } as const
        const reply: VnodeReply = await core.ask<VnodeReply>(refTo(vnodeAddressOf(host, partition)), message, replicaTimeoutMs)
        if (reply.kind !== 'counted') break
        sizes.push(...reply.buckets)
        if (reply.next === undefined) return { sizes, place }
        after = reply.next
      }
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
    }
  }
  return undefined
}
