import { isGone, type SuccessionNotice } from '../../model/membership/membership.ts'
import { isSucceeding, roleOf } from '../../model/moves/step/transitions.ts'
import { isOnlyOutage, judgeSuccession, type Succession, successionDelayMs, targetOf } from '../../model/moves/succession.ts'
import { wireOfJointJoinsAndHealing, wireOfSuccessors } from '../../model/wire-version.ts'
import { replicaCountsIn } from '../ring/bucket-table.ts'
import { periodsOf } from '../ring/periods.ts'
import { takeRingEvent } from './gossip-changes.ts'
import { announce, countableMs } from './gossip-healing.ts'
import { obstaclesTo } from './gossip-orders.ts'
import type { ClusterShape } from './gossip-protocol.ts'
import {
  type GossipContext,
  type GossipState,
  isFirst,
  ringRowsOf,
  saveSuccession,
  selfOf,
  speaks,
  type SuccessorWatch
} from './gossip-state.ts'

/* Watches the host that the setting `replaces` names, and carries out what `judgeSuccession` decides. */

/** @param saved from this host's file */
export function successorAtStart(saved: Succession | undefined, context: GossipContext): SuccessorWatch {
  const { replaces: name } = context.resources
  const succession = name === undefined ? undefined : saved?.name === name ? saved : { name, mayJoin: saved?.mayJoin }
  return { succession, countedMs: context.now(), watchedMs: 0, downMs: 0, notice: undefined }
}

/** Called at the start, before this host can continue a replacement that its setting had begun. */
export function cancelIfCorrected(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  const { replaces } = context.resources
  const subject = isSucceeding(self) ? state.members.get(self.replaces!) : undefined
  if (subject === undefined || replaces === undefined || replaces === subject.name) return
  takeRingEvent(state, { kind: 'revoke-death', subject }, context)
  context.log.warn(
    { member: subject.name, replaces },
    'cancelled the replacement of a host, because the "replaces" setting no longer names it'
  )
}

export function observeSuccession({ successor }: GossipState, { metrics }: GossipContext): void {
  metrics.observe('succession_refused', '1 while this newcomer refuses to replace the host that its settings name', () =>
    Number(successor.notice?.stage === 'refused')
  )
}

/** Called in each round. */
export function successionRound(state: GossipState, context: GossipContext): void {
  const { successor, cluster } = state
  const passedMs = countableMs(successor.countedMs, context)
  successor.countedMs = context.now()
  const self = selfOf(state, context)
  if (cluster === undefined || !state.isSettled || isGone(self.state)) return
  const notice = successor.succession && advance(state, successor.succession, cluster, passedMs, context)
  if (notice?.text !== successor.notice?.text) {
    if (notice !== undefined) context.log[logLevels[notice.stage]]({ member: notice.of }, `this host ${notice.text}`)
    state.isViewStale = true
  }
  successor.notice = notice
  // Earlier releases would drop the notice from the row, and so never agree on its digest.
  const announced = notice !== undefined && speaks(state, wireOfSuccessors) ? notice : undefined
  if (announced?.text !== self.healing?.succession?.text) announce(state, { succession: announced }, context)
}

const logLevels = { waiting: 'info', replacing: 'info', refused: 'error' } as const

/** @returns what operators are told; undefined if the setting has no effect */
function advance(
  state: GossipState,
  succession: Succession,
  shape: ClusterShape,
  passedMs: number,
  context: GossipContext
): SuccessionNotice | undefined {
  const { successor } = state
  const self = selfOf(state, context)
  const { name: of } = succession
  if (self.standing !== 'joining') {
    if (successor.watchedMs === 0) explainNoEffect(state, 'this host has a place on the ring', context)
    return undefined
  }
  successor.watchedMs += passedMs
  if (roleOf(self) === 'replacing') return whileReplacing(state, context)
  const members = ringRowsOf(state)
  const target = targetOf(succession, members)
  if (target !== undefined && succession.target === undefined)
    saveSuccession(state, { target: { uid: target.uid, incarnation: target.incarnation } }, context)
  successor.downMs = target !== undefined && isOnlyOutage(target, members) ? successor.downMs + passedMs : 0
  const delayMs = successionDelayMs / periodsOf(context.resources).haste
  const verdict = judgeSuccession({
    self,
    members,
    succession,
    shape,
    replicaCounts: replicaCountsIn(state.table, shape.replicas),
    canHeal: speaks(state, wireOfJointJoinsAndHealing),
    hasHeard: uid => state.heard.has(uid),
    hasWatched: successor.watchedMs >= successionDelayMs,
    hasWaited: successor.downMs >= delayMs
  })
  switch (verdict.stands) {
    case 'waiting':
      return { of, stage: 'waiting', text: `is waiting to replace ${of}: ${verdict.why}` }
    case 'refused':
      if (succession.refusal === undefined) saveSuccession(state, { refusal: verdict.why }, context)
      // An operator has decided that it joins.
      if (self.planned !== undefined) return undefined
      return { of, stage: 'refused', text: `will not replace ${of}: ${verdict.why}` }
    case 'needless':
      explainNoEffect(state, verdict.why, context)
      if (succession.mayJoin !== true) return undefined
      saveSuccession(state, { mayJoin: undefined }, context)
      if (self.isWaiting === true) takeRingEvent(state, { kind: 'join' }, context)
      return undefined
    default:
      saveSuccession(state, { hasBegun: true }, context)
      takeRingEvent(state, { kind: 'succeed', subject: verdict.subject }, context)
      return whileReplacing(state, context)
  }
}

/** A plan or healing may have begun the replacement. If it is cancelled, the setting must not begin it again. */
function whileReplacing(state: GossipState, context: GossipContext): SuccessionNotice | undefined {
  const self = selfOf(state, context)
  const { name: of, hasBegun } = state.successor.succession!
  if (hasBegun !== true) saveSuccession(state, { hasBegun: true }, context)
  if (state.members.get(self.replaces!)?.name !== of) return undefined
  const obstacles = obstaclesTo(state, self)
  const text = obstacles.length === 0 ? `is replacing ${of}` : `is waiting to replace ${of}: ${obstacles.join('; ')}`
  return { of, stage: 'replacing', text }
}

function explainNoEffect(state: GossipState, why: string, context: GossipContext): void {
  if (isFirst(state, 'replaces'))
    context.log.info({ replaces: context.resources.replaces }, `the "replaces" setting has no effect, because ${why}`)
}
