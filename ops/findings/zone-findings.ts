import { counted } from '../../api/wording.ts'
import { groupedBy } from '../../model/grouping.ts'
import { quorumOf } from '../../model/quorum.ts'
import { fairShares } from '../../model/ring/fair-share.ts'
import type { ClusterShown, HostShown, RingShown } from '../cluster/cluster.ts'
import { isPresent } from '../cluster/host-states.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'
import { zoneWay } from './host-ways.ts'

/** A zone needs a host if its hosts hold a fifth more than those of another zone, for their weight. Shares are not exact. */
const unevenFactor = 1.19

/** A zone that keys cannot do without comes first: its remedy changes the zones anyway. */
export function zoneFindings(ring: RingShown, cluster: ClusterShown): Finding[] {
  const exposed = exposedFindings(ring, cluster.hosts)
  if (exposed.length > 0) return exposed
  const datacenters = groupedBy(cluster.hosts.filter(isPresent), ({ dc }) => dc)
  return [...datacenters.values()].flatMap(hosts => unevenFindings(hosts, ring, cluster))
}

/**
 * Zones whose outage would leave partitions without a quorum, if the ring has several zones. With fewer than three replicas, a
 * single host does that, which `riskFindings` reports.
 */
function exposedFindings({ owners }: RingShown, hosts: readonly HostShown[]): Finding[] {
  const zoneOf = new Map(hosts.filter(({ partitions }) => partitions > 0).map(({ name, zone }) => [name, zone]))
  const zones = [...new Set(owners.flat().flatMap(name => zoneOf.get(name) ?? []))].sort()
  if (zones.length < 2) return []
  return zones.flatMap((zone): Finding[] => {
    const held = owners.filter(
      own => own.length >= 3 && own.filter(name => zoneOf.get(name) !== zone).length < quorumOf(own.length)
    )
    if (held.length === 0) return []
    const detail = `${held.length} of ${counted(owners.length, 'partition')} will lose their quorum if zone ${zone} fails`
    return found('zone_quorum', detail, { zones: zones.length })
  })
}

/** Says nothing while hosts join, leave or are down, since the zones are about to change. @param hosts those of one datacenter */
function unevenFindings(hosts: readonly HostShown[], { partitions, replicas }: RingShown, cluster: ClusterShown): Finding[] {
  const owners = hosts.filter(({ waiting }) => waiting !== true)
  if (owners.length <= replicas || owners.some(({ state }) => state !== 'up') || cluster.plan) return []
  const shares = fairShares(owners, partitions, replicas)
  const shareOf = (host: HostShown): number => shares[owners.indexOf(host)]!
  const zones = [...groupedBy(owners, ({ zone }) => zone)].map(([name, members]) => {
    const weight = members.reduce((sum, host) => sum + host.weight, 0)
    return { name, members, weight, load: members.reduce((sum, host) => sum + shareOf(host), 0) / weight }
  })
  zones.sort((one, other) => other.load - one.load || one.name.localeCompare(other.name))
  const largest = zones.at(-1)!
  const small = zones.filter(({ load }) => load > unevenFactor * largest.load)
  if (small.length === 0) return []
  const areAlike = owners.every(({ weight }) => weight === owners[0]!.weight)
  const sizeOf = ({ name, members, weight }: typeof largest): string =>
    `zone ${name} has ${areAlike ? counted(members.length, 'host') : `a weight of ${Number(weight.toFixed(2))}`}`
  const fullest = small[0]!.members.reduce((most, host) => (shareOf(host) > shareOf(most) ? host : most))
  const place = cluster.datacenters.length > 1 ? ` of ${fullest.dc}` : ''
  const percent = Math.round((100 * shareOf(fullest)) / partitions)
  const why = `${small.map(sizeOf).join(', ')}, but ${sizeOf(largest)}, so ${fullest.name} holds ${percent} % of the keys`
  const ways = small.map(({ members }, at) => zoneWay(cluster, members[0]!, at))
  return found('zones_uneven', { what: `the zones${place} are uneven`, why }, ways)
}
