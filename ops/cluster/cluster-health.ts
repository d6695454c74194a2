import type { HostReadiness } from '../../actors/membership/host-protocol.ts'
import { blockedJoinText } from '../../actors/ring/blocked-join.ts'
import type { BucketTable } from '../../actors/ring/bucket-table.ts'
import { handoverIn } from '../../actors/ring/handover.ts'
import { misplacedIn } from '../../actors/ring/misplaced-hosts.ts'
import { takesPart } from '../../actors/ring/participants.ts'
import { type HostView, hostsOfAll, isReachable, preferenceOf, type RingView } from '../../actors/ring/ring-view.ts'
import { lockBucket } from '../../model/key.ts'
import { levelOf } from '../../model/load/high-water.ts'
import { isOfDisk } from '../../model/membership/disk-health.ts'
import { arrivalOf, hasCopied } from '../../model/moves/ring-change.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { CrashLoop } from '../../runtime/supervision/crash.ts'
import { type HealthReason, reasonOf } from '../findings/health-table.ts'
import type { GroupPause } from '../groups/pause-words.ts'
import { type ClockShown, excessOffsetMs } from './clock-offsets.ts'
import type { ReplicationPair } from './replication.ts'
import { foundingOf, partitionsBelowQuorum } from './ring-quorum.ts'

/** A datacenter is behind once it lacks a write of this age. A lost write is sent again well within this time. */
const behindSecondsMin = 30

/** Member `health` of `/api/v1/cluster`. Only this module decides whether a cluster is healthy. */
export interface ClusterHealth {
  /** True if and only if there are no reasons. */
  readonly healthy: boolean
  /** Most serious first. */
  readonly reasons: readonly HealthReason[]
}

/** What the hosts have reported. A host without an entry is fine, or sent no report. */
export interface HealthReports {
  /** Why a host does not answer requests properly, by its name. */
  readonly unready?: ReadonlyMap<string, Unreadiness>
  /** The hosts' wall clocks, by uid. */
  readonly clocks?: ReadonlyMap<number, ClockShown>
  readonly table?: BucketTable
  readonly crashLoopsOf?: (host: string) => readonly CrashLoop[]
  /** What the datacenters owe each other. */
  readonly lags?: readonly ReplicationPair[]
  /** Names of the hosts whose disks have no room for new values. */
  readonly full?: readonly string[]
  /** Those of them that block the puts of all their keys: see `HostRoom`. */
  readonly blocking?: readonly string[]
  /** Those of them that are below their mark, and write into the free space inside their files. */
  readonly roomyInside?: readonly string[]
  /** How other datacenters see their own rings. Only they know who gains partitions there. */
  readonly viewsAbroad?: readonly RingView[]
  readonly groupPauses?: readonly GroupPause[]
}

/** A cluster is healthy if no row of `reasonRows` applies to it. A spare is no reason: it waits on purpose. */
export function clusterHealthOf(view: RingView, reports: HealthReports = {}): ClusterHealth {
  const { unready, clocks, table = {}, crashLoopsOf = () => [], lags = [], full = [], blocking = [], viewsAbroad = [] } = reports
  const rings = [view, ...(view.others ?? [])]
  const hosts = rings.flatMap(ring => ring.hosts)
  const founding = foundingOf(view)
  const reasons = [
    ...rings.flatMap(ring => quorumReasons(ring, rings.length > 1)),
    ...(reports.groupPauses ?? []).map(pause => reasonOf('groups_paused', null, pause)),
    ...rings.flatMap(ring => ringRoomReasons(ring, full, blocking, reports.roomyInside ?? [])),
    ...(founding === undefined ? [] : [reasonOf('founding', null, founding)]),
    ...removalReasons(table, view),
    ...hosts.flatMap(awayReasons),
    ...(view.healedOut === undefined ? [] : [reasonOf('healed_to_two', null, { without: view.healedOut })]),
    ...hosts.flatMap(degradedReasons),
    ...hosts.flatMap(host => unreadyReasons(host, unready?.get(host.name))),
    ...hosts.flatMap(({ name }) =>
      crashLoopsOf(name).map(({ actor, error }) => reasonOf('actor_crashing', name, { actor, error }))
    ),
    ...[view, ...viewsAbroad].flatMap(each => stalledReasons(each, table)),
    ...heldReasons(view),
    ...lags.flatMap(behindReasons),
    ...hosts.flatMap(({ name, uid }) => clockReasons(name, clocks?.get(uid) ?? {})),
    ...hosts.filter(host => takesPart(host) && host.succession === undefined).flatMap(movingReasons),
    ...view.hosts.flatMap(host => blockedReasons(view, host))
  ]
  return { healthy: reasons.length === 0, reasons }
}

function removalReasons(table: BucketTable, view: RingView): HealthReason[] {
  const closed = handoverIn(table, view)?.dc
  return [
    ...(view.gone ?? [])
      .filter(dc => Object.entries(table).some(([bucket, { properties }]) => bucket !== lockBucket && properties.home === dc))
      .map(dc => reasonOf('datacenter_leaving', null, { dc, phase: 'removed' })),
    ...(closed === undefined ? [] : [reasonOf('datacenter_leaving', null, { dc: closed, phase: 'closed' })])
  ]
}

function behindReasons({ from, to, keys, oldest_seconds: seconds }: ReplicationPair): HealthReason[] {
  if (seconds === null || seconds < behindSecondsMin) return []
  return [reasonOf('datacenter_behind', null, { dc: to, from, seconds, keys })]
}

type Ring = Pick<RingView, 'hosts' | 'owners'> & Partial<Pick<RingView, 'future'>>

function quorumReasons(ring: Ring, hasOthers: boolean): HealthReason[] {
  // A datacenter without data is represented by its joining hosts.
  if (ring.owners.every(list => list.length === 0) && ring.hosts.length > 0) return []
  const partitions = partitionsBelowQuorum(ring).length
  if (partitions === 0) return []
  const dc = hasOthers ? ring.hosts[0]?.dc : undefined
  return [reasonOf('no_quorum', null, { partitions, of: ring.owners.length, ...(dc !== undefined && { dc }) })]
}

function ringRoomReasons(
  { hosts, owners, future = [] }: Ring,
  full: readonly string[],
  blocking: readonly string[],
  roomyInside: readonly string[]
): HealthReason[] {
  const own = hosts.filter(host => full.includes(host.name) && isReachable(host) && takesPart(host)).map(({ name }) => name)
  if (own.length === 0) return []
  const named = (lists: RingView['owners']): string[][] =>
    lists.map(list => list.flatMap(index => (isReachable(hosts[index]!) ? hosts[index]!.name : [])))
  return roomReasons(
    own,
    named(owners),
    named(future),
    own.filter(name => blocking.includes(name)),
    roomyInside
  )
}

/**
 * One full host is a reason, even if the others make a quorum: a bucket may have a lower n or a higher w.
 * @param future the owners after the change of the ring, if there is one
 * @param roomyInside see `HealthReports`
 */
export function roomReasons(
  full: readonly string[],
  owners: readonly (readonly string[])[],
  future: readonly (readonly string[])[] = [],
  blocking: readonly string[] = [],
  roomyInside: readonly string[] = []
): HealthReason[] {
  if (full.length === 0) return []
  const refuses = (names: readonly string[] = []): boolean =>
    names.length > 0 && names.filter(name => !full.includes(name) || roomyInside.includes(name)).length < quorumOf(names.length)
  const partitions = owners.filter(
    (names, partition) => names.some(name => blocking.includes(name)) || refuses(names) || refuses(future[partition])
  ).length
  const more = blocking.length > 0 ? { blocking } : full.every(name => roomyInside.includes(name)) && { inside: true as const }
  return [reasonOf('no_room', null, { full, partitions, of: owners.length, ...more })]
}

export function awayReasons(host: Pick<HostView, 'name' | 'isStopping'> & { readonly state: string }): HealthReason[] {
  const { name, state, isStopping } = host
  if (state !== 'down' && state !== 'suspect') return []
  return [reasonOf('host_away', name, { state, ...(isStopping === true && { stopped: true }) })]
}

function degradedReasons({ name, degraded }: HostView): HealthReason[] {
  // A full disk is reported as `no_room`.
  if (degraded === undefined || degraded.cause === 'disk_full') return []
  if (!isOfDisk(degraded)) return [reasonOf('network_slow', name, {})]
  return [reasonOf('host_degraded', name, { cause: degraded.cause, piled_up: degraded.isFull })]
}

type Unreadiness = Pick<HostReadiness, 'missing' | 'strain'>

function unreadyReasons(host: HostView, why: Unreadiness | undefined): HealthReason[] {
  if (why === undefined || !isReachable(host)) return []
  // It falls silent some seconds before the others count it as away.
  if (host.isStopping === true) return [reasonOf('host_unready', host.name, { missing: ['it is stopping'] })]
  return [reasonOf('host_unready', host.name, { missing: why.missing, ...(why.strain && { strain: why.strain }) })]
}

/** The hosts of the view's datacenter that should fetch data, and have no room for it. */
function stalledReasons(view: RingView, table: BucketTable): HealthReason[] {
  const { hosts, owners, future } = view
  // A host's own progress says nothing here: it covers only the exchanges that this host leads.
  const furtherOwners = Object.values(table).flatMap(({ resize, properties: { n = view.replicas } }) => {
    const filled = Math.min(n, ...(resize?.former.map(former => former.n) ?? []))
    return filled === n ? [] : [...owners.keys()].flatMap(partition => preferenceOf(owners, partition, n).slice(filled))
  })
  const counts = [...new Set([view.replicas, ...Object.values(table).flatMap(({ properties }) => properties.n ?? [])])]
  return hosts.flatMap((host, index) => {
    const level = host.disk === undefined || !isReachable(host) ? 'roomy' : levelOf(host.disk)
    if (level === 'roomy') return []
    const owns = (ring: RingView['owners'], partition: number, n: number) => preferenceOf(ring, partition, n).includes(index)
    const gains = counts.some(n => future.some((_, partition) => owns(future, partition, n) && !owns(owners, partition, n)))
    if (level === 'exhausted' && gains && !hasCopied(host, arrivalOf(view.epoch, view.moving)))
      return reasonOf('move_lacks_room', host.name, { change: 'ring' })
    return furtherOwners.includes(index) ? reasonOf('move_lacks_room', host.name, { change: 'n' }) : []
  })
}

/** The newcomers that are held back, and do not wait on purpose, and the successors. */
export function heldReasons(view: RingView): HealthReason[] {
  return [
    ...hostsOfAll(view).flatMap(({ name, state, waitsForRoomAt: at }) =>
      state !== 'joining' || at === undefined ? [] : reasonOf('join_lacks_room', name, { disk_of: at })
    ),
    ...hostsOfAll(view).flatMap(successionReasons),
    ...misplacedIn(view).flatMap(({ host, ...rest }) => (rest.stage === 'owner' ? [] : reasonOf('host_misplaced', host, rest)))
  ]
}

function successionReasons({ name, state, succession }: HostView): HealthReason[] {
  if (state !== 'joining' || succession === undefined) return []
  const code = succession.stage === 'refused' ? 'successor_refused' : 'host_replacing'
  return [reasonOf(code, name, { replaces: succession.of, progress: succession.text })]
}

export function clockReasons(name: string, clock: Partial<ClockShown>): HealthReason[] {
  const offsetMs = excessOffsetMs(clock)
  return offsetMs === undefined ? [] : [reasonOf('clock_apart', name, { offset_ms: offsetMs })]
}

export function movingReasons({ name, state }: { readonly name: string; readonly state: string }): HealthReason[] {
  return state === 'joining' || state === 'leaving' ? [reasonOf('host_moving', name, { phase: state })] : []
}

function blockedReasons(view: RingView, host: HostView): HealthReason[] {
  const sentence = blockedJoinText(view, host)
  return sentence === undefined ? [] : [reasonOf('join_blocked', host.name, {}, sentence)]
}
