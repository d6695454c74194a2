import type { Ref } from '../../bus/bus.ts'
import { assert } from '../../model/assertion.ts'
import { fault } from '../../model/fault.ts'
import { withZoneIfAlone } from '../../model/kept-settings.ts'
import { Dissemination } from '../../model/membership/dissemination.ts'
import { LocalHealth } from '../../model/membership/suspicion.ts'
import { MemberList } from '../../model/membership/member-list.ts'
import { isGone, type Member, withStanding, withState } from '../../model/membership/membership.ts'
import { NetworkHealth } from '../../model/membership/network-health.ts'
import { ProbeOrder } from '../../model/membership/probe-order.ts'
import { ownStateAtStart } from '../../model/moves/step/draft.ts'
import { isPlacedAlike } from '../../model/ring/ring.ts'
import { freeSeat } from '../../model/ring/seat.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import type { Refused } from '../coordinator/coordinator-protocol.ts'
import { bucketsWithProperties } from '../ring/bucket-table.ts'
import type { SystemResources } from '../ring/system-resources.ts'
import { ageRemovals, markFilled, markKnown, saveLockHome, setBucket, takeTable } from './gossip-buckets.ts'
import { takeRingEvent } from './gossip-changes.ts'
import { announceDegradation } from './ring-keeper-protocol.ts'
import { clocksOf, observeClock } from './gossip-clocks.ts'
import { isWelcome, knockAtDoor, screenStranger, settleNames, takeHello, takeUnwelcome, takeWelcome } from './gossip-door.ts'
import { drain, sayFarewell, takeHints } from './gossip-drain.ts'
import { type AgentMessage, gatedContext, GossipFile, keptFields } from './gossip-file.ts'
import { healingAtStart, healingRound, observeHealing } from './gossip-healing.ts'
import { measureDisk, measureDiskFirst, takeDisk } from './gossip-room.ts'
import { refusesAsGone, takeLeave, takeRemove, takeRemoveDatacenter } from './gossip-orders.ts'
import { takePlanOrder } from './gossip-plan-orders.ts'
import {
  forgetProbes,
  noAnswer,
  probeDoubts,
  probeLate,
  probeOver,
  probeRound,
  takeAck,
  takeNack,
  takeProbe,
  takeRelay,
  unheard
} from './gossip-probe.ts'
import type { ClusterState, Gist, SwimMessage } from './gossip-protocol.ts'
import { setRow, suspicionOver, takeBrief } from './gossip-rows.ts'
import { beginRun, emptyRunCheck, runRound, takeVerdict } from './gossip-runs.ts'
import {
  type GossipContext,
  type GossipFigures,
  type GossipState,
  hearBeat,
  publishSoon,
  refuse,
  spreadSoon,
  isDirect
} from './gossip-state.ts'
import { cancelIfCorrected, observeSuccession, successionRound, successorAtStart } from './gossip-succession.ts'
import { sendRows, setTable, spread, syncWith, takeRows, takeSync, tellTable } from './gossip-sync.ts'
import { forgetReturns, publish, shapeAfterRestart } from './gossip-view.ts'
import type { ReachedMember } from './reach-protocol.ts'

/**
 * Keeps the member list and the bucket table equal on all hosts, and detects failed hosts. In each period it probes one member.
 * If there is no reply, it asks others to probe the member too. If they fail as well, the member is suspected, and has time to
 * refute the suspicion. News travels with the probes.
 * @see Das, Gupta, Motivala: SWIM (DSN 2002); Dadgar et al.: Lifeguard (DSN 2018); van Renesse, Minsky, Hayden: A Gossip-Style
 * Failure Detection Service (1998); DeCandia et al., Dynamo (SOSP 2007), section 4.8
 */
export const gossipAgent: Behaviour<GossipState, AgentMessage, undefined, SystemResources> = {
  kind: 'gossip-agent',

  start(_, ungated) {
    const known = ungated.resources.clusterFile.load()
    const state = emptyState(known, ungated)
    const context = gatedContext(state.file, ungated, false)
    for (const member of firstMembers(known, context)) {
      setRow(state, member, undefined, context)
      // What this host remembers of others is not news.
      if (member.uid !== context.resources.self.uid) state.news.forget(member.uid)
    }
    setTable(state, known?.table ?? {}, context)
    context.metrics.observe(
      'gossip_health',
      'How unreliable this host considers its own probes: 0 healthy, 8 worst',
      () => state.health.score
    )
    context.metrics.observe(
      'buckets_resizing',
      'Buckets whose n is changing',
      () => Object.values(state.table).filter(({ resize }) => resize !== undefined).length
    )
    context.metrics.observe(
      'gossip_save_open_seconds',
      'How long the current save of the member list has taken so far; 0 if none is in progress',
      () => state.file.openMs(context.now()) / 1_000
    )
    observeClock(state, context)
    observeHealing(state, context)
    observeSuccession(state, context)
    cancelIfCorrected(state, context)
    beginRun(state, known, context)
    round(state, context)
    publish(state, context)
    state.file.proceed(ungated)
    return state
  },

  receive(state, message, ungated) {
    const context = gatedContext(state.file, ungated, isOrder(message))
    if (!state.file.hangs(context.now()) || !keepSilent(state, message, context)) handle(state, message, context)
    if (state.doubts.size > 0 && message.kind !== 'round') probeDoubts(state, context)
    state.file.proceed(ungated)
  },

  undelivered(state, reason, context) {
    // The local bus refused the message, which says nothing about the receiver.
    if (reason !== 'overloaded') noAnswer(state, context.correlation, gatedContext(state.file, context, false))
    else if (state.probes.delete(context.correlation)) state.health.add(1)
  },

  unreachable(state, thread, context) {
    unheard(state, thread, gatedContext(state.file, context, false))
  },

  idle: state => state.file.isIdle,

  summary: state => ({
    cluster: state.cluster?.id ?? null,
    members: state.present,
    down: state.down.size,
    suspected: state.suspected.size,
    health: state.health.score,
    buckets: bucketsWithProperties(state.table).length
  })
}

function emptyState(known: ClusterState | undefined, context: GossipContext): GossipState {
  const { resources } = context
  const isFounder = known === undefined && !resources.joins
  const isMember = known !== undefined && belongsTo(known, context)
  return {
    cluster: isFounder
      ? { id: clusterId(context), ...resources.birthShape }
      : isMember
        ? shapeAfterRestart(known, context)
        : undefined,
    dc: resources.self.dc,
    founds: resources.foundsDatacenter === true,
    uid: resources.self.uid,
    run: emptyRunCheck(),
    members: new MemberList(),
    present: 0,
    down: new Set(),
    cutOff: new Set(),
    heard: new Map(),
    suspected: new Map(),
    news: new Dissemination(),
    order: new ProbeOrder(),
    probes: new Map(),
    doubts: new Set(),
    recent: [],
    moved: [],
    health: new LocalHealth(),
    network: new NetworkHealth(),
    table: {},
    tableDigest: 0,
    removals: { known: 0, young: 0, untilMs: 0 },
    heartbeat: 0,
    nextSequence: 1,
    syncedMs: Number.NEGATIVE_INFINITY,
    nextTableMs: 0,
    roundDueMs: context.now(),
    startedMs: context.now(),
    isReturning: known?.members.some(member => member.uid === resources.self.uid) === true,
    isFounder,
    isSettled: isFounder || isMember,
    formerly: isMember ? (known.formerly ?? 0) : formerUid(known, context),
    remembered: isMember ? undefined : known,
    knockedMs: context.now(),
    welcomer: '',
    isRingStale: true,
    isViewStale: true,
    file: new GossipFile(),
    isTableStale: true,
    isPublishing: false,
    isSpreading: false,
    epoch: '',
    own: ownStateAtStart(known?.promised),
    closings: 0,
    published: { epoch: '', closings: 0 },
    drain: { unheard: new Set(), hints: 0, epoch: '', untilMs: 0 },
    farewells: new Set(),
    farewellRounds: 0,
    isEndCommitted: false,
    settled: new Map(),
    logged: new Set(),
    absences: new Map(),
    isClockApart: false,
    healing: healingAtStart(isMember ? known.outage : undefined, context),
    successor: successorAtStart(known?.succession, context),
    room: { askedMs: Number.NEGATIVE_INFINITY, isMeasured: false, isEstimated: false },
    figures: figuresOf(context)
  }
}

function figuresOf({ metrics }: GossipContext): GossipFigures {
  const probes = (outcome: string) => metrics.counter('gossip_probes_total', 'Probes of members, by outcome', { outcome })
  return {
    answeredDirectly: probes('direct'),
    answeredByRelay: probes('indirect'),
    failed: probes('failed'),
    unclear: probes('unclear'),
    suspicions: metrics.counter('gossip_suspicions_total', 'Members that were suspected to be down'),
    downs: metrics.counter('gossip_downs_total', 'Members that this host considered down after a suspicion'),
    refutations: metrics.counter('gossip_refutations_total', 'Suspicions of this host that it refuted'),
    refused: reason => metrics.counter('gossip_refused_total', 'Gossip that was refused', { reason })
  }
}

function clusterId(context: GossipContext): string {
  let id = ''
  for (let digits = 0; digits < 16; digits++) id += Math.floor(context.random() * 16).toString(16)
  return id
}

/**
 * Whether this host is one of the members that it remembers, or was alone then. If not, its identity has changed, and it must
 * ask to be let in like any new host.
 */
function belongsTo(known: ClusterState, { resources: { self } }: GossipContext): boolean {
  const present = known.members.filter(member => !isGone(member.state))
  // A host that was taken out was not alone, even if it knows none of the others.
  return (present.length > 0 && present.every(member => member.name === self.name)) || known.members.some(isThis)
  function isThis(member: Member): boolean {
    return member.uid === self.uid
  }
}

/** The uid that this host had before, if its directory remembers a member with its name and another uid; otherwise 0. */
function formerUid(known: ClusterState | undefined, { resources: { self } }: GossipContext): number {
  const earlier = known?.members.filter(member => member.name === self.name && !isGone(member.state)) ?? []
  // The members may never have heard of an identity that was still joining.
  return (earlier.find(({ standing }) => standing !== 'joining') ?? earlier[0])?.uid ?? 0
}

function firstMembers(known: ClusterState | undefined, context: GossipContext): Member[] {
  const { resources } = context
  const { self } = resources
  const stored = known?.members.find(member => member.uid === self.uid)
  const before = stored && withZoneIfAlone(stored, known!.members, self.zone)
  const alone = known !== undefined && before === undefined && belongsTo(known, context)
  const incarnation = Math.max(self.incarnation, (before?.incarnation ?? 0) + 1)
  const founds = known === undefined && !resources.joins
  // A lone host with a new identity needs a seat too, or it would never have a team.
  const seat = founds || (alone && known.cluster.placement === 'teams') ? freeSeat([], self) : before?.seat
  const standing = before?.standing ?? (founds || alone ? 'up' : 'joining')
  const row = {
    ...self,
    ...keptFieldsOf(before),
    ...(resources.asksFirst === true ? { asksFirst: true } : {}),
    incarnation,
    heartbeat: 0,
    ...(seat === undefined ? {} : { seat })
  }
  const own = withStanding(row, standing)
  assert(before === undefined || isPlacedAlike(before, own), 'a restart gives no partition other owners')
  if (known === undefined || !belongsTo(known, context)) return [own]
  const others = known.members.filter(member => member.uid !== self.uid)
  const first = before !== undefined && isGone(before.state) ? withState(own, before.state) : own
  return [first, ...others.map(member => (alone ? withState(member, 'removed') : member))]
}

function keptFieldsOf(before: Member | undefined): Partial<Member> {
  return Object.fromEntries(keptFields.map(field => [field, before?.[field]]).filter(([, value]) => value !== undefined))
}

/** Whether the message asks for a change. A question is answered from memory, so that an operator can follow a slow host. */
function isOrder(message: AgentMessage): boolean {
  if (message.kind === 'plan') return message.order.what !== 'tell'
  if (message.kind === 'leave' || message.kind === 'remove') return message.order !== 'tell'
  return message.kind === 'set-bucket' || message.kind === 'remove-datacenter'
}

/**
 * While a save hangs, this host's threads may have an outdated ring, and it can promise nothing. So it hears and judges no other
 * host, and they take it for down.
 * @returns whether that has dealt with the message
 */
function keepSilent(state: GossipState, message: AgentMessage, context: GossipContext): boolean {
  if (message.kind === 'round') {
    const { periodMs } = context.resources.gossip
    forgetProbes(state)
    for (const { suspicion } of state.suspected.values()) suspicion.postpone(periodMs)
    state.roundDueMs = context.now() + periodMs
    context.after(periodMs, message)
    return true
  }
  if (!isOrder(message) || !('replyTo' in message)) return message.kind.startsWith('gossip-') || message.kind.startsWith('probe-')
  const detail = `${context.host} cannot save a change, because its disk is not responding: use another host, or remove this one`
  refuse(message.replyTo as Ref<Refused>, fault('unavailable', detail, { outcome: 'refused' }), context)
  return true
}

function handle(state: GossipState, message: AgentMessage, context: GossipContext): void {
  switch (message.kind) {
    case 'save-ended':
      return state.file.takeEnd(message, context)
    case 'round':
      return round(state, context)
    case 'spread':
      return spread(state, context)
    case 'publish':
      return publish(state, context)
    case 'probe-late':
      return probeLate(state, message.sequence, context)
    case 'probe-over':
      return probeOver(state, message.sequence, context)
    case 'suspicion-over':
      return suspicionOver(state, message.uid, message.incarnation, context)
    case 'set-bucket':
      return setBucket(state, message, context)
    case 'save-lock-home':
      return saveLockHome(state, message.home, context)
    case 'arrived':
      return takeRingEvent(state, { kind: 'copied', arrival: message.epoch }, context)
    case 'settled':
      state.settled.set(message.thread, message)
      markKnown(state, context)
      return publishSoon(state, context)
    case 'filled':
      return markFilled(state, message, context)
    case 'leave':
      return refusesAsGone(state, message, context) ? undefined : takeLeave(state, message, context)
    case 'remove':
      return refusesAsGone(state, message, context) ? undefined : takeRemove(state, message, context)
    case 'remove-datacenter':
      return refusesAsGone(state, message, context) ? undefined : takeRemoveDatacenter(state, message, context)
    case 'plan':
      return refusesAsGone(state, message, context) ? undefined : takePlanOrder(state, message, context)
    case 'describe-clocks':
      return context.send(message.replyTo, { kind: 'clocks', clocks: clocksOf(state, context) })
    case 'describe-reach':
      return context.send(message.replyTo, { kind: 'reach', members: reachedMembers(state, message.isWhole, context) })
    case 'host-machine':
      return takeDisk(state, message.machine.disk, context)
    case 'hints-listed':
      return takeHints(state, message, context)
    case 'gossip-hello':
      return takeHello(state, message, context)
    case 'gossip-welcome':
      return takeWelcome(state, message, context)
    case 'gossip-unwelcome':
      return takeUnwelcome(state, message, context)
    case 'gossip-verdict':
      return takeVerdict(state, message, context)
    default:
      return takeGossip(state, message, context)
  }
}

function takeGossip(
  state: GossipState,
  message: Exclude<Extract<SwimMessage, { gist: Gist }>, { kind: 'gossip-verdict' }>,
  context: GossipContext
): void {
  const { gist } = message
  if (!isWelcome(state, gist, context)) {
    // Two hosts that each consider the other removed would otherwise reply to each other for ever.
    return message.kind === 'gossip-rows' ? undefined : tellOutdated(state, gist, context)
  }
  if (screenStranger(state, message, context)) return
  hear(state, message, context)
  switch (message.kind) {
    case 'gossip-probe':
      return takeProbe(state, message, context)
    case 'gossip-relay':
      return takeRelay(state, message, context)
    case 'gossip-ack':
      return takeAck(state, message, context)
    case 'gossip-nack':
      return takeNack(state, context)
    case 'gossip-news':
      return
    case 'gossip-sync':
      return takeSync(state, message, context)
    case 'gossip-rows':
      takeRows(state, message, context)
      return measureDiskFirst(state, context)
    case 'gossip-table':
      return takeTable(state, message, context)
  }
}

/** Tells a removed host, or an earlier incarnation, only its own row. */
function tellOutdated(state: GossipState, gist: Gist, context: GossipContext): void {
  if (gist.cluster !== state.cluster?.id || gist.uid === context.resources.self.uid) return
  // A host that has left takes this as the confirmation that it may stop.
  state.file.after('ring', () => sendRows(state, gist.from, [gist.uid], [], context))
}

/** Handles the part that all messages have in common. */
function hear(state: GossipState, { kind, gist }: Extract<SwimMessage, { gist: Gist }>, context: GossipContext): void {
  hearBeat(state, gist, true, context)
  for (const beat of gist.beats) {
    const known = state.members.get(beat.uid)
    if (beat.uid !== context.resources.self.uid && known?.incarnation === beat.incarnation) hearBeat(state, beat, false, context)
  }
  let lacksRows = state.members.get(gist.uid) === undefined
  for (const brief of gist.news) if (!takeBrief(state, brief, 'news', context)) lacksRows = true
  const isComparing = kind === 'gossip-sync' || kind === 'gossip-rows'
  if (gist.view !== state.members.digest) syncWith(state, gist.from, lacksRows && !isComparing ? 'soon' : 'routine', context)
  if (gist.table !== state.tableDigest && context.now() >= state.nextTableMs) {
    state.nextTableMs = context.now() + context.resources.gossip.periodMs
    tellTable(state, gist.from, true, context)
  }
}

function round(state: GossipState, context: GossipContext): void {
  const { periodMs } = context.resources.gossip
  const lateMs = context.now() - state.roundDueMs
  if (lateMs > periodMs / 2) handleLateRound(state, lateMs, context)
  state.network.ranLate(lateMs)
  state.heartbeat++
  runRound(state, context)
  knockAtDoor(state, context)
  if (state.cluster !== undefined) {
    if (!state.isSettled) askAgain(state, context)
    // In the first round the bus may not reach anyone yet, and probes would raise false suspicions.
    if (context.now() > state.startedMs) probeRound(state, state.heartbeat, context)
    settleNames(state, context)
    reportSlowNetwork(state, context)
    measureDisk(state, context)
    healingRound(state, context)
    successionRound(state, context)
    drain(state, context)
    sayFarewell(state, context)
    forgetReturns(state, context)
    ageRemovals(state, context)
    if (state.isViewStale) publishSoon(state, context)
    spreadSoon(state, context)
  }
  const nextMs = state.health.scale(periodMs) * (0.9 + 0.2 * context.random())
  state.roundDueMs = context.now() + nextMs
  context.after(nextMs, { kind: 'round' })
}

function reportSlowNetwork({ network, members }: GossipState, context: GossipContext): void {
  if (!network.isSlow(context.now())) return
  const present = members.members.filter(({ state }) => !isGone(state))
  announceDegradation(context.resources.self.uid, { cause: 'network_slow', isFull: false }, present, context)
}

/** A new host that was let in asks again until it knows all members. */
function askAgain(state: GossipState, context: GossipContext): void {
  syncWith(state, state.welcomer, 'now', context)
}

/** This thread was blocked, so replies that are missing prove nothing. */
function handleLateRound(state: GossipState, lateMs: number, context: GossipContext): void {
  state.health.add(1)
  forgetProbes(state)
  for (const { suspicion } of state.suspected.values()) suspicion.postpone(lateMs)
  context.log.debug({ lateMs }, 'the gossip agent ran late')
}

/**
 * How this host reaches the other members.
 * @param includesAll if false, lists only the members that this host does not reach directly
 */
function reachedMembers(state: GossipState, includesAll: boolean, context: GossipContext): readonly ReachedMember[] {
  const present = state.members.members.filter(member => !isGone(member.state) && member.name !== context.host)
  const running = new Set(present.filter(member => member.state !== 'down').map(({ name }) => name))
  // While a host rejoins, its former identity is down under the same name.
  return present
    .filter(member => member.state !== 'down' || !running.has(member.name))
    .map(member => reached(state, member, context))
    .filter(({ probes }) => includesAll || probes !== 'directly')
}

function reached(state: GossipState, { uid, name, state: memberState }: Member, context: GossipContext): ReachedMember {
  const heard = state.heard.get(uid)
  const isLost = heard === undefined || memberState === 'down'
  const sinceMs = isLost ? heard?.atMs : heard.reachedSinceMs
  return {
    name,
    probes: isLost ? 'not' : isDirect(heard) ? 'directly' : 'through_others',
    forMs: sinceMs === undefined ? null : Math.max(0, Math.round(context.now() - sinceMs))
  }
}
