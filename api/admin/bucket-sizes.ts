import { isReachable, type RingView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import type { VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { refTo } from '../../bus/bus.ts'
import { fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { wireOfTypes, wireSpoken } from '../../model/wire-version.ts'
import { errorOf, StoreError } from '../client/errors.ts'
import type { StoreCore } from '../client/store-core.ts'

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

const replicaTimeoutMs = 1_000
const partitionsAtOnce = 16

/**
 * Counts the keys of all buckets at one replica of each partition. Reads every record, so it takes a few seconds per million
 * records.
 * @param timeMs time limit; partitions that are not counted within it are left out
 */
export async function sizesOfBuckets(core: StoreCore, timeMs: number): Promise<BucketSizes> {
  const { view } = core
  if (view === undefined) throw errorOf(fault('unavailable', 'the ring is not known yet: try again in a moment'))
  // Hosts of earlier releases cannot count.
  if ((wireSpoken(view.hosts.map(({ version }) => version)) ?? 0) < wireOfTypes) return { sizes: [], coverage: 0 }
  const untilMs = performance.now() + timeMs
  const sums = new Map<string, BucketSize>()
  let counted = 0
  let partition = 0
  const work = async (): Promise<void> => {
    while (partition < view.partitions) {
      const sizes = await sizesIn(core, view, partition++, untilMs)
      if (sizes === undefined) continue
      counted++
      for (const { bucket, keys, bytes } of sizes) {
        const sum = sums.get(bucket)
        sums.set(bucket, { bucket, keys: keys + (sum?.keys ?? 0), bytes: bytes + (sum?.bytes ?? 0) })
      }
    }
  }
  await Promise.all(Array.from({ length: partitionsAtOnce }, work))
  const sizes = [...sums.values()].sort((a, b) => (a.bucket < b.bucket ? -1 : 1))
  return { sizes, coverage: counted / view.partitions }
}

/** @returns undefined if no owner has counted the whole partition in time */
async function sizesIn(core: StoreCore, view: RingView, partition: number, untilMs: number): Promise<BucketSize[] | undefined> {
  for (const index of view.owners[partition] ?? []) {
    const host = view.hosts[index]!
    if (!isReachable(host)) continue
    const sizes: BucketSize[] = []
    try {
      for (let after: Key | undefined; performance.now() < untilMs; ) {
        const message = { kind: 'count', after } as const
        const reply: VnodeReply = await core.ask<VnodeReply>(refTo(vnodeAddressOf(host, partition)), message, replicaTimeoutMs)
        if (reply.kind !== 'counted') break
        sizes.push(...reply.buckets)
        if (reply.next === undefined) return sizes
        after = reply.next
      }
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
    }
  }
  return undefined
}
