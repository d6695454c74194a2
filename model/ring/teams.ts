import { type Member, ringMembers } from '../membership/membership.ts'
import type { PlacementHost } from './fair-share.ts'
import { firstFreeRows, freeSeat, teamingOfSeat, rowsFor, rowsOfSeat, type Teaming, type SeatRows, seatOf } from './seat.ts'

/*
 * Hosts with the same rows of scores win the same partitions: they are a team. Unless a seat sets a teaming, all zones use the
 * same rows, so a team has one host of each zone. See docs/decisions/0062-teams.md.
 */

/** `teams`: a host shares its partitions with few others. `spread`: with nearly all others. */
export const placements = Object.freeze(['teams', 'spread'] as const)
export type Placement = (typeof placements)[number]

/** The zone of a host that was given none. */
export const defaultZone = 'zone1'

/** Whether the default zone would stand out among these. Beside `zone2` and `zone3`, it is a name like any other. */
export function isUnnamedAmong(zones: readonly string[]): boolean {
  return zones.some(zone => !/^zone[0-9]+$/.test(zone))
}

/** What the seat of a newcomer depends on, besides the members. */
export interface SeatingRules {
  /** N: distinct hosts for each partition. */
  readonly replicas: number
  /** Undefined in a cluster that 0.5.0 or an earlier release has founded, which means `spread`. */
  readonly placement: Placement | undefined
}

type Seated = Pick<PlacementHost, 'zone' | 'seat'>

/** The teaming that applies in a zone. One seat sets `spread` for its ring, and `within` for its zone. */
export function teamingIn(hosts: readonly Seated[], zone: string): Teaming {
  if (hosts.some(({ seat }) => teamingOfSeat(seat) === 'spread')) return 'spread'
  return hosts.some(host => host.zone === zone && teamingOfSeat(host.seat) === 'within') ? 'within' : 'none'
}

/** Whether the owners of one datacenter form teams now, which the setting alone does not say. */
export function formTeams(owners: readonly Seated[], { placement, replicas }: SeatingRules): boolean {
  const teamings = [...new Set(owners.map(({ zone }) => zone))].map(zone => teamingIn(owners, zone))
  if (placement !== 'teams' || teamings.includes('spread')) return false
  return owners.length <= replicas || teamings.length === replicas || (teamings.length === 1 && teamings[0] === 'within')
}

/** The rows that a seat stands for. Hosts that were seated before their zone got the teaming `within` are its first team. */
export function rowsUnder(teaming: Teaming, seat: number): SeatRows {
  const rows = rowsOfSeat(seat)
  return teaming === 'within' && teamingOfSeat(seat) !== 'within' ? { first: 0, count: rows.count } : rows
}

/**
 * The newcomers of one datacenter, with the seats that they take if they join in this order. Their present seats are ignored.
 * @param members without the newcomers. With teams only the owners count, so a spare keeps no place in a team free
 */
export function seated<M extends Member>(members: readonly Member[], newcomers: readonly M[], rules: SeatingRules): M[] {
  const hasTeams = rules.placement === 'teams'
  const owners = ringMembers(members.filter(({ dc }) => dc === newcomers[0]?.dc))
  const earlier = [...(hasTeams ? owners : members)]
  const staying = [...stayingOf(owners, newcomers), ...newcomers]
  return newcomers.map(newcomer => {
    const teaming = hasTeams ? teamingFor(newcomer.zone, { owners, newcomers, staying }, rules.replicas) : 'none'
    const row = { ...newcomer, seat: seatWith(teaming, earlier, newcomer, rules.replicas) }
    earlier.push(row)
    return row
  })
}

/** The owners that are not leaving, neither now nor later in a plan that is committed or brings these newcomers in. */
function stayingOf(owners: readonly Member[], newcomers: readonly Member[]): readonly Member[] {
  const isNew = ({ uid }: { readonly uid: number }): boolean => newcomers.some(newcomer => newcomer.uid === uid)
  const changes = owners.flatMap(({ plan }) =>
    plan !== undefined && (plan.isCommitted || plan.changes.some(isNew)) ? plan.changes : []
  )
  const isToLeave = ({ uid }: Member): boolean => changes.some(change => change.kind === 'leave' && change.uid === uid)
  return owners.filter(owner => owner.standing !== 'leaving' && !isToLeave(owner))
}

/** The hosts of a ring that grows. `staying` has the newcomers, and the owners that will remain. */
type Growth = Readonly<Record<'owners' | 'newcomers' | 'staying', readonly Member[]>>

/**
 * A ring chooses its teaming when it outgrows N hosts. Until then each host has every partition, so the choice moves none. All
 * later hosts inherit the teaming. So at most N hosts lack it, and no leave takes it from a larger ring. Since the choice is for
 * good, it ignores what will pass: hosts that leave, and the default zone beside N named ones.
 */
function teamingFor(zone: string, { owners, newcomers, staying }: Growth, replicas: number): Teaming {
  if (owners.length > replicas || owners.some(({ seat }) => teamingOfSeat(seat) !== 'none')) return teamingIn(owners, zone)
  const zones = [...new Set(staying.map(host => host.zone))]
  if (owners.length + newcomers.length <= replicas || zones.length === replicas) return 'none'
  if (zones.length === replicas + 1 && zones.includes(defaultZone) && isUnnamedAmong(zones)) return 'none'
  // Here, teams would move up to twice the necessary partitions at each change.
  if (zones.length > replicas || staying.some(({ weight }) => weight !== staying[0]!.weight)) return 'spread'
  // If the zones have names, the hosts of further zones may follow.
  return zones.length === 1 && zone === defaultZone ? 'within' : 'none'
}

function seatWith(teaming: Teaming, earlier: readonly Member[], host: Member, replicas: number): number | undefined {
  const seat = teaming === 'within' ? sharedSeat(earlier, host, replicas) : freeSeat(earlier, host)
  return seat === undefined ? undefined : seatOf(rowsOfSeat(seat), teaming)
}

/** The first rows that fewer than N hosts of the zone have. */
function sharedSeat(earlier: readonly Member[], host: Member, replicas: number): number | undefined {
  const withSeats = earlier.filter(({ seat }) => seat !== undefined)
  const taken = withSeats.filter(({ zone }) => zone === host.zone).map(({ seat }) => rowsUnder('within', seat!))
  return firstFreeRows(taken, rowsFor(host.weight, withSeats), replicas)
}
