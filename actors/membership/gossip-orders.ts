import type { Ref } from '../../bus/bus.ts'
import { membersIn, otherDatacenters } from '../../model/ring/datacenter.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { deathIn, isFreeToRemove, isOwner, lossOf, lossWarningOf, removalCommandOf } from '../../model/moves/lost-hosts.ts'
import { barrierRow, nextBarrier } from '../../model/membership/removal-barrier.ts'
import { isDoubted, isGone, type Member, successorOf, ringMembers } from '../../model/membership/membership.ts'
import { planIn } from '../../model/moves/plan.ts'
import { beingRemoved, type Change, changesOf, possibleWitnessesOf, promisedChanges } from '../../model/moves/ring-change.ts'
import { copying, tooFew, unready, unseen, whyNotLeave } from '../../model/moves/readiness.ts'
import { leavesTwo } from '../../model/moves/ring-of-two.ts'
import { diskOf, outlookOf, whyNoRoom } from '../../model/moves/room.ts'
import { levelOf } from '../../model/load/high-water.ts'
import { supportOf } from '../../model/moves/step/draft.ts'
import { isSucceeding } from '../../model/moves/step/transitions.ts'
import { hasVotes, replicaCountsIn } from '../ring/bucket-table.ts'
import { hostsNeeded, movingIn, takeRingEvent } from './gossip-changes.ts'
import { type ChangeReply, type Gossip, gossipAgentOf } from './gossip-protocol.ts'
import { setRow } from './gossip-rows.ts'
import {
  type GossipContext,
  type GossipState,
  isLivingOther,
  refuse,
  ringRowsOf,
  saveSuccession,
  selfOf
} from './gossip-state.ts'
import { publish } from './gossip-view.ts'

/**
 * A host that was taken out runs on for a moment, and its row keeps its last standing. It must not begin a change with that.
 * @returns whether the order was refused
 */
export function refusesAsGone(
  state: GossipState,
  message: Gossip<'leave' | 'remove' | 'remove-datacenter' | 'plan'>,
  context: GossipContext
): boolean {
  const self = selfOf(state, context)
  const isQuestion = 'order' in message && (message.kind === 'plan' ? message.order.what : message.order) === 'tell'
  if (isQuestion || !isGone(self.state) || self.standing === 'drained') return false
  refuse(message.replyTo, fault('unavailable', `${self.name} is no longer a member of the cluster: ask another host`), context)
  return true
}

/** Starts or cancels the departure of this host. */
export function takeLeave(state: GossipState, message: Gossip<'leave'>, context: GossipContext): void {
  const { order, ignoresRoom = false, replyTo } = message
  const self = selfOf(state, context)
  const why =
    order === 'begin' ? beginLeave(state, ignoresRoom, context) : order === 'give-up' ? stay(state, self, context) : undefined
  if (why === undefined) replyWithStatus(state, self.uid, replyTo, context)
  else refuse(replyTo, why, context)
}

function beginLeave(state: GossipState, ignoresRoom: boolean, context: GossipContext): Fault | undefined {
  const self = selfOf(state, context)
  if (self.standing === 'joining') return fault('bad_request', `${self.name} is still joining: wait until it is up`)
  if (self.standing !== 'up') return undefined
  if (state.cluster === undefined || !state.isSettled)
    return fault('unavailable', `${self.name} does not know the other hosts yet: try again`)
  const why =
    whyNotLeave(self, ringRowsOf(state), hostsNeeded(state)) ?? (ignoresRoom ? undefined : whyNoRoomWithout(state, self))
  if (why !== undefined) return why
  takeRingEvent(state, { kind: 'leave' }, context)
  publish(state, context)
  return undefined
}

/** The hosts that are on their way out already count as gone too. */
function whyNoRoomWithout(state: GossipState, subject: Member): Fault | undefined {
  const members = ringRowsOf(state)
  const removed = beingRemoved(members)
  const going = members.filter(each => each !== subject && (each.standing === 'leaving' || removed.has(each.uid)))
  if (state.cluster === undefined || !isOwner(subject, members)) return undefined
  const turn = [...going, subject].map(({ uid }) => ({ kind: 'remove', uid }) as const)
  const { name } = subject
  // Deletes free nothing while a host is down.
  const [change, remedy] =
    subject.state === 'down'
      ? ['removal', `Start a new host with --replaces ${name}`]
      : ['leave', 'Add a host first, or delete keys']
  const override = 'or enlarge the disks. To start anyway, add --ignore-room'
  return whyNoRoom(outlookOf([turn], members, state.cluster), `the ${change} of ${name}`, `${remedy}; ${override}`)
}

function stay(state: GossipState, self: Member, context: GossipContext): Fault | undefined {
  if (self.standing === 'drained')
    return fault(
      'bad_request',
      `${self.name} has already handed over its partitions, so its departure can no longer be cancelled`
    )
  if (self.standing === 'leaving' ? isStartedByPlan(state, self) : awaitsPlannedLeave(state, self))
    return fault('bad_request', `${self.name} is leaving as part of a plan: run carillon abort to cancel it`)
  if (self.standing !== 'leaving') return undefined
  takeRingEvent(state, { kind: 'stay' }, context)
  publish(state, context)
  return undefined
}

function awaitsPlannedLeave(state: GossipState, self: Member): boolean {
  const plan = planIn(ringRowsOf(state))?.plan
  return plan?.isCommitted === true && plan.changes.some(({ kind, uid }) => kind === 'leave' && uid === self.uid)
}

/** Whether the current plan started this host's change. */
function isStartedByPlan(state: GossipState, { planned }: Member): boolean {
  return planned !== undefined && planIn(ringRowsOf(state))?.plan.id === planned
}

/** Starts or cancels the removal of a host that is down for good. */
export function takeRemove(state: GossipState, message: Gossip<'remove'>, context: GossipContext): void {
  const { name, order, acceptsLoss = false, ignoresRoom = false, replyTo } = message
  const { members } = state.members
  const self = selfOf(state, context)
  const subject = subjectNamed(name, members)
  if (subject === undefined || state.cluster === undefined) {
    const known = members
      .filter(member => !isGone(member.state))
      .map(member => member.name)
      .sort()
    return refuse(
      replyTo,
      fault('not_found', `there is no host ${JSON.stringify(name)}: the hosts are ${known.join(', ')}`),
      context
    )
  }
  if (subject.dc !== self.dc && !isGone(subject.state)) {
    const why = passToDatacenter(state, subject, message, context)
    return why === undefined ? undefined : refuse(replyTo, why, context)
  }
  if (isGone(subject.state)) {
    // Healing may have come first, and would let the host return.
    if (order === 'begin') takeRingEvent(state, { kind: 'declare-dead', subject, order: 'remove' }, context)
    publish(state, context)
    return replyWithStatus(state, subject.uid, replyTo, context)
  }
  const responsible =
    responsibleHostFor(members, self, subject) ?? (order === 'give-up' ? waitingSuccessorOf(state, self, name) : undefined)
  if (responsible !== undefined && responsible !== self) return passOn(message, responsible, context)
  if (order === 'give-up' && responsible === self) {
    if (deathIn(self, subject.uid)?.order === 'heal' && !isSucceeding(self))
      return refuse(
        replyTo,
        fault('bad_request', `${name} is being removed by healing: run carillon abort to cancel that`),
        context
      )
    if (state.successor.succession?.name === name) saveSuccession(state, { hasBegun: true }, context)
    takeRingEvent(state, { kind: 'revoke-death', subject }, context)
  } else if (order === 'begin') {
    const why =
      whyNotDead(subject, members) ??
      (responsible === self ? whyNotTakeOver : whyNotRemove)(state, self, subject, acceptsLoss) ??
      (ignoresRoom || responsible === self ? undefined : whyNoRoomWithout(state, subject))
    if (why !== undefined) return refuse(replyTo, why, context)
    const remover = responsible ?? removerOf(ringRowsOf(state), self, subject)
    if (remover === undefined) return refuse(replyTo, noOwnerRuns, context)
    if (remover !== self) return passOn(message, remover, context)
    takeRingEvent(state, { kind: 'declare-dead', subject, order: acceptsLoss ? 'force' : 'remove' }, context)
  }
  if (order !== 'tell') publish(state, context)
  replyWithStatus(state, subject.uid, replyTo, context)
}

const noOwnerRuns = fault(
  'bad_request',
  'none of the hosts that hold data is running: start one, or create a new cluster and load a backup with carillon restore'
)

/** Of several identities with this name, the one that owns partitions is meant, then one that is down. */
function subjectNamed(name: string, members: readonly Member[]): Member | undefined {
  const ofName = members.filter(member => member.name === name)
  const present = ofName.filter(member => !isGone(member.state))
  const down = present.filter(member => member.state === 'down')
  return down.find(({ standing }) => standing !== 'joining') ?? down[0] ?? present[0] ?? ofName.at(-1)
}

function passOn(message: Gossip<'remove'>, { name }: Member, context: GossipContext): void {
  if (message.isPassedOn !== true) return context.signal(gossipAgentOf(name), { ...message, isPassedOn: true })
  // Two hosts that each consider the other responsible would forward the request for ever.
  const detail = `${name} is responsible for removing ${message.name}: retry in a few seconds`
  refuse(message.replyTo, fault('unavailable', detail), context)
}

/**
 * Forwards a request about a host of another datacenter to a host there, which knows that ring.
 * @returns the fault if no host there can take it; undefined if it was forwarded
 */
function passToDatacenter(
  state: GossipState,
  subject: Member,
  message: Gossip<'remove'>,
  context: GossipContext
): Fault | undefined {
  const recipient = state.members.members.find(
    row => row.dc === subject.dc && row.state === 'up' && isLivingOther(state, row.uid, context)
  )
  if (recipient === undefined) {
    const detail = `only a host of datacenter ${subject.dc} can remove ${subject.name}, and none is up: start one, or if all of ${subject.dc} is gone for good, run carillon remove --datacenter ${subject.dc}`
    return fault('unavailable', detail)
  }
  context.signal(gossipAgentOf(recipient.name), message)
  return undefined
}

/**
 * The running host that already deals with `subject`; undefined if none does. Two hosts may have announced the same removal
 * before they heard of each other; both then continue with it.
 */
function responsibleHostFor(members: readonly Member[], self: Member, subject: Member): Member | undefined {
  // If another host is about to replace the subject, that host is responsible for declaring it dead.
  const successor = changesOf(members).find(({ kind, replaced }) => kind === 'replace' && replaced === subject)?.by
  if (successor !== undefined && successor.state !== 'down') return successor
  const removes = (member: Member): boolean =>
    member.removing === subject.uid || (deathIn(member, subject.uid)?.order ?? 'replace') !== 'replace'
  return [self, ...members].find(member => member.state !== 'down' && !isGone(member.state) && removes(member))
}

/** A running newcomer that is waiting to replace this host because of its setting `replaces`. */
function waitingSuccessorOf({ members, successor }: GossipState, self: Member, name: string): Member | undefined {
  return [self, ...members.members].find(member => {
    const notice = member === self ? successor.notice : member.healing?.succession
    return notice?.of === name && notice.stage === 'waiting' && member.state !== 'down' && !isGone(member.state)
  })
}

/** The host to carry out a new removal: one that is up, or else one that can be once the dead no longer hold it up. */
function removerOf(members: readonly Member[], self: Member, subject: Member): Member | undefined {
  if (subject.standing === 'drained' || self.replaces === subject.uid) return self
  const running = [self, ...members].filter(({ state }) => state !== 'down' && !isGone(state))
  const owners = running.filter(member => isOwner(member, members))
  // Only the owners know whether they have promised the subject's join.
  if (subject.standing === 'joining') return owners.find(({ state }) => !isDoubted(state)) ?? self
  const joiner = running.find(({ standing, isWaiting }) => standing === 'joining' && isWaiting !== true)
  return owners.find(({ standing }) => standing === 'up') ?? owners[0] ?? joiner
}

function whyNotDead(subject: Member, members: readonly Member[]): Fault | undefined {
  const { name, state } = subject
  if (state !== 'down') return fault('bad_request', `${name} is ${state}: stop it first, or let it leave`)
  const running = members.filter(member => member.state !== 'down')
  if (successorOf(subject, running) === undefined) return undefined
  const detail = `another host is replacing ${name}, which will then be removed: wait for the replacement to complete, or run carillon doctor to see what is blocking it`
  return fault('bad_request', detail)
}

/** An operator's order replaces that of healing. Without a confirmation it may not leave two hosts, so it would cancel both. */
function whyNotTakeOver(state: GossipState, self: Member, subject: Member, acceptsLoss: boolean): Fault | undefined {
  const { uid, name } = subject
  if (acceptsLoss || deathIn(self, uid)?.order !== 'heal' || self.replaces === uid) return undefined
  if (!leavesTwo(subject, ringRowsOf(state), hostsNeeded(state))) return undefined
  const detail = `healing is already removing ${name}, which will rejoin if it returns: wait for healing to complete. To remove it permanently and continue with two hosts, run carillon remove ${name} --accept-loss`
  return fault('bad_request', detail, { limit: 3, size: 2 })
}

/** A host that is free for a removal takes it without a confirmation, if enough hosts remain. Its reply warns of a loss. */
function whyNotRemove(state: GossipState, self: Member, subject: Member, acceptsLoss: boolean): Fault | undefined {
  const { name, standing } = subject
  const promised = state.own.promised === undefined ? [] : promisedChanges(ringRowsOf(state), state.own.promised)
  // After a leave, the ring is the same as after the removal.
  const led = promised.find(({ by, kind }) => by === subject && kind !== 'leave')
  // The group may already be on the ring, and the subject an owner. If a leader and its deputy are both down, either may go first.
  const leader = promised.find(({ companions }) => companions?.includes(subject))?.by
  if (leader !== undefined && (led === undefined || leader.state !== 'down'))
    return fault('bad_request', `${name} is completing its join with ${leader.name}: wait for that host, or remove it first`)
  const witnesses = led === undefined ? [] : possibleWitnessesOf(led, ringRowsOf(state)).map(each => each.name)
  if (witnesses.length > 0 && !acceptsLoss)
    return fault(
      'bad_request',
      `${name} may have completed ${standing === 'joining' ? 'its join' : 'a change of the ring'}, which only ${witnesses.join(', ')} can confirm: try again when those hosts can be reached. To continue without the writes that they have accepted since then, make sure that they stay shut down, and run carillon remove ${name} --accept-loss`
    )
  const isCutOff = !isOwner(self, ringRowsOf(state)) && removerOf(ringRowsOf(state), self, subject) === self
  if (standing === 'joining' && isCutOff && hasVotes(state.table) && !acceptsLoss)
    return fault(
      'bad_request',
      `${self.name} cannot reach any owner, so it cannot tell whether ${name} has completed its join: send the request to an owner. If all owners are lost, run carillon remove ${name} --accept-loss`
    )
  if (standing === 'joining' || standing === 'drained' || self.replaces === subject.uid) return undefined
  const few = isOwner(subject, ringRowsOf(state)) ? tooFew(subject, ringRowsOf(state), hostsNeeded(state)) : undefined
  if (few === undefined && isFreeToRemove(self)) return undefined
  if (!supportOf(state.members.members).deaths) {
    const why = few?.detail ?? `${self.name} is busy with another ring change: send the request to another host`
    return {
      ...few,
      ...fault(
        'bad_request',
        `${why}. Some hosts run a release that cannot force a removal. To remove ${name} anyway, upgrade all running hosts, and then repeat the removal with --accept-loss`
      )
    }
  }
  const loss = isOwner(subject, ringRowsOf(state)) ? lossIn(state) : undefined
  if (acceptsLoss || (few === undefined && loss === undefined)) return undefined
  const warning = isOwner(subject, ringRowsOf(state)) ? warningIn(state) : undefined
  const reasons = [few === undefined ? [] : `${few.detail} (start it with --replaces ${name})`, warning ?? []]
  const detail = `${reasons.flat().join('. ')}. To remove ${name} anyway, make sure that it stays shut down, and run carillon remove ${name} --accept-loss`
  return few === undefined ? fault('bad_request', detail) : { ...few, detail }
}

function lossIn(state: GossipState): string | undefined {
  return state.cluster === undefined ? undefined : lossOf(ringRowsOf(state), state.cluster)
}

function warningIn(state: GossipState): string | undefined {
  const { cluster, table } = state
  return cluster && lossWarningOf(ringRowsOf(state), cluster, replicaCountsIn(table, cluster.replicas))
}

function replyWithStatus(state: GossipState, uid: number, replyTo: Ref<ChangeReply>, context: GossipContext): void {
  const members = ringRowsOf(state)
  const member = state.members.get(uid)!
  const own = changesOf(members).find(
    ({ kind, subject, replaced }) => kind !== 'join' && (subject.uid === uid || replaced?.uid === uid)
  )
  const isDead = beingRemoved(members).has(uid)
  const warning = isDead ? warningIn(state) : undefined
  const stands = isGone(member.state) ? member.state : isDead ? 'removing' : member.standing
  const waitsFor = isDead && own === undefined ? waitsOfTurn(state) : waitsOfChange(state, member, own)
  context.send(replyTo, { kind: 'change-told', host: member.name, stands, waitsFor, ...(warning !== undefined && { warning }) })
}

/** Lists what the change is waiting for, in sentences that tell an operator what to do. */
export function waitsOfChange(state: GossipState, member: Member, own: Change | undefined): readonly string[] {
  const members = ringRowsOf(state)
  if (own !== undefined) {
    const moving = movingIn(state)
    if (moving?.companions?.includes(own.subject) === true) return waitsOfChange(state, moving.subject, moving)
    if (moving?.subject.uid !== own.subject.uid) return waitsOfTurn(state)
    // Once all have their data, only their promises are missing.
    const late = copying(own, members).length > 0 ? copying(own, members) : unready(own, members)
    // If a newcomer leads alone, the others report nothing before it has promised. They are named only if they are in trouble.
    const isAhead = own.subject.standing === 'joining' && moving.companions === undefined && late.includes(own.subject)
    const named = late.filter(each => !isAhead || each === own.subject || isDoubted(each.state) || lacksRoom(each))
    // A change that has all its promises may be waiting for a removal, which any host that is down holds up.
    const isHeld = late.length === 0 && beingRemoved(members).size > 0
    const awaited = new Set([...named, ...missedIn(members).filter(member => isHeld || member === own.by)])
    // A departing host receives no data.
    const departing = own.kind === 'leave' ? own.subject : own.replaced
    return [...awaited].map(each =>
      waitFor(state, each, each === departing ? 'has not confirmed the change yet' : lackOfData(each))
    )
  }
  if (member.standing !== 'drained' || isGone(member.state)) return []
  const late = unseen(members).map(each => waitFor(state, each, 'does not use the new ring yet'))
  return late.length > 0 || state.drain.hints === 0
    ? late
    : [`${member.name} has ${state.drain.hints} undelivered ${state.drain.hints === 1 ? 'hint' : 'hints'}`]
}

/** What keeps a host's change from making progress: another change, or hosts that are down. */
export function obstaclesTo(state: GossipState, subject: Member): readonly string[] {
  if (movingIn(state)?.subject !== subject) return waitsOfTurn(state)
  const missed = missedIn(ringRowsOf(state)).filter(({ standing }) => standing === 'up' || standing === 'leaving')
  return missed.map(member => waitFor(state, member, ''))
}

function lacksRoom(member: Member): boolean {
  const disk = diskOf(member)
  return disk !== undefined && levelOf(disk) === 'exhausted'
}

function lackOfData(member: Member): string {
  if (!lacksRoom(member)) return 'does not have its new data yet'
  return 'does not have enough free space for its new data (enlarge its disk, delete keys, or abort the change)'
}

/** What a change waits for before its turn: the change ahead of it, and the hosts that hold that one up. */
function waitsOfTurn(state: GossipState): readonly string[] {
  const members = ringRowsOf(state)
  const first = movingIn(state) ?? changesOf(members)[0]
  const ahead = first === undefined ? [] : [`${first.subject.name} has to finish first: it ${verbs[first.kind]}`]
  return [...ahead, ...missedIn(members).map(member => waitFor(state, member, ''))]
}

/** The members that are down, and that neither an operator nor a successor has given up. */
function missedIn(members: readonly Member[]): readonly Member[] {
  const removed = beingRemoved(members)
  return members.filter(
    each => each.state === 'down' && each.isWaiting !== true && !removed.has(each.uid) && successorOf(each, members) === undefined
  )
}

/** A sentence about a host that a change waits for. @param lack what is missing if the host runs */
export function waitFor(state: GossipState, { name, state: seen }: Member, lack: string): string {
  if (seen !== 'down') return isDoubted(seen) ? `${name} is ${seen}` : `${name} ${lack}`
  return `${name} is down (start it, or if it is gone for good, run ${removalCommandOf(name, ringRowsOf(state), hostsNeeded(state))})`
}

const verbs = {
  join: 'is joining',
  leave: 'is leaving',
  remove: 'is being removed',
  weight: 'is changing its weight',
  replace: 'is replacing another host'
} as const

/**
 * Removes a datacenter that is gone for good, with all its hosts at once. No preparation is needed, because the rings of other
 * datacenters do not change: none of their quorums includes these hosts.
 * @see docs/decisions/0027-removing-a-datacenter.md
 */
export function takeRemoveDatacenter(
  state: GossipState,
  { dc, replyTo }: Gossip<'remove-datacenter'>,
  context: GossipContext
): void {
  const why = whyNotRemoved(state, dc, context)
  if (why !== undefined) return refuse(replyTo, why, context)
  const dead = membersIn(state.members.members, dc).filter(member => !isGone(member.state))
  const hosts = dead.map(({ name }) => name).sort()
  const barrier = nextBarrier(state.members.members)
  for (const member of membersIn(state.members.members, dc))
    if (dead.includes(member) || member.isHealed === true) setRow(state, barrierRow(member, barrier), undefined, context)
  context.log.warn({ dc, hosts }, 'removed a datacenter: do not restart its hosts with their data')
  // The removal is on this host's disk before the reply is sent.
  publish(state, context)
  context.send(replyTo, { kind: 'datacenter-removed', dc, hosts })
}

function whyNotRemoved(state: GossipState, dc: string, context: GossipContext): Fault | undefined {
  const self = selfOf(state, context)
  const { members } = state.members
  if (state.cluster === undefined || !state.isSettled)
    return fault('unavailable', `${self.name} does not know the other hosts yet: try again`)
  if (dc === state.dc)
    return fault('bad_request', `${self.name} is in datacenter ${dc} itself: send the request to a host of another datacenter`)
  // If all hosts here were put back or lost their disks, none of them can be up while it waits for the lost datacenter.
  const own = ringRowsOf(state)
  const isStranded =
    own.every(row => row.state !== 'up') && own.some(row => row.name === self.name && row.standing !== 'joining' && row !== self)
  if (self.standing !== 'up' && !isStranded)
    return fault('bad_request', `${self.name} is ${self.standing}: send the request to a host that is up`)
  const others = otherDatacenters(members, state.dc)
  if (!others.includes(dc)) {
    const known = others.length === 0 ? 'there is no other datacenter' : `the others are ${others.join(', ')}`
    return fault('not_found', `there is no datacenter ${JSON.stringify(dc.slice(0, 64))}: ${known}`)
  }
  const alive = membersIn(members, dc).find(member => !isGone(member.state) && member.state !== 'down')
  if (alive !== undefined) {
    const detail = `${alive.name} of datacenter ${dc} is ${alive.state}: stop all its hosts first`
    return fault('bad_request', detail)
  }
  for (const stays of [...(isStranded ? [] : [state.dc]), ...others.filter(other => other !== dc)]) {
    const rows = membersIn(members, stays)
    const kept = planIn(rows)
    if (kept !== undefined) {
      const detail = `datacenter ${stays} has a plan, managed by ${kept.keeper.name}: wait for it to complete, or abort it (carillon abort)`
      return fault('bad_request', detail)
    }
    // The new datacenter may still be fetching data that exists only in the one to be removed.
    if (ringMembers(rows).length === 0)
      return fault('bad_request', `datacenter ${stays} is being founded: wait until one of its hosts is up`)
  }
  return undefined
}
