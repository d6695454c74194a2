import { threadAddressOf } from '../../bus/bus.ts'
import { hasLostMost, isLost } from '../ring/gained-partitions.ts'
import { dataThreadOf, ownersOf, type RingView } from '../ring/ring-view.ts'
import { isLacking } from '../vnode/changes/list-head.ts'
import { type FeedSource, isUndone } from './feed-source.ts'
import type { LoneChanges } from './lone-changes.ts'
import type { OwnerComparisons } from './owner-comparisons.ts'

/** What follows from the holes of a feed's sources. */
export interface HoleVerdict {
  /** Whether no owner of some partition has the changes that the consumer needs, or most have lost changes that it has. */
  readonly isGap: boolean
  /** Sources whose holes the other owners have filled. */
  readonly filled: readonly FeedSource[]
}

export interface HoleTerms {
  readonly view: RingView
  /** Since when the feed knows this ring. */
  readonly ringMs: number
  /** The number of owners that get every write of the bucket. */
  readonly n: number
  readonly nowMs: number
  readonly comparisons: Pick<OwnerComparisons, 'comparedMs'>
  readonly lone: Pick<LoneChanges, 'has'>
}

/** How long a feed waits for a silent owner that could spare it a gap. */
const patienceMs = 30_000

/**
 * Every owner gets every acknowledged write, at once or by repair. So one list without a hole is enough for a partition.
 * But its host may not have caught up yet, and may lose those notes when it does. Until then the other holes stay open.
 */
export function judgeHoles(sources: ReadonlyMap<string, FeedSource>, terms: HoleTerms): HoleVerdict {
  const { view, ringMs, n, nowMs } = terms
  const holed = [...sources.values()].filter(({ hole }) => hole !== undefined)
  const filled = new Set(holed)
  const isHopeless = ({ silentMs }: FeedSource): boolean => silentMs !== undefined && nowMs - silentMs >= patienceMs
  const hasLone = ({ list, hole }: FeedSource): boolean =>
    [list, ...(hole!.lack.lostFormers ?? [])].some(id => terms.lone.has(id))
  // A list has lost a lone change. If the other lists end without showing it, the store has lost it.
  for (const source of holed.filter(each => isUndone(each) && hasLone(each))) {
    const hasEnded = (each: FeedSource): boolean => each === source || each.clearedMs >= source.hole!.seenMs || isHopeless(each)
    if ([...sources.values()].every(hasEnded)) return { isGap: true, filled: [] }
    filled.delete(source)
  }
  for (let partition = 0; partition < view.partitions && holed.length > 0; partition++) {
    const lacks = ({ hole, host, thread }: FeedSource): boolean =>
      hole !== undefined &&
      isLacking(hole.lack, partition) &&
      thread === threadAddressOf(host.name, dataThreadOf(host, partition))
    const lacking = holed.filter(lacks)
    if (lacking.length === 0) continue
    const hosts = ownersOf(view, partition, n)
    const owners = hosts.flatMap(host => sources.get(threadAddressOf(host.name, dataThreadOf(host, partition))) ?? [])
    const others = owners.filter(each => !lacking.includes(each) && !isLost(each.host))
    // A list has a hole for a moment while it gains a partition, so only what it says as an owner counts.
    const holedOwners = owners.filter(each => lacking.includes(each))
    const areSure = holedOwners.length > 0 && holedOwners.every(each => each.lastAskedMs >= ringMs || isHopeless(each))
    if (areSure && others.every(isHopeless)) return { isGap: true, filled: [] }
    // Most owners may have been the whole quorum of a write. The evidence is kept while silent owners could complete it.
    const undone = holedOwners.filter(isUndone)
    if (2 * undone.length > hosts.length) return { isGap: true, filled: [] }
    const unheard = others.filter(each => undone.some(({ hole }) => each.lastAskedMs < hole!.seenMs))
    const mayBeUndone = 2 * (undone.length + unheard.length) > hosts.length
    const whole = hasLostMost(hosts) || mayBeUndone ? [] : others
    const open = holedOwners.filter(source => !isSupplied(source, whole, hosts.length, terms))
    for (const source of open) filled.delete(source)
    // A mark in the list of a former owner also counts in the lists that continue it, so it waits for theirs.
    for (const source of lacking.filter(each => !owners.includes(each)))
      if (open.length > 0 || whole.every(({ clearedMs }) => clearedMs < source.hole!.seenMs)) filled.delete(source)
  }
  return { isGap: false, filled: [...filled] }
}

/** Whether the consumer has all that an owner's list lacks of a partition. @param whole the owners without such a hole */
function isSupplied({ host, hole }: FeedSource, whole: readonly FeedSource[], owners: number, terms: HoleTerms): boolean {
  const { seenMs, isNewList } = hole!
  // Hosts that lose their lists in a rolling restart may leave no time for exchanges. The others have a member of each quorum.
  const steady = whole.filter(each => !each.host.isBack && each.clearedMs >= seenMs)
  if (isNewList && steady.length >= Math.max(2, owners - 1)) return true
  const sinceMs = Math.max(seenMs, terms.ringMs)
  return whole.some(each => each.clearedMs >= terms.comparisons.comparedMs(host, each.host, sinceMs))
}
