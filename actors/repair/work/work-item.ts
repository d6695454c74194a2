import { type Comparison, passOf, type TreeProgress } from '../../../model/repair/comparison.ts'
import { isRunning, type Leasable, leasable, type LeaseTerms, schedule } from '../../../model/repair/lease.ts'
import { limits } from '../../../model/limits.ts'
import { type WorkKind, workKinds } from '../../../model/repair/work-kinds.ts'
import { type ComparisonShown, type WorkFigures, type WorkItem, workLeaseMs, type WorkLoss } from './work-protocol.ts'
import type { WorkWanted } from './work-wanted.ts'

/** A piece of work, as the work keeper tracks it. */
export interface KeptItem extends Leasable {
  readonly job: string
  readonly kind: WorkKind
  readonly subject: string
  incarnation: number
  lost: number
  loss: WorkLoss | undefined
  runs: number
  lastCompleteRun: number
  /** A requested run is complete once `runs` has reached this. */
  runsWanted: number
  /** When the latest run began. */
  begunMs: number
  /** Everything from before this time is done. */
  completeToMs: number
  /** Of an exchange: its progress, and when the first run began that it has not yet followed to a complete comparison. */
  comparison: Comparison | undefined
  openSinceMs: number | undefined
  figures: WorkFigures
  totals: WorkFigures
  /** Whether work may be left, such as hints for the item's host. If so, a handoff runs more often. */
  mayHold: boolean
  /** Set when the item's host comes back or this host starts; cleared when a run completes. */
  afterReturn: boolean
}

/** Interval after a partial exchange. By then other hosts have usually completed theirs, and little is left to compare. */
const partMs = 6_000

export const terms: LeaseTerms = {
  leaseMs: workLeaseMs,
  crashesMax: 3,
  backoff: { baseMs: 1_000, maxMs: 60_000 },
  runningMax: limits.workersMax
}

/**
 * Roughly how long to wait before the next run.
 * @param again the last run left something to do
 * @param isPart the last run covered only some partitions
 */
export function restMsOf(item: KeptItem, again: boolean, isPart: boolean): number {
  const { periodMs, unfinishedMs = periodMs, againMs } = workKinds[item.kind].rhythm
  if (isPart && !again) return partMs
  return again ? againMs : item.mayHold ? unfinishedMs : periodMs
}

/** @param chance 0 ≤ x < 1 */
export function drawn(ms: number, chance: number): number {
  return ms * (0.75 + chance / 2)
}

export function itemOf({ job, kind, subject, isReady, incarnation }: WorkWanted, nowMs: number, chance: number): KeptItem {
  const { yieldMs, firstMs } = workKinds[kind].rhythm
  const [leastMs, mostMs] = firstMs
  return {
    ...leasable(yieldMs, nowMs + leastMs + (mostMs - leastMs) * chance, isReady),
    job,
    kind,
    subject,
    incarnation,
    lost: 0,
    loss: undefined,
    runs: 0,
    lastCompleteRun: 0,
    runsWanted: 0,
    comparison: undefined,
    openSinceMs: undefined,
    begunMs: Number.NEGATIVE_INFINITY,
    completeToMs: Number.NEGATIVE_INFINITY,
    figures: {},
    totals: {},
    // After a start, this host does not know yet which hints it has on disk.
    mayHold: true,
    afterReturn: true
  }
}

/** Adds the figures of the last run to the totals, however it ended. */
export function settle(item: KeptItem): void {
  const totals: Record<string, number> = { ...item.totals }
  for (const [name, figure] of Object.entries(item.figures)) totals[name] = (totals[name] ?? 0) + figure
  item.totals = totals
}

export function isExchange({ kind }: Pick<KeptItem, 'kind'>): boolean {
  return workKinds[kind].compares === true
}

/** Whether the next increase of `runs` is for work that has already begun. */
function hasBegun(item: KeptItem): boolean {
  return isRunning(item) || item.openSinceMs !== undefined
}

/** Has a full run begin now, or as soon as the one that has begun is complete. */
export function requestRun(item: KeptItem, nowMs: number): void {
  item.afterReturn = false
  item.runsWanted = item.runs + (hasBegun(item) ? 2 : 1)
  schedule(item, nowMs)
}

function comparisonShown({ trees }: Comparison, sinceMs: number, nowMs: number): ComparisonShown {
  const count = (isMeant: (tree: TreeProgress) => boolean): number =>
    new Set(trees.filter(isMeant).map(tree => tree.partition)).size
  const isLeft = ({ isCurrent, comparedMs }: TreeProgress): boolean => !isCurrent || comparedMs < sinceMs
  const partitions = count(() => true)
  const passes = trees.flatMap(tree => passOf(tree) ?? [])
  const oldest = trees.reduce((found, tree) => (tree.comparedMs < found!.comparedMs ? tree : found), trees.at(0))
  return {
    partitions,
    compared: partitions - count(isLeft),
    checking: count(tree => isLeft(tree) && tree.isDoubted === true && tree.pass === undefined),
    differing: count(({ pass }) => pass !== undefined),
    keys_done: passes.reduce((sum, { keysDone }) => sum + keysDone, 0),
    keys: passes.reduce((sum, { keys, keysDone }) => sum + Math.max(keys, keysDone), 0),
    oldest_partition: oldest?.partition ?? null,
    uncompared_ms: Math.round(nowMs - (oldest?.comparedMs ?? nowMs))
  }
}

/** The longest time that a partition has gone uncompared with a host that is reachable. */
export function uncomparedMsOf(items: Iterable<KeptItem>, nowMs: number): number {
  const trees = [...items].flatMap(({ isReady, comparison }) => (isReady && comparison?.trees) || [])
  return trees.reduce((most, { comparedMs }) => Math.max(most, nowMs - comparedMs), 0)
}

export function shown(item: KeptItem, nowMs: number): WorkItem {
  const { job, kind, subject, isReady, fence, lost, loss, runs, figures, totals } = item
  return {
    job,
    kind,
    subject,
    state: hasBegun(item) ? 'running' : 'waiting',
    ready: isReady,
    fence,
    lost,
    ...(loss !== undefined && { last_loss: loss }),
    runs,
    last_complete_run: item.lastCompleteRun,
    unfinished: item.mayHold,
    ...(item.comparison && { comparison: comparisonShown(item.comparison, item.openSinceMs ?? item.completeToMs, nowMs) }),
    figures,
    totals
  }
}
