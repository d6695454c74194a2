import { counted } from '../../api/wording.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { BucketNeeds, CheckupShown } from '../../ops/cluster/checkup.ts'
import type { HostShown, RingShown } from '../../ops/cluster/cluster.ts'
import type { Finding } from './finding.ts'

export const isUp = ({ state }: Pick<HostShown, 'state'>): boolean => state === 'up' || state === 'leaving' || state === 'joining'
export const isAway = ({ state }: Pick<HostShown, 'state'>): boolean => state === 'down' || state === 'suspect'

/**
 * Counts the matching partitions, and lists their owners that are away.
 * @param fits receives the number of further owners that can fail before the partition loses its quorum
 */
function partitionsWith({ owners }: RingShown, hosts: readonly HostShown[], fits: (spare: number) => boolean) {
  const up = new Set(hosts.filter(isUp).map(({ name }) => name))
  const found = owners.filter(names => fits(names.filter(name => up.has(name)).length - quorumOf(Math.max(1, names.length))))
  const named = new Set(found.flat())
  const away = hosts.filter(host => isAway(host) && named.has(host.name)).map(({ name }) => name)
  return { text: `${found.length} of ${counted(owners.length, 'partition')}`, isNone: found.length === 0, away }
}

/** Partitions without a quorum. */
export function lostFindings(ring: RingShown, hosts: readonly HostShown[]): Finding[] {
  const { text, isNone, away } = partitionsWith(ring, hosts, spare => spare < 0)
  if (isNone) return []
  const detail = `${text} have no quorum: requests for their keys are refused`
  return [{ severity: 'problem', code: 'no_quorum', hosts: [], detail, remedy: `start ${away.join(', ')}` }]
}

/** Partitions that would lose their quorum if one more host failed. */
export function riskFindings(ring: RingShown, hosts: readonly HostShown[]): Finding[] {
  const { text, isNone, away } = partitionsWith(ring, hosts, spare => spare === 0)
  if (isNone) return []
  const areAllUp = away.length === 0
  return [
    {
      severity: areAllUp ? 'warning' : 'problem',
      code: 'quorum_at_risk',
      hosts: [],
      detail: `${text} lose their quorum if one more host fails`,
      remedy: areAllUp ? 'add hosts, and let each key have at least 3 replicas' : `start ${away.join(', ')}`
    }
  ]
}

/** Buckets whose properties ask for more hosts than there are. */
export function bucketFindings({ defaults, buckets }: CheckupShown, hosts: readonly HostShown[], ring: RingShown): Finding[] {
  // Only this datacenter's hosts count: they are the ones that own partitions in its ring.
  const owners = new Set(ring.owners.flat())
  const up = hosts.filter(host => owners.has(host.name) && isUp(host)).length
  const named = [
    { what: 'buckets without own properties', ...defaults },
    ...buckets.map(each => ({ what: `bucket ${each.bucket}`, ...each }))
  ]
  return [...named.flatMap(each => needsFindings(each.what, each, owners.size, up)), ...buckets.flatMap(resizeFindings)]
}

function resizeFindings({ bucket, n, resizing }: CheckupShown['buckets'][number]): Finding[] {
  if (resizing === undefined) return []
  const { from, filled, hosts, waits_for: awaited } = resizing
  const detail = `bucket ${bucket}: n is changing from ${from.join(' and ')} to ${n}, and ${filled} of ${counted(hosts, 'host')} are done`
  const remedy = `wait for ${awaited.join(', ')}; start or remove a host that is down`
  return [{ severity: 'warning', code: 'bucket_resizing', hosts: [], detail, remedy }]
}

function needsFindings(what: string, { n, r, w }: BucketNeeds, hosts: number, up: number): Finding[] {
  const copies = Math.min(n, hosts)
  const needed = (usual: number): number => (usual === 0 ? quorumOf(copies) : Math.min(usual, copies))
  const found: Finding[] = []
  for (const [requests, letter, count] of [
    ['writes', 'w', needed(w)],
    ['reads', 'r', needed(r)]
  ] as const) {
    if (count > up)
      found.push({
        severity: 'problem',
        code: 'bucket_unmet',
        hosts: [],
        detail: `${what}: ${requests} need ${count} replicas, but only ${counted(up, 'host')} ${up === 1 ? 'is' : 'are'} up`,
        remedy: `start the other hosts, or lower ${letter}`
      })
  }
  if (n > hosts)
    found.push({
      severity: 'warning',
      code: 'bucket_replicas',
      hosts: [],
      detail: `${what}: n is ${n}, but there ${hosts === 1 ? 'is' : 'are'} only ${counted(hosts, 'host')}, so each key has ${counted(hosts, 'replica')}`,
      remedy: `add ${counted(n - hosts, 'host')}, or lower n`
    })
  return found
}
