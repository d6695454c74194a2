import { backoffMs } from '../../../model/backoff.ts'
import { bucketOf, type Key } from '../../../model/key.ts'

interface Place {
  readonly partition: number
  readonly key: Key
}

/** The keys of one bucket in one partition. They have the same replicas, so they are refused for the same reasons. */
export interface RefusedRange {
  readonly partition: number
  readonly bucket: string
  /** The key of the last trial. Each takes the next one, so that a single bad record does not hold up the others. */
  after: Key | undefined
  trials: number
  /** No trial begins before this time. */
  dueMs: number
}

/** Pause before the first trial of a range, and the longest between two. */
const [firstPauseMs, pauseMsMax] = [250, 4_000]
/** What the failed trials of one sender may cost the link. Higher: room on a disk there is noticed sooner. */
const trialBytesPerMs = 4
const [restMsMin, restMsMax] = [50, 30_000]
/** Beyond this, a refused range is not noted, and its records are sent as usual. */
const rangesMax = 65_536

/**
 * What another datacenter could not store, because it lacks a quorum or room. A sender skips these ranges, and tries them in turn
 * with one record each. Every trial that succeeds ends its range, and lets one more trial run at a time.
 */
export class RefusedRanges {
  /** In the order of their turns. */
  readonly #turns = new Set<RefusedRange>()
  /** Those that have had no trial. They go first, since many refusals last only a moment. */
  readonly #untried = new Set<RefusedRange>()
  /** The same ranges, by partition and bucket. */
  readonly #partitions = new Map<number, Map<string, RefusedRange>>()
  #trialsMax = 1
  #failuresInRow = 0
  #restsUntilMs = 0

  get size(): number {
    return this.#turns.size
  }

  get #next(): RefusedRange | undefined {
    return this.size === 0 ? undefined : (this.#untried.size > 0 ? this.#untried : this.#turns).values().next().value
  }

  has(place: Place): boolean {
    return this.#rangeOf(place) !== undefined
  }

  bucketsIn(partition: number): string[] {
    return [...(this.#partitions.get(partition)?.keys() ?? [])]
  }

  refused(place: Place, nowMs: number): void {
    if (this.has(place) || this.size >= rangesMax) return
    const { partition, key } = place
    const range = { partition, bucket: bucketOf(key), after: key, trials: 0, dueMs: nowMs + firstPauseMs }
    if (!this.#partitions.has(partition)) this.#partitions.set(partition, new Map())
    this.#partitions.get(partition)!.set(range.bucket, range)
    this.#turns.add(range)
    this.#untried.add(range)
  }

  /** The datacenter has stored this key. */
  stored(place: Place): void {
    const range = this.#rangeOf(place)
    if (range === undefined) return
    this.end(range)
    this.#trialsMax++
    this.#failuresInRow = 0
    this.#restsUntilMs = 0
  }

  /** Does nothing if the range has ended before. */
  end(range: RefusedRange): void {
    this.#untried.delete(range)
    if (this.#turns.delete(range)) this.#partitions.get(range.partition)!.delete(range.bucket)
  }

  /** The datacenter has changed, so that its refusals say nothing about it. */
  clear(): void {
    this.#turns.clear()
    this.#untried.clear()
    this.#partitions.clear()
    this.#failuresInRow = 0
    this.#restsUntilMs = 0
  }

  /** @param running trials in progress @returns when `beginTrial` may be called */
  trialDueMs(running: number): number {
    const next = this.#next
    return next === undefined || running >= this.#trialsMax ? Number.POSITIVE_INFINITY : Math.max(next.dueMs, this.#restsUntilMs)
  }

  /** @returns the range whose turn it is */
  beginTrial(nowMs: number): RefusedRange {
    const range = this.#next!
    this.#untried.delete(range)
    this.#turns.delete(range)
    this.#turns.add(range)
    range.dueMs = nowMs + backoffMs(++range.trials, firstPauseMs, pauseMsMax)
    return range
  }

  /** The first rests are short whatever the size, since a table that lags behind refuses only for a moment. */
  trialFailed(bytes: number, nowMs: number): void {
    this.#trialsMax = 1
    const restMs = backoffMs(this.#failuresInRow++, firstPauseMs, Math.min(restMsMax, restMsMin + bytes / trialBytesPerMs))
    this.#restsUntilMs = Math.max(this.#restsUntilMs, nowMs + restMs)
  }

  #rangeOf({ partition, key }: Place): RefusedRange | undefined {
    return this.size === 0 ? undefined : this.#partitions.get(partition)?.get(bucketOf(key))
  }
}
