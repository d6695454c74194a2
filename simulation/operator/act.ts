import type { Random } from '../../runtime/random.ts'

/** All acts of an operator, by the names that `--acts` takes. */
export const actKinds = Object.freeze([
  'backup',
  'restore',
  'mirror',
  'new-cluster',
  'snapshot',
  'put-back',
  'lose',
  'launch',
  'return',
  'clear',
  'read',
  'restarts',
  'settings',
  'purge',
  'full-disks',
  'wrong-zone',
  'wrong-dc'
] as const)

export type ActKind = (typeof actKinds)[number]

/** The changes that move data. */
export const moves = Object.freeze(['leave', 'join', 'remove', 'replace', 'weight', 'n'] as const)
export type Move = (typeof moves)[number]

/**
 * How little room a move meets. `tight`: no partition fits. `forced`: hardly any does, and the operator overrides the check.
 * `unsure`: it may fit or not. `above`: the hosts are above their marks already. `shrinks`: room runs out during the move.
 */
export const shortages = Object.freeze(['tight', 'forced', 'unsure', 'above', 'shrinks'] as const)
export type Shortage = (typeof shortages)[number]

/** What the operator does about a lack of room. */
export type Remedy = 'take back' | 'delete' | 'enlarge'

/** Plain data. An act first makes the backup or snapshots that it lacks, so any act can be left out of a scenario. */
export interface Act {
  readonly kind: ActKind
  /** Decides the details: hosts, buckets, flags and pauses. */
  readonly seed: number
  /** For `restarts`: how many; omitted: enough to tell growth from a limit. */
  readonly times?: number
  /** For `full-disks`; omitted: the seed decides. */
  readonly move?: Move
  readonly shortage?: Shortage
  readonly firstRemedy?: Remedy
  /** What is started before the act, and stays with that cluster: a waiting host, or a second datacenter of one host. */
  readonly beside?: 'spare' | 'datacenter'
}

const actsPerRun = 5

export function drawActs(kinds: readonly ActKind[], dice: Random): Act[] {
  return Array.from({ length: actsPerRun }, () => ({ kind: pick(kinds, dice), seed: dice.below(2 ** 32) }))
}

export function pick<T>(items: readonly T[], dice: Random): T {
  return items[dice.below(items.length)]!
}

export function shuffled<T>(items: readonly T[], dice: Random): T[] {
  const left = [...items]
  return items.map(() => left.splice(dice.below(left.length), 1)[0]!)
}
