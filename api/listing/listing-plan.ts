import type { Strength } from '../../actors/coordinator/coordinator-protocol.ts'
import { filledOwnersOf, type ServedProperties } from '../../actors/ring/bucket-table.ts'
import { type HostView, isReachable, isServing, ownersOf, type RingView, wantsRepair } from '../../actors/ring/ring-view.ts'
import { quorumOf, strength } from '../../model/quorum.ts'
import type { ListingQuery } from './listing-query.ts'
import { type OwnerRead, readsOf } from './owner-reads.ts'

/** Owners of which a listing needs some answers. */
export interface OwnerGroup {
  /** By partition, in the order in which they are asked. */
  readonly owners: readonly (readonly HostView[])[]
  /** With fewer answers, the partition counts as unanswered. */
  readonly needed: number
  /** How many are asked, if they can be reached. */
  readonly wanted: number
  /** Future owners count before they have all data, since they get every new write. */
  readonly isFuture: boolean
}

/** Which owners a listing asks, and what their answers are worth. */
export interface ListingPlan {
  readonly epoch: string
  /** The present owners come first. */
  readonly groups: readonly OwnerGroup[]
  /** All of the ring, in ascending order. */
  readonly partitions: readonly number[]
  /** The requests that get all wanted answers for all partitions; undefined if too few owners can be reached for that. */
  readonly reads: readonly OwnerRead[] | undefined
  readonly keysOnly: boolean
  /** The guarantee of a record on which the wanted owners agree; undefined if only a get can read the values. */
  readonly strength: Strength | undefined
  /** The level at which a get is as strong as the listing; undefined: the bucket's own r. */
  readonly readLevel: 'quorum' | undefined
}

/** A change of a bucket also brings a new view, so a view has only a few plans. */
const knownPlans = new WeakMap<RingView, Map<string, ListingPlan>>()

/** @param door name of the host that lists */
export function planOf(view: RingView, properties: ServedProperties, query: ListingQuery, door: string): ListingPlan {
  const { smaller, type, rate, n, r, w } = properties
  const name = `${door} ${query.level} ${query.content} ${type} ${rate === 0} ${n} ${r} ${w} ${JSON.stringify(smaller)}`
  if (!knownPlans.has(view)) knownPlans.set(view, new Map())
  const plans = knownPlans.get(view)!
  if (!plans.has(name)) plans.set(name, newPlan(view, properties, query, door))
  return plans.get(name)!
}

/** The requests that ask the chosen owners of each partition. */
export function readsFor(
  groups: readonly OwnerGroup[],
  partitions: readonly number[],
  choose: (group: OwnerGroup, partition: number) => readonly HostView[]
): OwnerRead[] {
  const asks = new Map<HostView, number[]>()
  for (const partition of partitions)
    for (const group of groups)
      for (const host of choose(group, partition)) {
        const asked = asks.get(host)
        if (asked === undefined) asks.set(host, [partition])
        else if (asked.at(-1) !== partition) asked.push(partition)
      }
  return [...asks].flatMap(([host, asked]) => readsOf(host, asked))
}

function newPlan(view: RingView, properties: ServedProperties, { level, content }: ListingQuery, door: string): ListingPlan {
  const { smaller = [], type, rate, r, w } = properties
  const filled = filledOwnersOf(properties)
  const n = ownersOf(view, 0, filled).length
  // A sole host has missed nothing while it was away.
  const needsRepair = view.hosts.length > 1 && view.hosts.some(wantsRepair)
  const isCalm = view.future.length === 0 && smaller.length === 0 && view.foundingHosts === undefined && !needsRepair
  // Only a coordinator holds a vote, or counts a read towards the bucket's rate.
  const replacesGets = content === 'records' && isCalm && type !== 'consistent' && rate === 0
  // A majority has voted for each value of a consistent bucket, so any majority knows its key.
  const united = type === 'consistent' ? quorumOf(n) : n
  const wanted = level === 'union' ? united : replacesGets ? Math.min(n, r || quorumOf(n)) : 1
  // If the answers meet every write, any owners will do. Otherwise the first ones are best, since writes reach them first.
  const owners = ownersByPartition(view, 'owners', filled, wanted > 1 && wanted + (w || quorumOf(n)) > n ? door : undefined)
  const groups =
    level === 'quorum'
      ? quorumGroups(view, properties, door)
      : [{ owners, needed: level === 'union' ? quorumOf(n) : 1, wanted, isFuture: false }]
  const partitions = [...owners.keys()]
  const choose = (group: OwnerGroup, partition: number) => group.owners[partition]!.filter(isReachable).slice(0, group.wanted)
  const hasEnough = groups.every(group => partitions.every(partition => choose(group, partition).length === group.wanted))
  return {
    epoch: view.epoch,
    groups,
    partitions,
    reads: hasEnough ? readsFor(groups, partitions, choose) : undefined,
    keysOnly: level !== 'quorum' && content !== 'values' && !replacesGets,
    strength: replacesGets ? strength(groups[0]!.wanted, w || quorumOf(n), n, false) : undefined,
    readLevel: level === 'quorum' && r <= quorumOf(n) ? 'quorum' : undefined
  }
}

/** A write is strong if it meets every read of the bucket's r, in each ring and for each n in use. */
function quorumGroups(view: RingView, properties: ServedProperties, door: string): OwnerGroup[] {
  const rings = view.future.length === 0 ? (['owners'] as const) : (['owners', 'future'] as const)
  return rings.flatMap(ring =>
    [properties, ...(properties.smaller ?? [])].map(({ n, r }) => {
      const owners = ownersByPartition(view, ring, n, door)
      const { length } = owners[0]!
      const needed = Math.max(quorumOf(length), Math.min(r, length))
      return { owners, needed, wanted: needed, isFuture: ring === 'future' }
    })
  )
}

/** Whether the host was away, or refuses writes because its memory is full. */
export function mayLackWrites({ isBack, degraded }: HostView): boolean {
  return isBack || degraded?.isFull === true
}

/**
 * A host that may lack writes comes last: it may also have keys that were deleted. Before it come those that are aside.
 * @param first if set, all partitions prefer this host and those that follow it, so that few hosts are asked
 */
function ownersByPartition(
  view: RingView,
  ring: 'owners' | 'future',
  n: number,
  first: string | undefined
): OwnerGroup['owners'] {
  const { hosts } = view
  const start = hosts.findIndex(({ name }) => name === first)
  const distanceOf = (host: HostView): number =>
    isServing(host) && host.isDirect ? (hosts.indexOf(host) - start + hosts.length) % hosts.length : hosts.length
  return Array.from({ length: view.partitions }, (_, partition) =>
    ownersOf({ hosts, owners: view[ring] }, partition, n).sort(
      (a, b) =>
        Number(mayLackWrites(a)) - Number(mayLackWrites(b)) ||
        Number(a.isAside === true) - Number(b.isAside === true) ||
        (first === undefined ? 0 : distanceOf(a) - distanceOf(b))
    )
  )
}
