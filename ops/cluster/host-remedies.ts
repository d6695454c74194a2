// What to do about a host that is down, for the doctor and the console. It runs in a browser, too.
import type { ClusterShown, HostShown } from './cluster.ts'

type Hosts = Pick<ClusterShown, 'hosts' | 'hosts_needed'>

/** Whether the cluster would accept the removal of this host, even if the other hosts that are down were removed first. */
export function mayRemove({ hosts, hosts_needed: needed = Number.POSITIVE_INFINITY }: Hosts, host: HostShown): boolean {
  if (host.state !== 'down') return false
  const staying = hosts.filter(({ dc, state }) => dc === host.dc && state === 'up')
  return host.partitions === 0 || staying.length >= needed
}
