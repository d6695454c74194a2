import { decodeSeen } from '../../model/moves/ring-change.ts'
import { quorumOf } from '../../model/quorum.ts'
import { wireOfAll, wireOfDeadHeirs, wireOfJointJoinsAndHealing, wireOfRecovery } from '../../model/wire-version.ts'
import { type BucketTable, highestN, keyClassesOf, replicaCountsIn } from './bucket-table.ts'
import { hostsOfAll, type HostView, isMoving, isReachable, ownersOf, preferenceOf, type RingView } from './ring-view.ts'

/**
 * The hosts from which `gainer` takes the partition over in the current ring change. These are the owners that it displaces,
 * because the quorum of a write may consist of a displaced owner and one that stays. If a displaced owner has lost its data or is
 * dead for good, all other owners are sources. A source that is away must not be skipped. It may have the only copy of a write,
 * and no host will ask it once the ring has changed. If most owners are lost, their successors are sources too, since an old copy
 * of a directory may be all that is left.
 * @param gainer index into `view.hosts`
 * @param n number of replicas
 * @returns empty if the host has nothing to fetch
 */
export function sourcesOf(view: RingView, partition: number, gainer: number, n: number): readonly HostView[] {
  const present = preferenceOf(view.owners, partition, n)
  const future = preferenceOf(view.future, partition, n)
  if (!future.includes(gainer)) return []
  // If the list shrinks, so does its quorum. The owners that stay then fetch from each other.
  if (!present.includes(gainer) || future.length < present.length) return holdersOf(view, present, future, gainer)
  // They also do so if a dead host gains the partition, because it may return and count in quorums without having fetched anything.
  if (!future.some(index => view.hosts[index]?.isRemoving === true && !present.includes(index))) return []
  return sharingWire(wireOfDeadHeirs, holdersOf(view, present, future, gainer), view.hosts[gainer]!)
}

/** The hosts that together have every write that `gainer` may lack. */
function holdersOf(view: RingView, present: readonly number[], future: readonly number[], gainer: number): readonly HostView[] {
  const hostsOf = (indices: readonly number[]) => indices.flatMap(index => view.hosts[index] ?? [])
  const displaced = hostsOf(present.filter(index => !future.includes(index)))
  const areSound = displaced.length > 0 && !displaced.some(isLost)
  if (areSound) return displaced
  const sound = hostsOf(present.filter(index => index !== gainer)).filter(host => !isLost(host))
  if (!hasLostMost(hostsOf(present))) return sound
  const uids = hostsOf(present).map(({ successor }) => successor)
  const successors = view.hosts.filter(({ uid }, index) => index !== gainer && uids.includes(uid))
  const others = needsStrays(view, present) ? view.hosts.filter((host, index) => index !== gainer && mayHoldStrays(host)) : []
  return [
    ...sound,
    ...sharingWire(wireOfRecovery, successors, view.hosts[gainer]!),
    ...sharingWire(wireOfDeadHeirs, others, view.hosts[gainer]!)
  ]
}

/** Whether a quorum of these owners may have gained their keys while dead. The earlier owners then still have the records. */
export function needsStrays(view: RingView, owners: readonly number[]): boolean {
  const hosts = owners.flatMap(index => view.hosts[index] ?? [])
  return areAllDead(view, owners) || (hosts.some(({ isDeadHeir }) => isDeadHeir) && hasLostMost(hosts))
}

/** Whether these owners are all being removed. Their keys then exist only as strays on other hosts, if at all. */
function areAllDead({ hosts }: RingView, owners: readonly number[]): boolean {
  return owners.length > 0 && owners.every(index => hosts[index]?.isRemoving === true)
}

function mayHoldStrays(host: HostView): boolean {
  return (host.standing === 'up' || host.standing === 'leaving') && !isLost(host)
}

/** Both sides of a transfer have to agree on what they compare. */
function sharingWire(wire: number, sources: readonly HostView[], gainer: HostView): readonly HostView[] {
  return sources.filter(source => wireOfAll([source, gainer]) >= wire)
}

/**
 * Whether `self` already owns all that it fetches, apart from the strays of dead owners' keys. That is always so if fewer hosts
 * remain than the highest n.
 */
export function onlyCompares(view: RingView, table: BucketTable, self: number): boolean {
  const { owners, future, replicas } = view
  const highest = highestN(table, replicas)
  if (preferenceOf(future, 0, highest).length < preferenceOf(owners, 0, highest).length) return true
  const gains = (partition: number, n: number): boolean => {
    const present = preferenceOf(owners, partition, n)
    return preferenceOf(future, partition, n).includes(self) && !present.includes(self) && !areAllDead(view, present)
  }
  return !replicaCountsIn(table, replicas).some(n => owners.some((_, partition) => gains(partition, n)))
}

/** Whether the host's data is lost, so that nothing can be read from it. */
export function isLost({ isReplaced, isRemoving }: HostView): boolean {
  return isReplaced || isRemoving
}

/** Whether a quorum of these owners is lost, so that acknowledged writes may be. */
export function hasLostMost(owners: readonly HostView[]): boolean {
  return owners.filter(isLost).length >= quorumOf(owners.length)
}

/**
 * Whether the source is no longer a member. A source in another datacenter also counts as lost while it is away, because any
 * other owner there will do.
 */
export function isLostSource(view: RingView, uid: number): boolean {
  const source = hostsOfAll(view).find(host => host.uid === uid)
  return source === undefined || (!view.hosts.includes(source) && !isReachable(source))
}

/**
 * Whether every host writes to the future ring too. Before that, a write could miss both the copy and the future owners. There is
 * no way to know which ring an unreachable host writes to.
 */
export function mayCopy(view: RingView): boolean {
  return view.hosts.every(host => !writesToBoth(host, view) || decodeSeen(host, view.epoch) === 'current') && hasSources(view)
}

/** Excludes hosts that own nothing: those that wait to join later, are drained, or are dead and being replaced or removed. */
function writesToBoth(host: HostView, view: RingView): boolean {
  if (isLost(host) || host.standing === 'drained') return false
  return host.standing !== 'joining' || (isMoving(view, host) && isReachable(host))
}

/** For the host that founds the ring of its datacenter: whether every partition can be fetched from another datacenter now. */
function hasSources(view: RingView): boolean {
  // If no other datacenter has data, there is nothing to wait for.
  if ((view.others ?? []).every(({ owners }) => owners.every(list => list.length === 0))) return true
  return view.owners.every((owners, partition) => owners.length > 0 || ownersInOthers(view, partition, view.replicas).length > 0)
}

/** A partition to fetch, and the uid of the host to fetch it from. */
export interface Gain {
  readonly partition: number
  readonly source: number
}

/** Everything that `self` gains for any bucket. Each n has its own preference lists, and so its own gains. */
export function gainsOf(view: RingView, table: BucketTable, self: number): Gain[] {
  const replicas = replicaCountsIn(table, view.replicas)
  const gains: Gain[] = []
  for (let partition = 0; partition < view.partitions; partition++) {
    const sources = new Set<number>()
    for (const n of replicas) for (const uid of sourcesIn(view, partition, self, n)) sources.add(uid)
    for (const source of sources) gains.push({ partition, source })
  }
  return gains
}

/**
 * Names the present ring, for as long as one copy of a partition is enough, and comparisons bring the rest. That holds while a host
 * is joining, since no floor rises and no stray is erased then. It does not hold if any host has lost its data.
 * @returns undefined if each source has to be copied
 */
export function basisOfCopies(view: RingView, table: BucketTable): string | undefined {
  const { hosts, owners, replicas } = view
  const isJoining = hosts.some(({ standing, isWaiting }) => standing === 'joining' && isWaiting !== true)
  if (!isJoining || hosts.some(isLost) || wireOfAll(hosts) < wireOfJointJoinsAndHealing) return undefined
  return JSON.stringify([keyClassesOf(table, replicas), owners.map(list => list.map(index => hosts[index]?.uid))])
}

/** Whether the hosts from which a partition was copied own it for each n for which `self` gains it. @param copied their uids */
export function isCovered(
  view: RingView,
  table: BucketTable,
  self: number,
  partition: number,
  copied: readonly number[]
): boolean {
  return [...replicaCountsIn(table, view.replicas)].every(
    n => sourcesIn(view, partition, self, n).length === 0 || ownersOf(view, partition, n).some(({ uid }) => copied.includes(uid))
  )
}

/** Uids of the sources. If no host of this datacenter has data yet, these are owners in another datacenter. */
function sourcesIn(view: RingView, partition: number, self: number, n: number): readonly number[] {
  if (preferenceOf(view.owners, partition, n).length === 0) return ownersInOthers(view, partition, n)
  return sourcesOf(view, partition, self, n).map(({ uid }) => uid)
}

/**
 * Uid of an owner in another datacenter, from which this datacenter's first host fetches the partition. One owner is enough:
 * writes that it lacks are repaired there, and arrive here with the next exchange.
 */
function ownersInOthers({ others = [] }: RingView, partition: number, n: number): readonly number[] {
  for (const { hosts, owners } of others) {
    const source = preferenceOf(owners, partition, n).find(index => isReachable(hosts[index]!))
    if (source !== undefined) return [hosts[source]!.uid]
  }
  return []
}
