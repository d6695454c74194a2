import { type BucketProperties, bucketSchema } from '../../model/bucket-properties.ts'
import type { Key } from '../../model/key.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import { hostNamed } from '../ring/ring-view.ts'
import type { ChangeList } from '../vnode/changes/change-list.ts'
import { headsStart } from '../vnode/changes/list-keys.ts'
import { ListCompaction, type Walk } from './list-compaction.ts'
import {
  type ListerContext,
  type ListerStep,
  type Progress,
  retentionMsOf,
  servedProperties,
  waitsForNotes
} from './lister-context.ts'

/** Notes that one step reads. */
const stepNotes = 256
/** A list with this many times its limit is trimmed without waiting for further passes of its compaction. */
const overrunMax = 2
/**
 * A list that was divided among other threads may reach this many times its limit before its first trim. Its notes have grown by
 * their origins, and that trim gives a gap to every consumer that has not resumed yet, even one that was current.
 */
const dividedGrowthMax = 2
/** A smaller list is not worth compacting, unless its limit is small, too. */
const compactedBytesMin = 256 * 1024
/** Notes that are not compacted yet push out older ones only up to this share of the limit. */
const uncompactedShare = 1 / 4
/** Notes stay up to this share longer than the bucket's retention, so that they are trimmed in batches. */
const ageSlack = 1 / 100
/** A list that is over its limit is trimmed to this share of it. */
const trimmedShare = 15 / 16
/** The limit shrinks to this share while the disk is above its high-water mark. */
const fullDiskShare = 1 / 16
/** Time for a feed to ask again, in addition to the retention. */
const lapseSlackMs = 5_000

/** Keeps the lists of a thread within their limits, one list at a time. */
export class ListUpkeep {
  readonly #overflows: Counter
  #walk: Walk | undefined = undefined
  /** Compactions that have begun, in the order of their next passes. Other walks go first. */
  readonly #compactions = new Map<ChangeList, ListCompaction>()
  #sweep: { readonly partitions: number[]; after: Key } | undefined = undefined
  /** By list: a time on its clock before which no note was added. */
  readonly #oldestMs = new WeakMap<ChangeList, number>()
  /** Lists whose overflow was logged. */
  readonly #overflown = new WeakSet<ChangeList>()

  constructor(metrics: Metrics) {
    this.#overflows = metrics.counter(
      'change_list_overflows_total',
      'Times that a list of changes was trimmed because it exceeded its size limit'
    )
  }

  step(message: ListerStep, context: ListerContext): Progress {
    if (this.#walk !== undefined) return this.#continueWalk(this.#walk, message, context)
    const { changes, partitions } = context.resources.shared
    if (this.#sweep !== undefined) {
      const sweep = this.#sweep
      const next = changes.sweep(sweep.partitions.at(-1)!, sweep.after)
      sweep.after = next ?? headsStart
      if (next === undefined && sweep.partitions.pop() !== undefined && sweep.partitions.length === 0) this.#sweep = undefined
      return 'more'
    }
    if (context.resources.shared.ring.news === undefined) return 'done'
    for (const [list, { isComplete }] of this.#compactions)
      if (isComplete || changes.held(list.bucket) !== list) this.#compactions.delete(list)
    for (const bucket of changes.buckets()) this.#look(bucket, context)
    for (const [list, compaction] of this.#compactions)
      if (this.#walk === undefined && !compaction.isComplete) this.#beginPass(list, compaction, context)
    const leftovers = changes.takeLeftovers()
    // The home partition comes last, since its old heads show that the others have to be swept.
    if (leftovers !== 'none')
      this.#sweep = { partitions: [changes.partition, ...(leftovers === 'anywhere' ? partitions : [])], after: headsStart }
    return this.#walk === undefined && this.#sweep === undefined ? 'done' : 'more'
  }

  /** Drops the list if it has lapsed, or begins the walk that it needs. */
  #look(bucket: string, context: ListerContext): void {
    const { changes, ring } = context.resources.shared
    const list = changes.held(bucket)
    if (list === undefined) return
    const properties = servedProperties(bucket, context)!
    const retentionMs = retentionMsOf(properties)
    const slackMs = Math.max(1_000, retentionMs * ageSlack)
    if (list.idleMs(context.now()) > retentionMs + slackMs + lapseSlackMs) return this.#lapse(list, context)
    list.tend(slackMs, context)
    if (this.#walk !== undefined || list.bytes === 0) return
    const bytesMax = bytesMaxOf(properties, context) * (list.head.formers === undefined ? 1 : dividedGrowthMax)
    const begun = this.#compactions.get(list)
    if (begun !== undefined && list.bytes <= bytesMax * overrunMax) return
    begun?.complete(context)
    const { compactedBytes } = list.head
    const grown = list.bytes - compactedBytes
    const dueMs = list.clockAt(context.now()) - retentionMs
    // A few keys that change often must not push the others out.
    const hasGrown =
      grown > Math.max(compactedBytes, compactedBytesMin) || (list.bytes > bytesMax && grown > bytesMax * uncompactedShare)
    // What is too large even when compacted is trimmed first. Under steady writes, another compaction may always be due.
    if (hasGrown && compactedBytes <= bytesMax)
      this.#beginPass(list, new ListCompaction(list, ring.news!.view.partitions), context)
    else if (list.bytes > bytesMax || (this.#oldestMs.get(list) ?? 0) < dueMs - slackMs)
      this.#walk = this.#trimming(list, dueMs, bytesMax, context)
  }

  #beginPass(list: ChangeList, compaction: ListCompaction, context: ListerContext): void {
    this.#compactions.delete(list)
    this.#compactions.set(list, compaction)
    this.#walk = compaction.nextPass(context)
  }

  #lapse({ bucket }: ChangeList, context: ListerContext): void {
    if (!context.resources.shared.changes.drop(bucket, context)) return
    context.log.info(
      { bucket },
      "stopped recording the bucket's changes, because no feed has read them within the retention period"
    )
  }

  #trimming(list: ChangeList, dueMs: number, bytesMax: number, context: ListerContext): Walk {
    const counted = Math.min(list.bytes, list.head.compactedBytes + bytesMax * uncompactedShare)
    const excess = counted > bytesMax ? counted - bytesMax * trimmedShare : 0
    if (excess > 0) this.#noteOverflow(list, bytesMax, context)
    let { from } = list.head
    let freed = 0
    let oldestMs = list.clockAt(context.now())
    return {
      list,
      after: from,
      visit({ number, note, bytes }) {
        const addedMs = (note.addedSeconds + 1) * 1_000
        if (freed >= excess && addedMs >= dueMs) {
          oldestMs = addedMs
          return false
        }
        from = number
        freed += bytes
        return true
      },
      end: () => {
        this.#oldestMs.set(list, oldestMs)
        // The size is an estimate, and may be higher than that of all notes.
        list.bytes -= Math.max(0, excess - freed)
        list.trim(from, freed, context)
      }
    }
  }

  #noteOverflow(list: ChangeList, bytesMax: number, context: ListerContext): void {
    this.#overflows.add()
    if (this.#overflown.has(list)) return
    this.#overflown.add(list)
    const text =
      'a list of changes is full: consumers that are too far behind will have to resynchronize. To prevent this, raise the "backlog" property of the bucket'
    context.log.info({ bucket: list.bucket, bytesMax }, text)
  }

  #continueWalk(walk: Walk, message: ListerStep, context: ListerContext): Progress {
    const { list } = walk
    if (context.resources.shared.changes.held(list.bucket)?.id !== list.id) {
      this.#walk = undefined
      return 'more'
    }
    const after = Math.max(walk.after, list.head.from)
    if (waitsForNotes(list, after, stepNotes, message, context)) return 'waits'
    const { notes, to } = list.after(after, stepNotes, context)
    walk.after = to
    if (notes.every(note => walk.visit(note)) && to < list.end) return 'more'
    this.#walk = undefined
    walk.end()
    return 'more'
  }
}

/** The share of this thread in the bucket's limit. */
function bytesMaxOf({ backlog = bucketSchema.backlog.default }: BucketProperties, { resources, host }: ListerContext): number {
  const { ring, room } = resources.shared
  const threads = hostNamed(ring.news?.view, host)?.threads ?? 1
  return (backlog / threads) * (room.fullShare > 0 ? fullDiskShare : 1)
}
