import { type Ref, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import type { ClockReading } from '../../model/membership/clock-offset.ts'
import { membersIn } from '../../model/ring/datacenter.ts'
import { type Dissemination, spreadLimit } from '../../model/membership/dissemination.ts'
import type { Fault } from '../../model/fault.ts'
import type { HostRun } from '../../model/membership/host-run.ts'
import { limits } from '../../model/limits.ts'
import { type Brief, briefOf, type MemberList } from '../../model/membership/member-list.ts'
import { isGone, type Member, type SuccessionNotice, withState } from '../../model/membership/membership.ts'
import type { NetworkHealth } from '../../model/membership/network-health.ts'
import type { ProbeOrder } from '../../model/membership/probe-order.ts'
import type { Outage } from '../../model/moves/ring-of-two.ts'
import type { Plan } from '../../model/moves/staged-plan.ts'
import type { OwnState } from '../../model/moves/step/draft.ts'
import type { Succession } from '../../model/moves/succession.ts'
import type { Suspicion, LocalHealth } from '../../model/membership/suspicion.ts'
import { wireOfAll } from '../../model/wire-version.ts'
import type { TimerId } from '../../runtime/actor.ts'
import type { Counter } from '../../runtime/metrics/metrics.ts'
import type { Refused } from '../coordinator/coordinator-protocol.ts'
import type { BucketTable } from '../ring/bucket-table.ts'
import type { GossipContext, GossipFile } from './gossip-file.ts'
import {
  type Beat,
  type ClusterShape,
  type ClusterState,
  type Gist,
  gossipAgentOf,
  type HealingStatus,
  type RunClaim,
  type SwimMessage
} from './gossip-protocol.ts'

export type { GossipContext }

/** Signs of life of a member. */
export interface Heard {
  incarnation: number
  heartbeat: number
  /** Time of the last sign of life: a message from the member, or an increase of its heartbeat. */
  atMs: number
  /** Number of direct probes in a row that only succeeded through other hosts. */
  misses: number
  /** When the member last became reachable directly, or only through others. Only shown to operators. */
  reachedSinceMs: number
  /** Until this time the member counts as recently back, see `HostView.isBack`; 0 if it does not. */
  backUntilMs: number
  /** Last reading of its wall clock; undefined if there is none. Only shown to operators: no decision depends on it. */
  clock?: ClockReading
}

export interface Suspected {
  readonly suspicion: Suspicion
  /** The host that last suspected it. */
  accuser: number
}

/** A probe in flight, for this host itself or on behalf of another. */
export interface Probe {
  readonly uid: number
  readonly name: string
  /** The host that asked for the probe; undefined if it is this one. */
  readonly origin: Ref<SwimMessage> | undefined
  readonly startedMs: number
  readonly isKnock: boolean
  readonly timers: readonly TimerId[]
  relays: number
  nacks: number
  isUnheard: boolean
}

/** The check of this host's run, and the runs of the others: see `gossip-runs.ts`. */
export interface RunCheck {
  stage: RunClaim['stage']
  /** The cluster, while this host is held. `GossipState.cluster` is not set then, as if the host had not been let in. */
  held: ClusterShape | undefined
  /** The latest run of each member, by uid. */
  readonly known: Map<number, HostRun>
  /** Uids of the members that know no later run, of those that have recorded this one, and of those that others miss. */
  readonly passed: Set<number>
  readonly recorded: Set<number>
  readonly away: Set<number>
  /** Set once this host knows that it has to take a new identity. */
  outdated: Outdated | undefined
  /** Whether a host has reported another process of this host in this round, and in how many rounds in a row before. */
  hasRival: boolean
  rivalRounds: number
  rounds: number
  announcedTicks: number
  /** Whether the host is about to stop or to take a new identity. */
  isOver: boolean
}

export interface Outdated {
  /** The host that has said so; undefined if this host has found out from the rows. */
  readonly witness: Member | undefined
  /** Whether it has gained keys while it was declared dead. If not, its directory lacks a run. */
  readonly isDeadHeir: boolean
}

export interface GossipState {
  /** Not set until this host is let in, and while it is held. */
  cluster: ClusterShape | undefined
  /** Datacenter of this host. */
  readonly dc: string
  /**
   * Whether this host founds the ring of its datacenter if there is none. Such a host is configured to join hosts of other
   * datacenters, and none of its own.
   */
  readonly founds: boolean
  readonly uid: number
  readonly run: RunCheck
  /** Includes this host's own row. */
  readonly members: MemberList
  /** Number of members that are not gone, including this host and those being replaced. */
  present: number
  readonly down: Set<number>
  /** Members that only other hosts can reach: not `isDirect`. */
  readonly cutOff: Set<number>
  readonly heard: Map<number, Heard>
  readonly suspected: Map<number, Suspected>
  readonly news: Dissemination
  readonly order: ProbeOrder
  readonly probes: Map<number, Probe>
  /** Members to probe at once, because other hosts contradict what this one knows. */
  readonly doubts: Set<number>
  /** Members from which this host has received messages, the latest at the end. */
  readonly recent: number[]
  /** The members whose rows have changed the ring most recently, the latest at the end. */
  moved: readonly number[]
  readonly health: LocalHealth
  readonly network: NetworkHealth
  table: BucketTable
  tableDigest: number
  removals: AgedRemovals
  heartbeat: number
  nextSequence: number
  /** When this host last began to compare views. */
  syncedMs: number
  nextTableMs: number
  /** When the next round is due. */
  roundDueMs: number
  readonly startedMs: number
  isReturning: boolean
  /**
   * Whether this host has founded a cluster since its start and is alone in it. It would give that cluster up for one that it
   * belongs to.
   */
  isFounder: boolean
  /** Whether this host knows all members. A new host does not until it has been told. */
  isSettled: boolean
  /** The uid that this host's directory had before; 0 if there is none. A restart keeps it only while the host is joining. */
  readonly formerly: number
  /** What a host with a new identity remembers of its cluster. */
  readonly remembered: ClusterState | undefined
  /** Since when this host has asked to be let in without being refused. */
  knockedMs: number
  /** The host that let this one in; '' if it did not have to ask. */
  welcomer: string
  /** Whether a change affects the ring. */
  isRingStale: boolean
  isViewStale: boolean
  readonly file: GossipFile
  isTableStale: boolean
  isPublishing: boolean
  isSpreading: boolean
  epoch: string
  /** The latest plan that this host has seen, and when. */
  lastPlan?: { readonly plan: Plan; readonly seenMs: number }
  /** This host's state in changes of the ring. */
  own: OwnState
  /** How often `own.closing` has changed. */
  closings: number
  /** The epoch and the `closings` of the last view that the ring keeper has got. Later ones wait for the file. */
  published: { readonly epoch: string; readonly closings: number }
  drain: Drain
  /** Uids of the hosts that know that this one has left. */
  readonly farewells: Set<number>
  farewellRounds: number
  /** Whether the state in which this host is gone was given to the file. */
  isEndCommitted: boolean
  /** The epoch of the ring to which each data thread of this host writes. */
  readonly settled: Map<ThreadAddress, { readonly epoch: string; readonly resizes?: string }>
  /** Messages that were logged, so that each is logged only once. */
  readonly logged: Set<string>
  /** Members that were logged as stopping or down and are not back yet, by uid. Includes this host while it stops. */
  readonly absences: Map<number, { readonly isPlanned: boolean; readonly incarnation: number }>
  /** Whether this host's wall clock was too far from the others at the last check. */
  isClockApart: boolean
  readonly healing: HealingCount
  readonly successor: SuccessorWatch
  readonly room: RoomWatch
  readonly figures: GossipFigures
}

/** The times that healing goes by: see `gossip-healing.ts`. */
export interface HealingCount {
  /** When the last round was counted. */
  countedMs: number
  /** For how long each member has been down without a break, by uid. */
  downMs: Map<number, number>
  postponement: { readonly id: number; readonly passedMs: number }
  /** Noted when the host is suspected, and saved once it is down. */
  outage: Outage | undefined
  isOutageSaved: boolean
  /** As of the last round. */
  status?: HealingStatus | undefined
}

/** See `gossip-succession.ts`. */
export interface SuccessorWatch {
  /** Undefined without the setting `replaces`. */
  succession: Succession | undefined
  /** When the last round was counted. */
  countedMs: number
  /** For how long this newcomer has known the members since it started. */
  watchedMs: number
  /** For how long the host to replace has been the only one that is down. */
  downMs: number
  /** As of the last round. */
  notice: SuccessionNotice | undefined
}

/** See `gossip-room.ts`. */
export interface RoomWatch {
  /** When the disk was last measured. */
  askedMs: number
  /** Until the first measurement, this host's row has the figures of its file. */
  isMeasured: boolean
  /** Whether this newcomer's join was found to fit, with the figures of all owners. */
  isEstimated: boolean
  /** Set once the disk has run full during a join. */
  overflow?: JoinAttempt | undefined
}

export interface JoinAttempt {
  /** What the disk can hold of this host's data. */
  readonly spaceBytes: number
  /** Id of the plan that lets it join; 0 if there is none. */
  readonly plan: number
  /** Number of members, newcomers included. */
  readonly hosts: number
}

/** Removals of bucket properties, by how long this host has known them. */
export interface AgedRemovals {
  /** The latest removal that is old enough for every host that is up to know it. */
  readonly known: number
  /** The latest removal at the last check. */
  readonly young: number
  /** When to check again. */
  readonly untilMs: number
}

/** A drained host's request to its data threads for the hints that they still have. */
export interface Drain {
  /** Correlation ids of the threads that have not replied. */
  readonly unheard: Set<number>
  hints: number
  /** Epoch for which they were asked; '' if they were not. */
  epoch: string
  /** Threads that have not replied by then are asked again. */
  untilMs: number
}

export interface GossipFigures {
  readonly answeredDirectly: Counter
  readonly answeredByRelay: Counter
  readonly failed: Counter
  readonly unclear: Counter
  readonly suspicions: Counter
  readonly downs: Counter
  readonly refutations: Counter
  readonly refused: (reason: string) => Counter
}

const loggedMax = 1024
const recentMax = 64
/** A sign of life within this many periods outweighs claims by other hosts. */
const freshPeriods = 5
/** After this many probes in a row that only succeeded through others, the direct connection counts as broken. */
const missesMax = 2

/** The address on which every gossip agent listens, so that a host that knows no other can find them. */
export const everybody: Ref<SwimMessage> = gossipAgentOf('all')

/** The members of this host's datacenter, including itself. They form its ring. */
export function ringRowsOf(state: GossipState): readonly Member[] {
  return membersIn(state.members.members, state.dc)
}

export function selfOf(state: GossipState, context: GossipContext): Member {
  const self = state.members.get(context.resources.self.uid)
  if (self === undefined) throw new Error('the member list does not include this host')
  return self
}

/** Whether to send messages to the member: it is not gone, not down, and not this host. */
export function isLivingOther(state: GossipState, uid: number, context: GossipContext): boolean {
  const member = state.members.get(uid)
  return (
    member !== undefined &&
    member.name !== context.host &&
    uid !== context.resources.self.uid &&
    member.state !== 'down' &&
    !isGone(member.state)
  )
}

export function isFresh(state: GossipState, uid: number, context: GossipContext): boolean {
  const heard = state.heard.get(uid)
  return heard !== undefined && context.now() - heard.atMs < freshPeriods * context.resources.gossip.periodMs
}

export function isDirect(heard: Heard | undefined): boolean {
  return heard === undefined || heard.misses < missesMax
}

/**
 * Whether all data threads of this host write to the ring of this epoch, with no request in flight that started under another.
 */
export function hasSettled(
  state: GossipState,
  epoch: string,
  context: GossipContext,
  what: 'epoch' | 'resizes' = 'epoch'
): boolean {
  const { threads } = selfOf(state, context)
  for (let thread = 0; thread < threads; thread++)
    if (state.settled.get(threadAddressOf(context.host, `data-${thread}`))?.[what] !== epoch) return false
  return true
}

/** Whether all members support this version of the protocol between hosts. */
export function speaks({ members }: GossipState, wire: number): boolean {
  return wireOfAll(members.members.filter(({ state }) => !isGone(state))) >= wire
}

/**
 * Has the changes so far saved, with all that this host needs after a restart. What is sent from now on waits for them, if they
 * hold it back: see `gossip-file.ts`.
 */
export function commit(state: GossipState): void {
  const cluster = state.cluster ?? state.run.held
  if (cluster !== undefined) state.file.commit(state.file.isStale ? stateToSave(state, cluster) : undefined)
}

function stateToSave(
  {
    uid: own,
    members,
    table,
    own: { promised },
    run,
    farewells,
    present,
    formerly,
    healing: { outage },
    successor: { succession }
  }: GossipState,
  cluster: ClusterShape
): ClusterState {
  const runs = [...run.known].filter(([uid]) => !isGone(members.get(uid)?.state ?? 'up'))
  // A host that has left never starts again. If it died before any other knew, they would wait for it for ever.
  const isUnannounced = ({ uid, state, standing }: Member): boolean =>
    uid === own && state === 'left' && standing === 'drained' && farewells.size === 0 && present > 0
  const rows = members.members.map(member => (isUnannounced(member) ? withState(member, 'leaving') : member))
  const state = {
    cluster,
    members: rows,
    table,
    ...(runs.length === 0 ? {} : { runs }),
    ...(outage && { outage }),
    ...(succession && { succession }),
    ...(formerly !== 0 && members.get(own)?.standing === 'joining' && { formerly })
  }
  return promised === undefined ? state : { ...state, promised }
}

/** The part that all messages have in common. @param first uids whose rows must be included */
export function gistOf(state: GossipState, context: GossipContext, ...first: readonly number[]): Gist {
  const { uid, incarnation } = selfOf(state, context)
  const news: Brief[] = []
  const tell = (about: number): void => {
    const row = state.members.row(about)
    if (row !== undefined) news.push(briefOf(row, state.suspected.get(about)?.accuser))
  }
  for (const about of first) tell(about)
  for (const about of state.news.take(limits.gossipNewsMax - first.length, spreadLimit(state.present))) tell(about)
  return {
    cluster: state.cluster?.id ?? '',
    from: context.host,
    uid,
    incarnation,
    heartbeat: state.heartbeat,
    view: state.members.digest,
    table: state.tableDigest,
    news,
    beats: beatsOf(state, context)
  }
}

function beatsOf(state: GossipState, context: GossipContext): Beat[] {
  const beats: Beat[] = []
  const since = context.now() - context.resources.gossip.periodMs
  for (let at = state.recent.length - 1; at >= 0 && beats.length < limits.gossipBeatsMax; at--) {
    const uid = state.recent[at] as number
    const heard = state.heard.get(uid)
    if (heard === undefined || heard.atMs < since) break
    beats.push({ uid, incarnation: heard.incarnation, heartbeat: heard.heartbeat })
  }
  return beats
}

/** Records a sign of life. @param isOwn whether it came from the member itself, not through another host */
export function hearBeat(state: GossipState, beat: Beat, isOwn: boolean, context: GossipContext): void {
  const { uid, incarnation, heartbeat } = beat
  let heard = state.heard.get(uid)
  if (heard === undefined) {
    if (!isOwn && state.members.get(uid) === undefined) return
    const nowMs = context.now()
    state.heard.set(uid, (heard = { incarnation, heartbeat, atMs: nowMs, misses: 0, reachedSinceMs: nowMs, backUntilMs: 0 }))
  } else if (incarnation > heard.incarnation || (incarnation === heard.incarnation && heartbeat > heard.heartbeat)) {
    heard.incarnation = incarnation
    heard.heartbeat = heartbeat
    heard.atMs = context.now()
  } else if (isOwn) {
    heard.atMs = context.now()
  }
  if (!isOwn) return
  const at = state.recent.indexOf(uid)
  if (at >= 0) state.recent.splice(at, 1)
  else if (state.recent.length === recentMax) state.recent.shift()
  state.recent.push(uid)
}

/** True only the first time it is called with `what`, so that each message is logged once. */
export function isFirst(state: GossipState, what: string): boolean {
  if (state.logged.has(what) || state.logged.size >= loggedMax) return false
  state.logged.add(what)
  return true
}

/** Changes what this host remembers about its setting `replaces`. */
export function saveSuccession(state: GossipState, changed: Partial<Succession>, context: GossipContext): void {
  state.successor.succession = { ...state.successor.succession!, ...changed }
  state.file.changed('gossip')
  publishSoon(state, context)
}

/** Publishes after a short delay, so that several changes are published together. */
export function publishSoon(state: GossipState, context: GossipContext): void {
  if (state.isPublishing) return
  state.isPublishing = true
  context.after(publishDelayMs(state.members.size), { kind: 'publish' })
}

/** With many members, news is frequent, and computing the ring takes longer. */
function publishDelayMs(members: number): number {
  return Math.min(500, members / 4)
}

export function spreadSoon(state: GossipState, context: GossipContext): void {
  if (state.isSpreading || state.cluster === undefined || state.news.size === 0) return
  state.isSpreading = true
  context.after(1, { kind: 'spread' })
}

export function refuse(replyTo: Ref<Refused>, why: Fault, context: GossipContext): void {
  context.send(replyTo, { kind: 'refused', fault: why, epoch: '' })
}
