// What to do about a host that is down or degraded, for the doctor and the console. It runs in a browser, too.
import type { ClusterShown, HostShown } from './cluster.ts'

type Hosts = Pick<ClusterShown, 'hosts' | 'hosts_needed'>

export const slowNetworkRemedy = 'check its link for errors and other traffic, and whether it runs far from the other hosts'

export const degradedRemedy =
  'look for other programs that use its disk, and for errors in the log of its system. If the disk does not recover, replace the host'

/** Whether enough hosts remain without this one, even if the other hosts that are down were removed first. */
export function mayRemove({ hosts, hosts_needed: needed = Number.POSITIVE_INFINITY }: Hosts, host: HostShown): boolean {
  if (host.state !== 'down') return false
  const staying = hosts.filter(({ dc, state }) => dc === host.dc && state === 'up')
  return !hosts.some(each => isPlaceOf(host, each)) || staying.length >= needed
}

/** Whether the host owns partitions while another owner is down too, so that a write may be on these two alone. */
function mayLoseWrites({ hosts }: Hosts, host: HostShown): boolean {
  const down = hosts.filter(({ dc, state, partitions }) => dc === host.dc && state === 'down' && partitions > 0)
  return down.length > 1 && down.some(each => isPlaceOf(host, each))
}

/** Whether `owner` has partitions, and is the host itself or its former identity. */
function isPlaceOf(host: HostShown, owner: HostShown): boolean {
  return owner.partitions !== 0 && (owner.name === host.name || owner.successor === host.name)
}

/** What the operator has to accept to remove this host; undefined if the removal needs no confirmation. */
export function costOfRemoval(cluster: Hosts, host: HostShown): string | undefined {
  if (mayLoseWrites(cluster, host)) return 'loses the writes that only hosts that are down have, and may free locks that are held'
  return mayRemove(cluster, host) ? undefined : 'leaves fewer hosts than a bucket has replicas'
}
