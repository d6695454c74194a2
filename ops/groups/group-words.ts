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
  if (to === 'now') return 'Its consumers never get the changes that are waiting.'
  if (to === 'gap') return 'Its consumers get a gap, and then all existing keys again.'
  return to === 'first'
    ? 'Its consumers get all existing keys again, but not the deletes that are waiting.'
    : 'Its consumers get only the changes after that position.'
}

export const effectOfSkip = 'Its consumers never get that change, but they get later changes of the key.'

export const effectOfRemoval = 'Its position is lost, and a consumer that comes later starts a new group.'
