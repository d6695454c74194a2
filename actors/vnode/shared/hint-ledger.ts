import type { Counter, Metrics } from '../../../runtime/metrics/metrics.ts'
import { NoteCount } from './note-count.ts'

/** The hints of one partition. */
export interface PartitionHints {
  /** Number of hints on disk, by the uid of the target. */
  readonly pending: Map<number, number>
  /** Targets that may have hints, including those being written. */
  readonly targets: Set<number>
  count: NoteCount
  /** Writes and erasures in flight. */
  unsettled: number
  /** Whether everything that this host minted here as a fallback is still here: see `writeAsFallback`. */
  isComplete: boolean
}

export interface HintFigures {
  readonly created: number
  readonly superseded: number
  readonly delivered: number
  readonly pending: number
}

/** The ledger as actors other than vnodes see it. */
export interface HintCounts extends Pick<HintLedger, 'figures' | 'pending' | 'targets'> {
  partition(partition: number): { readonly targets: ReadonlySet<number> } | undefined
}

interface HintCounters {
  readonly created: Counter
  readonly superseded: Counter
  readonly delivered: Counter
}

/**
 * Counts the hints of one data thread since it started: created = delivered + superseded + pending, always. Hints found on disk
 * at the start count as created. The ledger outlives the vnodes, so counts survive their restarts.
 */
export class HintLedger {
  readonly #partitions = new Map<number, PartitionHints>()
  readonly #isFresh: boolean
  #created = 0
  #superseded = 0
  #delivered = 0
  #pending = 0
  #counters: HintCounters | undefined

  /** @param isFresh the thread's vnode id is new, and had minted nothing before the thread started */
  constructor(isFresh: boolean) {
    this.#isFresh = isFresh
  }

  /** Registers the metrics. Later calls do nothing. */
  report(metrics: Metrics): void {
    if (this.#counters !== undefined) return
    this.#counters = {
      created: metrics.counter(
        'hints_created_total',
        'Hints kept for hosts that were unavailable, including those found on disk at the start'
      ),
      superseded: metrics.counter(
        'hints_superseded_total',
        'Hints merged into a later one for the same host and key, or counted again after a restart'
      ),
      delivered: metrics.counter('hints_delivered_total', 'Hints delivered and erased')
    }
    metrics.observe('hints_pending', 'Hints on disk', () => this.#pending, {}, { endsIn: 'hints_superseded_total' })
  }

  /** @returns undefined if the partition's vnode has not started yet */
  partition(partition: number): PartitionHints | undefined {
    return this.#partitions.get(partition)
  }

  open(partition: number): PartitionHints {
    const hints: PartitionHints = {
      pending: new Map(),
      targets: new Set(),
      count: new NoteCount(),
      unsettled: 0,
      isComplete: this.#isFresh
    }
    this.#partitions.set(partition, hints)
    return hints
  }

  /** A hint has been found on disk, or is assumed there. */
  found(hints: PartitionHints, target: number): void {
    hints.targets.add(target)
    this.kept(hints, target, false)
  }

  /** Takes back hints that were assumed, or that will be counted again. */
  withdraw(hints: PartitionHints, target: number, count: number): void {
    for (let missing = count; missing < 0; missing++) this.found(hints, target)
    if (count <= 0) return
    this.#superseded += count
    this.#counters?.superseded.add(count)
    this.#count(hints, target, -count)
    this.#dropEmptyTargets(hints)
  }

  /** A hint has been written to disk. @param replaced whether there was one for the same target and key */
  kept(hints: PartitionHints, target: number, replaced: boolean): void {
    this.#created++
    this.#counters?.created.add()
    if (replaced) {
      this.#superseded++
      this.#counters?.superseded.add()
      return
    }
    this.#count(hints, target, 1)
  }

  /** A hint has been delivered and erased. */
  delivered(hints: PartitionHints, target: number): void {
    this.#delivered++
    this.#counters?.delivered.add()
    this.#count(hints, target, -1)
  }

  /** A write or an erasure has completed or failed. Call it after `kept` or `delivered`. */
  settled(hints: PartitionHints): void {
    hints.unsettled--
    this.#dropEmptyTargets(hints)
  }

  #dropEmptyTargets(hints: PartitionHints): void {
    if (hints.unsettled > 0 || hints.targets.size === hints.pending.size) return
    for (const target of hints.targets) if (!hints.pending.has(target)) hints.targets.delete(target)
  }

  /** The count may drop below zero for a moment: an erasure does not wait for a flush, so it can complete before the write. */
  #count(hints: PartitionHints, target: number, by: number): void {
    this.#pending += by
    const pending = (hints.pending.get(target) ?? 0) + by
    if (pending === 0) hints.pending.delete(target)
    else hints.pending.set(target, pending)
  }

  get figures(): HintFigures {
    return { created: this.#created, superseded: this.#superseded, delivered: this.#delivered, pending: this.#pending }
  }

  /** Number of pending hints, by partition and target. */
  *pending(): Generator<{ readonly partition: number; readonly target: number; readonly pending: number }> {
    for (const [partition, hints] of this.#partitions) {
      for (const [target, pending] of hints.pending) if (pending > 0) yield { partition, target, pending }
    }
  }

  /** Uids of the hosts that have pending hints. */
  targets(): number[] {
    const targets = new Set<number>()
    for (const { target } of this.pending()) targets.add(target)
    return [...targets]
  }
}
