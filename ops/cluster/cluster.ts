import type { HostReadiness } from '../../actors/membership/host-protocol.ts'
import { ringKeeperOf, type RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { highestN, replicaCountsIn } from '../../actors/ring/bucket-table.ts'
import { misplacedIn } from '../../actors/ring/misplaced-hosts.ts'
import { takesPart } from '../../actors/ring/participants.ts'
import { type HostView, hostsOfAll, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import { levelOf, writableBytesOf } from '../../model/load/high-water.ts'
import type { DataBytes } from '../../model/machine-facts.ts'
import { releaseOf, type WireRange, wireRangeOf, wireSpoken } from '../../model/wire-version.ts'
import { groupPausesOf } from '../groups/group-pauses.ts'
import { answered, askHost } from '../host-questions.ts'
import type { Outlook } from '../plans/plan.ts'
import { type ClockShown, unknownClock } from './clock-offsets.ts'
import { type ClusterHealth, clusterHealthOf } from './cluster-health.ts'
import { lagsOf } from './replication.ts'
import { partitionsBelowQuorum } from './ring-quorum.ts'
import type { CrashLoop } from '../../runtime/supervision/crash.ts'
import type { Placement } from '../../model/ring/teams.ts'

/** One host as `/api/v1/cluster` shows it. */
export interface HostShown extends ClockShown {
  readonly name: string
  readonly uid: number
  readonly incarnation: number
  readonly state: string
  readonly dc: string
  readonly zone: string
  readonly weight: number
  readonly pid: number
  readonly http: string
  readonly nats: string
  /** The address that a newcomer gives in `join`. Hosts of 0.8.0 and earlier leave it out. */
  readonly route?: string
  /** Number of partition replicas that the host owns. */
  readonly partitions: number
  /** Set for the former identity of a host that lost its disk or was put back: the name of the host that takes its place. */
  readonly successor?: string
  /** Set for a newcomer that waits for a plan, such as a spare. Hosts of 0.6.0 and earlier leave it out. */
  readonly waiting?: true
  /** Set for an owner that seems to lack the setting `zone`: the zones of the other hosts. */
  readonly zones_expected?: readonly string[]
  /** Release of the host, and the versions of the wire protocol that it supports. */
  readonly version: string
  readonly wire: WireRange
  /** Whether the host reports itself ready, as in its `/readyz`; null if it did not answer or is not up. */
  readonly ready: boolean | null
  /** Bytes of the host's own files, and how many are free inside them; absent if the host did not report them. */
  readonly data_bytes?: number
  readonly data_free_bytes?: number
  /** Bytes by which compression has shrunk its records. */
  readonly data_saved_bytes?: number
  /** See `DataBytes`. */
  readonly table_parts?: number
  readonly dividing_share?: number
  /** Whole seconds since the host started; absent if it did not report them. */
  readonly uptime_seconds?: number
}

export interface ClusterShown extends Outlook {
  readonly cluster: string
  readonly cluster_id: string
  readonly epoch: string
  readonly datacenters: readonly string[]
  /** Version of the wire protocol that all hosts support; null if there is none. */
  readonly wire: number | null
  readonly hosts: readonly HostShown[]
  /** Hosts that a datacenter must keep: the highest n of any bucket. Earlier releases leave it out. */
  readonly hosts_needed?: number
  /** The lowest n of any bucket. Hosts of 0.9.0 and earlier leave it out. */
  readonly lowest_n?: number
  /** Names of the hosts that are shut out by a removal; absent if none. Hosts of 0.8.0 and earlier leave it out. */
  readonly removed?: readonly string[]
  /** Whether the cluster is healthy, and the reasons if not. */
  readonly health: ClusterHealth
}

/** The owners of each partition, as `/api/v1/ring` shows them. */
export interface RingShown {
  readonly epoch: string
  readonly partitions: number
  readonly replicas: number
  /** The setting with which the cluster was founded. Hosts of 0.5.0 and earlier leave it out. */
  readonly placement?: Placement
  /** `spread` if the hosts of this datacenter form no teams, whatever the setting. Hosts of 0.6.0 and earlier leave it out. */
  readonly placement_in_effect?: Placement
  /** Preference list of each partition, as host names in order. */
  readonly owners: readonly (readonly string[])[]
}

/** Where a key belongs, whether or not it exists. */
export interface PlaceShown {
  readonly partition: number
  /** Host names in order of preference, as many as the bucket has replicas. */
  readonly owners: readonly string[]
}

export function ringShown(view: RingView): RingShown {
  const names = view.hosts.map(host => host.name)
  return {
    epoch: view.epoch,
    partitions: view.partitions,
    replicas: view.replicas,
    placement: view.placement ?? 'spread',
    placement_in_effect: view.hasTeams === true ? 'teams' : 'spread',
    owners: view.owners.map(owners => owners.map(index => names[index]!))
  }
}

/** Asks each host whether it is ready. @param host the one that answers @param clocks by the uid of the host */
export async function clusterShown(
  core: StoreCore,
  host: string,
  known: RingKeeperReply,
  outlook: Outlook,
  clocks: ReadonlyMap<number, ClockShown>,
  timeoutMs: number
): Promise<ClusterShown> {
  const { cluster, view, table } = known
  const [readiness, lags, viewsAbroad, groupPauses] = await Promise.all([
    readinessOfHosts(core, view, timeoutMs),
    lagsOf(core, view, timeoutMs),
    viewsOfFullDatacenters(core, view, timeoutMs),
    groupPausesOf(core, host, known, timeoutMs)
  ])
  const owned = ownedBy(view)
  const hosts = hostsOfAll(view)
  const expectedZones = expectedZonesIn(view)
  // A host's own report is more recent than its row.
  const isFull = ({ name, disk }: HostView): boolean =>
    readiness.get(name)?.lacksRoom ?? (disk !== undefined && levelOf(disk) !== 'roomy')
  const isRoomyInside = ({ name, disk }: HostView): boolean =>
    disk !== undefined && Math.min(writableBytesOf(disk), readiness.get(name)?.shown?.data_free_bytes ?? 0) > 2 * disk.keptBytes
  return {
    cluster: view.cluster,
    cluster_id: cluster.id,
    epoch: view.epoch,
    datacenters: [...new Set(hosts.map(host => host.dc))].sort(),
    wire: wireSpoken(hosts.map(({ version }) => version)) ?? null,
    hosts: hosts.map(
      ({ name, uid, incarnation, state, dc, zone, weight, pid, http, nats, route, version, successor, isWaiting }) => ({
        name,
        uid,
        incarnation,
        state,
        dc,
        zone,
        weight,
        pid,
        http,
        nats,
        ...(route !== undefined && { route }),
        partitions: owned.get(uid) ?? 0,
        ...(successor !== undefined && { successor: hosts.find(host => host.uid === successor)!.name }),
        ...(isWaiting === true && { waiting: true }),
        ...(expectedZones.has(name) && { zones_expected: expectedZones.get(name)! }),
        version: releaseOf(version),
        wire: wireRangeOf(version),
        ready: state === 'joining' ? null : (readiness.get(name)?.ready ?? null),
        ...readiness.get(name)?.shown,
        ...(clocks.get(uid) ?? unknownClock)
      })
    ),
    hosts_needed: highestN(table, view.replicas),
    lowest_n: Math.min(...replicaCountsIn(table, view.replicas)),
    ...(view.barred !== undefined && { removed: view.barred }),
    ...outlook,
    health: clusterHealthOf(view, {
      unready: unreadyOf(view, readiness),
      clocks,
      table,
      crashLoopsOf: host => readiness.get(host)?.crashLoops ?? [],
      lags,
      viewsAbroad,
      groupPauses,
      full: hosts.filter(isFull).map(({ name }) => name),
      roomyInside: hosts.filter(isRoomyInside).map(({ name }) => name),
      blocking: hosts.flatMap(({ name }) => (readiness.get(name)?.blocksPuts === true ? name : []))
    })
  }
}

/** By the name of each owner that seems to lack the setting `zone`. */
function expectedZonesIn(view: RingView): ReadonlyMap<string, readonly string[]> {
  return new Map(misplacedIn(view).flatMap(({ host, stage, expected }) => (stage === 'owner' ? [[host, expected]] : [])))
}

/** Asks each other datacenter that has a disk above its mark. A host that does not answer is reported as unready. */
async function viewsOfFullDatacenters(core: StoreCore, { others = [] }: RingView, timeoutMs: number): Promise<RingView[]> {
  const isFull = (host: HostView): boolean => isReachable(host) && host.disk !== undefined && levelOf(host.disk) !== 'roomy'
  const keepers = others
    .flatMap(({ hosts }) => hosts.find(isFull) ?? [])
    .map(({ name }) => ringKeeperOf(threadAddressOf(name, 'system')))
  const replies = await Promise.allSettled(
    keepers.map(keeper => core.ask<RingKeeperReply>(keeper, { kind: 'describe-cluster' }, timeoutMs))
  )
  return replies.flatMap(reply => (reply.status === 'fulfilled' ? reply.value.view : []))
}

/** Readiness that each host reports, by name. Hosts of an earlier release do not report it, and are omitted. */
type ReadinessOfHosts = ReadonlyMap<string, HostReport>
type HostReport = HostReadiness & {
  readonly crashLoops?: readonly CrashLoop[] | undefined
  readonly lacksRoom?: boolean | undefined
  readonly blocksPuts?: boolean | undefined
  readonly shown?: Pick<HostShown, keyof DataBytes | 'uptime_seconds'>
}

const silent: HostReadiness = Object.freeze({
  ready: false,
  serves: false,
  missing: ['it does not report whether it answers requests'],
  strain: 'late'
})

/** Hosts that join are asked too, since writes need room on future owners. */
async function readinessOfHosts(core: StoreCore, view: RingView, timeoutMs: number): Promise<ReadinessOfHosts> {
  const present = hostsOfAll(view).filter(host => isReachable(host) && takesPart(host))
  const reports = await Promise.all(present.map(async ({ name }) => [name, await readinessOf(core, name, timeoutMs)] as const))
  return new Map(reports.flatMap(([name, readiness]) => (readiness === undefined ? [] : [[name, readiness] as const])))
}

async function readinessOf(core: StoreCore, host: string, timeoutMs: number): Promise<HostReport | undefined> {
  const reply = await answered(askHost(core, host, { kind: 'describe-host', brief: true }, 'host-description', timeoutMs))
  if (reply === undefined) return silent
  // A host of an earlier release sends its full description, which lacks the readiness.
  const { readiness, data, crashLoops, lacksRoom, blocksPuts, uptimeSeconds: seconds } = reply
  const shown = { ...data, ...(seconds === undefined ? {} : { uptime_seconds: seconds }) }
  return readiness && { ...readiness, crashLoops, lacksRoom, blocksPuts, shown }
}

/**
 * Reasons why hosts do not answer requests properly, by name. A missing quorum, which affects all hosts, is reported for the ring
 * instead. A host that joins is not expected to be ready.
 */
function unreadyOf(view: RingView, readiness: ReadinessOfHosts): ReadinessOfHosts {
  const isRingWell = partitionsBelowQuorum(view).length === 0
  const joining = new Set(hostsOfAll(view).flatMap(({ name, state }) => (state === 'joining' ? name : [])))
  const unready = [...readiness].filter(([name, { ready, serves }]) => !joining.has(name) && (!serves || (!ready && isRingWell)))
  return new Map(unready)
}

/** Number of partition replicas that each host owns in its datacenter, by uid. */
function ownedBy(view: RingView): ReadonlyMap<number, number> {
  const owned = new Map<number, number>()
  for (const { hosts, owners } of [view, ...(view.others ?? [])]) {
    for (const list of owners) {
      for (const index of list) {
        const uid = hosts[index]?.uid ?? 0
        owned.set(uid, (owned.get(uid) ?? 0) + 1)
      }
    }
  }
  return owned
}
