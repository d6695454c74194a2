import { type Fate, fateOf, planSeen, type Submitted } from '../../model/autoscale/plan-watch.ts'
import type { Context } from '../../runtime/actor.ts'
import type { Counter } from '../../runtime/metrics.ts'
import { gossipAgentOf, type PlanOrder, type PlanReply, type WantedChange } from '../membership/gossip-protocol.ts'

export type PlanStatus = Extract<PlanReply, { kind: 'plan-told' }>

/** How long to wait for a reply from the gossip agent of this host. */
const answerMs = 5_000
/** News of the plan may arrive before news of its results. So this many checks in a row must find it aborted. */
const abortChecks = 2

/** What the autoscaler knows about plans. */
export interface PlanWatch {
  /** The reply received since the last check. */
  status: PlanStatus | undefined
  /** The plan submitted by this autoscaler or an earlier one, until its outcome is known. */
  own: Submitted | undefined
  /** Number of checks in a row that found the plan aborted. */
  aborts: number
  /** Id of the operator's plan that the autoscaler is waiting for; 0 if there is none. */
  waitsFor: number
  readonly fates: Readonly<Record<Exclude<Fate, 'open'> | 'refused', Counter>>
}

/** The result of checking the plan. */
export interface WatchedPlan {
  /** Why the autoscaler must wait, as the second half of a sentence; undefined if no plan prevents a step. */
  readonly text: string | undefined
  /** The autoscaler's own plan, if it has just ended. */
  readonly ended?: { readonly plan: Submitted; readonly fate: Exclude<Fate, 'open'> }
}

export function planWatch<M extends { readonly kind: string }, R>({ metrics }: Context<M, R>): PlanWatch {
  const fate = (outcome: string): Counter =>
    metrics.counter('autoscaler_plans_total', 'Plans submitted by the autoscaler, by outcome', { outcome })
  const watch: PlanWatch = {
    status: undefined,
    own: undefined,
    aborts: 0,
    waitsFor: 0,
    fates: { completed: fate('through'), aborted: fate('aborted'), void: fate('void'), refused: fate('refused') }
  }
  metrics.observe('autoscaler_waits_for_plan', "1 while the autoscaler is waiting for an operator's plan", () =>
    watch.waitsFor === 0 ? 0 : 1
  )
  return watch
}

/** @param correlation id of the reply, `plan-told` or `refused` */
export function askForPlan<M extends { readonly kind: string }, R>(
  watch: PlanWatch,
  correlation: number,
  context: Context<M, R>
): void {
  watch.status = undefined
  sendOrder({ what: 'tell' }, correlation, context)
}

/**
 * The autoscaler changes the ring only in this way: with a plan of one change. Operators can see, pause and abort it like their
 * own. The plan is kept by the autoscaler's host. It is refused if there is another plan, or if too few hosts would remain.
 * @param correlation id of the reply, `plan-told` or `refused`
 */
export function submitPlan<M extends { readonly kind: string }, R>(
  change: WantedChange,
  correlation: number,
  context: Context<M, R>
): void {
  sendOrder({ what: 'submit', change }, correlation, context)
}

function sendOrder<M extends { readonly kind: string }, R>(order: PlanOrder, correlation: number, context: Context<M, R>): void {
  context.send(gossipAgentOf(context.host), { kind: 'plan', order, replyTo: context.replyRef<PlanReply>(correlation) }, answerMs)
}

/** Also handles the reply to a submitted plan, which may be aborted before the next check. */
export function takeStatus(watch: PlanWatch, status: PlanStatus): void {
  watch.status = status
  const seen = planSeen(status.members, status.waitsFor)
  if (seen.kind === 'own' && watch.own?.id !== seen.plan.id) watch.own = seen.plan
}

/** Determines whose plan exists, if any, and the outcome of the autoscaler's own. Must be called once per check. */
export function watchPlan<M extends { readonly kind: string }, R>(
  watch: PlanWatch,
  job: string,
  context: Context<M, R>
): WatchedPlan {
  const { status } = watch
  if (status === undefined) return { text: 'it is not known whether there is a plan' }
  const seen = planSeen(status.members, status.waitsFor)
  if (seen.kind === 'operators' && seen.id !== watch.waitsFor) context.log.info({ job, plan: seen.id }, `waiting: ${seen.text}`)
  watch.waitsFor = seen.kind === 'operators' ? seen.id : 0
  if (seen.kind === 'own') {
    watch.aborts = 0
    return { text: seen.text }
  }
  const { own } = watch
  const text = seen.kind === 'operators' ? seen.text : undefined
  if (own === undefined) return { text }
  const fate = fateOf(own, status.members)
  watch.aborts = fate === 'aborted' ? watch.aborts + 1 : 0
  if (fate === 'open' || (fate === 'aborted' && watch.aborts < abortChecks))
    return { text: text ?? `the outcome of its plan for ${own.host} is not known yet` }
  watch.own = undefined
  watch.aborts = 0
  watch.fates[fate].add()
  return { text, ended: { plan: own, fate } }
}
