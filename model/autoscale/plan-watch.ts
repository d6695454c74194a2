import type { Member } from '../membership.ts'
import { planIn, progressOf } from '../plan.ts'
import type { StagedChange } from '../staged-plan.ts'

/** A plan that the autoscaler has submitted. It has a single change. */
export interface Submitted {
  readonly id: number
  readonly change: StagedChange
  /** The host's name when the plan was submitted, by which it can be found after it has left. */
  readonly host: string
}

/** The current plan, as the autoscaler sees it. `text`: the end of a sentence. */
export type PlanSeen =
  | { readonly kind: 'none' }
  | { readonly kind: 'own'; readonly text: string; readonly plan: Submitted }
  | { readonly kind: 'operators'; readonly text: string; readonly id: number }

/**
 * Outcome of an autoscaler's plan that no longer exists. `open`: its change continues or is being reverted. `void`: the host that
 * should have joined is gone.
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
  if (plan.by === undefined || change === undefined) {
    const count = plan.changes.length
    const text = `an operator's plan of ${count} ${count === 1 ? 'change' : 'changes'} is ${stands} on ${keeper.name}`
    return { kind: 'operators', text, id: plan.id }
  }
  const host = members.find(({ uid }) => uid === change.uid)?.name ?? ''
  const what = change.kind === 'join' ? `${host} joins` : `${host} leaves`
  const waits = waitsFor.length === 0 ? '' : ` (${waitsFor[0]})`
  return { kind: 'own', text: `its plan is ${stands}: ${what}${waits}`, plan: { id: plan.id, change, host } }
}

/** @param members without the plan */
export function fateOf({ change }: Submitted, members: readonly Member[]): Fate {
  switch (progressOf(change, members)) {
    case 'waiting':
      return 'aborted'
    case 'moving':
      return 'open'
    case 'void':
      return 'void'
    default:
      return 'completed'
  }
}
