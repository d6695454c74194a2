import { blockedJoinText } from '../../actors/ring/blocked-join.ts'
import type { BucketTable } from '../../actors/ring/bucket-table.ts'
import { handoverIn } from '../../actors/ring/handover.ts'
import { type HostView, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import { counted, durationText } from '../../api/wording.ts'
import { lockBucket } from '../../model/key.ts'
import { degradedText, isOfDisk } from '../../model/membership/disk-health.ts'
import { type ClockShown, clockApartText } from './clock-offsets.ts'
import type { ReplicationPair } from './replication.ts'
import { foundingText, partitionsBelowQuorum } from './ring-quorum.ts'
import type { CrashLoop } from '../../runtime/supervision/crash.ts'

/** A datacenter is behind once it lacks a write of this age. A lost write is sent again well within this time. */
const behindSecondsMin = 30

/** Kind of a reason why a cluster is not healthy. Kinds may be added: show the `detail` of unknown ones. */
export type HealthCode =
  /** Some partitions have fewer reachable owners than a quorum: requests for their keys are refused. */
  | 'no_quorum'
  /** Some founding hosts have not joined yet: see the setting `foundingHosts`. */
  | 'founding'
  /** A host is suspected or down. */
  | 'host_away'
  /** A host is up, but does not answer requests properly. */
  | 'host_unready'
  /** A host's disk is slow or hangs. */
  | 'host_degraded'
  /** A host's round trips to the other hosts of its datacenter are slow. */
  | 'network_slow'
  /** An actor of a host keeps crashing, so its work is not done. */
  | 'actor_crashing'
  /** A host's wall clock differs from the others'. */
  | 'clock_apart'
  /** A host is joining or leaving the ring. */
  | 'host_moving'
  /** A host cannot join while another is down. */
  | 'join_blocked'
  /** A datacenter is closed to writes, or is removed while its consistent buckets have no heir. */
  | 'datacenter_leaving'
  /** A datacenter lacks writes that another one acknowledged a while ago. */
  | 'datacenter_behind'

export interface HealthReason {
  readonly code: HealthCode
  /** Name of the affected host; null if the reason concerns the whole ring. */
  readonly host: string | null
  /** One sentence for people, without a full stop. */
  readonly detail: string
}

/** Member `health` of `/api/v1/cluster`. Only this module decides whether a cluster is healthy. */
export interface ClusterHealth {
  /** True if and only if there are no reasons. */
  readonly healthy: boolean
  /** Most serious first. */
  readonly reasons: readonly HealthReason[]
}

/**
 * A cluster is healthy when every partition has a quorum, every host is up and answers requests, and no actor keeps crashing.
 * @param unready why a host does not answer requests properly, by host name; a host without an entry is fine, or sent no report
 * @param clocks the hosts' wall clocks, by uid
 * @param lags what the datacenters owe each other
 */
export function clusterHealthOf(
  view: RingView,
  unready: ReadonlyMap<string, string> = new Map(),
  clocks: ReadonlyMap<number, ClockShown> = new Map(),
  table: BucketTable = {},
  crashLoopsOf: (host: string) => readonly CrashLoop[] = () => [],
  lags: readonly ReplicationPair[] = []
): ClusterHealth {
  const rings = [view, ...(view.others ?? [])]
  const hosts = rings.flatMap(ring => ring.hosts)
  const reasons = [
    ...rings.flatMap(ring => quorumReasons(ring, rings.length > 1)),
    ...foundingReasons(view),
    ...removalReasons(table, view),
    ...hosts.flatMap(host => awayReasons(host)),
    ...hosts.flatMap(degradedReasons),
    ...hosts.flatMap(host => unreadyReasons(host, unready)),
    ...hosts.flatMap(({ name }) => crashLoopsOf(name).map(loop => crashReason(name, loop))),
    ...lags.flatMap(behindReasons),
    ...hosts.flatMap(({ name, uid }) => clockReasons(name, clocks.get(uid))),
    ...hosts.flatMap(host => movingReasons(host)),
    ...view.hosts.flatMap(host => blockedReasons(view, host))
  ]
  return { healthy: reasons.length === 0, reasons }
}

function foundingReasons(view: RingView): HealthReason[] {
  const detail = foundingText(view)
  return detail === undefined ? [] : [{ code: 'founding', host: null, detail }]
}

function removalReasons(table: BucketTable, view: RingView): HealthReason[] {
  const closed = handoverIn(table, view)?.dc
  const details = (view.gone ?? [])
    .filter(dc => Object.entries(table).some(([bucket, { properties }]) => bucket !== lockBucket && properties.home === dc))
    .map(dc => `datacenter ${dc} is removed, and its consistent buckets have no heir yet`)
  if (closed !== undefined) details.push(`datacenter ${closed} is being removed, and takes no writes`)
  return details.map(detail => ({ code: 'datacenter_leaving', host: null, detail }))
}

function behindReasons({ from, to, keys, oldest_seconds: seconds }: ReplicationPair): HealthReason[] {
  if (seconds === null || seconds < behindSecondsMin) return []
  const detail = `datacenter ${to} is ${durationText(seconds)} behind ${from}, and lacks the latest write of ${counted(keys, 'key')}`
  return [{ code: 'datacenter_behind', host: null, detail }]
}

function quorumReasons(ring: Pick<RingView, 'hosts' | 'owners'>, hasOthers: boolean): HealthReason[] {
  // A datacenter without data is represented by its joining hosts.
  if (ring.owners.every(list => list.length === 0) && ring.hosts.length > 0) return []
  const below = partitionsBelowQuorum(ring).length
  if (below === 0) return []
  const where = hasOthers ? ` in ${ring.hosts[0]?.dc ?? 'a datacenter'}` : ''
  const detail = `${below} of ${ring.owners.length} partitions${where} have no quorum`
  return [{ code: 'no_quorum', host: null, detail }]
}

function awayReasons({ name, state }: HostView): HealthReason[] {
  if (state === 'down') return [{ code: 'host_away', host: name, detail: `${name} is down` }]
  if (state === 'suspect') return [{ code: 'host_away', host: name, detail: `${name} does not answer and may be down` }]
  return []
}

function degradedReasons({ name, degraded }: HostView): HealthReason[] {
  if (degraded === undefined) return []
  const code = isOfDisk(degraded) ? 'host_degraded' : 'network_slow'
  return [{ code, host: name, detail: `${name} is degraded: ${degradedText(degraded)}` }]
}

function unreadyReasons({ name, state }: HostView, unready: ReadonlyMap<string, string>): HealthReason[] {
  const why = unready.get(name)
  return why === undefined || !isReachable({ state }) ? [] : [{ code: 'host_unready', host: name, detail: `${name}: ${why}` }]
}

function crashReason(host: string, { actor, error }: CrashLoop): HealthReason {
  return { code: 'actor_crashing', host, detail: `${host}: actor ${actor} keeps crashing: ${error}` }
}

function clockReasons(name: string, clock: ClockShown | undefined): HealthReason[] {
  const text = clock === undefined ? undefined : clockApartText(clock)
  return text === undefined
    ? []
    : [{ code: 'clock_apart', host: name, detail: `the wall clock of ${name} is ${text}: synchronise it with NTP` }]
}

function movingReasons({ name, state, isWaiting }: HostView): HealthReason[] {
  if (state === 'leaving') return [{ code: 'host_moving', host: name, detail: `${name} is leaving` }]
  if (state !== 'joining') return []
  const detail = isWaiting === true ? `${name} is waiting for a plan that lets it join` : `${name} is still joining`
  return [{ code: 'host_moving', host: name, detail }]
}

function blockedReasons(view: RingView, host: HostView): HealthReason[] {
  const detail = blockedJoinText(view, host)
  return detail === undefined ? [] : [{ code: 'join_blocked', host: host.name, detail }]
}
