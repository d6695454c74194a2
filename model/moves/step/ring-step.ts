import { assert } from '../../assertion.ts'
import { displacedOf, isGone, type Member, ringMembers, type RoomHold, withState } from '../../membership/membership.ts'
import { otherDatacenters } from '../../ring/datacenter.ts'
import { isListed, joinedGroupOf } from '../joint-join.ts'
import { deathIn, isOwner } from '../lost-hosts.ts'
import { copying, haveAllSeen, isStalled, isToBeRefilled, paceOf, unready, unseen } from '../readiness.ts'
import {
  atTurn,
  beingRemoved,
  type Change,
  changesOf,
  copiedOf,
  declaredDead,
  decodeArrived,
  decodeSeen,
  hasLostDisk,
  hasLostMembers,
  hasPromised,
  isRefused,
  membershipEpoch,
  movingNow,
  promisedChange,
  promiseOf,
  ranks,
  refusalOf
} from '../ring-change.ts'
import { whyNotTwo } from '../ring-of-two.ts'
import type { StagedChange } from '../staged-plan.ts'
import { Draft, type StepInput, type StepOutput } from './draft.ts'
import { prepareNewcomer } from './newcomer.ts'
import { beginOrdered, cancelVoid, declareDead, dropObsoletePlan, heal, holdForRoom, revokeDeath, succeed } from './orders.ts'
import { begin, cancel, drain, end, namesakesOf, removedRow, renewed, restart, without, withoutRemoval } from './transitions.ts'

/*
 * One host's part in changes of the ring. Every kind of change runs in the same way:
 *
 * 1. Announce. Its leader says so in its own row. That is the host that joins, leaves or changes its weight, or the one that
 *    removes or replaces another. Changes take turns, and from its turn on, hosts write to the old and the new ring.
 * 2. Copy. Each host fetches the partitions that it gains.
 * 3. Promise. Each host saves and reports that it will keep writing to both rings.
 * 4. End. Once the leader has all promises, it changes the ring by one row.
 *
 * Every host follows the change in progress (`FollowerPhase`), and the leader also leads it (`LeaderPhase`). The epoch is
 * a hash of the members and their announcements. An arrival names one change in one epoch: a host reports its promise by putting
 * the arrival into its row.
 *
 * Invariants, each asserted where a host relies on it:
 * - A change ends only at its turn, at its leader, and when each future owner that is not lost has promised it in this epoch.
 * - A host that has promised a change writes to both rings. A host that writes without a silent newcomer never promises that attempt.
 * - Only a host that is down loses its place without its own word, and no change leaves the ring without a host.
 */

export type RingEvent =
  /** Rows or time have changed. All other events only take note, and are followed by this one. */
  | { readonly kind: 'advance' }
  /** The transfer agent has fetched all that this host gains. For `arrival` see `arrivalOf`. */
  | { readonly kind: 'copied'; readonly arrival: string }
  /** This host is drained, and has no hints left. */
  | { readonly kind: 'handed-over' }
  /** Orders of an operator, which the caller has checked. */
  | { readonly kind: 'leave' | 'stay' }
  | { readonly kind: 'declare-dead'; readonly subject: Member; readonly order: 'remove' | 'force' | 'replace' }
  | { readonly kind: 'revoke-death'; readonly subject: Member }
  /** `judgeHealing` has chosen this host to act. */
  | { readonly kind: 'heal'; readonly subject: Member; readonly change: StagedChange }
  /** `judgeSuccession` lets this newcomer replace a dead host, or has found that there is none to replace. */
  | { readonly kind: 'succeed'; readonly subject: Member }
  | { readonly kind: 'join' }
  /** This newcomer lacks room, or no longer does. `resumes`: it then joins without a plan. */
  | { readonly kind: 'room'; readonly hold: RoomHold | undefined; readonly resumes: boolean }

/** Where a host stands in the change in progress, and what it does if the leader dies there. */
export type FollowerPhase =
  /**
   * It writes to both rings, and fetches its data. If the leader dies, nothing binds this host:
   * - After a newcomer that joins, the next newcomer leads. Without one, this host writes to the old ring alone.
   * - After a newcomer that replaces a host, this host is `stalled`.
   * - After an owner, it goes on, but the change cannot end.
   * Other kinds of change wait until the leader is back and starts over, or until healing or an operator takes it out.
   */
  | 'copying'
  /** It has its data, and lets others promise first, so that promises bind only for a moment. If the leader dies: as in `copying`. */
  | 'copied'
  /**
   * It has saved its promise, or does so now. If the leader dies, it may have ended the change unseen. So this host keeps writing
   * to both rings, and follows no other change, until one of these happens:
   * - In a join, another host says that it has not promised, so the join cannot have ended. This host then drops its promise, if it
   *   knows that the join needed every host (`needsAll`). It does not know that after a restart, or if a member was lost.
   * - In a group that all have promised, the next companion leads the same group to its end (`deputyOf`), unless another host is
   *   away too or a bucket has n = 1. The dead leader becomes an owner that is down.
   * - After a leave, healing takes the leader out, which gives the same ring. After other changes, healing does not act.
   * - A host that has heard of the end spreads it, or the leader returns and starts over.
   * - An operator removes the leader, or it returns without its disk, and no host that may know of an end is out of reach.
   */
  | 'promised'
  /**
   * A newcomer of the change went silent before this host had promised. It writes to the old ring alone, and never promises this
   * attempt. If the leader dies: as in `copying`.
   */
  | 'stalled'
  /** The change takes a host for dead that looks alive from here. That host will refute it. If the leader dies: as in `copying`. */
  | 'objecting'

/** Where a leader stands in its own change. */
export type LeaderPhase =
  /** Another change has its turn. */
  | 'queued'
  /** This host has restarted, was taken for dead, or has lost its turn. Earlier promises must not bind any host, so it starts over. */
  | 'overtaken'
  /** Too few hosts would remain, because others have left, a bucket now has a higher n, or `healToTwo` no longer applies. */
  | 'impossible'
  /** Promises are missing, the plan is paused, or a dead host that would gain a quorum has to be out of the ring first. */
  | 'collecting'
  /**
   * Its join or change of weight would give a quorum of some keys to dead hosts, whose removal comes later. If they returned in
   * between, they would serve those keys without their data. So the removal goes first.
   */
  | 'yielding'
  /** It ends the change. If it dies after that, any host that has heard of the end spreads it. */
  | 'ready'

/** The phases in which a host has acted. It has none without a change to follow or to lead, or if it only takes note of an event. */
export interface Phases {
  readonly follower?: FollowerPhase | undefined
  readonly leader?: LeaderPhase | undefined
}

/** The rows that a host writes, and what else it does, after an event. Pure. */
export function ringStep(input: StepInput, event: RingEvent): StepOutput & Phases {
  const draft = new Draft(input)
  if (event.kind === 'advance') return Object.assign(draft, advance(draft))
  takeNote(draft, event)
  return draft
}

function takeNote(draft: Draft, event: Exclude<RingEvent, { kind: 'advance' }>): void {
  switch (event.kind) {
    case 'copied':
      return draft.remember({ copied: event.arrival })
    case 'handed-over':
      draft.write(withState(renewed(draft.self), 'left'))
      return draft.log('info', 'this host has left the cluster')
    case 'leave':
      begin(draft, { kind: 'leave' })
      return draft.log('info', 'this host has started to leave')
    case 'stay':
      return cancel(draft, 'leave')
    case 'declare-dead':
      return declareDead(draft, event.subject, event.order)
    case 'revoke-death':
      return revokeDeath(draft, event.subject.uid)
    case 'heal':
      return heal(draft, event.subject, event.change)
    case 'succeed':
      return succeed(draft, event.subject)
    case 'join':
      return begin(draft, { kind: 'join' })
    case 'room':
      return holdForRoom(draft, event.hold, event.resumes)
  }
}

function advance(draft: Draft): Phases {
  releasePromise(draft)
  if (isGone(draft.self.state)) return {}
  // Reads stay closed only as long as a phase below asks for it.
  draft.remember({ closing: '' })
  // First settle what this host announces, since that decides the epoch. What is over makes room for what comes next.
  dropObsoletePlan(draft)
  cancelVoid(draft)
  forgetEnded(draft)
  liftOrphanedBars(draft)
  beginOrdered(draft)
  if (draft.self.standing === 'joining') prepareNewcomer(draft)
  // A leader needs its own promise too, so it follows before it leads.
  const follower = follow(draft)
  refuseDeadJoiner(draft)
  return { follower, leader: lead(draft) }
}

/** Drops the promise once its change has ended, or can no longer end. */
function releasePromise(draft: Draft): void {
  const { members, own } = draft
  if (own.promised === undefined) return
  const change = promisedChange(members, own.promised)
  if (change === undefined || (own.needsAll && isRefused(change, members))) draft.remember({ promised: undefined })
}

/** Tells the hosts that have promised a dead newcomer's join that this one has not. Only then can the next change begin. */
function refuseDeadJoiner(draft: Draft): void {
  const { self, members, own } = draft
  const silent = changesOf(members).filter(
    ({ kind, by }) => kind === 'join' && by.state === 'down' && decodeArrived(by) !== 'none'
  )
  // Only the latest leader can have promises: the others have lost their turns, or are its companions.
  const dead = silent.findLast(({ by }) => !silent.some(({ companions }) => companions?.includes(by)))?.by
  if (dead === undefined || own.promised !== undefined || !draft.support.groups) return
  if (!isOwner(self, members) && !isListed(self, dead.joinsWith)) return
  const arrival = draft.moving && draft.arrivalFor(draft.moving)
  const reported = decodeArrived(self, { arrival, deadLeader: dead })
  if (reported === 'none' || reported === 'other') draft.write({ ...self, arrived: refusalOf(dead) })
}

function follow(draft: Draft): FollowerPhase | undefined {
  const { moving } = draft
  if (moving === undefined) return undefined
  const arrival = draft.arrivalFor(moving)
  const phase = followerPhaseOf(draft, moving, arrival)
  actAsFollower(draft, phase, moving, arrival)
  return phase
}

function actAsFollower(draft: Draft, phase: FollowerPhase, moving: Change, arrival: string): void {
  switch (phase) {
    case 'copying':
    case 'stalled':
    case 'objecting':
      return
    case 'copied':
      return moving.companions === undefined ? undefined : report(draft, moving, copiedOf(arrival))
    case 'promised': {
      // A host that is replaced stops serving reads first. If its successor goes silent, it serves them again.
      const mustClose = moving.replaced === draft.self && moving.subject.state === 'joining'
      return mustClose && !close(draft, arrival) ? undefined : promise(draft, moving, arrival)
    }
  }
}

function followerPhaseOf(draft: Draft, moving: Change, arrival: string): FollowerPhase {
  const { self, members, own } = draft
  const { by, subject, replaced = subject } = moving
  if (isStalled(moving, members, self.uid, own.promised)) return 'stalled'
  const dead = [...declaredDead(members), ...(by.removing === replaced.uid ? [replaced.uid] : [])]
  if (dead.some(uid => draft.row(uid)?.state !== 'down')) return 'objecting'
  if (own.copied !== arrival) return 'copying'
  return hasPromised(self, arrival) || isDueToPromise(draft, moving, arrival) ? 'promised' : 'copied'
}

/** A newcomer that leads promises first, and in a group only once all have copied. A host that is replaced promises last. */
function isDueToPromise({ self, members }: Draft, moving: Change, arrival: string): boolean {
  const { subject, replaced, companions } = moving
  const isLast = (awaited: readonly Member[]): boolean =>
    awaited.every(each => each === self) && paceOf(moving, members)?.isPaused !== true
  if (subject.standing !== 'joining') return true
  if (replaced === self) return subject.state === 'joining' && isLast(unready(moving, members))
  if (subject !== self) return hasPromised(subject, arrival)
  return companions === undefined || isLast(copying(moving, members))
}

function promise(draft: Draft, moving: Change, arrival: string): void {
  const { self, members, own } = draft
  assert(!isStalled(moving, members, self.uid, own.promised), 'a host that writes without a newcomer does not promise its change')
  const promised = promiseOf(moving, members, promisesJoins(draft))
  draft.remember({ needsAll: (own.promised === undefined || own.needsAll) && draft.support.groups && !hasLostMembers(members) })
  if (promised !== undefined && JSON.stringify(promised) !== JSON.stringify(own.promised)) draft.remember({ promised })
  report(draft, moving, arrival)
}

function promisesJoins(draft: Draft): boolean {
  return draft.input.hasVotes || draft.support.joinPromises
}

/** A newcomer that waits behind a group reports nothing, so that it stays out of the epoch. */
function report(draft: Draft, { by, companions }: Change, arrived: string): void {
  const { self } = draft
  const isQueued = companions !== undefined && self.standing === 'joining' && !isListed(self, by.joinsWith)
  if (!isQueued && self.arrived !== arrived) draft.write({ ...self, arrived })
}

/**
 * Stops serving reads, before this host gives up its place. A host that has not heard of the new ring then reads from the other
 * owners, which get the writes under that ring.
 * @returns whether all threads have stopped
 */
function close(draft: Draft, arrival: string): boolean {
  draft.remember({ closing: arrival })
  return draft.input.own.closing === arrival && draft.input.isClosed
}

function lead(draft: Draft): LeaderPhase | undefined {
  const { self, moving } = draft
  const changes = changesOf(draft.members).filter(({ by }) => by === self)
  const isOvertaken = takeTurn(draft, changes[0])
  // Several hosts may announce the same removal, and each of them may end it.
  const ownAtTurn = moving?.by === self ? moving : changes.find(({ subject }) => subject === moving?.subject)
  const change = ownAtTurn ?? changes[0]
  if (change === undefined) return undefined
  const phase = leaderPhaseOf(draft, change, isOvertaken)
  actAsLeader(draft, phase, change)
  return phase
}

function actAsLeader(draft: Draft, phase: LeaderPhase, change: Change): void {
  switch (phase) {
    case 'queued':
    case 'collecting':
      return
    case 'overtaken':
      return restart(draft, change.kind)
    case 'yielding':
      draft.log('info', 'this change of the ring will start again once a dead host has been removed', { change: change.kind })
      // One row has one ticket, and this host may lead the removal too. The plan begins the change of weight again.
      return change.kind === 'weight' ? cancel(draft, 'weight') : restart(draft, change.kind)
    case 'impossible': {
      const fields = { member: change.subject.name, uid: change.subject.uid, needed: draft.hostsNeeded }
      cancel(draft, change.kind)
      return draft.log('warn', 'cancelled the departure of a host: too few hosts would remain to hold all replicas', fields)
    }
    case 'ready':
      if (change.kind === 'leave' && !close(draft, draft.arrivalFor(change))) return
      assertMayEnd(draft, change)
      draft.remember({ closing: '' })
      return end(draft, change)
  }
}

function leaderPhaseOf(draft: Draft, change: Change, isOvertaken: boolean): LeaderPhase {
  const { members, input } = draft
  const { subject } = change
  if (isOvertaken) return 'overtaken'
  if (draft.moving?.subject !== subject) return 'queued'
  if (leavesTooFew(draft, change)) return 'impossible'
  if (paceOf(change, members)?.isPaused === true || unready(change, members).length > 0) return 'collecting'
  const oustsLiveHost = oustedBy(change, members).some(({ state }) => state !== 'down')
  if (oustsLiveHost || isToBeRefilled(draft.rows, input.dc)) return 'collecting'
  if (!awaitsRemoval(draft, change)) return 'ready'
  // An earlier removal may be held up by a silent newcomer, and a planned replacement may not have begun yet.
  return comesBeforeRemoval(change, members) ? 'yielding' : 'collecting'
}

/** A newcomer leads a removal only if no owner runs. It could not let that removal go first. */
function awaitsRemoval(draft: Draft, change: Change): boolean {
  const { kind, rank } = change
  const mayWait = rank === ranks.ordinary && (kind === 'weight' || (kind === 'join' && draft.self.removing === undefined))
  return mayWait && draft.deadHeirsOf(change).length > 0
}

/** Healing to two does not ask for the room on the disks again: a figure that wavers would make it start over. */
function leavesTooFew({ self, members, rows, input, hostsNeeded }: Draft, change: Change): boolean {
  const { kind, subject } = change
  const order = kind === 'remove' ? deathIn(self, subject.uid)?.order : undefined
  if ((kind !== 'leave' && kind !== 'remove') || order === 'force' || !isOwner(subject, members)) return false
  const future = futureOf(change, members)
  if (future.length >= hostsNeeded) return false
  const facts = { writeQuorums: input.writeQuorums, hasOtherDatacenters: otherDatacenters(rows, input.dc).length > 0 }
  return order !== 'heal' || whyNotTwo(future, members, hostsNeeded, facts) !== undefined
}

/** The hosts that lose their places without their own word: a newcomer's former selves, or the host that is taken for dead. */
function oustedBy({ kind, by, subject, replaced = subject }: Change, members: readonly Member[]): readonly Member[] {
  if (kind === 'join') return namesakesOf(by, members)
  return by.removing === replaced.uid ? [replaced] : []
}

/**
 * Notes whether this host's change has its turn. If one that had it did not start over, two changes could wait for each other for
 * ever: this one for a host that lost its disk, and that host's successor for its turn.
 * @returns whether the change has to start over
 */
function takeTurn(draft: Draft, change: Change | undefined): boolean {
  const { members, own, input } = draft
  draft.remember({ mustRestart: false, ledTicket: undefined })
  if (change === undefined || (change.kind === 'join' && !promisesJoins(draft))) return false
  // A newcomer has taken a new incarnation already, which starts its join over.
  if (own.mustRestart && change.kind !== 'join') return true
  // A leaving host must not hand its partitions to a dead one.
  if (change.kind === 'leave' && comesBeforeRemoval(change, members)) return true
  const hasTurn = movingNow(members, undefined, input.hasVotes)?.subject === change.subject
  if (hasTurn) draft.remember({ ledTicket: change.ticket })
  return !hasTurn && !own.mustRestart && own.ledTicket === change.ticket
}

/** Whether a dead host's removal or replacement waits behind this change. A leave always lets that go first. */
function comesBeforeRemoval(own: Change, members: readonly Member[]): boolean {
  const removed = beingRemoved(members)
  const changes = changesOf(members)
  const later = changes.slice(changes.findLastIndex(({ subject }) => subject === own.subject) + 1)
  return !removed.has(own.by.uid) && later.some(({ subject, replaced = subject }) => removed.has(replaced.uid))
}

function futureOf(change: Change, members: readonly Member[]): readonly Member[] {
  return ringMembers(atTurn(members, change), 'future')
}

function assertMayEnd(draft: Draft, change: Change): void {
  const { self, members, moving } = draft
  const [arrival, removed, future] = [draft.arrivalFor(change), beingRemoved(members), futureOf(change, members)]
  assert(change.by === self && moving?.subject === change.subject, 'a host ends only its own change, at its turn')
  assert(future.length > 0, 'a change leaves a host on the ring')
  assert(
    future.every(
      owner =>
        hasPromised(owner, arrival) || owner.uid === change.actsFor?.uid || removed.has(owner.uid) || hasLostDisk(owner, members)
    ),
    'a change ends only when each future owner has its data, or is lost'
  )
}

/** After the end, rows keep the proof of it until all hosts use the new ring. A host that heard of less could compute a third ring. */
function forgetEnded(draft: Draft): void {
  const { self } = draft
  if (self.standing === 'joining') return
  if (isRemovalOver(draft)) draft.write(withoutRemoval(self))
  else if (mayRemoveReplaced(draft)) draft.write(removedRow(draft.row(self.replaces)!, draft.rows))
  else if (isReplacementOver(draft)) draft.write(without(self, 'replaces'))
  else if (isReplacedEverywhere(draft))
    drain(draft, 'another host has replaced this one, which is now handing over the data that it keeps for others')
  else if (mustForgetGroup(draft)) draft.write(without(self, 'joinsWith'))
}

/**
 * The row of a successor that is gone still bars the host that it took for dead (`barredOf`). Once that host uses the ring of all
 * others, any host takes the announcement out. Each writes the same row, whose heartbeat lets it win over the old one.
 */
function liftOrphanedBars(draft: Draft): void {
  const { members } = draft
  for (const row of members) {
    const barred = isGone(row.state) && row.removing === row.replaces ? draft.row(row.removing) : undefined
    if (barred !== undefined && usesRing(barred, members) && haveAllSeen(members))
      draft.write({ ...withoutRemoval(row), heartbeat: row.heartbeat + 1 })
  }
}

/** Whether the host that this one took for dead is out of the ring that all use, or is back. */
function isRemovalOver(draft: Draft): boolean {
  const { self, members } = draft
  if (self.removing === undefined) return false
  const removed = draft.row(self.removing)
  if (removed === undefined || isGone(removed.state)) return haveAllSeen(members)
  // A host that came back too late stays barred until it uses the new ring.
  const staysBarred = displacedOf(members).has(removed.uid) && !usesRing(removed, members)
  return removed.state !== 'down' && !staysBarred
}

/** Whether this host has replaced a dead one, and all others know it. */
function mayRemoveReplaced(draft: Draft): boolean {
  const { self, members } = draft
  const replaced = draft.row(self.replaces)
  return self.removing === self.replaces && replaced?.state === 'down' && unseen(members).every(each => each === replaced)
}

/** Whether the host that this one has replaced is gone, and all use the ring without it. */
function isReplacementOver(draft: Draft): boolean {
  const { self, members } = draft
  const replaced = draft.row(self.replaces)
  return self.replaces !== undefined && (replaced === undefined || isGone(replaced.state)) && haveAllSeen(members)
}

/** Whether all use a ring in which another host has this one's place, while its own row does not say so yet. */
function isReplacedEverywhere({ self, members }: Draft): boolean {
  return self.standing !== 'drained' && displacedOf(members).has(self.uid) && haveAllSeen(members)
}

/** Earlier releases drop the list of a group from a row, and so never agree on its digest. */
function mustForgetGroup(draft: Draft): boolean {
  const { self, members } = draft
  if (joinedGroupOf(self) === undefined || draft.support.groups) return false
  return members.every(each => isGone(each.state) || usesRing(each, members))
}

function usesRing(host: Member, members: readonly Member[]): boolean {
  return decodeSeen(host, membershipEpoch(members)) === 'current'
}
