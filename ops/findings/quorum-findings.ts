import { counted } from '../../api/wording.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { BucketNeeds, CheckupShown } from '../cluster/checkup.ts'
import type { HostShown, RingShown } from '../cluster/cluster.ts'
import { awayNames, isUp } from '../cluster/host-states.ts'
import { causedBy, type Finding } from './finding.ts'

/**
 * Counts the matching partitions, and lists their owners that are away.
 * @param fits receives the number of further owners that can fail before the partition loses its quorum
 */
function partitionsWith({ owners }: RingShown, hosts: readonly HostShown[], fits: (spare: number) => boolean) {
  const up = new Set(hosts.filter(isUp).map(({ name }) => name))
  const found = owners.filter(names => fits(names.filter(name => up.has(name)).length - quorumOf(Math.max(1, names.length))))
  const named = new Set(found.flat())
  const away = awayNames(hosts).filter(name => named.has(name))
  return { text: `${found.length} of ${counted(owners.length, 'partition')}`, isNone: found.length === 0, away }
}

/** Partitions without a quorum. */
export function lostFindings(ring: RingShown, hosts: readonly HostShown[]): Finding[] {
  const { text, isNone, away } = partitionsWith(ring, hosts, spare => spare < 0)
  if (isNone) return []
  const detail = `${text} have no quorum: requests for their keys are refused`
  return [
    { severity: 'problem', code: 'no_quorum', hosts: [], detail, remedy: `bring ${away.join(', ')} back`, ...causedBy(away) }
  ]
}

/** Partitions that would lose their quorum if one more host failed. */
export function riskFindings(ring: RingShown, hosts: readonly HostShown[]): Finding[] {
  const { text, isNone, away } = partitionsWith(ring, hosts, spare => spare === 0)
  if (isNone) return []
  const areAllUp = away.length === 0
  // The cluster's own number of replicas cannot be changed.
  const growing =
    ring.replicas >= 3
      ? 'add hosts until there are 3'
      : 'with 3 hosts or more, run carillon bucket set NAME n=3 for each bucket that is not consistent'
  return [
    {
      severity: areAllUp ? 'warning' : 'problem',
      code: 'quorum_at_risk',
      hosts: [],
      detail: `${text} lose their quorum if one more host fails`,
      remedy: areAllUp ? growing : `bring ${away.join(', ')} back`,
      ...causedBy(away)
    }
  ]
}

/**
 * Zones whose outage would leave partitions without a quorum, if the ring has several zones. With fewer than three replicas, a
 * single host does that, which `riskFindings` reports.
 */
export function zoneFindings({ owners }: RingShown, hosts: readonly HostShown[]): Finding[] {
  const zoneOf = new Map(hosts.filter(({ partitions }) => partitions > 0).map(({ name, zone }) => [name, zone]))
  const zones = [...new Set(owners.flat().flatMap(name => zoneOf.get(name) ?? []))].sort()
  if (zones.length < 2) return []
  return zones.flatMap((zone): Finding[] => {
    const held = owners.filter(
      own => own.length >= 3 && own.filter(name => zoneOf.get(name) !== zone).length < quorumOf(own.length)
    )
    if (held.length === 0) return []
    const detail = `${held.length} of ${counted(owners.length, 'partition')} lose their quorum if zone ${zone} fails`
    const remedy = `add hosts in ${zones.length === 2 ? 'a third' : 'another'} zone`
    return [{ severity: 'warning', code: 'zone_quorum', hosts: [], detail, remedy }]
  })
}

/** Buckets whose properties ask for more hosts than there are. */
export function bucketFindings({ defaults, buckets }: CheckupShown, hosts: readonly HostShown[], ring: RingShown): Finding[] {
  // Only this datacenter's hosts count: they are the ones that own partitions in its ring.
  const owners = new Set(ring.owners.flat())
  const up = hosts.filter(host => owners.has(host.name) && isUp(host)).length
  const away = awayNames(hosts).filter(name => owners.has(name))
  return [
    ...needsFindings(undefined, defaults, owners.size, up, away, defaults.n),
    ...buckets.flatMap(each => needsFindings(each.bucket, each, owners.size, up, away, defaults.n)),
    ...buckets.flatMap(each => resizeFindings(each, awayNames(hosts)))
  ]
}

function resizeFindings({ bucket, n, resizing }: CheckupShown['buckets'][number], away: readonly string[]): Finding[] {
  if (resizing === undefined) return []
  const { from, filled, hosts, waits_for: awaited } = resizing
  const detail = `bucket ${bucket}: n is changing from ${from.join(' and ')} to ${n}, and ${filled} of ${counted(hosts, 'host')} are done`
  const remedy = `wait for ${awaited.join(', ')}; a host that is down holds up the change`
  return [
    {
      severity: 'warning',
      code: 'bucket_resizing',
      hosts: [],
      detail,
      remedy,
      ...causedBy(away.filter(name => awaited.includes(name)))
    }
  ]
}

/** @param bucket undefined for the cluster's defaults */
function needsFindings(
  bucket: string | undefined,
  { n, r, w }: BucketNeeds,
  hosts: number,
  up: number,
  away: readonly string[],
  clusterN: number
): Finding[] {
  const what = bucket === undefined ? 'buckets without own properties' : `bucket ${bucket}`
  const copies = Math.min(n, hosts)
  const needed = (usual: number): number => (usual === 0 ? quorumOf(copies) : Math.min(usual, copies))
  const found: Finding[] = []
  for (const [requests, letter, own] of [
    ['writes', 'w', w],
    ['reads', 'r', r]
  ] as const) {
    const count = needed(own)
    const mayLower = bucket !== undefined && up >= quorumOf(copies)
    if (count > up)
      found.push({
        severity: 'problem',
        code: 'bucket_unmet',
        hosts: [],
        detail: `${what}: ${requests} need ${count} replicas, but only ${counted(up, 'host')} ${up === 1 ? 'is' : 'are'} up`,
        remedy: `bring the other hosts back${mayLower ? `, or ask only for a majority: carillon bucket set ${bucket} ${letter}=0` : ''}`,
        ...causedBy(away)
      })
  }
  // Consistent buckets and those of the store itself have the cluster's n, and refuse another. Neither r nor w may exceed n.
  const lowered = Object.entries({ n, r, w })
    .flatMap(([name, value]) => (value > hosts ? `${name}=${hosts}` : []))
    .join(' ')
  if (n > hosts)
    found.push({
      severity: 'warning',
      code: 'bucket_replicas',
      hosts: [],
      detail: `${what}: n is ${n}, but there ${hosts === 1 ? 'is' : 'are'} only ${counted(hosts, 'host')}, so each key has ${counted(hosts, 'replica')}`,
      remedy: `add ${counted(n - hosts, 'host')}${n <= clusterN ? '' : `, or run carillon bucket set ${bucket} ${lowered}`}`
    })
  return found
}
