import type { Ref } from '../../bus/bus.ts'
import { membersIn, otherDatacenters } from '../../model/datacenter.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { isDoubted, isGone, type Member, withStanding, withState, ringMembers } from '../../model/membership.ts'
import { planIn } from '../../model/plan.ts'
import { type Change, changesOf, membershipEpoch, ticketOf } from '../../model/ring-change.ts'
import { movingIn, renewed, unready, unseen, withoutRemoval, tooFew, whyNotLeave } from './gossip-changes.ts'
import { passToDatacenter } from './gossip-datacenter.ts'
import { type ChangeReply, type Gossip, gossipAgentOf } from './gossip-protocol.ts'
import { setRow, setSelf } from './gossip-rows.ts'
import { type GossipContext, type GossipState, refuse, ringRowsOf, selfOf } from './gossip-state.ts'
import { publish } from './gossip-view.ts'

/** Starts or cancels the departure of this host. */
export function takeLeave(state: GossipState, { order, replyTo }: Gossip<'leave'>, context: GossipContext): void {
  const self = selfOf(state, context)
  const why = order === 'begin' ? beginLeave(state, self, context) : order === 'give-up' ? stay(state, self, context) : undefined
  if (why === undefined) replyWithStatus(state, self.uid, replyTo, context)
  else refuse(replyTo, why, context)
}

function beginLeave(state: GossipState, self: Member, context: GossipContext): Fault | undefined {
  if (self.standing === 'joining') return fault('bad_request', `${self.name} is still joining: wait until it is up`)
  if (self.standing !== 'up') return undefined
  const why = whyNotLeave(state, self)
  if (why !== undefined) return why
  // An arrival announced for an earlier change must not count for this one.
  setSelf(state, withStanding({ ...self, ticket: ticketOf(ringRowsOf(state)), arrived: '' }, 'leaving'), context)
  publish(state, context)
  context.log.info({ uid: self.uid }, 'this host has started to leave')
  return undefined
}

function stay(state: GossipState, self: Member, context: GossipContext): Fault | undefined {
  if (self.standing === 'drained')
    return fault('bad_request', `${self.name} has already given up its place on the ring and can no longer stay`)
  if (self.standing !== 'leaving') return undefined
  if (isStartedByPlan(state, self))
    return fault('bad_request', `${self.name} is leaving as part of a plan: run carillon abort to cancel it`)
  setSelf(state, withStanding(renewed(self), 'up'), context)
  publish(state, context)
  return undefined
}

/** Whether the current plan started this host's change. */
function isStartedByPlan(state: GossipState, { planned }: Member): boolean {
  return planned !== undefined && planIn(ringRowsOf(state))?.plan.id === planned
}

/** Starts or cancels the removal of a host that is down for good. */
export function takeRemove(state: GossipState, message: Gossip<'remove'>, context: GossipContext): void {
  const { name, order, isPassedOn, replyTo } = message
  const { members } = state.members
  const self = selfOf(state, context)
  const ofName = members.filter(member => member.name === name)
  const subject = ofName.find(member => !isGone(member.state)) ?? ofName.at(-1)
  if (subject === undefined || state.cluster === undefined) {
    const known = members
      .filter(member => !isGone(member.state))
      .map(member => member.name)
      .sort()
    return refuse(replyTo, fault('not_found', `there is no host ${JSON.stringify(name)}: there are ${known.join(', ')}`), context)
  }
  if (subject.dc !== self.dc && !isGone(subject.state)) {
    const why = passToDatacenter(state, subject, message, context)
    return why === undefined ? undefined : refuse(replyTo, why, context)
  }
  const responsible = responsibleHostFor(members, self, subject)
  if (responsible !== undefined) {
    // Two hosts that each consider the other responsible would forward the request for ever.
    if (isPassedOn === true)
      return refuse(
        replyTo,
        fault('unavailable', `${responsible.name} is responsible for removing ${name}: try again when gossip has spread`),
        context
      )
    return context.signal(gossipAgentOf(responsible.name), { ...message, isPassedOn: true })
  }
  const isOwn = self.removing === subject.uid && !isGone(subject.state)
  if (order === 'give-up') {
    if (isOwn) {
      setSelf(state, withoutRemoval(self), context)
      publish(state, context)
    }
  } else if (order === 'begin' && !isOwn && !isGone(subject.state)) {
    const why = whyNotRemove(state, self, subject)
    if (why !== undefined) return refuse(replyTo, why, context)
    // A host that owns nothing is removed at once.
    if (self.standing === 'joining' && self.replaces === subject.uid)
      setSelf(state, { ...self, ticket: ticketOf(members), removing: subject.uid, arrived: '' }, context)
    else if (subject.standing === 'joining' || subject.standing === 'drained')
      setRow(state, withState(subject, 'removed'), undefined, context)
    else {
      setSelf(state, { ...self, ticket: ticketOf(members), removing: subject.uid, arrived: '' }, context)
      context.log.warn({ member: subject.name, uid: subject.uid }, 'a host was declared dead and will be removed')
    }
    publish(state, context)
  }
  replyWithStatus(state, subject.uid, replyTo, context)
}

/**
 * The other host that must handle the request to remove `subject`; undefined if this one does. Two hosts may have announced the
 * same removal before they heard of each other; both then continue with it.
 */
function responsibleHostFor(members: readonly Member[], self: Member, subject: Member): Member | undefined {
  const changes = changesOf(members)
  // If another host is about to replace the subject, that host is responsible for declaring it dead.
  const successor = changes.find(({ kind, replaced }) => kind === 'replace' && replaced === subject)?.by
  if (successor !== undefined && successor.state !== 'down') return successor === self ? undefined : successor
  const by = changes.filter(({ kind, subject: moved }) => kind === 'remove' && moved === subject).map(change => change.by)
  return by.includes(self) ? undefined : by.find(({ state }) => state !== 'down')
}

function whyNotRemove(state: GossipState, self: Member, subject: Member): Fault | undefined {
  if (subject.state !== 'down') {
    const detail = `${subject.name} is ${subject.state}: stop it first, or let it leave`
    return fault('bad_request', detail)
  }
  if (subject.standing === 'joining' || subject.standing === 'drained' || self.replaces === subject.uid) return undefined
  if (state.members.members.some(other => other.name === subject.name && other !== subject && other.standing === 'joining'))
    return fault('bad_request', `another host is replacing ${subject.name}, which will be removed then: wait for that`)
  if (self.standing !== 'up' || self.removing !== undefined)
    return fault('bad_request', `${self.name} is busy with another ring change: send the request to another host`)
  return tooFew(state, subject)
}

function replyWithStatus(state: GossipState, uid: number, replyTo: Ref<ChangeReply>, context: GossipContext): void {
  const members = ringRowsOf(state)
  const member = state.members.get(uid)!
  const own = changesOf(members).find(
    ({ kind, subject, replaced }) => kind !== 'join' && (subject.uid === uid || replaced?.uid === uid)
  )
  const isDead = own?.kind === 'remove' || (own?.replaced?.uid === uid && own.by.removing === uid)
  const stands = isGone(member.state) ? member.state : isDead ? 'removing' : member.standing
  context.send(replyTo, { kind: 'change-told', host: member.name, stands, waitsFor: waitsOfChange(state, member, own) })
}

/** Lists what the change is waiting for, in sentences that tell an operator what to do. */
export function waitsOfChange(state: GossipState, member: Member, own: Change | undefined): readonly string[] {
  const members = ringRowsOf(state)
  if (own !== undefined) {
    const moving = movingIn(state)
    if (moving?.subject.uid !== own.subject.uid) {
      const first = moving ?? changesOf(members)[0]
      return first === undefined
        ? []
        : [
            `${first.subject.name} has to finish first: it ${verbs[first.kind]}${first.subject.state === 'down' ? ' and is down' : ''}`
          ]
    }
    return unready(own, members).map(({ name, state }) =>
      isDoubted(state) ? `${name} is ${state}` : `${name} does not have its new data yet`
    )
  }
  if (member.standing !== 'drained' || isGone(member.state)) return []
  const late = unseen(members, membershipEpoch(members)).map(({ name, state }) =>
    isDoubted(state) ? `${name} is ${state}` : `${name} does not use the new ring yet`
  )
  return late.length > 0 || state.drain.hints === 0
    ? late
    : [`${state.drain.hints} hints on ${member.name} are not delivered yet`]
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
  for (const member of dead) setRow(state, withState(member, 'removed'), undefined, context)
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
  if (self.standing !== 'up')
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
  for (const stays of [state.dc, ...others.filter(other => other !== dc)]) {
    const rows = membersIn(members, stays)
    const kept = planIn(rows)
    if (kept !== undefined) {
      const detail = `datacenter ${stays} has a plan, kept by ${kept.keeper.name}: wait for it to complete, or abort it (carillon abort)`
      return fault('bad_request', detail)
    }
    // The new datacenter may still be fetching data that exists only in the one to be removed.
    if (ringMembers(rows).length === 0)
      return fault('bad_request', `datacenter ${stays} is being founded: wait until one of its hosts is up`)
  }
  return undefined
}
