import type { Ref } from '../../bus/bus.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { removalCommandOf } from '../../model/moves/lost-hosts.ts'
import { isDoubted, isGone, type Member } from '../../model/membership/membership.ts'
import { deadIn, inCommitOrder, planIn, progressOf, turnsIn, turnsLeft } from '../../model/moves/plan.ts'
import { changeOf, isOpen, type PlanSetting, whyNotPlanned } from '../../model/moves/plan-rules.ts'
import { beingRemoved, changesOf, ticketOf } from '../../model/moves/ring-change.ts'
import { isSameChange, type Plan, type StagedChange } from '../../model/moves/staged-plan.ts'
import { whyNotLeave } from '../../model/moves/readiness.ts'
import { outlookOf, whyNoRoom } from '../../model/moves/room.ts'
import { without } from '../../model/moves/step/transitions.ts'
import { replicaCountsIn } from '../ring/bucket-table.ts'
import { hostsNeeded, takeRingEvent } from './gossip-changes.ts'
import { needlessSelvesOf } from './gossip-former-selves.ts'
import { healingStatusOf, postponeAfterAbort, postponeHealing } from './gossip-healing.ts'
import { waitFor, waitsOfChange } from './gossip-orders.ts'
import { type Gossip, gossipAgentOf, type PlanOrder, type PlanReply, type WantedChange } from './gossip-protocol.ts'
import { setSelf } from './gossip-rows.ts'
import { type GossipContext, type GossipState, isLivingOther, ringRowsOf, selfOf } from './gossip-state.ts'
import { sendRows } from './gossip-sync.ts'
import { publish } from './gossip-view.ts'

/** Number of hosts that are told of a plan at once. The others hear of it through gossip. */
const planFanOut = 32
/** For this long, a host tells of a plan that has ended. A script may ask for the result only afterwards. */
const endedKnownMs = 60_000

/** Handles an operator's request about the plan, or forwards it to the host that keeps the plan. */
export function takePlanOrder(state: GossipState, message: Gossip<'plan'>, context: GossipContext): void {
  const { order, replyTo } = message
  const self = selfOf(state, context)
  const refuse = (why: Fault): void => context.send(replyTo, { kind: 'refused', fault: why, epoch: '' })
  // Even if this change is refused, the next commit is meant for it, and must not report the earlier plan.
  if (order.what === 'stage') delete state.lastPlan
  if (state.cluster === undefined || !state.isSettled)
    return refuse(fault('unavailable', `${self.name} does not know the other hosts yet: try again`))
  const kept = planIn(ringRowsOf(state))
  if (order.what !== 'tell') {
    // The autoscaler's plan is kept here or refused. It is never forwarded to a host that may not know of it.
    const isSubmitted = order.what === 'submit'
    // Any host can postpone healing. The keeper of its plan is preferred, so that the reply shows the plan as aborted.
    const isForAny = order.what === 'postpone' && (kept?.plan.by !== 'healing' || isDoubted(kept.keeper.state))
    const keeper = isSubmitted || isForAny ? self : (kept?.keeper ?? keeperToBe(state, self, message, context))
    if (keeper !== self) {
      if (keeper.state === 'down') return refuse(keeperIsDown(state, keeper))
      // Two hosts that each consider the other the keeper would forward the request for ever.
      if (message.isPassedOn === true)
        return refuse(fault('unavailable', `${keeper.name} manages the current plan: retry in a few seconds`))
      return context.signal(gossipAgentOf(keeper.name), { ...message, isPassedOn: true })
    }
    const why = carryOut(state, self, kept?.plan, order, context)
    if (why !== undefined) return refuse(why)
    publish(state, context)
    tellOthers(state, self, context)
  }
  replyWithPlan(state, replyTo, context)
}

/** The host that will keep a new plan: this one if it is up, otherwise another that is. */
function keeperToBe(state: GossipState, self: Member, { order, isPassedOn }: Gossip<'plan'>, context: GossipContext): Member {
  if (order.what !== 'stage' || self.standing === 'up' || isPassedOn === true) return self
  const others = ringRowsOf(state).filter(({ uid, standing }) => standing === 'up' && isLivingOther(state, uid, context))
  return others.sort((a, b) => a.uid - b.uid)[0] ?? self
}

/** Tells other hosts at once, because the operator's next request may go to any of them. */
function tellOthers(state: GossipState, { uid }: Member, context: GossipContext): void {
  const others = state.members.members.filter(member => isLivingOther(state, member.uid, context))
  for (const { name } of others.slice(0, planFanOut)) sendRows(state, name, [uid], [], context)
}

function keeperIsDown(state: GossipState, { name }: Member): Fault {
  return fault(
    'bad_request',
    `${name} manages the plan and is down: restart it, or remove it together with the plan (${removalCommandOf(name, ringRowsOf(state), hostsNeeded(state))})`
  )
}

/** @returns why the request is refused; undefined if it was carried out */
function carryOut(
  state: GossipState,
  self: Member,
  plan: Plan | undefined,
  order: PlanOrder,
  context: GossipContext
): Fault | undefined {
  if (order.what === 'postpone') return postponeHealing(state, order.ms, context)
  if (order.what === 'stage') return stage(state, self, plan, order.change, context)
  if (order.what === 'submit') return submit(state, self, plan, order.changes, context)
  if (plan === undefined && order.what !== 'commit' && healingStatusOf(state, context)?.stands === 'waiting')
    return fault('not_found', 'healing has not started, so there is no plan yet: delay it with carillon postpone TIME')
  if (plan === undefined && order.what === 'abort')
    return fault(
      'not_found',
      'nothing is staged, so there is no plan to abort. A plan that has finished cannot be undone. To cancel a removal, run carillon remove NAME --abort'
    )
  if (plan === undefined)
    return fault('not_found', 'nothing is staged: stage a change first with carillon join, leave, replace or weight')
  const keep = (changed: Partial<Plan>): undefined => {
    setSelf(state, { ...self, plan: { ...plan, ...changed } }, context)
    return undefined
  }
  switch (order.what) {
    case 'tell':
      return undefined
    case 'commit': {
      if (plan.isCommitted) return undefined
      // Some changes may be done already: a keeper that lost power may have forgotten that the plan was committed.
      const left = plan.changes.filter(change => !isDone(state, change))
      const why = whyNotPlanned(left, settingOf(state))
      if (why !== undefined) return why
      const changes = inCommitOrder(left, state.members.members)
      const full = order.ignoresRoom === true ? undefined : whyNoRoomFor(state, self, { ...plan, changes })
      if (full !== undefined) return full
      context.log.info({ plan: plan.id, changes: changes.length }, 'committed a plan')
      keep({ isCommitted: true, changes: changes.length === 0 ? plan.changes : changes })
      for (const subject of changes.flatMap(change => deadIn(change, state.members.members)))
        takeRingEvent(state, { kind: 'declare-dead', subject, order: 'replace' }, context)
      return undefined
    }
    case 'pause':
      return keep({ isPaused: true })
    case 'resume':
      return keep({ isPaused: false })
    case 'throttle': {
      const { bytesPerSecond } = order
      const { planBytesPerSecondMin: min, planBytesPerSecondMax: max } = limits
      if (bytesPerSecond === 0 || (bytesPerSecond >= min && bytesPerSecond <= max)) return keep({ bytesPerSecond })
      return fault(
        'bad_request',
        `the transfer rate is ${bytesPerSecond} bytes per second: use ${min} to ${max} for each host, or 0 for no limit`,
        {
          limit: max,
          size: bytesPerSecond
        }
      )
    }
    default:
      context.log.info({ plan: plan.id, isCommitted: plan.isCommitted }, 'aborted a plan')
      setSelf(state, without(self, 'plan'), context)
      if (plan.by === 'healing') postponeAfterAbort(state, context)
      return undefined
  }
}

/** Checked at the commit, not for each staged change: three newcomers may fit where one does not. */
function whyNoRoomFor(state: GossipState, keeper: Member, plan: Plan): Fault | undefined {
  const members = ringRowsOf(state)
  const remedy =
    plan.by === undefined
      ? 'Enlarge the disks, delete keys, or run carillon abort and add hosts first. To start anyway, run carillon commit --ignore-room'
      : 'Enlarge the disks, or delete keys'
  return state.cluster && whyNoRoom(outlookOf(turnsLeft({ keeper, plan }, members), members, state.cluster), 'the plan', remedy)
}

function settingOf(state: GossipState): PlanSetting {
  return { members: ringRowsOf(state), hostsNeeded: hostsNeeded(state) }
}

function stage(
  state: GossipState,
  self: Member,
  plan: Plan | undefined,
  wanted: WantedChange,
  context: GossipContext
): Fault | undefined {
  const change = changeOf(ringRowsOf(state), wanted)
  // A caller that has had no reply sends its request again.
  const isRepeated = (staged: StagedChange): boolean => !('code' in change) && isSameChange(staged, change)
  if (plan?.isCommitted === true) {
    if (plan.by === undefined && plan.changes.some(isRepeated)) return undefined
    const whose = plan.by === undefined ? 'a plan' : plan.by === 'healing' ? 'a healing plan' : `a plan by the ${plan.by}`
    const detail = `${whose} is in progress, managed by ${self.name}: wait for it to complete (carillon commit --wait), or abort it`
    return fault('bad_request', detail)
  }
  if (plan === undefined && self.standing !== 'up')
    return fault(
      'bad_request',
      `${self.name} is ${self.standing} and cannot manage a plan: send the request to a host that is up; if none is, run carillon doctor to see how to recover`
    )
  if ('code' in change) return change
  for (const subject of needlessSelvesOf(state, change))
    takeRingEvent(state, { kind: 'declare-dead', subject, order: 'replace' }, context)
  const open = (plan?.changes ?? []).filter(staged => isOpen(ringRowsOf(state), staged))
  const changes = open.some(isRepeated) ? open.map(staged => (isRepeated(staged) ? change : staged)) : [...open, change]
  const why = whyNotPlanned(changes, settingOf(state))
  if (why !== undefined) return why
  const id = plan?.id ?? ticketOf(ringRowsOf(state))
  const isPaused = plan?.isPaused ?? false
  const bytesPerSecond = plan?.bytesPerSecond ?? 0
  setSelf(state, { ...self, plan: { id, isCommitted: false, isPaused, bytesPerSecond, changes } }, context)
  context.log.info({ plan: id, change: wanted }, 'staged a ring change')
  return undefined
}

/**
 * Whether the change is done and its host is still a member. If the host is gone, that may not be what the operator intended, so
 * the operator must decide.
 */
function isDone(state: GossipState, change: StagedChange): boolean {
  const member = state.members.get(change.uid)
  return member !== undefined && !isGone(member.state) && progressOf(change, ringRowsOf(state)) === 'done'
}

/** Stages and commits changes in one step, so that an operator cannot add to them in between. */
function submit(
  state: GossipState,
  self: Member,
  plan: Plan | undefined,
  wanted: readonly WantedChange[],
  context: GossipContext
): Fault | undefined {
  if (plan !== undefined) return fault('bad_request', 'a plan already exists: wait for it to complete')
  if (self.standing !== 'up')
    return fault('bad_request', `${self.name} is ${self.standing} and cannot manage a plan: wait until it is up`)
  const changes: StagedChange[] = []
  for (const each of wanted) {
    const change = changeOf(ringRowsOf(state), each)
    if ('code' in change) return change
    changes.push(change)
  }
  const why = whyNotPlanned(changes, settingOf(state))
  if (why !== undefined) return why
  const id = ticketOf(ringRowsOf(state))
  const submitted: Plan = { id, isCommitted: true, isPaused: false, bytesPerSecond: 0, changes, by: 'autoscaler' }
  const full = whyNoRoomFor(state, self, submitted)
  if (full !== undefined) return full
  setSelf(state, { ...self, plan: submitted }, context)
  context.log.info({ plan: id, changes: wanted }, 'committed a plan by the autoscaler')
  return undefined
}

function replyWithPlan(state: GossipState, replyTo: Ref<PlanReply>, context: GossipContext): void {
  const members = ringRowsOf(state)
  if (state.cluster === undefined) return
  const healing = healingStatusOf(state, context)
  const last = planIn(members) === undefined ? state.lastPlan : undefined
  const hasJustEnded = last !== undefined && last.plan.by === undefined && context.now() - last.seenMs < endedKnownMs
  context.send(replyTo, {
    kind: 'plan-told',
    cluster: state.cluster,
    hostsNeeded: hostsNeeded(state),
    replicaCounts: replicaCountsIn(state.table, state.cluster.replicas),
    members,
    waitsFor: waitsFor(state),
    ...(healing && { healing }),
    ...(hasJustEnded && { ended: last.plan.changes })
  })
}

function waitsFor(state: GossipState): readonly string[] {
  const members = ringRowsOf(state)
  const kept = planIn(members)
  if (kept === undefined || !kept.plan.isCommitted) return []
  if (kept.plan.isPaused) return ['the plan is paused: run carillon resume']
  const turns = turnsIn(kept, members)
  return turns.length === 0 ? waitsOfEnding(state, kept.plan) : [...new Set(turns.flatMap(turn => waitsOfStaged(state, turn)))]
}

function waitsOfStaged(state: GossipState, turn: StagedChange): readonly string[] {
  const members = ringRowsOf(state)
  const member = state.members.get(turn.uid)
  if (member === undefined) return []
  if (progressOf(turn, members) === 'waiting') {
    if (isDoubted(member.state)) return [waitFor(state, member, '')]
    if (member.healing?.disk?.hold !== undefined)
      return [`${member.name} has run out of disk space (enlarge its disk, or run carillon abort)`]
    const why = turn.kind === 'leave' ? whyNotLeave(member, members, hostsNeeded(state))?.detail : undefined
    return [why ?? `${member.name} is about to start`]
  }
  const own = changesOf(members).find(({ subject }) => subject === member)
  return own === undefined ? [] : waitsOfChange(state, own.subject, own)
}

function waitsOfEnding(state: GossipState, plan: Plan): readonly string[] {
  const members = ringRowsOf(state)
  return plan.changes.flatMap(change => {
    if (progressOf(change, members) !== 'ending') return []
    const member = state.members.get(change.kind === 'replace' ? change.replaced : change.uid)
    if (member === undefined) return []
    if (beingRemoved(members).has(member.uid)) return `${member.name} will be removed once all hosts use the new ring`
    return waitFor(state, member, 'is handing over the data that it keeps for others')
  })
}
