import { assert } from '../../model/assertion.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { isListed } from '../../model/moves/joint-join.ts'
import { isOwner, remainingWithout } from '../../model/moves/lost-hosts.ts'
import { isDoubted, isGone, type Member, ringMembers, withStanding, displacedOf } from '../../model/membership/membership.ts'
import { isBeingHealed, planIn } from '../../model/moves/plan.ts'
import {
  arrivalOf,
  atTurn,
  beingRemoved,
  type Change,
  changesOf,
  copiedOf,
  declaredDead,
  hasAttempts,
  hasLostDisk,
  inPlaceOf,
  membershipEpoch,
  movingNow,
  promisedChange,
  promiseOf,
  ticketOf
} from '../../model/moves/ring-change.ts'
import { wireOfJoinPromises } from '../../model/wire-version.ts'
import { hasVotes, highestN } from '../ring/bucket-table.ts'
import type { TransferPace } from '../ring/ring-view.ts'
import { foundingChange, isToBeRefilled, isUnfounded } from './gossip-datacenter.ts'
import { deathIn, proceedWithDeaths, withoutDeaths } from './gossip-dead.ts'
import { forgetGroup, gatherCompanions } from './gossip-joins.ts'
import { admitGroup, removeRow, setSelf } from './gossip-rows.ts'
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

/*
 * Invariants of ring changes. Each is asserted where a host relies on it.
 *
 * - A change ends only at its turn, at the host that announced it, and when each owner that is not lost has arrived for this epoch.
 * - A host that has promised a change writes to both rings. A host that writes without a silent newcomer never promises that attempt.
 * - Only a host that is down loses its place without its own word, and no change leaves the ring without a host.
 * - Hosts that join together enter the ring in one step (`admitGroup`).
 * - A host that is gone never returns (`setRow`).
 */

/** The ring change in progress, as this host sees it. */
export function movingIn(state: GossipState): Change | undefined {
  return isUnfounded(state) ? foundingChange(state) : movingNow(ringRowsOf(state), state.promised, hasVotes(state.table))
}

/**
 * Whether the change brings in a host that has gone silent before this host has promised anything. That attempt can never end, since
 * it needs this host's promise and a refutation begins the next. So requests go by the present ring alone.
 */
export function isStalled(state: GossipState, moving: Change): boolean {
  // A change that takes this host for dead can end without its promise.
  if (moving.by.removing === state.uid) return false
  const members = ringRowsOf(state)
  const isPromised = state.promised !== undefined && promisedChange(members, state.promised) !== undefined
  const lacksCompanion =
    moving.companions !== undefined && moving.by.joinsWith!.some(({ uid }) => state.members.get(uid)?.state !== 'joining')
  return (isDoubted(moving.subject.state) || lacksCompanion) && !isPromised && hasAttempts(moving, members)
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
  if (!mayPromise(state, moving)) return
  if (moving.replaced?.uid === state.uid || moving.companions !== undefined || isAheadOfJoiner(moving, arrival, context)) {
    // Other hosts must arrive first, see `closeForSuccessor` and `followJoiner`.
    if (state.ownArrival !== arrival) publishSoon(state, context)
    state.ownArrival = arrival
    return
  }
  promise(state, moving, arrival, context)
}

/** If a host that was declared dead looks alive from here, do not go on without it: it will hear of that and refute it. */
function mayPromise(state: GossipState, moving: Change): boolean {
  const { by, subject, replaced = subject } = moving
  if (isStalled(state, moving) || (by.removing === replaced.uid && replaced.state !== 'down')) return false
  return [...declaredDead(ringRowsOf(state))].every(uid => state.members.get(uid)?.state === 'down')
}

function isAheadOfJoiner({ subject }: Change, arrival: string, context: GossipContext): boolean {
  return subject.standing === 'joining' && subject.uid !== context.resources.self.uid && subject.arrived !== arrival
}

/**
 * Announces this host's arrival once the joining host has announced its own. A promise thus binds only for the last moment of a
 * join, and a host that dies while it copies holds nothing up. The leader of a group in turn waits until all have copied.
 */
export function followJoiner(state: GossipState, moving: Change | undefined, context: GossipContext): void {
  if (moving?.subject.standing !== 'joining' || state.ownArrival === '') return
  if (moving.replaced?.uid === state.uid || !mayPromise(state, moving)) return
  const members = ringRowsOf(state)
  const arrival = arrivalOf(membershipEpoch(members), moving.subject.uid)
  if (state.ownArrival !== arrival) return
  if (moving.subject.arrived === arrival) return promise(state, moving, arrival, context)
  if (moving.companions === undefined) return
  const self = selfOf(state, context)
  report(state, moving, copiedOf(arrival), context)
  const isDue = moving.by === self && paceOf(state, moving)?.isPaused !== true
  if (isDue && copying(moving, members).every(member => member === self)) promise(state, moving, arrival, context)
}

function promisesJoins(state: GossipState): boolean {
  return hasVotes(state.table) || speaks(state, wireOfJoinPromises)
}

/** Announces the arrival, after saving the promise that goes with it. */
export function promise(state: GossipState, moving: Change, arrival: string, context: GossipContext): void {
  assert(!isStalled(state, moving), 'a host that writes without a newcomer does not promise its change')
  const members = ringRowsOf(state)
  const promised = promiseOf(moving, members, promisesJoins(state))
  if (promised !== undefined && JSON.stringify(promised) !== JSON.stringify(state.promised)) {
    state.promised = promised
    save(state, context)
  }
  report(state, moving, arrival, context)
}

/** A newcomer that waits behind a group reports nothing, so that it stays out of the epoch. */
function report(state: GossipState, { by, companions }: Change, arrived: string, context: GossipContext): void {
  const self = selfOf(state, context)
  const isQueued = companions !== undefined && self.standing === 'joining' && !isListed(self, by.joinsWith)
  if (!isQueued && self.arrived !== arrived) setSelf(state, { ...self, arrived }, context)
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
  // It is too late for a host whose place this one has taken. It stays barred until it uses the new ring.
  if (isAlive && displacedOf(members).has(subject.uid) && subject.seen !== membershipEpoch(members)) return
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
  const yields = own.kind === 'leave' && comesBeforeRemoval(own, ringRowsOf(state))
  if (!hasStarted && !yields && movingNow(ringRowsOf(state), undefined, bindsJoins)?.subject === own.subject) {
    state.ledTicket = own.ticket
  } else if (hasStarted || yields || state.ledTicket === own.ticket) {
    state.ledTicket = 0
    // A joining host takes a new incarnation with each start.
    const row = own.kind === 'join' ? renewed(self) : self
    if (own.kind !== 'join' || !hasStarted) setSelf(state, { ...row, ticket: ticketOf(ringRowsOf(state)) }, context)
  }
}

/** A leaving host must not hand its partitions to a dead one, so it lets that host's removal or replacement go first. */
function comesBeforeRemoval(own: Change, members: readonly Member[]): boolean {
  const removed = beingRemoved(members)
  const changes = changesOf(members)
  const later = changes.slice(changes.findLastIndex(({ subject }) => subject === own.subject) + 1)
  return !removed.has(own.by.uid) && later.some(({ subject, replaced = subject }) => removed.has(replaced.uid))
}

/**
 * The hosts that a change is waiting for: each must have the data that it gains, and write to the new ring. A host that is away
 * holds the change up, because it may be gaining data. Exceptions are hosts that an operator has declared dead, and hosts whose
 * place and name another has taken. A leave waits until those are out of the ring, since its host takes its copies with it.
 */
export function unready({ kind, subject, by, companions = [] }: Change, members: readonly Member[]): readonly Member[] {
  const wanted = arrivalOf(membershipEpoch(members), subject.uid)
  const removed = beingRemoved(members)
  const isExempt = (member: Member): boolean =>
    (kind === 'join' && hasLostDisk(member, members)) ||
    isGone(member.state) ||
    member.standing === 'drained' ||
    (removed.has(member.uid) && kind !== 'leave') ||
    (member.standing === 'joining' && member !== by && !companions.includes(member)) ||
    (kind === 'join' && member.name === by.name && member !== by && member.state === 'down')
  return members.filter(member => !isExempt(member) && member.arrived !== wanted)
}

/** Those of the `unready` hosts that have not reported their data either. */
export function copying(change: Change, members: readonly Member[]): readonly Member[] {
  const copied = copiedOf(arrivalOf(membershipEpoch(members), change.subject.uid))
  return unready(change, members).filter(({ arrived }) => arrived !== copied)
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
  if (self.joinsWith !== undefined) return admitGroup(state, self.joinsWith, context)
  const before = ringRowsOf(state).filter(member => member.name === self.name && member !== self && !isGone(member.state))
  if (before.some(member => member.state !== 'down')) return
  setSelf(state, withStanding(renewed(withoutPlan(self)), 'up'), context)
  for (const member of before) removeRow(state, member, context)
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
export function endRemoval(state: GossipState, subject: Member, context: GossipContext): void {
  if (subject.state !== 'down') return
  removeRow(state, subject, context)
}

/** The host's row without a removal in progress. */
export function withoutRemoval(self: Member): Member {
  const { removing: _, ...rest } = withoutDeaths(self, ({ uid }) => uid === self.removing)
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

/** Continues the ring change that this host has started, as far as possible now. Forgets a promise that is no longer needed. */
export function proceedWithChange(state: GossipState, context: GossipContext): void {
  const { promised } = state
  if (promised !== undefined && promisedChange(ringRowsOf(state), promised) === undefined) {
    state.promised = undefined
    state.isFileStale = true
    state.isViewStale = true
  }
  if (isGone(selfOf(state, context).state)) return
  outliveFormerSelf(state, context)
  takeBack(state, context)
  proceedWithDeaths(state, context)
  yieldPlace(state, context)
  endReplacement(state, context)
  takeTurn(state, context)
  forgetGroup(state, context)
  gatherCompanions(state, movingIn(state), context)
  followJoiner(state, movingIn(state), context)
  const members = ringRowsOf(state)
  const self = selfOf(state, context)
  const moving = movingIn(state)
  const own =
    moving === undefined ? undefined : changesOf(members).find(each => each.by === self && each.subject === moving.subject)
  if (own !== undefined && leavesTooFew(state, own)) return giveUp(state, self, own, context)
  const isReady = own !== undefined && paceOf(state, own)?.isPaused !== true && unready(own, members).length === 0
  const closes = closeForSuccessor(state, self, moving, context)
  if (!closes && (!isReady || own.kind !== 'leave')) reopen(state, context)
  if (!isReady || isToBeRefilled(state)) return
  assertMayEnd(state, own)
  if (own.kind === 'join') takePlace(state, self, context)
  else if (own.kind === 'leave') giveUpPlace(state, self, context)
  else if (own.kind === 'weight') takeWeight(state, self, context)
  else if (own.replaced !== undefined) takePlaceOf(state, self, own.replaced, context)
  else endRemoval(state, own.subject, context)
}

function leavesTooFew(state: GossipState, change: Change): boolean {
  const { kind, by, subject } = change
  if (kind !== 'leave' && (kind !== 'remove' || deathIn(by, subject.uid)?.order === 'force')) return false
  const members = ringRowsOf(state)
  return isOwner(subject, members) && ringMembers(atTurn(members, change), 'future').length < hostsNeeded(state)
}

function assertMayEnd(state: GossipState, change: Change): void {
  const members = ringRowsOf(state)
  const arrival = arrivalOf(membershipEpoch(members), change.subject.uid)
  const removed = beingRemoved(members)
  const future = ringMembers(atTurn(members, change), 'future')
  assert(
    change.by.uid === state.uid && movingIn(state)?.subject === change.subject,
    'a host ends only its own change, at its turn'
  )
  assert(future.length > 0, 'a change leaves a host on the ring')
  assert(
    future.every(owner => owner.arrived === arrival || removed.has(owner.uid) || hasLostDisk(owner, members)),
    'a change ends only when each future owner has its data, or is lost'
  )
}

/**
 * Handles a replacement on the host that is being replaced. When all other hosts have their data, this one stops serving reads,
 * and only then announces that it is ready too. This way, no client reads stale data here while the successor already gets
 * writes. If the successor goes silent, reads are served again.
 * @returns whether this host has stopped serving reads, or is about to
 */
function closeForSuccessor(state: GossipState, self: Member, moving: Change | undefined, context: GossipContext): boolean {
  if (moving?.replaced?.uid !== self.uid || moving.subject.state !== 'joining') return false
  const members = ringRowsOf(state)
  const arrival = arrivalOf(membershipEpoch(members), moving.subject.uid)
  if (self.arrived === arrival) return state.closing === arrival
  const waits = unready(moving, members)
  if (state.ownArrival !== arrival || waits.length !== 1 || waits[0] !== self || paceOf(state, moving)?.isPaused === true)
    return false
  if (state.closing !== arrival) {
    state.closing = arrival
    state.isViewStale = true
    publishSoon(state, context)
  } else if (hasSettled(state, arrival, context)) promise(state, moving, arrival, context)
  return true
}

/** This host joins in place of another: it is now up, and the other is out of the ring. */
function takePlaceOf(state: GossipState, self: Member, replaced: Member, context: GossipContext): void {
  const isDead = self.removing === replaced.uid
  if (isDead && replaced.state !== 'down') return
  const row = inPlaceOf(withoutPlan(self), replaced)
  setSelf(state, withStanding({ ...renewed(row), replaces: replaced.uid }, 'up'), context)
  context.log.info({ uid: self.uid, replaced: replaced.name, isDead }, 'this host has replaced another')
}

/**
 * Another host has taken this one's place. This host only has to hand over the data that it keeps for others, as when it leaves.
 * It announces that it is drained only once all hosts know of its successor. A host that heard of this row alone would use a ring
 * without either of them.
 */
function yieldPlace(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  const members = ringRowsOf(state)
  if ((self.standing !== 'up' && self.standing !== 'leaving') || !displacedOf(members).has(self.uid)) return
  reopen(state, context)
  if (!haveAllSeen(members, membershipEpoch(members))) return
  const { nextWeight: _, ...rest } = withoutPlan(self)
  const isHealed = isBeingHealed(self.uid, members)
  setSelf(state, withStanding(renewed(isHealed ? { ...rest, isHealed } : rest), 'drained'), context)
  context.log.info(
    { uid: self.uid },
    'another host has replaced this one, which is now handing over the data that it keeps for others'
  )
}

/**
 * Forgets a replacement once the replaced host is gone and all hosts use the ring without it. A replaced host that was declared
 * dead is removed as soon as all others know that this host has its place. If the replacement has become impossible, it is
 * cancelled, and this host waits again.
 */
function endReplacement(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.replaces === undefined) return
  const members = ringRowsOf(state)
  if (self.standing === 'joining') {
    if (changesOf(members).some(({ kind, by }) => kind === 'replace' && by === self)) return
    setSelf(state, waiting(self), context)
    context.log.warn(
      { uid: self.uid, replaces: self.replaces },
      'the host that this one was to replace no longer has a place on the ring: waiting for another plan'
    )
    return
  }
  const replaced = state.members.get(self.replaces)
  const unaware = unseen(members, membershipEpoch(members))
  if (replaced !== undefined && !isGone(replaced.state)) {
    const isDead = self.removing === replaced.uid && replaced.state === 'down'
    if (isDead && unaware.every(member => member === replaced)) removeRow(state, replaced, context)
    return
  }
  if (unaware.length > 0) return
  const { replaces: _, ...rest } = self
  setSelf(state, rest, context)
}

/** The row of a new host that waits for an operator. */
export function waiting(self: Member): Member {
  const { replaces: _, ...rest } = withoutPlan(withoutRemoval(withoutDeaths(self, () => true)))
  return renewed({ ...rest, isWaiting: true, arrived: '' })
}

/** All hosts have the data that the new weight gives them, so it takes effect. */
function takeWeight(state: GossipState, self: Member, context: GossipContext): void {
  const { nextWeight, ...rest } = withoutPlan(self)
  if (nextWeight === undefined) return
  setSelf(state, renewed({ ...rest, weight: nextWeight }), context)
  context.log.info({ uid: self.uid, weight: nextWeight }, 'the weight of this host on the ring has changed')
}

/** The pace that the plan sets for a change. @returns undefined if the change is not part of a plan */
export function paceOf(state: GossipState, change: Change | undefined): TransferPace | undefined {
  const plan = planIn(ringRowsOf(state))?.plan
  if (change === undefined || plan === undefined || change.by.planned !== plan.id) return undefined
  return { isPaused: plan.isPaused, bytesPerSecond: plan.bytesPerSecond }
}

/** @returns why the host `self` cannot start to leave now; undefined if it can */
export function whyNotLeave(state: GossipState, self: Member): Fault | undefined {
  if (state.cluster === undefined || !state.isSettled)
    return fault('unavailable', `${self.name} does not know the other hosts yet: try again`)
  if (self.removing !== undefined || self.dead !== undefined)
    return fault('bad_request', `${self.name} is removing another host: wait for that first`)
  if (self.nextWeight !== undefined)
    return fault('bad_request', `${self.name} is changing its weight: wait for that first, or abort the plan`)
  const successor = changesOf(ringRowsOf(state)).find(({ replaced }) => replaced === self)?.by
  if (successor !== undefined)
    return fault('bad_request', `${successor.name} is replacing ${self.name}: wait for that, or abort the plan`)
  return tooFew(state, self)
}

/** At least as many hosts must remain as the highest n of any bucket. */
export function tooFew(state: GossipState, subject: Member): Fault | undefined {
  const left = remainingWithout(subject, ringRowsOf(state))
  const needed = hostsNeeded(state)
  if (left >= needed) return undefined
  const detail = `without ${subject.name} only ${left} hosts would remain, but buckets need ${needed} replicas: add another host first`
  return fault('bad_request', detail, { limit: needed, size: left })
}
