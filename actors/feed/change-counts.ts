import { marksOf } from '../../model/feed-marks.ts'
import { fingerprintOf } from '../../model/feed-position.ts'
import { bucketOf, type Key, partitionOf, positionOf } from '../../model/key.ts'
import type { ChangeList } from '../vnode/changes/change-list.ts'
import type { Lack } from '../vnode/changes/list-head.ts'
import type { ChangesCounted, CountChanges } from './list-protocol.ts'
import { isNeeded, placeFor, type Wanted } from './listed-changes.ts'
import { type ListerContext, type ListerStep, waitsForNotes } from './lister-context.ts'

interface Count extends Pick<Wanted, 'prefix' | 'marks'> {
  readonly request: CountChanges
  readonly list: ChangeList
  readonly lack: Lack | undefined
  readonly untilMs: number
  readonly from: number
  after: number
  /** Those that were counted, or must not be. */
  readonly keys: Set<Key>
  readonly counts: Map<number, number>
  oldestMs: number | undefined
  bytes: number
}

const stepNotes = 1_000
/** After this long, or this many keys, the rest of the list is estimated. */
const countMsMax = 400
const keysMax = 131_072
/** Further requests get no reply. */
const countsMax = 64
const broken: ChangesCounted = Object.freeze({ kind: 'changes-counted', count: 0, oldestMs: undefined, isBroken: true })

/** Counts the keys that a feed would get from the lists of this thread, if it resumed at a position. */
export class ChangeCounts {
  /** The first is in progress. */
  readonly #counts: Count[] = []

  begin(request: CountChanges, context: ListerContext): void {
    const prefix = request.prefix as Key
    const list = context.resources.shared.changes.find(bucketOf(prefix), context)
    if (list === undefined) return context.send(request.replyTo, broken)
    const marks = marksOf(request.marks)
    const { after, lack } = placeFor(list, marks, context)
    if (lack?.isAll === true && lack.partitions.length === 0) return context.send(request.replyTo, broken)
    if (this.#counts.length >= countsMax) return
    const none = { keys: new Set(request.except), counts: new Map<number, number>(), oldestMs: undefined, bytes: 0 }
    const untilMs = context.now() + countMsMax
    if (this.#counts.push({ request, list, prefix, marks, lack, untilMs, from: after, after, ...none }) === 1)
      context.after(0, { kind: 'count' })
  }

  step(message: ListerStep, context: ListerContext): void {
    const count = this.#counts[0]!
    const { list } = count
    const after = Math.max(count.after, list.head.from)
    if (waitsForNotes(list, after, stepNotes, message, context)) return
    const { notes, to } = list.after(after, stepNotes, context)
    const partitions = context.resources.shared.ring.news?.view.partitions ?? 1
    for (const each of notes) {
      const { key, state, wallMs } = each.note
      count.bytes += each.bytes
      if (count.keys.has(key) || !isNeeded(each, count) || count.request.recent?.includes(fingerprintOf(key, state)) === true)
        continue
      const partition = partitionOf(positionOf(key), partitions)
      count.keys.add(key)
      count.counts.set(partition, (count.counts.get(partition) ?? 0) + 1)
      count.oldestMs = Math.max(count.oldestMs ?? 1, context.wallMs() - wallMs)
    }
    count.after = to
    if (to >= list.end || count.keys.size >= keysMax || context.now() >= count.untilMs) {
      this.#counts.shift()
      context.send(count.request.replyTo, countedOf(count))
    }
    if (this.#counts.length > 0) context.after(0, { kind: 'count' })
  }
}

function countedOf({ list, from, after, counts, bytes, oldestMs, lack }: Count): ChangesCounted {
  const numbersAbove = (number: number): number =>
    list.head.runs.reduce((sum, [first, last]) => sum + Math.max(0, last - Math.max(first, number)), 0)
  const [read, all] = [numbersAbove(from) - numbersAbove(after), numbersAbove(from)]
  // Compaction leaves numbers without a note, so the size of the list limits the estimate.
  const scale = after >= list.end || bytes === 0 ? 1 : Math.max(1, Math.min(all / read, list.bytes / bytes))
  const scaled = [...counts].map(([partition, count]) => [partition, Math.round(count * scale)] as const)
  return {
    kind: 'changes-counted',
    count: scaled.reduce((sum, [, count]) => sum + count, 0),
    oldestMs,
    isBroken: false,
    counts: scaled,
    lack
  }
}
