// Whether a host that is down can be removed, for the doctor and the console. It runs in a browser, too.
import type { Outlook } from '../plans/plan.ts'

/** The members of `HostShown` that remedies depend on. */
export interface HostOutline {
  readonly name: string
  readonly state: string
  readonly dc: string
  readonly zone: string
  readonly partitions: number
  readonly successor?: string
  readonly waiting?: true
  readonly route?: string
}

/** The members of `ClusterShown` that remedies depend on. */
export interface ClusterOutline extends Outlook {
  readonly hosts: readonly HostOutline[]
  readonly hosts_needed?: number
  readonly removed?: readonly string[]
  readonly health?: {
    readonly reasons: readonly { readonly code: string; readonly host: string | null; readonly stopped?: true }[]
  }
}

type Hosts = Pick<ClusterOutline, 'hosts' | 'hosts_needed'>

/** Whether enough hosts remain without this one, even if the other hosts that are down were removed first. */
export function mayRemove({ hosts, hosts_needed: needed = Number.POSITIVE_INFINITY }: Hosts, host: HostOutline): boolean {
  if (host.state !== 'down') return false
  const staying = hosts.filter(({ dc, state }) => dc === host.dc && state === 'up')
  return !hosts.some(each => isPlaceOf(host, each)) || staying.length >= needed
}

/** Whether the host owns partitions while another owner is down too, so that a write may be on these two alone. */
function mayLoseWrites({ hosts }: Hosts, host: HostOutline): boolean {
  const down = hosts.filter(({ dc, state, partitions }) => dc === host.dc && state === 'down' && partitions > 0)
  return down.length > 1 && down.some(each => isPlaceOf(host, each))
}

/** Whether `owner` has partitions, and is the host itself or its former identity. */
function isPlaceOf(host: HostOutline, owner: HostOutline): boolean {
  return owner.partitions !== 0 && (owner.name === host.name || owner.successor === host.name)
}

/** What the operator has to accept to remove this host; undefined if the removal needs no confirmation. */
export function costOfRemoval(cluster: Hosts, host: HostOutline): string | undefined {
  if (mayLoseWrites(cluster, host)) return 'loses the writes that only hosts that are down have, and may free locks that are held'
  return mayRemove(cluster, host) ? undefined : 'leaves fewer hosts than a bucket has replicas'
}
