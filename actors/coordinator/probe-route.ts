import type { BucketProperties } from '../ring/bucket-table.ts'
import type { ReplicaSet } from '../ring/ring-index.ts'

/**
 * A probe asks only the owners of its key. A fallback would keep a hint for each missing owner, and so hide that the owners have
 * no quorum. Hosts of an earlier release merge siblings, so the bucket of probes uses last-write-wins.
 */
export function probeRouteOf<R extends { readonly set: ReplicaSet; readonly properties: BucketProperties }>(route: R): R {
  const { replicas, present, groups, selfSlot } = route.set
  return {
    ...route,
    set: { replicas, present, groups, selfSlot, mayFallBack: false, fallbacks: [] },
    properties: { ...route.properties, resolver: 'last-write-wins', ttl: 0, durability: 'flushed', rate: 0, compression: 'none' }
  }
}
