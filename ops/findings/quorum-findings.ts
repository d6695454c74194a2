import { counted } from '../../api/wording.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { Way } from '../../model/remedy.ts'
import type { BucketNeeds, CheckupShown } from '../cluster/checkup.ts'
import type { ClusterShown, HostShown, RingShown } from '../cluster/cluster.ts'
import { awayNames, isUp } from '../cluster/host-states.ts'
import type { Finding } from './finding.ts'
import { found, type HealthReason, reasonOf } from './health-table.ts'
import { addingWay } from './host-ways.ts'

/**
 * Counts the matching partitions, and lists their owners that are away.
 * @param fits receives the number of further owners that can fail before the partition loses its quorum
 */
function partitionsWith({ owners }: RingShown, hosts: readonly HostShown[], fits: (spare: number) => boolean) {
  const up = new Set(hosts.filter(isUp).map(({ name }) => name))
  const matching = owners.filter(names => fits(names.filter(name => up.has(name)).length - quorumOf(Math.max(1, names.length))))
  const named = new Set(matching.flat())
  const away = awayNames(hosts).filter(name => named.has(name))
  return { count: matching.length, away }
}

/** Partitions without a quorum. */
export function lostReasons(ring: RingShown, hosts: readonly HostShown[]): HealthReason[] {
  const { count } = partitionsWith(ring, hosts, spare => spare < 0)
  return count === 0 ? [] : [reasonOf('no_quorum', null, { partitions: count, of: ring.owners.length })]
}

/** Partitions that would lose their quorum if one more host failed. */
export function riskFindings(ring: RingShown, hosts: readonly HostShown[]): Finding[] {
  const { count, away } = partitionsWith(ring, hosts, spare => spare === 0)
  if (count === 0) return []
  const what = `${count} of ${counted(ring.owners.length, 'partition')} will lose their quorum if one more host fails`
  return found('quorum_at_risk', { what, away }, { away, replicas: ring.replicas })
}

/** Buckets whose properties ask for more hosts than there are. */
export function bucketFindings({ defaults, buckets }: CheckupShown, cluster: ClusterShown, ring: RingShown): Finding[] {
  const { hosts } = cluster
  // Only this datacenter's hosts count: they are the ones that own partitions in its ring.
  const owners = new Set(ring.owners.flat())
  const up = hosts.filter(host => owners.has(host.name) && isUp(host)).length
  const away = awayNames(hosts).filter(name => owners.has(name))
  const adding = (missing: number): Way => addingWay(cluster, [...owners].sort().at(-1), missing)
  const dc = cluster.datacenters.length > 1 ? hosts.find(({ name }) => owners.has(name))?.dc : undefined
  const local = { hosts: owners.size, up, away, scope: dc === undefined ? '' : ` in ${dc}` }
  return [
    ...needsFindings(undefined, defaults, local, defaults.n, adding),
    ...buckets.flatMap(each => needsFindings(each.bucket, each, local, defaults.n, adding)),
    ...buckets.flatMap(each => strandedFindings(each, ring, away)),
    ...buckets.flatMap(each => resizeFindings(each, awayNames(hosts)))
  ]
}

/** A bucket with fewer replicas than the ring can lose all replicas of a key while every partition still has its quorum. */
function strandedFindings(
  { bucket, n, resizing }: CheckupShown['buckets'][number],
  ring: RingShown,
  away: readonly string[]
): Finding[] {
  const copies = Math.min(n, ...(resizing?.from ?? []))
  if (copies >= ring.replicas) return []
  const lists = ring.owners.map(names => names.slice(0, copies))
  const stranded = lists.filter(names => names.length > 0 && names.every(name => away.includes(name)))
  if (stranded.length === 0) return []
  const what = `bucket ${bucket}: with n = ${copies}, no replica is up for ${stranded.length} of ${counted(ring.owners.length, 'partition')}`
  return found('bucket_offline', { what, away: away.filter(name => stranded.some(names => names.includes(name))) })
}

function resizeFindings({ bucket, n, resizing }: CheckupShown['buckets'][number], away: readonly string[]): Finding[] {
  if (resizing === undefined) return []
  const { from, filled, hosts, waits_for: awaited } = resizing
  const what = `bucket ${bucket}: n is changing from ${from.join(' and ')} to ${n}, and ${filled} of ${counted(hosts, 'host')} are done`
  return found('bucket_resizing', { what, away: away.filter(name => awaited.includes(name)) }, { awaited })
}

/** The owners in this datacenter. `scope` names it, if there are several. */
interface LocalHosts {
  readonly hosts: number
  readonly up: number
  readonly away: readonly string[]
  readonly scope: string
}

/** @param bucket undefined for the cluster's defaults */
function needsFindings(
  bucket: string | undefined,
  { n, r, w }: BucketNeeds,
  { hosts, up, away, scope }: LocalHosts,
  clusterN: number,
  adding: (missing: number) => Way
): Finding[] {
  const subject = bucket === undefined ? 'buckets with default properties' : `bucket ${bucket}`
  const copies = Math.min(n, hosts)
  const needed = (usual: number): number => (usual === 0 ? quorumOf(copies) : Math.min(usual, copies))
  const findings: Finding[] = []
  for (const [requests, letter, own] of [
    ['writes', 'w', w],
    ['reads', 'r', r]
  ] as const) {
    const count = needed(own)
    if (count <= up) continue
    const what = `${subject}: ${requests} need ${count} replicas, but only ${counted(up, 'host')}${scope} ${up === 1 ? 'is' : 'are'} up`
    const lowering = bucket !== undefined && up >= quorumOf(copies) ? `${bucket} ${letter}=0` : undefined
    findings.push(...found('bucket_unmet', { what, away }, { lowering }))
  }
  if (n <= hosts) return findings
  // Consistent buckets and those of the store itself have the cluster's n, and refuse another. Neither r nor w may exceed n.
  const lowered = Object.entries({ n, r, w })
    .flatMap(([name, value]) => (value > hosts ? `${name}=${hosts}` : []))
    .join(' ')
  const what = `${subject}: n is ${n}, but there ${hosts === 1 ? 'is' : 'are'} only ${counted(hosts, 'host')}${scope}, so each key has ${counted(hosts, 'replica')}${scope && ' there'}`
  const lowering = n <= clusterN ? undefined : `${bucket} ${lowered}`
  return [...findings, ...found('bucket_replicas', what, { adding: adding(n - hosts), lowering })]
}
