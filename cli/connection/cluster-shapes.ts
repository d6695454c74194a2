import type { ActorDescription } from '../../runtime/actor.ts'
import { shaped } from '../../ops/reply-shape.ts'
import type { ChangeShown, DatacenterRemoved } from '../../ops/admin.ts'
import type { ClusterShown, HostShown, RingShown } from '../../ops/cluster/cluster.ts'
import type { Explanation } from '../../ops/keys/explain.ts'
import type { PlanBrief, PlanShown } from '../../ops/plans/plan.ts'
import type { ProfileShown } from '../../ops/profile/profile.ts'
import type { OwedKeysPage, ReplicationShown } from '../../ops/cluster/replication.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { Cluster } from './cluster.ts'
import { painted, type TextSink } from '../terminal.ts'

export type {
  ActorDescription,
  ChangeShown,
  DatacenterRemoved,
  ClusterShown,
  Explanation,
  HostShown,
  PlanBrief,
  PlanShown,
  ProfileShown,
  RingShown,
  WorkShown
}

export async function describeCluster(cluster: Cluster, timeoutMs: number): Promise<ClusterShown> {
  return shaped(await cluster.admin('cluster', {}, timeoutMs), 'hosts', 'cluster')
}

export async function describeRing(cluster: Cluster, timeoutMs: number): Promise<RingShown> {
  return shaped(await cluster.admin('ring', {}, timeoutMs), 'owners', 'ring')
}

export async function describeActors(
  cluster: Cluster,
  host: string | undefined,
  timeoutMs: number
): Promise<{ host: string; tree: ActorDescription }> {
  return shaped(await cluster.admin('actors', host === undefined ? {} : { host }, timeoutMs), 'tree', 'actors')
}

export async function describeWork(cluster: Cluster, timeoutMs: number): Promise<WorkShown> {
  return shaped(await cluster.admin('work', {}, timeoutMs), 'hosts', 'work')
}

export async function describeReplication(cluster: Cluster, timeoutMs: number): Promise<ReplicationShown> {
  return shaped(await cluster.admin('replication', {}, timeoutMs), 'pairs', 'replication')
}

export async function listOwed(
  cluster: Cluster,
  query: { readonly to: string; readonly cursor: string; readonly limit: number },
  timeoutMs: number
): Promise<OwedKeysPage> {
  return shaped(
    await cluster.admin('replication-keys', { ...query, limit: `${query.limit}` }, timeoutMs),
    'keys',
    'replication-keys'
  )
}

/** @returns the state of the work when the repair begins */
export async function beginRepair(cluster: Cluster, timeoutMs: number): Promise<WorkShown> {
  return shaped(await cluster.admin('repair', {}, timeoutMs), 'hosts', 'repair')
}

/** A host's state, coloured by severity. */
export function paintedState(sink: TextSink, text: string, state: string): string {
  if (state === 'up') return painted(sink, 'green', text)
  return painted(sink, state === 'down' || state === 'removed' ? 'red' : 'yellow', text)
}

/** The lowest number of reachable owners of any partition, and how many partitions have fewer than a quorum. */
export interface Margin {
  readonly fewest: number
  readonly belowQuorum: number
}

/** @param isFounding whether founding hosts are still missing; if so, a quorum counts them too */
export function marginOf({ owners, replicas }: RingShown, hosts: readonly HostShown[], isFounding = false): Margin {
  // The ring and the list of hosts are read at the same time. A host that has just joined may own partitions but still be listed
  // as joining.
  const reachable = new Set(hosts.filter(host => ['up', 'leaving', 'joining'].includes(host.state)).map(host => host.name))
  let fewest = replicas
  let belowQuorum = 0
  for (const preference of owners) {
    const there = preference.filter(name => reachable.has(name)).length
    fewest = Math.min(fewest, there)
    if (there < quorumOf(isFounding ? replicas : preference.length)) belowQuorum += 1
  }
  return { fewest, belowQuorum }
}
