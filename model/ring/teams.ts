import { type Member, ringMembers } from '../membership/membership.ts'
import type { PlacementHost } from './fair-share.ts'
import { firstFreeRows, freeSeat, markOfSeat, rowsFor, rowsOfSeat, type SeatMark, type SeatRows, seatOf } from './seat.ts'

/*
 * Hosts with the same rows of scores win the same partitions: they are a team. Unless a seat has a mark, all zones use the same
 * rows, so a team has one host of each zone. See docs/decisions/0062-teams.md.
 */

/** `teams`: a host shares its partitions with few others. `spread`: with nearly all others. */
export const placements = Object.freeze(['teams', 'spread'] as const)
export type Placement = (typeof placements)[number]

/** The zone of a host that was given none. */
export const defaultZone = 'zone1'

/** What the seat of a newcomer depends on, besides the members. */
export interface SeatingRules {
  /** N: distinct hosts for each partition. */
  readonly replicas: number
  /** Undefined in a cluster that 0.5.0 or an earlier release has founded, which means `spread`. */
  readonly placement: Placement | undefined
}

type Seated = Pick<PlacementHost, 'zone' | 'seat'>

/** The mark that applies in a zone. One seat sets `spread` for its ring, and `within` for its zone. */
export function markIn(hosts: readonly Seated[], zone: string): SeatMark {
  if (hosts.some(({ seat }) => markOfSeat(seat) === 'spread')) return 'spread'
  return hosts.some(host => host.zone === zone && markOfSeat(host.seat) === 'within') ? 'within' : 'none'
}

/** The rows that a seat stands for. Hosts that were seated before their zone got the mark `within` are its first team. */
export function rowsUnder(mark: SeatMark, seat: number): SeatRows {
  const rows = rowsOfSeat(seat)
  return mark === 'within' && markOfSeat(seat) !== 'within' ? { first: 0, count: rows.count } : rows
}

/**
 * The newcomers of one datacenter, with the seats that they take if they join in this order. Their present seats are ignored.
 * @param members without the newcomers. With teams only the owners count, so a spare keeps no place in a team free
 */
export function seated<M extends Member>(members: readonly Member[], newcomers: readonly M[], rules: SeatingRules): M[] {
  const hasTeams = rules.placement === 'teams'
  const owners = ringMembers(members.filter(({ dc }) => dc === newcomers[0]?.dc))
  const earlier = [...(hasTeams ? owners : members)]
  return newcomers.map(newcomer => {
    const mark = hasTeams ? markFor(newcomer.zone, owners, newcomers, rules.replicas) : 'none'
    const row = { ...newcomer, seat: seatWith(mark, earlier, newcomer, rules.replicas) }
    earlier.push(row)
    return row
  })
}

/**
 * A ring chooses its mark when it outgrows N hosts. Until then each host has every partition, so the choice moves none. All later
 * hosts inherit the mark. So at most N hosts lack it, and no leave takes it from a larger ring.
 */
function markFor(zone: string, owners: readonly Member[], newcomers: readonly Member[], replicas: number): SeatMark {
  if (owners.length > replicas || owners.some(({ seat }) => markOfSeat(seat) !== 'none')) return markIn(owners, zone)
  const hosts = [...owners, ...newcomers]
  const zones = new Set(hosts.map(host => host.zone)).size
  if (hosts.length <= replicas || zones === replicas) return 'none'
  // Here, teams would move up to twice the necessary partitions at each change.
  if (zones > replicas || hosts.some(({ weight }) => weight !== hosts[0]!.weight)) return 'spread'
  // If the zones have names, the hosts of further zones may follow.
  return zones === 1 && zone === defaultZone ? 'within' : 'none'
}

function seatWith(mark: SeatMark, earlier: readonly Member[], host: Member, replicas: number): number | undefined {
  const seat = mark === 'within' ? sharedSeat(earlier, host, replicas) : freeSeat(earlier, host)
  return seat === undefined ? undefined : seatOf(rowsOfSeat(seat), mark)
}

/** The first rows that fewer than N hosts of the zone have. */
function sharedSeat(earlier: readonly Member[], host: Member, replicas: number): number | undefined {
  const withSeats = earlier.filter(({ seat }) => seat !== undefined)
  const taken = withSeats.filter(({ zone }) => zone === host.zone).map(({ seat }) => rowsUnder('within', seat!))
  return firstFreeRows(taken, rowsFor(host.weight, withSeats), replicas)
}
