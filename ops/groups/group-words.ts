import type { GroupShown, NamedGroup } from './groups.ts'

/** A group whose oldest unconfirmed change is older counts as behind. Positions are stored only about once a second. */
const keepingUpMsMax = 10_000

export type GroupState = 'keeps up' | 'behind' | 'failing' | 'starts over' | 'no consumers'

export function stateOfGroup(group: GroupShown): GroupState {
  const { consumers, behind_ms: behindMs, starts_over: startsOver, failing_count: failingCount = 0 } = group
  // First, since a consumer that has failed is often away until it is started again.
  if (failingCount > 0) return 'failing'
  if (startsOver) return 'starts over'
  if (consumers === 0) return 'no consumers'
  return behindMs > keepingUpMsMax ? 'behind' : 'keeps up'
}

/** `billing of orders`, or with a prefix `billing of orders:eu-`. */
export function groupText({ group, bucket, prefix }: NamedGroup): string {
  return `${group} of ${bucket}${prefix === '' ? '' : `:${prefix}`}`
}

/** What a reset does, as a sentence. */
export function effectOfReset(to: string): string {
  if (to === 'now') return 'Its consumers will never receive the pending changes.'
  if (to === 'gap') return 'Its consumers will be notified of a gap, and will then receive all existing keys again.'
  return to === 'first'
    ? 'Its consumers will receive all existing keys again, but not the pending deletes.'
    : 'Its consumers will receive only the changes after that position.'
}

export const effectOfSkip = 'Its consumers will never receive that change, but they will receive later changes to the key.'

export const effectOfRemoval = 'Its position is lost, and a consumer that connects later starts a new group.'
