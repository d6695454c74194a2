import { isGone, type Member, withStanding } from '../../model/membership/membership.ts'
import { isCompleted, planIn, progressOf, turnsIn } from '../../model/moves/plan.ts'
import { ticketOf } from '../../model/moves/ring-change.ts'
import type { StagedChange } from '../../model/moves/staged-plan.ts'
import { renewed, withoutPlan, withoutRemoval, waiting, whyNotLeave } from './gossip-changes.ts'
import { setSelf } from './gossip-rows.ts'
import { type GossipContext, type GossipState, selfOf, ringRowsOf } from './gossip-state.ts'

/**
 * Carries out this host's part of the plan, whichever host keeps it. Starts the change whose turn it is, and reverts what was
 * started for a plan that no longer exists. The keeper drops a plan that is complete.
 */
export function proceedWithPlan(state: GossipState, context: GossipContext): void {
  if (isGone(selfOf(state, context).state)) return
  dropObsoletePlan(state, context)
  revertPlanned(state, context)
  const members = ringRowsOf(state)
  const self = selfOf(state, context)
  const kept = planIn(members)
  if (kept === undefined || kept.plan.by === 'healing' || kept.plan.isPaused || self.planned === kept.plan.id) return
  const turn = turnsIn(kept, members).find(({ uid }) => uid === self.uid)
  if (turn === undefined || progressOf(turn, members) !== 'waiting') return
  const row = startedRow(state, self, turn)
  if (row === undefined) return
  setSelf(state, { ...row, ticket: ticketOf(members), arrived: '', planned: kept.plan.id }, context)
  context.log.info({ uid: self.uid, plan: kept.plan.id, change: turn.kind }, 'this host has started its part of a plan')
}

function dropObsoletePlan(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.plan === undefined) return
  const { plan } = self
  const members = ringRowsOf(state)
  // Other plans only wait for one that heals.
  const first = planIn(plan.by === 'healing' ? members : members.filter(member => member.plan?.by !== 'healing'))
  // Two operators used different hosts that had not heard of each other, or an operator overrides the autoscaler.
  const isBehind = first !== undefined && first.plan !== plan && (!plan.isCommitted || plan.by !== undefined)
  if (isBehind)
    context.log.warn({ plan: plan.id, keeper: first.keeper.name }, 'dropped the changes staged here: another plan came first')
  else if (isCompleted(plan, members)) context.log.info({ plan: plan.id }, 'completed a plan')
  else return
  dropPlan(state, self, context)
}

export function dropPlan(state: GossipState, self: Member, context: GossipContext): void {
  const { plan: _, ...rest } = self
  setSelf(state, rest, context)
}

/** If the plan was aborted or its keeper is gone, reverts this host's change, unless the ring has already changed. */
function revertPlanned(state: GossipState, context: GossipContext): void {
  const self = selfOf(state, context)
  if (self.planned === undefined) return
  const members = ringRowsOf(state)
  const { planned } = self
  if (members.some(({ plan, state }) => plan?.id === planned && plan?.isCommitted && !isGone(state))) return
  const row = revertedRow(self)
  setSelf(state, row, context)
  if (row.incarnation !== self.incarnation)
    context.log.info({ uid: self.uid, plan: self.planned }, 'this host has reverted its part of a plan that no longer exists')
}

function revertedRow(self: Member): Member {
  const rest = withoutPlan(self)
  if (rest.standing === 'leaving') return withStanding(renewed(rest), 'up')
  if (rest.standing === 'joining') return waiting(rest)
  if (rest.nextWeight === undefined) return rest
  const { nextWeight: _, ...row } = rest
  return renewed(row)
}

/** @returns the host's row with the change started; undefined if it cannot start yet, in which case `waitsFor` tells why */
function startedRow(state: GossipState, self: Member, change: StagedChange): Member | undefined {
  if (state.cluster === undefined || !state.isSettled) return undefined
  const { isWaiting: _, ...rest } = self
  switch (change.kind) {
    case 'join':
      return rest
    case 'replace': {
      const isDead = change.isDead && state.members.get(change.replaced)?.state === 'down'
      return { ...withoutRemoval(rest), replaces: change.replaced, ...(isDead ? { removing: change.replaced } : {}) }
    }
    case 'weight':
      return self.standing === 'up' && self.removing === undefined ? { ...self, nextWeight: change.weight } : undefined
    default: {
      const why = self.standing === 'up' ? whyNotLeave(state, self) : undefined
      if (self.standing === 'up' && why === undefined) return withStanding(self, 'leaving')
      return undefined
    }
  }
}
