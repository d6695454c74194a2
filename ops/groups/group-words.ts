import type { GroupShown, NamedGroup } from './groups.ts'

/** A group whose oldest unconfirmed write is older counts as behind. Positions are stored only about once a second. */
const keepingUpMsMax = 10_000

export type GroupState = 'keeps up' | 'behind' | 'starts over' | 'no consumers'

export function stateOfGroup({ consumers, behind_ms: behindMs, starts_over: startsOver }: GroupShown): GroupState {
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
  return to === 'first' ? 'Its consumers get all existing keys again.' : 'Its consumers get only the changes after that position.'
}

export const effectOfRemoval = 'Its position is lost, and a consumer that comes later starts a new group.'
