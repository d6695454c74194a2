import { type CausalContext, covers } from '../../../model/causal-context.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'

/**
 * Condition on a key, checked when a write gets its dot. The coordinator has already checked it against a quorum. This second
 * check decides between concurrent writes that passed the first one.
 */
export type WriteCondition =
  /** The replica knows no live value. */
  | { readonly kind: 'absent' }
  /** Every version that the replica knows is covered by `seen`, which is what the quorum knew. */
  | { readonly kind: 'unchanged'; readonly seen: CausalContext }

const keyExists = fault('key_exists', 'the key already exists: to replace it, read it and write with its context', {
  outcome: 'refused'
})
const hasChanged = fault('precondition_failed', 'the key has changed: read it again', { outcome: 'refused' })

/** @returns why the write is refused; undefined if it may proceed */
export function conditionFault(condition: WriteCondition | undefined, known: Siblings, nowMs: number): Fault | undefined {
  if (condition === undefined) return undefined
  if (condition.kind === 'absent') return hasValue(known, nowMs) ? keyExists : undefined
  const { seen } = condition
  return known.versions.every(({ vnode, counter }) => covers(seen, vnode, counter)) ? undefined : hasChanged
}
