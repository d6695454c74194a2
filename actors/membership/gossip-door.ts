import { isDoubted, isGone, type Member, ringMembers, withState } from '../../model/membership/membership.ts'
import { doubtfulZoneOf, type Misplacement, unknownDatacenterOf } from '../../model/membership/misplacement.ts'
import { differenceOf, misplacementText } from '../../model/membership/misplacement-words.ts'
import { barrierOf, isOfRemovedDatacenter } from '../../model/membership/removal-barrier.ts'
import { freeSeat } from '../../model/ring/seat.ts'
import { ticketOf } from '../../model/moves/ring-change.ts'
import { lastNamed } from '../../model/moves/step/transitions.ts'
import { wireRefusal } from '../../model/wire-version.ts'
import { shareRemoval } from './gossip-identity.ts'
import { type Gist, type Gossip, gossipAgentOf, type SwimMessage } from './gossip-protocol.ts'
import { removeRow, setRow, setSelf, takeRow } from './gossip-rows.ts'
import { claimOf, isAstray, judgeRun, metForeigner } from './gossip-runs.ts'
import { syncWith, takeSync } from './gossip-sync.ts'
import { learnTable } from './gossip-buckets.ts'
import {
  everybody,
  type GossipContext,
  type GossipState,
  isFirst,
  isLivingOther,
  publishSoon,
  ringRowsOf,
  selfOf
} from './gossip-state.ts'
import { ringKeeperOf } from './ring-keeper-protocol.ts'

/** Approximate number of hosts that reply to a new host. */
const answersWanted = 4
/** How long a lone founder keeps asking whether it belongs to another cluster, unless it waits for founding hosts. */
const founderMs = 60_000
/** Periods after which a host stops waiting for the members to let it in, or for the one that did to list the others. */
const patiencePeriods = 20
/** Periods within which two hosts that hear each other have compared their views. */
const learningPeriods = 4

/** Asks to be let in, in every round until there is a reply. */
export function knockAtDoor(state: GossipState, context: GossipContext): void {
  const isEstablished = context.now() - state.startedMs > founderMs && state.cluster?.foundingHosts === undefined
  if (state.members.size > 1 || isEstablished) state.isFounder = false
  if (state.run.held !== undefined || state.run.isOver) return
  // Requests need a newcomer's replicas as soon as it is let in, so it waits until its data threads run.
  if (state.cluster === undefined && context.resources.isAside?.() === true) {
    state.knockedMs = context.now()
    return
  }
  const isOverdue = context.now() - state.knockedMs > patiencePeriods * context.resources.gossip.periodMs
  if (isOverdue) letSelfIn(state, context)
  if (state.isSettled) explainWaiting(state, context)
  if (state.cluster !== undefined && !state.isFounder && (state.isSettled || !isOverdue)) return
  context.signal(everybody, {
    kind: 'gossip-hello',
    member: selfOf(state, context),
    founded: state.isFounder,
    formerly: state.formerly || (lastNamed(context.host, state.remembered?.members ?? [])?.uid ?? 0),
    run: claimOf(state, context),
    isKnock: true,
    foundsDatacenter: context.resources.foundsDatacenter
  })
}

/** Logs why this host waits. It can tell that only once it knows the members. */
function explainWaiting(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  // A host without enough free space has already logged its reason, and a successor logs its own.
  if (self.isWaiting !== true || self.healing?.disk?.hold !== undefined || state.successor.succession !== undefined) return
  const misplacement = doubtfulZoneOf(self, state.members.members)
  if (!isFirst(state, `waiting ${misplacement?.kind}`)) return
  if (misplacement === undefined)
    return context.log.info(
      { name: self.name },
      'this host is waiting for permission to join: run carillon join NAME or carillon replace OLD NAME, then carillon commit'
    )
  const { detail, remedy } = misplacementText(misplacement)
  context.log.warn({ name: self.name, zone: self.zone, zones: misplacement.expected }, `${detail}: ${remedy}`)
}

/**
 * If all hosts that run have taken new identities, no member is left to let them in. A host then joins in its former place by what
 * its directory remembers. As always, it takes that place only when each other member has agreed, or is lost.
 */
function letSelfIn(state: GossipState, context: GossipContext): void {
  const { remembered, uid } = state
  const former = remembered?.members.find(member => member.uid === state.formerly)
  if (remembered === undefined || former === undefined || state.isSettled) return
  const { cluster, members, table } = remembered
  if ((state.cluster ?? cluster).id !== cluster.id) return
  const { seat, weight, place, isWaiting: waits } = former
  context.log.warn(
    { uid, formerly: former.uid },
    'no member is answering: this host is rejoining the members that are listed in its data directory'
  )
  const ticket = ticketOf(members)
  takeWelcome(
    state,
    { kind: 'gossip-welcome', cluster, from: context.host, uid, ticket, seat, weight, place, waits, table },
    context
  )
  for (const member of members) if (state.members.get(member.uid) === undefined) setRow(state, member, undefined, context)
  state.isSettled = true
}

/**
 * Decides whether to let a new host in. A host is identified by its uid, not its name. If its name is in use, it is only let in
 * as a host that lost its disk. The earlier host must be down and have had the same address. If it is the new host's former
 * identity, one of the two is enough.
 */
export function takeHello(state: GossipState, hello: Gossip<'gossip-hello'>, context: GossipContext): void {
  if (judgeRun(state, hello, context)) return
  const { member, founded, formerly } = hello
  // A host that does not know yet which hosts are members could split the cluster by letting another one in.
  if (state.cluster === undefined || !state.isSettled || member.uid === context.resources.self.uid) return
  const others = state.members.members
  const holders = others.filter(other => other.name === member.name && other.uid !== member.uid && !isGone(other.state))
  // A founder belongs here if it has lost its disk, even if the cluster has gone on without it meanwhile.
  if (founded && (lastNamed(member.name, others) === undefined || state.isFounder)) return
  // A member that asks again is not new: it may have lost its knowledge of the cluster.
  const incompatibility = wireRefusal(
    member.version,
    others.filter(other => other.uid !== member.uid && !isGone(other.state)).map(other => other.version)
  )
  if (incompatibility !== undefined) return turnAway(state, member, 'wire-version', incompatibility, context)
  const misplacement = mayFound(hello, others) ? undefined : unknownDatacenterOf(member, others)
  if (misplacement !== undefined) return turnAwayMisplaced(state, member, misplacement, context)
  const refuse = (why: string, holder: Member): void => {
    refused(state, 'name-taken', context)
    if (isFirst(state, `name ${member.uid}`))
      context.log.warn({ name: member.name, theirs: member.uid, ours: holder.uid }, `refused to let a host join: ${why}`)
    context.signal(gossipAgentOf(member.name), { kind: 'gossip-unwelcome', uid: member.uid, holder: holder.uid, why })
  }
  for (const holder of holders) {
    const isFormer = holder.uid === formerly && holder.route === member.route
    if (holder.uid === context.resources.self.uid || (holder.state !== 'down' && !isFormer)) {
      // If the earlier host is gone, a probe will soon show it.
      if (holder.uid !== context.resources.self.uid) state.doubts.add(holder.uid)
      return refuse('its name is already in use (it can join once the other host is down)', holder)
    }
    if (holder.dc !== member.dc)
      return refuse(
        `it is configured for datacenter ${member.dc}, but its name belongs to a host of datacenter ${holder.dc}`,
        holder
      )
    if (holder.route !== member.route && holder.uid !== formerly)
      return refuse('its name belongs to another host, which has a different address and is currently down', holder)
  }
  // A newcomer may have died before it saved anything. If healing took it out, its first gossip after the welcome tells it so.
  const last = state.members.get(member.uid) ?? (holders.length === 0 ? state.members.get(formerly) : undefined)
  if (last !== undefined && isGone(last.state) && last.isHealed !== true)
    return turnAway(state, member, 'removed', 'it was removed from the cluster: start it with an empty directory', context)
  if (context.random() * state.present > answersWanted) return
  const rest = others.filter(other => other.uid !== member.uid)
  for (const holder of holders) if (holder.state !== 'down') setRow(state, withState(holder, 'down'), undefined, context)
  const before = holders.find(holder => holder.standing !== 'joining')
  const { table, cluster } = state
  // A host that lost its disk need not wait: its place is reserved, or it was let in before.
  const wasLetIn = holders.some(holder => holder.isWaiting !== true) || isBackAfterHealing(member, rest)
  const asksFirst = member.asksFirst === true || others.some(each => each.asksFirst === true && !isGone(each.state))
  const waits = !wasLetIn && (asksFirst || doubtfulZoneOf(member, others) !== undefined)
  context.signal(gossipAgentOf(member.name), {
    kind: 'gossip-welcome',
    cluster,
    from: context.host,
    uid: member.uid,
    ticket: ticketOf(others),
    seat: before === undefined ? freeSeat(rest, member) : before.seat,
    weight: before?.weight,
    place: before?.place,
    waits,
    table
  })
}

/**
 * Whether a host may be the first of its datacenter. One that has founded a cluster of its own names no other datacenter, so it can
 * only return to the one that it was in. Earlier releases do not say what they are set up for, and are let in.
 */
function mayFound({ member, founded, foundsDatacenter = true }: Gossip<'gossip-hello'>, others: readonly Member[]): boolean {
  return founded ? lastNamed(member.name, others)?.dc === member.dc : foundsDatacenter
}

/** The host keeps asking, so it is let in as soon as the founder of its datacenter is. */
function turnAwayMisplaced(state: GossipState, member: Member, misplacement: Misplacement, context: GossipContext): void {
  context.signal(ringKeeperOf(context.thread), { kind: 'turned-away', misplacement })
  turnAway(state, member, 'datacenter', `${differenceOf(misplacement)}: ${misplacementText(misplacement).remedy}`, context)
}

/** Whether the last host with this name and address had been let in, and lost its place only through healing. */
function isBackAfterHealing({ name, route }: Member, others: readonly Member[]): boolean {
  const last = lastNamed(name, others)
  return last?.isHealed === true && last.isWaiting !== true && last.route === route
}

/** Refuses a host for a reason other than its name. @param reason label of the metric */
function turnAway(state: GossipState, { name, uid, version }: Member, reason: string, why: string, context: GossipContext): void {
  refused(state, reason, context)
  if (isFirst(state, `${reason} ${uid} ${version}`))
    context.log.warn({ name, theirs: uid, version }, `refused to let a host join: ${why}`)
  context.signal(gossipAgentOf(name), {
    kind: 'gossip-unwelcome',
    uid,
    holder: 0,
    why,
    ...(reason === 'removed' && { isRemoved: true as const })
  })
}

/**
 * This host was let in. Its turn comes after those that asked earlier. It gets a seat of its own, or that of the former identity
 * it replaces.
 */
export function takeWelcome(state: GossipState, message: Gossip<'gossip-welcome'>, context: GossipContext): void {
  const { uid } = context.resources.self
  const own = state.cluster ?? state.run.held
  if (message.uid !== uid || state.run.isOver) return
  state.welcomer = message.from
  if (own?.id === message.cluster.id) return
  if (own !== undefined && !state.isFounder)
    return isAstray(state, context) ? metForeigner(state, message.from, message.cluster.id, context) : undefined
  const self = selfOf(state, context)
  if (state.cluster !== undefined) {
    context.log.warn(
      { ours: state.cluster.id, theirs: message.cluster.id },
      'this host has found an existing cluster, so it is joining that cluster instead of continuing with its own new cluster'
    )
  }
  state.cluster = message.cluster
  state.isFounder = false
  state.isSettled = false
  if (context.resources.run !== undefined) state.run.stage = 'asking'
  const { seat: _, ...rest } = withState(self, 'joining')
  const { ticket, weight = self.weight, place, waits } = message
  // A successor must not join in a place of its own. The welcome has a weight if this host gets its former place back.
  const { succession } = state.successor
  const isSuccessor = succession !== undefined && message.weight === undefined
  if (isSuccessor && waits !== true) state.successor.succession = { ...succession, mayJoin: true }
  const came = { ...(place === undefined ? {} : { place }), ...(waits === true || isSuccessor ? { isWaiting: true } : {}) }
  const joining: Member = {
    ...rest,
    ...came,
    weight,
    ticket,
    incarnation: Math.max(self.incarnation, ticket),
    heartbeat: state.heartbeat
  }
  setRow(state, message.seat === undefined ? joining : { ...joining, seat: message.seat }, undefined, context)
  learnTable(state, message.table, context)
  syncWith(state, message.from, 'now', context)
}

export function takeUnwelcome(state: GossipState, message: Gossip<'gossip-unwelcome'>, context: GossipContext): void {
  if (message.uid !== context.resources.self.uid) return
  state.knockedMs = context.now()
  if (message.isRemoved === true && state.formerly !== 0) {
    // A host that has been let in meanwhile goes by the rows.
    if (state.cluster === undefined) shareRemoval(state, context)
    return
  }
  if (!isFirst(state, `unwelcome ${message.why}`)) return
  const { name } = context.resources.self
  const advice = message.holder === 0 ? '' : '. Start it under another name, or with the data of the other host'
  context.log.error(
    { name, holder: message.holder, why: message.why },
    `this host was not allowed to join: ${message.why}${advice}`
  )
}

/** Whether a message comes from this cluster, and from a host that is still a member. */
export function isWelcome(state: GossipState, gist: Gist, context: GossipContext): boolean {
  if (state.cluster === undefined) return false
  if (gist.cluster !== state.cluster.id) {
    refused(state, 'foreign', context)
    metForeigner(state, gist.from, gist.cluster, context)
    return false
  }
  // A removed host was told only its own row. With that, its other rows may give a ring that never existed.
  if (gist.uid === state.uid || selfOf(state, context).state === 'removed') return false
  const known = state.members.get(gist.uid)
  if (known === undefined || (!isGone(known.state) && gist.incarnation >= known.incarnation)) return true
  refused(state, isGone(known.state) ? 'removed' : 'old-incarnation', context)
  return false
}

/**
 * An unknown sender that was let in without knowledge of a datacenter's removal may belong to that datacenter. Only its row can
 * tell. Until that arrives, the two hosts compare their views, and nothing else that it says is accepted.
 * @returns whether that has dealt with the message
 */
export function screenStranger(
  state: GossipState,
  message: Extract<SwimMessage, { gist: Gist }>,
  context: GossipContext
): boolean {
  const { uid, from, incarnation } = message.gist
  if (!state.isSettled || state.members.get(uid) !== undefined || incarnation >= barrierOf(state.members.members)) return false
  if (message.kind === 'gossip-rows') {
    const sender = message.members.find(member => member.uid === uid)
    if (sender === undefined) return true
    if (!isOfRemovedDatacenter(sender, state.members.members)) return false
    takeRow(state, sender, undefined, uid, 'rows', context)
  } else if (message.kind === 'gossip-sync') takeSync(state, message, context)
  else syncWith(state, from, 'soon', context)
  return true
}

export function refused(state: GossipState, reason: string, context: GossipContext): void {
  state.figures.refused(reason).add()
  context.log.debug({ reason }, 'refused a gossip message')
}

/**
 * Settles a conflict between two hosts with one name. The host that holds the place stays; one that came to take the place and
 * is down is removed.
 */
export function settleNames(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (isGone(self.state)) return
  if (self.standing === 'joining') missFormerSelves(state, context)
  // The place is not free, so a successor that is down will not be needed. Nor will a former self that only waited.
  for (const member of state.members.members) {
    if (member.name !== self.name || member.uid === self.uid || isGone(member.state)) continue
    const isNeedless =
      member.standing === 'joining' && (self.standing !== 'joining' || (member.isWaiting === true && hearsOwners(state, context)))
    if (isNeedless && member.state === 'down') removeRow(state, member, context)
  }
  // `lastNamed` has to find the identity that holds the place, even if one that never got there was started later.
  const gone = state.members.members.filter(member => isGone(member.state))
  const last = self.standing === 'joining' ? undefined : lastNamed(self.name, gone)
  if (last !== undefined && last.incarnation >= self.incarnation)
    setSelf(state, { ...self, incarnation: last.incarnation + 1 }, context)
  publishSoon(state, context)
}

/**
 * Whether this host has had time to learn what most owners know, and the others are down. One that is cut off may miss that a spare
 * has got a place. That takes the promise of each owner that is not declared dead, so a majority would know of it.
 */
function hearsOwners(state: GossipState, context: GossipContext): boolean {
  const sinceMs = context.now() - learningPeriods * context.resources.gossip.periodMs
  const owners = ringMembers(ringRowsOf(state))
  const unheard = owners.filter(
    owner => isDoubted(owner.state) || (state.heard.get(owner.uid)?.reachedSinceMs ?? Number.POSITIVE_INFINITY) > sinceMs
  )
  return unheard.length === 0 || (unheard.every(owner => owner.state === 'down') && 2 * unheard.length < owners.length)
}

/** A host cannot probe its former identities, and trusts the others. If none of them runs, it considers them down by itself. */
function missFormerSelves(state: GossipState, context: GossipContext): void {
  const { members } = state.members
  if (!state.isSettled || members.some(({ uid }) => isLivingOther(state, uid, context))) return
  for (const member of members)
    if (member.name === context.host && member.uid !== state.uid && member.state !== 'down' && !isGone(member.state))
      setRow(state, withState(member, 'down'), undefined, context)
}
