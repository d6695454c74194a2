import { holdsWrites } from '../../actors/ring/participants.ts'
import { isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import { quorumOf } from '../../model/quorum.ts'

/** Parts of a ring that determine the quorum of a partition. */
type Owned = Pick<RingView, 'hosts' | 'owners'> & Partial<Pick<RingView, 'replicas' | 'foundingHosts'>>

export interface PartitionQuorum {
  readonly partition: number
  readonly reachable: number
  /** Number of owners; while a cluster is being founded, the number that there will be. */
  readonly owners: number
  readonly needed: number
}

const noHost = { state: 'down' } as const

/** The number of reachable owners of a partition, and how many of them a request needs. */
export function quorumIn({ hosts, owners, replicas = 0, foundingHosts = 0 }: Owned, partition: number): PartitionQuorum {
  const list = owners[partition] ?? []
  const reachable = list.filter(index => isReachable(hosts[index] ?? noHost)).length
  const count = Math.max(list.length, Math.min(replicas, foundingHosts), 1)
  return { partition, reachable, owners: count, needed: quorumOf(count) }
}

export function hasQuorum({ reachable, needed }: PartitionQuorum): boolean {
  return reachable >= needed
}

/** Partitions whose reachable owners are fewer than a quorum. */
export function partitionsBelowQuorum(ring: Owned): readonly PartitionQuorum[] {
  return ring.owners.map((_, partition) => quorumIn(ring, partition)).filter(each => !hasQuorum(each))
}

/** Number of partitions that have a quorum, but would lose it with one more host down. */
export function partitionsAtRisk(ring: Owned): number {
  let count = 0
  for (const partition of ring.owners.keys()) {
    const { reachable, needed } = quorumIn(ring, partition)
    if (reachable === needed) count++
  }
  return count
}

/** Progress of founding the cluster; undefined if it is complete, or no number of hosts was set. */
export function foundingOf({ hosts, foundingHosts }: RingView): { joined: number; of: number } | undefined {
  return foundingHosts === undefined ? undefined : { joined: hosts.filter(holdsWrites).length, of: foundingHosts }
}
