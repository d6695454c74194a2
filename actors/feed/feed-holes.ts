import { threadAddressOf } from '../../bus/bus.ts'
import { hasLostMost, isLost } from '../ring/gained-partitions.ts'
import { dataThreadOf, ownersOf, type RingView } from '../ring/ring-view.ts'
import { isLacking } from '../vnode/changes/list-head.ts'
import type { FeedSource } from './feed-source.ts'

/** What follows from the holes of a feed's sources. */
export interface HoleVerdict {
  /** Whether no owner of some partition has the changes that the consumer needs. */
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
}

/** How long a feed waits for a silent owner that could spare it a gap. */
const patienceMs = 30_000

/**
 * Every owner gets every acknowledged write, at once or by repair. So one list without a hole is enough for a partition.
 */
export function judgeHoles(sources: ReadonlyMap<string, FeedSource>, { view, ringMs, n, nowMs }: HoleTerms): HoleVerdict {
  const holed = [...sources.values()].filter(({ hole }) => hole !== undefined)
  const filled = new Set(holed)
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
    const isHopeless = ({ silentMs }: FeedSource): boolean => silentMs !== undefined && nowMs - silentMs >= patienceMs
    // A list has a hole for a moment while it gains a partition, so only what it says as an owner counts.
    const holedOwners = owners.filter(each => lacking.includes(each))
    const areSure = holedOwners.length > 0 && holedOwners.every(each => each.lastAskedMs >= ringMs || isHopeless(each))
    if (areSure && others.every(isHopeless)) return { isGap: true, filled: [] }
    const clearedMs = hasLostMost(hosts) ? Number.NEGATIVE_INFINITY : Math.max(...others.map(each => each.clearedMs))
    for (const source of lacking) if (clearedMs < source.hole!.seenMs) filled.delete(source)
  }
  return { isGap: false, filled: [...filled] }
}
