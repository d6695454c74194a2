import { mix32 } from '../hash.ts'
import type { Key } from '../key.ts'

/** The two hosts of an exchange: the one that leads it, and the other. */
export type Side = 'self' | 'peer'

/** A walk through the keys of one tree, in their order. */
export interface Pass {
  /** However often it is resumed, it covers only what was written before this time. */
  readonly begunMs: number
  /** The cursor: keys up to this one are done. */
  readonly after: Key
  /** Set if the other side had no keys at the beginning. All records of this side are then sent, without a comparison. */
  readonly source: Side | undefined
  /** About how many keys are done, and how many the tree had at the beginning. */
  readonly keysDone: number
  readonly keys: number
  /** How often records of the current window failed to move. */
  readonly failures: number
  /** Whether a window was left behind. The pass repairs the rest, but does not count. */
  readonly hasGap: boolean
}

/** How far two hosts have compared one of their trees. */
export interface TreeProgress {
  readonly partition: number
  readonly n: number
  /** If `isCurrent`, each host has all that the other had at this time. Otherwise the tree has waited since then. */
  readonly comparedMs: number
  readonly isCurrent: boolean
  /** Whether a host was checking the tree against its records, when the roots were last compared. */
  readonly isDoubted?: boolean
  /** `wanted`: the tree waits for a pass, since nothing cheaper has made it equal. */
  readonly pass: Pass | 'wanted' | undefined
  /** Passes that were completed since the roots last agreed. */
  readonly passes: number
}

/** What the runs of an exchange have achieved. It outlasts their workers. Times are on the clock of the leader's thread. */
export interface Comparison {
  /** The ring, the classes and the peer's incarnation. Under other terms, the comparison starts over. */
  readonly terms: string
  /** When the latest run began. */
  readonly runMs: number
  /** The number of the windows of its passes. A later run finds in them what was read ahead. */
  readonly window: number
  /** In the order in which they get their passes. */
  readonly trees: readonly TreeProgress[]
}

type Tree = Pick<TreeProgress, 'partition' | 'n'>

export function nameOf({ partition, n }: Tree): string {
  return `${partition}/${n}`
}

/**
 * The comparison with which a run begins.
 * @param shared all trees that the hosts share now
 * @param chance 0 ≤ x < 1. Each exchange has its own order of trees, so that two seldom repair the same one at once
 */
export function resumed(
  kept: Comparison | undefined,
  terms: string,
  shared: readonly Tree[],
  nowMs: number,
  chance: number
): Comparison {
  const window = Math.floor(chance * 2 ** 30)
  const known = new Map(kept?.trees.map(tree => [nameOf(tree), tree]))
  if (kept?.terms === terms && known.size === shared.length && shared.every(tree => known.has(nameOf(tree))))
    return { ...kept, runMs: nowMs, window: kept.trees.some(tree => passOf(tree) !== undefined) ? kept.window : window }
  const shuffled = shared.toSorted((a, b) => mix32(a.partition, window) - mix32(b.partition, window))
  const trees = shuffled.map(({ partition, n }): TreeProgress => {
    const comparedMs = known.get(nameOf({ partition, n }))?.comparedMs ?? nowMs
    return { partition, n, comparedMs, isCurrent: false, pass: undefined, passes: 0 }
  })
  return { terms, runMs: nowMs, window, trees }
}

/** The tree's pass, if one has begun. */
export function passOf({ pass }: Pick<TreeProgress, 'pass'>): Pass | undefined {
  return pass === 'wanted' ? undefined : pass
}

/** Each host has all that the other had at this time; −Infinity if a tree is still to be compared. */
export function completeToMs({ runMs, trees }: Comparison): number {
  return trees.reduce((least, tree) => Math.min(least, tree.isCurrent ? tree.comparedMs : Number.NEGATIVE_INFINITY), runMs)
}
