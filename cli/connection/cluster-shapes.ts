import { errorOf, StoreError } from '../../api/requests/errors.ts'
import { quorumOf } from '../../model/quorum.ts'
import { wireRange } from '../../model/wire-version.ts'
import type { ClusterShown, HostShown, RingShown } from '../../ops/cluster/cluster.ts'
import type { AdminName, AdminReply, AdminRequest } from '../../ops/operations.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { painted, type TextSink } from '../terminal.ts'
import type { Cluster } from './cluster.ts'

/**
 * Sends an admin request. The types of request and reply come from the table of operations.
 * @param member one that the reply must have: a host of another version may answer differently
 */
export async function askAdmin<Name extends AdminName>(
  cluster: Cluster,
  name: Name,
  request: AdminRequest<Name>,
  timeoutMs: number,
  member: keyof AdminReply<Name> & string
): Promise<AdminReply<Name>> {
  try {
    return shaped(await cluster.admin(name, request, timeoutMs), member, name)
  } catch (error) {
    const isNotFound = error instanceof StoreError && error.code === 'not_found' && name !== 'cluster'
    if (!isNotFound || !(await hasEarlierHosts(cluster, timeoutMs))) throw error
    // A host answers a request that it does not know as it does for a missing thing.
    const advice = 'some hosts run an earlier release, which may not support this command: upgrade all hosts first'
    throw errorOf({ ...error.fault, detail: `${error.fault.detail}; ${advice}` })
  }
}

async function hasEarlierHosts(cluster: Cluster, timeoutMs: number): Promise<boolean> {
  const about = await describeCluster(cluster, timeoutMs).catch(() => undefined)
  return about !== undefined && (about.wire ?? 0) < wireRange.most
}

export function describeCluster(cluster: Cluster, timeoutMs: number): Promise<ClusterShown> {
  return askAdmin(cluster, 'cluster', {}, timeoutMs, 'hosts')
}

/**
 * The cluster as a host of this release describes it. Those of 0.6.0 and earlier give a spare the same reason as a host that joins,
 * so this asks whether anything moves.
 */
export async function describeHealth(cluster: Cluster, timeoutMs: number): Promise<ClusterShown> {
  const about = await describeCluster(cluster, timeoutMs)
  const reasons = (about as Partial<ClusterShown>).health?.reasons ?? []
  const unclear = reasons.filter(reason => reason.code === 'host_moving' && reason.phase === undefined)
  const joining = about.hosts.filter(({ name, state }) => state === 'joining' && unclear.some(({ host }) => host === name))
  if (joining.length === 0 || (about.plan?.state ?? 'staged') !== 'staged') return about
  const [{ owners }, moved] = await Promise.all([
    describeRing(cluster, timeoutMs),
    askAdmin(cluster, 'moves', {}, timeoutMs, 'moves').catch(() => undefined)
  ])
  if (moved?.moves.length !== 0) return about
  // The moves are those of the datacenter that answers.
  const here = about.hosts.find(({ name }) => name === owners[0]?.[0])?.dc
  const spares = joining.filter(({ dc }) => dc === here)
  const rest = reasons.filter(reason => !unclear.includes(reason) || !spares.some(({ name }) => name === reason.host))
  const hosts = about.hosts.map(host => (spares.includes(host) ? { ...host, waiting: true as const } : host))
  return { ...about, hosts, health: { healthy: rest.length === 0, reasons: rest } }
}

export function describeRing(cluster: Cluster, timeoutMs: number): Promise<RingShown> {
  return askAdmin(cluster, 'ring', {}, timeoutMs, 'owners')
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
