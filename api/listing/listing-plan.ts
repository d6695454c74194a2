import type { Strength } from '../../actors/coordinator/coordinator-protocol.ts'
import { filledOwnersOf, type ServedProperties } from '../../actors/ring/bucket-table.ts'
import { type HostView, ownersOf, type RingView, wantsRepair } from '../../actors/ring/ring-view.ts'
import { quorumOf, strength } from '../../model/quorum.ts'
import type { ListingQuery } from './listing-query.ts'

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
  readonly keysOnly: boolean
  /** The guarantee of a record on which the wanted owners agree; undefined if only a get can read the values. */
  readonly strength: Strength | undefined
  /** The level at which a get is as strong as the listing; undefined: the bucket's own r. */
  readonly readLevel: 'quorum' | undefined
}

export function planOf(view: RingView, properties: ServedProperties, { level, content }: ListingQuery): ListingPlan {
  const { smaller = [], type, rate, r, w } = properties
  const owners = ownersByPartition(view, 'owners', filledOwnersOf(properties))
  const n = owners[0]!.length
  const isCalm =
    view.future.length === 0 && smaller.length === 0 && view.foundingHosts === undefined && !view.hosts.some(wantsRepair)
  // Only a coordinator holds a vote, or counts a read towards the bucket's rate.
  const replacesGets = content === 'records' && isCalm && type !== 'consistent' && rate === 0
  const wanted = level === 'union' ? n : replacesGets ? Math.min(n, r || quorumOf(n)) : 1
  const groups =
    level === 'quorum'
      ? quorumGroups(view, properties)
      : [{ owners, needed: level === 'union' ? quorumOf(n) : 1, wanted, isFuture: false }]
  return {
    epoch: view.epoch,
    groups,
    keysOnly: level !== 'quorum' && content !== 'values' && !replacesGets,
    strength: replacesGets ? strength(groups[0]!.wanted, w || quorumOf(n), n, false) : undefined,
    readLevel: level === 'quorum' && r <= quorumOf(n) ? 'quorum' : undefined
  }
}

/** A write is strong if it meets every read of the bucket's r, in each ring and for each n in use. */
function quorumGroups(view: RingView, properties: ServedProperties): OwnerGroup[] {
  const rings = view.future.length === 0 ? (['owners'] as const) : (['owners', 'future'] as const)
  return rings.flatMap(ring =>
    [properties, ...(properties.smaller ?? [])].map(({ n, r }) => {
      const owners = ownersByPartition(view, ring, n)
      const { length } = owners[0]!
      const needed = Math.max(quorumOf(length), Math.min(r, length))
      return { owners, needed, wanted: needed, isFuture: ring === 'future' }
    })
  )
}

const knownOwners = new WeakMap<RingView, Record<string, OwnerGroup['owners']>>()

/** A host that was away comes last: it may still have keys that were deleted meanwhile. */
function ownersByPartition(view: RingView, ring: 'owners' | 'future', n: number): OwnerGroup['owners'] {
  if (!knownOwners.has(view)) knownOwners.set(view, {})
  return (knownOwners.get(view)![`${ring} ${n}`] ??= Array.from({ length: view.partitions }, (_, partition) =>
    ownersOf({ hosts: view.hosts, owners: view[ring] }, partition, n).sort((a, b) => Number(a.isBack) - Number(b.isBack))
  ))
}
