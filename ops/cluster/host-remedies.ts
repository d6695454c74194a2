// Whether a host can be removed, and at what cost, for the doctor and the console. It runs in a browser, too.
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
  readonly http?: string
  readonly wire?: { readonly most: number }
}

/** The members of `ClusterShown` that remedies depend on. */
export interface ClusterOutline extends Outlook {
  readonly hosts: readonly HostOutline[]
  readonly wire?: number | null
  readonly hosts_needed?: number
  readonly lowest_n?: number
  readonly removed?: readonly string[]
  readonly health?: {
    readonly reasons: readonly {
      readonly code: string
      readonly host: string | null
      readonly stopped?: true
      readonly replaces?: string
      readonly detail?: string
    }[]
  }
}

type Hosts = Pick<ClusterOutline, 'hosts' | 'hosts_needed' | 'lowest_n'>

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

/**
 * A sentence about the keys that only this host holds; undefined unless it owns partitions while a bucket has n = 1.
 * @param called replaces the host's name
 */
export function onlyCopiesText({ hosts, lowest_n: n }: Hosts, host: HostOutline, called = host.name): string | undefined {
  if (n !== 1 || !hosts.some(each => isPlaceOf(host, each))) return undefined
  const unless = hosts.some(({ dc }) => dc !== host.dc) ? ', unless another datacenter has them' : ''
  return `In buckets with n = 1, the keys on ${called} will be lost${unless}`
}

/** Whether `owner` has partitions, and is the host itself or its former identity. */
function isPlaceOf(host: HostOutline, owner: HostOutline): boolean {
  return owner.partitions !== 0 && (owner.name === host.name || owner.successor === host.name)
}

/** What the operator has to accept to remove this host; undefined if the removal needs no confirmation. */
export function costOfRemoval(cluster: Hosts, host: HostOutline): string | undefined {
  if (mayLoseWrites(cluster, host))
    return 'loses any writes stored only on the hosts that are down, and may release locks that are still held'
  return mayRemove(cluster, host) ? undefined : 'leaves too few hosts to store every copy of each key'
}

/**
 * What the zones lose if these hosts leave or are removed, as a clause that follows "which". Undefined if they lose nothing.
 * Other hosts that are down or leaving count as gone, and newcomers count unless they wait for a plan that lacks them.
 * @param called replaces the words `zone NAME`
 */
export function zoneCostOf(cluster: ClusterOutline, names: readonly string[], called?: string): string | undefined {
  const { hosts, plan, hosts_needed: needed = 0 } = cluster
  const planned = (...changes: string[]): string[] =>
    (plan?.changes ?? []).flatMap(({ change, host }) => (changes.includes(change) ? host : []))
  const [coming, going] = [planned('join', 'replace'), [...names, ...planned('leave')]]
  const staying = hosts.filter(
    ({ name, state, waiting }) =>
      ['up', 'suspect', 'joining'].includes(state) && !going.includes(name) && (waiting !== true || coming.includes(name))
  )
  const costs = hosts.flatMap(({ name, dc, zone, partitions }) => {
    if (!names.includes(name) || partitions === 0) return []
    const others = staying.filter(host => host.dc === dc)
    const zones = new Set(others.map(host => host.zone)).size
    const [neighbour, second] = others.filter(host => host.zone === zone)
    const place = called ?? `zone ${zone}`
    if (neighbour === undefined)
      return zones > 0 && zones < needed ? `leaves ${place} without a host, so keys can lose their quorum if one zone fails` : []
    return second === undefined && zones > 1 && zones <= needed ? `leaves all data of ${place} on ${neighbour.name}` : []
  })
  return costs.length === 0 ? undefined : [...new Set(costs)].join(', and ')
}
