import type { Member } from '../membership/membership.ts'
import { planIn, progressOf } from '../moves/plan.ts'
import type { StagedChange } from '../moves/staged-plan.ts'

/** A plan that the autoscaler has submitted: joins, or one leave. */
export interface Submitted {
  readonly id: number
  readonly changes: readonly StagedChange[]
  /** The names of its hosts, for the log. */
  readonly host: string
}

/** The current plan, as the autoscaler sees it. `text`: the end of a sentence. */
export type PlanSeen =
  | { readonly kind: 'none' }
  | { readonly kind: 'own'; readonly text: string; readonly plan: Submitted }
  | { readonly kind: 'operators'; readonly text: string; readonly id: number }

/**
 * Outcome of an autoscaler's plan that no longer exists. `open`: a change continues or is being reverted. `void`: all hosts that
 * should have joined are gone.
 */
export type Fate = 'open' | 'completed' | 'aborted' | 'void'

/**
 * Finds the current plan and whose it is. The plan is marked with its author, so that a new autoscaler recognizes its
 * predecessor's.
 */
export function planSeen(members: readonly Member[], waitsFor: readonly string[]): PlanSeen {
  const kept = planIn(members)
  if (kept === undefined) return { kind: 'none' }
  const { keeper, plan } = kept
  const stands = plan.isPaused ? 'paused' : plan.isCommitted ? 'in progress' : 'staged'
  const [change] = plan.changes
  if (plan.by === 'healing') return { kind: 'operators', text: `a healing plan is ${stands} on ${keeper.name}`, id: plan.id }
  if (plan.by === undefined || change === undefined) {
    const count = plan.changes.length
    const text = `an operator's plan of ${count} ${count === 1 ? 'change' : 'changes'} is ${stands} on ${keeper.name}`
    return { kind: 'operators', text, id: plan.id }
  }
  const host = plan.changes.map(each => members.find(({ uid }) => uid === each.uid)?.name ?? '').join(', ')
  const what = `${host} ${change.kind}${plan.changes.length === 1 ? 's' : ''}`
  const waits = waitsFor.length === 0 ? '' : ` (${waitsFor[0]})`
  return { kind: 'own', text: `its plan is ${stands}: ${what}${waits}`, plan: { id: plan.id, changes: plan.changes, host } }
}

/** @param members without the plan */
export function fateOf({ changes }: Submitted, members: readonly Member[]): Fate {
  const progress = changes.map(change => progressOf(change, members))
  if (progress.includes('moving')) return 'open'
  if (progress.includes('waiting')) return 'aborted'
  return progress.every(each => each === 'void') ? 'void' : 'completed'
}
