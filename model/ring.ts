import { fairShares, type PlacementHost } from './fair-share.ts'
import { balanceFirstPlaces } from './first-places.ts'
import { hash32, mix32 } from './hash.ts'
import { placeOf, ringMembers, type Member } from './membership.ts'
import { placementOf } from './placement.ts'
import { membershipEpoch } from './ring-change.ts'

export interface RingOptions {
  /** A power of two, chosen when the cluster is created. */
  readonly partitions: number
  /** N: distinct hosts for each partition. */
  readonly replicas: number
  /** `future`: the ring once joining hosts have their data and leaving ones are gone. Default `present`. */
  readonly when?: 'present' | 'future'
}

export interface Ring {
  /** Hash of the membership that the ring was computed from. */
  readonly epoch: string
  readonly partitions: number
  readonly replicas: number
  /**
   * The preference list of each partition: names of distinct hosts, in order. Shorter than `replicas` only if the cluster has
   * fewer hosts.
   */
  readonly owners: readonly (readonly string[])[]
}

/**
 * Computes the ring from the membership. Equal views give equal rings, in any order; heartbeats and suspicions have no effect.
 * @throws {RangeError} if partitions, replicas or a member's weight is not a valid number above 0
 * @see DeCandia et al., Dynamo (SOSP 2007), section 6.2, strategy 3: equal partitions
 */
export function ringOf(members: readonly Member[], { partitions, replicas, when = 'present' }: RingOptions): Ring {
  if (!Number.isInteger(partitions) || partitions < 1)
    throw new RangeError(`partitions is ${partitions}: use a whole number above 0`)
  if (!Number.isInteger(replicas) || replicas < 1) throw new RangeError(`replicas is ${replicas}: use a whole number above 0`)
  const rows = [...ringMembers(members, when)].sort(byPlace)
  const hosts = rows.map(placementHostOf)
  const owners = placementOf(hosts, partitions, replicas)
  const n = Math.min(replicas, hosts.length)
  if (n > 1) {
    const places = fairShares(hosts, partitions, replicas).map(share => share / n)
    balanceFirstPlaces(owners, places)
  }
  return {
    epoch: membershipEpoch(members),
    partitions,
    replicas,
    owners: owners.map(own => own.map(host => rows[host]!.name))
  }
}

/**
 * The fallbacks of a partition, best first: every host of the present ring that is not in its preference list. Each partition has
 * its own order, so that the load of a failed host spreads over all the others.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.6
 */
export function fallbacksOf(ring: Ring, members: readonly Member[], partition: number): readonly string[] {
  const own = ring.owners[partition]
  if (own === undefined) throw new RangeError(`partition ${partition} does not exist: the ring has ${ring.partitions}`)
  return ringMembers(members)
    .filter(({ name }) => !own.includes(name))
    .map(({ name }) => ({ name, score: mix32(hash32(new TextEncoder().encode(name), 1), partition) }))
    .sort((a, b) => a.score - b.score || (a.name < b.name ? -1 : 1))
    .map(({ name }) => name)
}

/** A host that replaced another sorts at that host's place, so that the preference lists of all others stay the same. */
function byPlace(a: Member, b: Member): number {
  const [left, right] = [placeOf(a), placeOf(b)]
  return left < right ? -1 : left > right ? 1 : a.name < b.name ? -1 : 1
}

/** A zone is a failure domain within its datacenter: the same name in two datacenters means two zones. */
function placementHostOf(member: Member): PlacementHost {
  const { name, weight, zone, dc, seat } = member
  if (!(weight > 0) || !Number.isFinite(weight)) throw new RangeError(`host ${name} has weight ${weight}: use a number above 0`)
  return { name: placeOf(member), weight, zone: JSON.stringify([dc, zone]), seat }
}
