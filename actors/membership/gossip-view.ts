import { membersIn } from '../../model/ring/datacenter.ts'
import { planIn } from '../../model/moves/plan.ts'
import { lacksJoinedRows } from '../../model/moves/joint-join.ts'
import { deadHeirsIn } from '../../model/moves/lost-hosts.ts'
import { type HostState, isGone, type Member, successorOf, ringMembers } from '../../model/membership/membership.ts'
import { beingRemoved, boundEpochOf, membershipEpoch } from '../../model/moves/ring-change.ts'
import { isStalled, paceOf } from '../../model/moves/readiness.ts'
import { movingIn, takeRingEvent } from './gossip-changes.ts'
import { renewIfDeadHeir, stopIfFormerRemoved } from './gossip-identity.ts'
import type { SeenMember, ClusterShape, ClusterState } from './gossip-protocol.ts'
import { setSelf } from './gossip-rows.ts'
import {
  commit,
  type GossipContext,
  type GossipState,
  hasSettled,
  isDirect,
  publishSoon,
  ringRowsOf,
  selfOf
} from './gossip-state.ts'
import { type RingKeeperMessage, ringKeeperOf } from './ring-keeper-protocol.ts'

/** Saves changes, and then sends them to the ring keeper: the threads use no ring or table that a restart would forget. */
export function publish(state: GossipState, context: GossipContext): void {
  state.isPublishing = false
  closeFounding(state)
  renewIfDeadHeir(state, context)
  stopIfFormerRemoved(state, context)
  const { cluster } = state
  if (cluster === undefined || !state.isSettled || lacksJoinedRows(ringRowsOf(state))) return
  takeRingEvent(state, { kind: 'advance' }, context)
  if (state.isRingStale) state.epoch = membershipEpoch(ringRowsOf(state))
  const self = selfOf(state, context)
  const used = boundEpochOf(movingIn(state), ringRowsOf(state)) ?? state.epoch
  const isUsed = state.published.epoch === used && hasSettled(state, used, context)
  const seen = context.resources.isAside?.() === true ? '' : isUsed ? used : self.seen
  if (seen !== self.seen) setSelf(state, { ...self, seen }, context)
  const plan = planIn(ringRowsOf(state))?.plan
  if (plan !== undefined) state.lastPlan = { plan, seenMs: context.now() }
  // Changes made just now are included in this message.
  state.isRingStale = false
  commit(state)
  const tellKeeper = (message: RingKeeperMessage): void =>
    state.file.after('ring', () => context.signal(ringKeeperOf(context.thread), message), message.kind)
  // The first ring that the data threads get has to come with the bucket table.
  if (state.isTableStale) tellKeeper({ kind: 'buckets', table: state.table })
  if (state.isViewStale) {
    const change = movingIn(state)
    const moving = change?.subject.uid ?? 0
    const pace = change && paceOf(change, ringRowsOf(state))
    const members = seenMembers(state, context)
    const more = {
      ...(pace && { pace }),
      ...(change !== undefined &&
        isStalled(change, ringRowsOf(state), state.uid, state.own.promised) && { isStalled: true as const }),
      ...(state.run.stage !== 'confirmed' && { isUnconfirmed: true as const })
    }
    tellKeeper({ kind: 'members', members, cluster, moving, closing: state.own.closing, ...more })
  }
  const published = { epoch: used, closings: state.closings }
  const notePublished = (): void => {
    // The next step may have waited for this.
    if (published.epoch !== state.published.epoch || published.closings !== state.published.closings) publishSoon(state, context)
    state.published = published
  }
  state.file.after('ring', notePublished, 'published')
  // Steps of a ring change wait for the file, so the next round has to try again.
  state.isViewStale = context.resources.clusterFile.isDeferred === true
  state.isTableStale = false
}

function seenMembers(state: GossipState, context: GossipContext): SeenMember[] {
  const now = context.now()
  const { members } = state.members
  const duplicates = duplicateNamesOf(members)
  const [removed, heirs] = [beingRemoved(members), deadHeirsIn(members)]
  return members.map(member => {
    const isSelf = member.uid === context.resources.self.uid
    const heard = state.heard.get(member.uid)
    const isReplaced = duplicates.has(member.name) && successorOf(member, members) !== undefined
    const isBack = isSelf ? isSelfBack(state, context) : (heard?.backUntilMs ?? 0) > now
    const isRemoving = removed.has(member.uid)
    const isDeadHeir = heirs.has(member.uid)
    // The row alone does not tell: a host that crashes while it starts is aside, too.
    const absence = state.absences.get(member.uid)
    const isStopping = absence?.isPlanned === true && absence.incarnation === member.incarnation
    const seenState = seenStateOf(member, isReplaced)
    const succession = isSelf ? state.successor.notice : member.healing?.succession
    return { ...member, seenState, isBack, isDirect: isDirect(heard), isReplaced, isRemoving, isDeadHeir, isStopping, succession }
  })
}

/** Names that more than one member has. */
function duplicateNamesOf(members: readonly Member[]): ReadonlySet<string> {
  const names = new Set<string>()
  const duplicates = new Set<string>()
  for (const { name, state } of members) {
    if (isGone(state)) continue
    if (names.has(name)) duplicates.add(name)
    names.add(name)
  }
  return duplicates
}

function seenStateOf(member: Member, isReplaced: boolean): HostState {
  return isReplaced && !isGone(member.state) ? 'down' : member.state
}

function isSelfBack(state: GossipState, context: GossipContext): boolean {
  return state.isReturning && !hasReturnExpired(state, context)
}

function hasReturnExpired(state: GossipState, context: GossipContext): boolean {
  return context.now() - state.startedMs >= context.resources.gossip.backMs
}

/** After a while, hosts that came back are treated like all others; so is this one. */
export function forgetReturns(state: GossipState, context: GossipContext): void {
  const now = context.now()
  if (state.isReturning && hasReturnExpired(state, context)) {
    state.isReturning = false
    state.isViewStale = true
  }
  for (const heard of state.heard.values()) {
    if (heard.backUntilMs === 0 || heard.backUntilMs > now) continue
    heard.backUntilMs = 0
    state.isViewStale = true
  }
}

/** Founding is complete once some datacenter's ring has all founding hosts. It stays complete if hosts leave later. */
function closeFounding(state: GossipState): void {
  const { cluster } = state
  if (cluster?.foundingHosts === undefined) return
  const { members } = state.members
  const sizes = [...new Set(members.map(({ dc }) => dc))].map(dc => ringMembers(membersIn(members, dc)).length)
  if (Math.max(0, ...sizes) < cluster.foundingHosts) return
  state.cluster = founded(cluster)
  state.isViewStale = true
  state.file.changed('ring')
}

/** If a founder is still alone and is restarted with another number of founding hosts, the new number applies. */
export function shapeAfterRestart({ cluster, members }: ClusterState, { resources }: GossipContext): ClusterShape {
  if (cluster.foundingHosts === undefined || ringMembers(members).length > 1) return cluster
  const { foundingHosts } = resources.birthShape
  return foundingHosts === undefined ? founded(cluster) : { ...cluster, foundingHosts }
}

function founded(cluster: ClusterShape): ClusterShape {
  const { foundingHosts: _, ...rest } = cluster
  return rest
}
