import type { Address, ThreadAddress } from '../../bus/bus.ts'
import { addressOf, threadAddressOf } from '../../bus/bus.ts'
import type { DiskSize } from '../../model/load/high-water.ts'
import type { Degradation } from '../../model/membership/disk-health.ts'
import type { HostState, Standing, SuccessionNotice } from '../../model/membership/membership.ts'
import type { Misplacement } from '../../model/membership/misplacement.ts'

/** What other threads need to know about a host. */
export interface HostView {
  readonly name: string
  readonly uid: number
  readonly incarnation: number
  readonly state: HostState
  /** Its place on the ring, whether or not it is suspected. */
  readonly standing: Standing
  readonly dc: string
  readonly zone: string
  readonly weight: number
  /** Number of data threads: partition p is on thread `data-(p mod threads)`. */
  readonly threads: number
  readonly pid: number
  readonly http: string
  readonly nats: string
  /** The address at which a newcomer can join. Releases up to 0.8.0 leave it out. */
  readonly route?: string
  readonly version: string
  /** Whether it was away until recently and may lack writes. Reads then include it, so that they repair it. */
  readonly isBack: boolean
  /**
   * Whether this host can reach it directly. If not, it is alive according to others, but does not answer messages from here.
   * Coordinators on this host then prefer other replicas.
   */
  readonly isDirect: boolean
  /** Whether it has lost its data and is being replaced by a new identity, so that nothing can be read from it. */
  readonly isReplaced: boolean
  /** If it is replaced: the uid of its latest identity. Only set for hosts of this datacenter. */
  readonly successor?: number
  /** Whether an operator has declared it dead. It is leaving the ring, and nothing can be read from it. */
  readonly isRemoving: boolean
  /** Set if it has gained keys while it was declared dead, and can only return under a new identity: see `deadHeirsIn`. */
  readonly isDeadHeir?: true
  /** Set if it is down and keeps a plan, which can then be neither changed nor aborted. */
  readonly locksPlan?: true
  /** The epoch that it uses or knows: see `decodeSeen`. */
  readonly seen: string
  /** Its latest report on a change of the ring: see `decodeArrived`. */
  readonly arrived: string
  /** Whether it is waiting for permission to join. It owns nothing, and no other host waits for it. */
  readonly isWaiting?: boolean
  /** Set if it waits only for room: the name of the host whose disk is too small for its join, usually its own. */
  readonly waitsForRoomAt?: string
  /** Set while it is a newcomer with the setting `replaces`. Beside a host of 0.9.0 or earlier, only its own view has this. */
  readonly succession?: SuccessionNotice
  /** Its disk as last announced, with the bytes of its own data. Not set while a host runs 0.6.0 or an earlier release. */
  readonly disk?: DiskSize & { readonly dataBytes: number }
  /** Whether it is starting, stopping or bypassed. It still gets writes as a replica, but no request that other hosts can answer. */
  readonly isAside?: boolean
  /** Set from when this host hears of its clean stop until it starts again. It only changes how its absence is described. */
  readonly isStopping?: boolean
  /** Set while its disk is slow or hangs, or its network is slow. */
  readonly degraded?: Degradation
  /** Whether it is aside only because it is degraded. */
  readonly isBypassed?: boolean
}

/**
 * The ring as the ring keeper sends it to threads and clients: plain values that need no conversion. `owners` has the hosts of
 * each partition in preference order, as indices into `hosts`. `future` has the owners after the current ring change, and is
 * empty if there is none.
 */
export interface RingView {
  readonly cluster: string
  /** Hash of the membership from which the ring is computed, as 8 hex digits. The same membership gives the same ring. */
  readonly epoch: string
  /** Identifies this view. Unlike the epoch, it also changes with the states of hosts. */
  readonly revision: string
  readonly partitions: number
  /** Default number of replicas, N. */
  readonly replicas: number
  /** Not set if the cluster's placement is `spread`. */
  readonly placement?: 'teams'
  /** Set if the hosts do form teams: see `formTeams`. */
  readonly hasTeams?: true
  readonly hosts: readonly HostView[]
  readonly owners: readonly (readonly number[])[]
  readonly future: readonly (readonly number[])[]
  /** Uid of the host that is joining, leaving or being removed; 0 if there is none. */
  readonly moving: number
  /** Uids of the hosts that join together with that one; not set if there are none. */
  readonly companions?: readonly number[]
  /** Set while a plan is carried out: how fast each host may fetch partitions. */
  readonly pace?: TransferPace | undefined
  /** Set until all members have confirmed that this host's directory is not an old copy: see `DotClock.resume`. */
  readonly isUnconfirmed?: true
  /** The change in progress may have ended unseen, and only hosts that have promised it still follow it: see `isOrphaned`. */
  readonly isOrphaned?: true
  /** If set, the threads of this host report this instead of `epoch` once they use the view: see `boundEpochOf`. */
  readonly boundEpoch?: string
  /**
   * Number of founding hosts of the cluster; only set until the ring has had that many hosts. Quorums are computed as if all of
   * them were there.
   */
  readonly foundingHosts?: number | undefined
  /** The other datacenters, by name; not set if there are none. All fields above are about this host's own datacenter. */
  readonly others?: readonly DatacenterView[]
  /** Names of removed datacenters; not set if there are none. */
  readonly gone?: readonly string[]
  /** How many members were ever removed or replaced without handing their data over; absent if none. */
  readonly lost?: number
  /** Set while two owners are left for a higher n: the names of the former owners that healing took out, and that may return. */
  readonly healedOut?: readonly string[]
  /** Names of the hosts that replicas ignore, see `barredOf`; absent if none. */
  readonly barred?: readonly string[]
  /** The hosts that ask to be let in, and are refused for their datacenter; absent if none. */
  readonly turnedAway?: readonly Misplacement[]
}

/** Limits that an operator has set for the current ring change. */
export interface TransferPace {
  readonly isPaused: boolean
  /** Limit for each host that fetches partitions; 0: no limit. */
  readonly bytesPerSecond: number
}

/** Another datacenter, as this host sees it. It has its own ring over the same partitions. */
export interface DatacenterView {
  readonly dc: string
  /** Epoch of its membership, as far as this host knows it. */
  readonly epoch: string
  readonly hosts: readonly HostView[]
  /** Indices into its `hosts`. All lists are empty if no host there has data yet. */
  readonly owners: readonly (readonly number[])[]
  /** Whether a host is joining, leaving or being removed there. */
  readonly isMoving: boolean
}

/** All known hosts, starting with those of this host's datacenter. */
export function hostsOfAll({ hosts, others = [] }: Pick<RingView, 'hosts' | 'others'>): readonly HostView[] {
  return others.length === 0 ? hosts : [...hosts, ...others.flatMap(other => other.hosts)]
}

/** The first `n` distinct hosts, clockwise from `partition`: its own preference list, then those of the following partitions. */
export function preferenceOf(owners: readonly (readonly number[])[], partition: number, n: number): readonly number[] {
  const own = owners[partition] ?? []
  if (own.length >= n) return own.slice(0, n)
  const list = [...own]
  const wanted = Math.min(n, countOfOwners(owners))
  for (let step = 1; step < owners.length && list.length < wanted; step++) {
    for (const index of owners[(partition + step) % owners.length] ?? []) {
      if (list.length < n && !list.includes(index)) list.push(index)
    }
  }
  return list
}

const ownerCounts = new WeakMap<object, number>()

/** Number of hosts on a ring. With fewer than n, each search for more owners would otherwise go round the whole ring. */
function countOfOwners(owners: readonly (readonly number[])[]): number {
  if (!ownerCounts.has(owners)) ownerCounts.set(owners, new Set(owners.flat()).size)
  return ownerCounts.get(owners)!
}

/** The present owners of a partition in one datacenter, in order of preference. @param n see `propertiesOf` */
export function ownersOf({ hosts, owners }: Pick<RingView, 'hosts' | 'owners'>, partition: number, n: number): HostView[] {
  return preferenceOf(owners, partition, n)
    .map(index => hosts[index])
    .filter(host => host !== undefined)
}

/** The other owners of a partition in the datacenter of `host`, which need not be that of the view. */
export function ownersBeside(view: RingView, host: HostView, partition: number, n: number): readonly HostView[] {
  const ring = view.others?.find(({ dc }) => dc === host.dc) ?? view
  return ownersOf(ring, partition, n).filter(({ uid }) => uid !== host.uid)
}

/** Whether the current ring change is about this host. */
export function isMoving({ moving, companions }: RingView, { uid }: HostView): boolean {
  return uid === moving || companions?.includes(uid) === true
}

/** Whether it makes sense to ask the host now. This is only a hint: requests have deadlines anyway. */
export function isReachable(host: Pick<HostView, 'state'>): boolean {
  return host.state === 'up' || host.state === 'leaving' || host.state === 'joining'
}

/** Whether the host is reachable, and answers messages from here without the help of others. */
export function isReachableDirectly(host: HostView): boolean {
  return isReachable(host) && host.isDirect
}

/** Whether work may wait until the host has stored something. */
export function storesPromptly(host: HostView): boolean {
  return isReachableDirectly(host) && host.isBypassed !== true
}

export function startsOrStops(host: HostView | undefined): boolean {
  return host?.isAside === true && host.isBypassed !== true
}

/** Whether the host is reachable, and not aside. */
export function isServing(host: HostView): boolean {
  return isReachable(host) && host.isAside !== true
}

/** Names of the hosts that have joined or started since an earlier view. One that was only suspected is not among them. */
export function newlyServing(before: RingView | undefined, view: RingView): string[] {
  if (before === undefined) return []
  const isRunning = ({ state, isAside }: HostView): boolean => state !== 'down' && state !== 'joining' && isAside !== true
  const earlier = new Map(before.hosts.filter(isRunning).map(({ uid, pid }) => [uid, pid]))
  return view.hosts.filter(host => isRunning(host) && earlier.get(host.uid) !== host.pid).map(({ name }) => name)
}

/** Whether every read should include the host, in order to repair it. Not while it is still starting. */
export function wantsRepair({ isBack, isAside }: HostView): boolean {
  return isBack && isAside !== true
}

/** Whether the host owns nothing after the current change, as when it leaves or is replaced. */
export function losesAll({ hosts, future }: RingView, { uid }: HostView): boolean {
  return future.length > 0 && future.every(owners => owners.every(index => hosts[index]!.uid !== uid))
}

export function hostNamed(view: Pick<RingView, 'hosts'> | undefined, name: string): HostView | undefined {
  return view?.hosts.find(host => host.name === name)
}

export function dataThreadOf(host: HostView, partition: number): string {
  return `data-${partition % host.threads}`
}

/** Whether the host's `thread` serves the partition. Called for each request, so it avoids building the address. */
export function isDataThreadOf(host: HostView, partition: number, thread: ThreadAddress): boolean {
  const wanted = partition % host.threads
  const at = host.name.length + 1
  // Compares the number digit by digit; there is only one way to write it.
  return wanted < 10
    ? thread.length === at + 6 && thread.charCodeAt(at + 5) === 48 + wanted && thread.startsWith('data-', at)
    : thread.slice(at) === dataThreadOf(host, partition)
}

export function vnodeNameOf(partition: number): string {
  return `vnode-${partition}`
}

export function vnodeAddressOf(host: HostView, partition: number): Address {
  return addressOf(threadAddressOf(host.name, dataThreadOf(host, partition)), vnodeNameOf(partition))
}

export function coordinatorAddressOf(host: HostView, partition: number): Address {
  return addressOf(threadAddressOf(host.name, dataThreadOf(host, partition)), 'coordinator')
}
