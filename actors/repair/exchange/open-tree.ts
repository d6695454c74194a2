import { assert } from '../../../model/assertion.ts'
import type { Pass, Side, TreeProgress } from '../../../model/repair/comparison.ts'
import type { RootEntry } from '../../../model/repair/root-list.ts'
import { keysMinAt } from '../../../model/repair/merkle-tree.ts'
import type { OwnRoot } from './exchange-shares.ts'

/** A tree with more keys is large: its scan is avoided if possible. */
const smallKeysMax = 1_024

/**
 * What a run has made of a tree. It works only on those that are `open`.
 *
 * - `compared`: it was found equal, or its pass has ended
 * - `doubted`: it seems equal, but a host is still checking it against the records
 * - `unanswered`: a vnode did not answer, or has dropped its window
 * - `failed`: records did not move
 */
type TreeState = 'open' | 'compared' | 'doubted' | 'unanswered' | 'failed'

/** For each event, the state to which it leads from each state. In any other state, the event changes nothing. */
const transitions = {
  'found-equal': { open: 'compared' },
  'found-equal-in-doubt': { open: 'doubted' },
  'pass-completed': { open: 'compared' },
  'pass-left-gap': { open: 'failed' },
  /** A window that was not compared in full stays `unanswered`. */
  'move-failed': { open: 'failed' },
  /** A failed merge outdates its window. The failure has to count, or the pass would try that window forever. */
  'answer-missing': { open: 'unanswered' },
  'fetch-refused': { open: 'unanswered', failed: 'unanswered' },
  /** The check of a small partition is over in a moment, so the run looks again. */
  'first-roots-compared': { doubted: 'open' },
  /** If a shortcut fails, the tree is left to the next step. */
  'shortcut-ended': { failed: 'open', unanswered: 'open' },
  'window-skipped': { failed: 'open' }
} as const satisfies Record<string, Transition>

type Transition = Partial<Record<TreeState, TreeState>>
export type TreeEvent = keyof typeof transitions

/** A shared tree during one run of an exchange. */
export class OpenTree {
  readonly partition: number
  readonly n: number
  progress: TreeProgress
  /** About how many keys the fuller side has. */
  keys = 0
  /** Number of levels that both hosts would give the whole tree. */
  depth = 1
  /** Set if only one side has keys. */
  source: Side | undefined
  /** Whether a root has changed between the last two checks. A difference may then be a write in flight. */
  isBusy = false
  /**
   * Nodes of the first level that have differed at every check; undefined before the first. A node that is equal at any check lacks
   * nothing that was written before the run began.
   */
  suspects: readonly number[] | undefined
  readonly #runMs: number
  #state: TreeState = 'open'
  #roots: string | undefined
  #isDoubted = false

  constructor(progress: TreeProgress, runMs: number) {
    this.partition = progress.partition
    this.n = progress.n
    this.progress = progress
    this.#runMs = runMs
  }

  get state(): TreeState {
    return this.#state
  }

  /** The only way to change `state`. */
  note(event: TreeEvent): void {
    const transition: Transition = transitions[event]
    this.#state = transition[this.#state] ?? this.#state
  }

  get isLarge(): boolean {
    return this.keys > smallKeysMax
  }

  /** Whether a pass has to look below a node of the first level. */
  mayDiffer(node: number): boolean {
    return this.#isDoubted || this.suspects === undefined || this.suspects.includes(node)
  }

  takeRoots(ours: OwnRoot, theirs: RootEntry, isDoubted: boolean): void {
    const roots = [ours.high, ours.low, theirs.high, theirs.low].join()
    this.isBusy = roots !== (this.#roots ?? roots)
    this.#roots = roots
    // The check may have replaced the tree.
    if (this.#isDoubted && !isDoubted) this.suspects = undefined
    this.#isDoubted = isDoubted
    this.progress = { ...this.progress, isDoubted }
    this.keys = Math.max(ours.keys, keysMinAt(theirs.depth))
    this.depth = Math.min(ours.depth, theirs.depth)
    // A doubted root may be wrong about having no keys.
    this.source = isDoubted ? undefined : isEmpty(theirs) ? 'self' : isEmpty(ours) ? 'peer' : undefined
    if (ours.high === theirs.high && ours.low === theirs.low) this.#foundEqual()
  }

  /** @param differing nodes of the first level */
  narrow(differing: readonly number[]): void {
    // Only half of each hash is sent, so a tree at rest whose nodes all seem equal is left to a pass.
    if (differing.length === 0 && !this.isBusy) return
    this.suspects = differing.filter(node => this.suspects?.includes(node) ?? true)
    if (this.suspects.length === 0) this.#foundEqual()
  }

  setPass(pass: Pass | 'wanted'): void {
    this.progress = { ...this.progress, pass }
  }

  endPass({ begunMs, hasGap }: Pass): void {
    assert(begunMs <= this.#runMs, 'a pass counts from its first start')
    const counted = !hasGap && { comparedMs: begunMs, isCurrent: true, passes: this.progress.passes + 1 }
    this.progress = { ...this.progress, pass: undefined, ...counted }
    this.note(hasGap ? 'pass-left-gap' : 'pass-completed')
  }

  #foundEqual(): void {
    const counted = !this.#isDoubted && { comparedMs: this.#runMs, isCurrent: true }
    this.progress = { ...this.progress, pass: undefined, passes: 0, ...counted }
    this.note(this.#isDoubted ? 'found-equal-in-doubt' : 'found-equal')
  }
}

export function isOpen({ state }: OpenTree): boolean {
  return state === 'open'
}

function isEmpty({ high, low }: RootEntry): boolean {
  return high === 0 && low === 0
}
