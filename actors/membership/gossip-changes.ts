import { isGone, type Member, ringMembers, successorOf, withStanding, withState } from '../../model/membership.ts'
import {
  arrivalOf,
  beingRemoved,
  type Change,
  changesOf,
  membershipEpoch,
  movingNow,
  promiseOf,
  ticketOf
} from '../../model/ring-change.ts'
import { wireOfJoinPromises } from '../../model/wire-version.ts'
import { hasVotes, highestN } from '../ring/bucket-table.ts'
import { foundingChange, isUnfounded } from './gossip-datacenter.ts'
import { setRow, setSelf } from './gossip-rows.ts'
import {
  type GossipContext,
  type GossipState,
  hasSettled,
  publishSoon,
  ringRowsOf,
  save,
  selfOf,
  speaks
} from './gossip-state.ts'

/** The ring change in progress, as this host sees it. */
export function movingIn(state: GossipState): Change | undefined {
  return isUnfounded(state) ? foundingChange(state) : movingNow(ringRowsOf(state), state.promised, hasVotes(state.table))
}

/**
 * The transfer agent has fetched everything that this host gains in the current ring change. Announcing this is a promise: from
 * now on this host writes to both rings, until the change is completed or started over. The promise is therefore saved to disk
 * before any other host hears of it.
 */
export function takeArrival(state: GossipState, arrival: string, context: GossipContext): void {
  const members = ringRowsOf(state)
  const moving = movingIn(state)
  // The report is about an earlier change; one for the current members will follow.
  if (moving === undefined || arrival !== arrivalOf(membershipEpoch(members), moving.subject.uid)) return
  // If the host to be removed looks alive from here, do not help to remove it: it will hear of the removal and refute it.
  if (moving.kind === 'remove' && moving.subject.state !== 'down') return
  const { replaced } = moving
  if (replaced !== undefined && moving.by.removing === replaced.uid && replaced.state !== 'down') return
  if (replaced?.uid === context.resources.self.uid || isAheadOfJoiner(moving, arrival, context)) {
    // Other hosts must arrive first, see `closeForSuccessor` and `followJoiner`.
    if (state.ownArrival !== arrival) publishSoon(state, context)
    state.ownArrival = arrival
    return
  }
  promise(state, moving, arrival, context)
}

function isAheadOfJoiner({ kind, subject }: Change, arrival: string, context: GossipContext): boolean {
  return kind === 'join' && subject.uid !== context.resources.self.uid && subject.arrived !== arrival
}

/**
 * Announces this host's arrival once the joining host has announced its own. A promise thus binds only for the last moment of a
 * join, and a host that dies while it copies holds nothing up.
 */
export function followJoiner(state: GossipState, moving: Change | undefined, context: GossipContext): void {
  if (moving?.kind !== 'join' || state.ownArrival !== moving.subject.arrived) return
  const arrival = arrivalOf(membershipEpoch(ringRowsOf(state)), moving.subject.uid)
  if (state.ownArrival === arrival) promise(state, moving, arrival, context)
}

function promisesJoins(state: GossipState): boolean {
  return hasVotes(state.table) || speaks(state, wireOfJoinPromises)
}

/** Announces the arrival, after saving the promise that goes with it. */
export function promise(state: GossipState, moving: Change, arrival: string, context: GossipContext): void {
  const members = ringRowsOf(state)
  const promised = promiseOf(moving, members, promisesJoins(state))
  if (promised !== undefined && JSON.stringify(promised) !== JSON.stringify(state.promised)) {
    state.promised = promised
    save(state, context)
  }
  const self = selfOf(state, context)
  if (self.arrived !== arrival) setSelf(state, { ...self, arrived: arrival }, context)
}

/**
 * Withdraws the removal of a host that turns out to be alive. Forgets a completed removal once all hosts use the ring without the
 * removed host.
 */
export function takeBack(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.removing === undefined) return
  const members = ringRowsOf(state)
  const subject = state.members.get(self.removing)
  const isGoneForAll = (subject === undefined || isGone(subject.state)) && haveAllSeen(members, membershipEpoch(members))
  const isAlive = subject !== undefined && !isGone(subject.state) && subject.state !== 'down'
  if (!isGoneForAll && !isAlive) return
  if (isAlive)
    context.log.warn(
      { member: subject.name, uid: subject.uid },
      'a host that was declared dead is alive: its removal is withdrawn'
    )
  // An earlier promise was made for other data sources, and is no longer valid.
  const restartedJoin =
    self.replaces === self.removing && self.standing === 'joining' ? { ticket: ticketOf(members), arrived: '' } : {}
  setSelf(state, { ...withoutRemoval(self), ...restartedJoin }, context)
}

/**
 * If another change now comes before the one in progress, the promises made for it must no longer bind any host. This host
 * therefore starts its change over with a later ticket. Otherwise two changes could wait for each other for ever. This host would
 * wait for one that lost its disk, while that host's successor waits for its turn. The same applies after a restart, because what
 * this host knows of the others may be outdated.
 */
export function takeTurn(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  const bindsJoins = hasVotes(state.table)
  const own = changesOf(ringRowsOf(state)).find(({ by, kind }) => by === self && (kind !== 'join' || promisesJoins(state)))
  const hasStarted = state.ledTicket < 0
  if (hasStarted) state.ledTicket = 0
  if (own === undefined) return
  if (!hasStarted && movingNow(ringRowsOf(state), undefined, bindsJoins)?.subject === own.subject) {
    state.ledTicket = own.ticket
  } else if (hasStarted || state.ledTicket === own.ticket) {
    state.ledTicket = 0
    // A joining host takes a new incarnation with each start.
    const row = own.kind === 'join' ? renewed(self) : self
    if (own.kind !== 'join' || !hasStarted) setSelf(state, { ...row, ticket: ticketOf(ringRowsOf(state)) }, context)
  }
}

/**
 * The hosts that a change is waiting for: each must have the data that it gains, and write to the new ring. A host that is away
 * holds the change up, because it may be gaining data. Exceptions are hosts that an operator has declared dead, and hosts whose
 * place and name another has taken.
 */
export function unready({ kind, subject, by }: Change, members: readonly Member[]): readonly Member[] {
  const wanted = arrivalOf(membershipEpoch(members), subject.uid)
  const removed = beingRemoved(members)
  const isReplaced = (member: Member): boolean => member.state === 'down' && successorOf(member, members) !== undefined
  // Several hosts that return at once would otherwise wait for each other's former selves. If all do, see `buryDatacenter`.
  const skipsReplaced = kind === 'join' && !ringMembers(members).every(isReplaced)
  const isExempt = (member: Member): boolean =>
    (skipsReplaced && isReplaced(member)) ||
    isGone(member.state) ||
    member.standing === 'drained' ||
    removed.has(member.uid) ||
    (member.standing === 'joining' && member !== by) ||
    (kind === 'join' && member.name === by.name && member !== by && member.state === 'down')
  return members.filter(member => !isExempt(member) && member.arrived !== wanted)
}

/** Whether all hosts that coordinate writes use the ring of this epoch. */
export function haveAllSeen(members: readonly Member[], epoch: string): boolean {
  return unseen(members, epoch).length === 0
}

export function unseen(members: readonly Member[], epoch: string): readonly Member[] {
  const removed = beingRemoved(members)
  return members.filter(
    ({ state, standing, uid, seen }) =>
      !isGone(state) && standing !== 'joining' && standing !== 'drained' && !removed.has(uid) && seen !== epoch
  )
}

/** Cancels a change that would leave too few hosts, because others have left or a bucket now has a higher n. */
export function giveUp(state: GossipState, self: Member, { kind, subject }: Change, context: GossipContext): void {
  reopen(state, context)
  setSelf(state, kind === 'leave' ? withStanding(renewed(withoutPlan(self)), 'up') : withoutRemoval(self), context)
  const needed = hostsNeeded(state)
  context.log.warn(
    { member: subject.name, uid: subject.uid, needed },
    'cancelled the departure of a host: too few would remain for all replicas'
  )
}

/** A joining host takes its place on the ring, and the earlier host with its name is removed. */
export function takePlace(state: GossipState, self: Member, context: GossipContext): void {
  const before = ringRowsOf(state).filter(member => member.name === self.name && member !== self && !isGone(member.state))
  if (before.some(member => member.state !== 'down')) return
  setSelf(state, withStanding(renewed(withoutPlan(self)), 'up'), context)
  for (const member of before) setRow(state, withState(member, 'removed'), undefined, context)
  context.log.info({ uid: self.uid, replaces: before.map(member => member.uid) }, 'this host has taken its place on the ring')
}

/**
 * A leaving host stops serving reads before it announces that the ring has changed. A host that has not heard of the change then
 * reads from the other owners, which have the writes made under the new ring.
 */
export function giveUpPlace(state: GossipState, self: Member, context: GossipContext): void {
  const closing = arrivalOf(membershipEpoch(ringRowsOf(state)), self.uid)
  if (state.closing !== closing) {
    state.closing = closing
    state.isViewStale = true
    return publishSoon(state, context)
  }
  if (!hasSettled(state, closing, context)) return
  state.closing = ''
  setSelf(state, withStanding(renewed(withoutPlan(self)), 'drained'), context)
  context.log.info(
    { uid: self.uid },
    'this host has given up its place on the ring, and is handing over the data that it keeps for others'
  )
}

export function reopen(state: GossipState, context: GossipContext): void {
  if (state.closing === '') return
  state.closing = ''
  state.isViewStale = true
  publishSoon(state, context)
}

/** Marks the removed host's row, which is final. This host keeps announcing the removal until all know, see `takeBack`. */
export function endRemoval(state: GossipState, self: Member, subject: Member, context: GossipContext): void {
  if (subject.state !== 'down') return
  setRow(state, withState(subject, 'removed'), undefined, context)
  context.log.info({ member: subject.name, uid: subject.uid, by: self.uid }, 'a host was removed from the cluster')
}

/** The host's row without a removal in progress. */
export function withoutRemoval(self: Member): Member {
  const { removing: _, ...rest } = self
  return rest
}

/** The host's row without a change that a plan has started. */
export function withoutPlan(self: Member): Member {
  const { planned: _, ...rest } = self
  return rest
}

/**
 * This host has lost its disk and joins again. The host that let it in may not have known the latest incarnation of its former
 * self. This host takes a higher incarnation, so that the others can tell which of the two is newer.
 */
export function outliveFormerSelf(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.standing !== 'joining') return
  const former = ringRowsOf(state).filter(({ name, uid, state }) => name === self.name && uid !== self.uid && state === 'down')
  const latest = Math.max(0, ...former.map(({ incarnation }) => incarnation))
  if (latest >= self.incarnation) setSelf(state, { ...self, incarnation: latest + 1 }, context)
}

/** The same row with a new incarnation, so that earlier suspicions no longer apply. */
export function renewed(self: Member): Member {
  return { ...self, incarnation: self.incarnation + 1 }
}

/** The highest n of any bucket, which is the number of hosts that must remain. */
export function hostsNeeded({ cluster, table }: GossipState): number {
  return highestN(table, cluster?.replicas ?? 0)
}
