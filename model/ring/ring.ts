import { fairShares, type PlacementHost } from './fair-share.ts'
import { hash32, mix32 } from '../hash.ts'
import { placeOf, ringMembers, type Member } from '../membership/membership.ts'
import { placementOf } from './placement.ts'
import type { SeatingRules } from './teams.ts'
import { membershipEpoch } from '../moves/ring-change.ts'

export interface RingOptions extends SeatingRules {
  /** A power of two, chosen when the cluster is created. */
  readonly partitions: number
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
export function ringOf(members: readonly Member[], { partitions, replicas, placement, when = 'present' }: RingOptions): Ring {
  if (!Number.isInteger(partitions) || partitions < 1)
    throw new RangeError(`partitions is ${partitions}: use a whole number above 0`)
  if (!Number.isInteger(replicas) || replicas < 1) throw new RangeError(`replicas is ${replicas}: use a whole number above 0`)
  const rows = [...ringMembers(members, when)].sort(byPlace)
  const hosts = rows.map(placementHostOf)
  const owners = placementOf(hosts, partitions, replicas, placement === 'teams')
  const n = Math.min(replicas, hosts.length)
  if (n > 1) {
    const places = fairShares(hosts, partitions, replicas).map(share => share / n)
    // A team cannot pass first places to other hosts. If it has too many, further rounds divide them among its members.
    for (let slack = 0; !balanceFirstPlaces(owners, places, slack); slack++) if (placement !== 'teams') break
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

/** Whether two rows agree in all that placement reads, so that either gives the same owners. */
export function isPlacedAlike(a: Member, b: Member): boolean {
  return JSON.stringify(placementHostOf(a)) === JSON.stringify(placementHostOf(b))
}

/** A zone is a failure domain within its datacenter: the same name in two datacenters means two zones. */
function placementHostOf(member: Member): PlacementHost {
  const { name, weight, zone, dc, seat } = member
  if (!(weight > 0) || !Number.isFinite(weight)) throw new RangeError(`host ${name} has weight ${weight}: use a number above 0`)
  return { name: placeOf(member), weight, zone: JSON.stringify([dc, zone]), seat }
}

/**
 * Balances the first places of the preference lists in proportion to the hosts' shares. The first host of a list coordinates and
 * is read first. No data moves: hosts only swap places within their lists. A host with too many first places passes one on along
 * the shortest chain of lists that ends at a host with too few (augmenting paths, as in maximum flow).
 * @param owners changed in place
 * @param places first places that each host should have, not rounded; the sum is the number of lists
 * @param slack first places that a host may have beyond those
 * @returns whether no host is left with too many
 * @see Ford, Fulkerson: Maximal Flow Through a Network (1956)
 */
function balanceFirstPlaces(owners: number[][], places: readonly number[], slack: number): boolean {
  const most = places.map(place => Math.ceil(place - 1e-6) + slack)
  const firsts = new Array<number>(places.length).fill(0)
  for (const own of owners) if (own.length > 0) firsts[own[0]!]!++
  for (let host = 0; host < places.length; host++) {
    while (firsts[host]! > most[host]! && passOn(owners, firsts, most, host));
  }
  return firsts.every((count, host) => count <= most[host]!)
}

/** @returns whether a chain from `host` was found and one of its first places was passed on */
function passOn(owners: number[][], firsts: number[], most: readonly number[], host: number): boolean {
  const ledBy = new Map<number, number[]>()
  owners.forEach((own, list) => {
    const lists = ledBy.get(own[0]!)
    if (lists === undefined) ledBy.set(own[0]!, [list])
    else lists.push(list)
  })
  /** For each host reached: the list in which it follows the host before it in the chain. */
  const reachedBy = new Map<number, number>([[host, -1]])
  const queue = [host]
  for (const from of queue) {
    for (const list of ledBy.get(from) ?? []) {
      for (const to of owners[list]!) {
        if (reachedBy.has(to)) continue
        reachedBy.set(to, list)
        if (firsts[to]! < most[to]!) {
          firsts[host]!--
          firsts[to]!++
          promote(owners, reachedBy, to)
          return true
        }
        queue.push(to)
      }
    }
  }
  return false
}

function promote(owners: number[][], reachedBy: ReadonlyMap<number, number>, last: number): void {
  for (let host = last, list = reachedBy.get(host)!; list >= 0; list = reachedBy.get(host)!) {
    const own = owners[list]!
    const before = own[0]!
    own[own.indexOf(host)] = before
    own[0] = host
    host = before
  }
}
