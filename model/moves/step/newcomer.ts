import { limits } from '../../limits.ts'
import { isGone, type Joiner, laterSelfOf, type Member, ringMembers } from '../../membership/membership.ts'
import { freeSeat, seatsOverlap } from '../../ring/seat.ts'
import { seated, type SeatingRules } from '../../ring/teams.ts'
import { bySeatingTurn, hasOwnName, isListed, needsSeat } from '../joint-join.ts'
import { isToBeRefilled, isUnfounded } from '../readiness.ts'
import { changesOf, deputyOf, hasPromised, promisedChange } from '../ring-change.ts'
import type { Draft } from './draft.ts'
import { begin, namesakesOf, regroup, renewed, supersede, without } from './transitions.ts'

/** How long a leader that has its own data still takes newcomers in. Each of them makes the group wait for another copy. */
const lateJoinersMs = 30_000

/** Settles what the ring with this newcomer depends on: its zone and seat, its rank among its namesakes, and its companions. */
export function prepareNewcomer(draft: Draft): void {
  inheritZone(draft)
  const { seating } = draft.input
  if (seating?.placement !== 'teams') keepSeatApart(draft)
  outliveFormerSelf(draft)
  buryDatacenter(draft)
  if (seating?.placement === 'teams') takeTeamSeat(draft, seating)
  gatherCompanions(draft)
}

/**
 * A host with a new identity takes exactly its former place, whatever its settings. Such a join does not wait for other hosts that
 * have lost their disks, so it must not move partitions to them.
 */
function inheritZone(draft: Draft): void {
  const { self, members } = draft
  const former = ringMembers(members).find(({ name }) => name === self.name)
  if (former !== undefined && former.zone !== self.zone) draft.write({ ...self, zone: former.zone })
}

/** Two hosts that joined at the same time may have the same seat. The later one takes another. */
function keepSeatApart(draft: Draft): void {
  const { self, rows } = draft
  const { seat: own } = self
  if (own === undefined) return
  const others = rows.filter(member => member.name !== self.name && !isGone(member.state))
  const isEarlier = (other: Member): boolean =>
    other.standing !== 'joining' || (other.incarnation - self.incarnation || other.uid - self.uid) < 0
  const overlaps = ({ seat, dc, zone }: Member): boolean =>
    seat !== undefined && seatsOverlap(seat, own) && dc === self.dc && zone === self.zone
  if (!others.some(other => overlaps(other) && isEarlier(other))) return
  const seat = freeSeat(others, self)
  draft.write(seat === undefined ? without(self, 'seat') : { ...self, seat })
}

/**
 * Each newcomer works out the seats of all, and takes its own. It ignores the seats that the others announce, so hosts that start
 * together settle as soon as they know each other. A spare is seated when it joins.
 */
function takeTeamSeat(draft: Draft, rules: SeatingRules): void {
  const { self, members } = draft
  const joiners = members.filter(
    each => needsSeat(each, members) && each.isWaiting !== true && laterSelfOf(each, members) === undefined
  )
  const { seat } = seated(members, joiners.sort(bySeatingTurn), rules).find(({ uid }) => uid === self.uid) ?? self
  if (seat === self.seat) return
  // Each seat is a new attempt. Otherwise an earlier seat would bring its epoch back, with a copy that lacks the writes since.
  draft.write({ ...renewed(without(self, 'seat')), arrived: '', ...(seat !== undefined && { seat }) })
}

/**
 * This host has lost its disk and joins again. The host that let it in may not have known the latest incarnation of its former
 * self. This host takes a higher incarnation, so that the others can tell which of the two is newer.
 */
function outliveFormerSelf(draft: Draft): void {
  const { self, members } = draft
  const former = namesakesOf(self, members).filter(({ state }) => state === 'down')
  const latest = Math.max(0, ...former.map(({ incarnation }) => incarnation))
  if (latest >= self.incarnation) draft.write({ ...self, incarnation: latest + 1 })
  // Nor may it have known that the former self had been let in.
  if (self.isWaiting === true && former.some(each => each.isWaiting !== true)) begin(draft, { kind: 'join' })
}

/**
 * If every host of this datacenter has lost its disk and come back with a new identity, there is nothing left to wait for. The
 * old hosts are removed, and the ring is founded again with the data of the other datacenters.
 */
function buryDatacenter(draft: Draft): void {
  const { dc, founds } = draft.input
  if (!founds || !isToBeRefilled(draft.rows, dc)) return
  const dead = draft.members.filter(row => row.standing !== 'joining' && row.state === 'down')
  for (const member of dead) supersede(draft, member)
  const fields = { dc, hosts: dead.map(({ name }) => name) }
  draft.log('warn', 'all hosts of this datacenter have lost their disks: restoring it from the other datacenters', fields)
}

/** Keeps the list of the newcomers that join with this one. See docs/decisions/0054-joint-joins.md. */
function gatherCompanions(draft: Draft): void {
  const { self, members, own } = draft
  const promised = own.promised && promisedChange(members, own.promised)
  const followed = promised ?? draft.moving
  const leads = followed?.kind === 'join' && followed.by === self
  // With n = 1, the dead leader would become the only owner of some keys.
  const isDeputy = promised !== undefined && !draft.input.replicaCounts.includes(1) && deputyOf(promised, members)?.by === self
  if (!leads) draft.remember({ gathering: { taken: 0 } })
  const group = leads ? chooseGroup(draft) : isDeputy ? promised.by.joinsWith : undefined
  if (JSON.stringify(group) === JSON.stringify(self.joinsWith)) return
  regroup(draft, group)
  draft.effects.push({ kind: 'count', what: 'regrouping' })
  const hosts = draft.members.filter(each => each !== draft.self && isListed(each, group)).map(({ name }) => name)
  draft.log('info', 'the set of hosts that are joining together with this one has changed', { hosts })
}

/** Drops companions that are silent or no longer want to join, and takes new ones in unless the join is about to end. */
function chooseGroup(draft: Draft): readonly Joiner[] | undefined {
  const { self, members, own, input } = draft
  if (isUnfounded(draft.rows, input.dc) || !hasOwnName(self, members) || !draft.support.groups) return undefined
  const willing = changesOf(members)
    .flatMap(({ kind, subject }) => (kind === 'join' && subject !== self ? subject : []))
    // A plan's pause and pace apply to the whole group.
    .filter(each => each.state === 'joining' && each.planned === self.planned && hasOwnName(each, members))
  const kept = willing.filter(each => isListed(each, self.joinsWith))
  const arrival = draft.arrivalFor({ subject: self })
  const { taken, untilMs = own.copied === arrival ? input.nowMs + lateJoinersMs : undefined } = own.gathering
  const isOpen = !hasPromised(self, arrival) && input.nowMs <= (untilMs ?? input.nowMs)
  const room = isOpen ? limits.companionsMax - Math.max(taken, kept.length) : 0
  const added = willing.filter(each => !kept.includes(each)).slice(0, room)
  draft.remember({ gathering: { taken: taken + added.length, ...(untilMs !== undefined && { untilMs }) } })
  const group = [self, ...kept, ...added].map(({ uid, seat }) => (seat === undefined ? { uid } : { uid, seat }))
  return group.length === 1 ? undefined : group.sort((a, b) => a.uid - b.uid)
}
