import type { Fault } from '../../../model/fault.ts'
import { partitionOf, positionOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Completion, RecordStore } from '../../../storage/record-store.ts'
import { ChangeList, type ListContext, listHomeIn, type NumberedNote, storedOverheadBytes } from './change-list.ts'
import { anyBucket, storedHeads } from './change-lists.ts'
import { encodeNote, noteOf } from './change-note.ts'
import { coverageOf, type ListHead, withOrigin } from './list-head.ts'
import { headKeyOf, noteKeyOf } from './list-keys.ts'

export interface DivisionTerms {
  readonly partitions: number
  readonly from: { readonly era: number; readonly threads: number }
  readonly to: DivisionTerms['from']
}

/** The lists of one bucket, by their former thread. */
type Sources = Map<number, ChangeList>

/** A new list while it gets its notes. Its first number is that of its intake. */
interface Target {
  readonly head: ListHead
  last: number
  bytes: number
}

const pageNotes = 1_024

/**
 * Divides a host's lists among another number of data threads, before any of them runs. To a consumer, it is as if each partition
 * had moved. The new heads replace the former ones, so they are written last: until then, a later start can begin again.
 * @see docs/decisions/0032-change-feeds.md
 */
export class ListDivision {
  /** Why the store has refused a write. The division then ends early. */
  fault: Fault | undefined = undefined
  readonly #store: RecordStore
  readonly #terms: DivisionTerms
  readonly #context: ListContext
  readonly #buckets = new Map<string, Sources>()
  #writes = 0
  readonly #written: Completion = {
    settled: why => {
      this.#writes--
      this.fault ??= why
    }
  }

  constructor(store: RecordStore, terms: DivisionTerms, context: ListContext) {
    this.#store = store
    this.#terms = terms
    this.#context = context
    for (let thread = 0; thread < terms.from.threads; thread++)
      for (const [bucket, head] of storedHeads(store, thread).heads) {
        if (head.era !== terms.from.era || bucket === anyBucket) continue
        const list = new ChangeList(bucket, head, listHomeIn(store, thread), context.now())
        this.#buckets.set(bucket, (this.#buckets.get(bucket) ?? new Map<number, ChangeList>()).set(thread, list))
      }
  }

  get lists(): readonly ChangeList[] {
    return [...this.#buckets.values()].flatMap(sources => [...sources.values()])
  }

  /** Yields whenever it has to wait for the store. */
  *steps(): Generator<void> {
    const divided = new Map<string, readonly ListHead[]>()
    for (const [bucket, sources] of this.#buckets) {
      const targets = Array.from({ length: this.#terms.to.threads }, (): Target => {
        const head = ChangeList.newHead(this.#terms.to.era, this.#context)
        return { head, last: head.from + 1, bytes: 0 }
      })
      yield* this.#copyNotes(sources, targets)
      while (this.#writes > 0) yield
      if (this.fault !== undefined) return
      const heads = targets.map((target, thread) => this.#headOf(thread, target, sources))
      divided.set(bucket, heads)
    }
    for (const [bucket, heads] of divided) {
      while (!this.#store.makeRoom()) yield
      for (const [thread, head] of heads.entries()) {
        this.#writes++
        this.#store.write(thread, headKeyOf(bucket), Buffer.from(JSON.stringify(head)), 'flushed', this.#written)
      }
    }
    while (this.#writes > 0) yield
  }

  *#copyNotes(sources: Sources, targets: readonly Target[]): Generator<void> {
    let copied = 0
    for (const [list, each] of oldestFirst([...sources.values()], this.#context)) {
      const { number, note } = each
      if (copied++ % pageNotes === 0) while (this.#writes > 0 || !this.#store.makeRoom()) yield
      if (this.fault !== undefined) return
      const thread = partitionOf(positionOf(note.key), this.#terms.partitions) % targets.length
      const target = targets[thread]!
      const earlierSeconds = Math.floor(list.ageMsOf(each, this.#context.now()) / 1_000)
      const record = encodeNote(noteOf(note, note.wallMs, 0, withOrigin(note.origins, list.id, number)), earlierSeconds)
      target.bytes += storedOverheadBytes + record.length
      this.#writes++
      this.#store.write(thread, noteKeyOf(target.head.id, ++target.last), record, 'flushed', this.#written)
    }
  }

  /** Call it after the notes are read, since a damaged one moves the horizon of its list. */
  #headOf(thread: number, { head, last, bytes }: Target, sources: Sources): ListHead {
    const { partitions, from, to } = this.#terms
    const own = Array.from({ length: partitions }, (_, partition) => partition).filter(each => each % to.threads === thread)
    const coverage = [...sources].flatMap(([former, list]) =>
      coverageOf(
        list.head,
        own.filter(each => each % from.threads === former)
      )
    )
    const lists = [...sources.values()]
    const formers = [...lists.flatMap(list => list.head.formers ?? []), ...lists.map(list => list.head)]
    const byId = new Map(formers.map(each => [each.id, { id: each.id, from: each.from, runs: each.runs }]))
    return {
      ...head,
      runs: [[head.from, last]],
      intakes: coverage.map(each => ({ number: head.from + 1, ...each })),
      formers: [...byId.values()].slice(-2 * limits.dataThreadsMax),
      askedMs: -Math.min(...lists.map(list => list.idleMs(this.#context.now()))),
      expiredToMs: Math.min(...lists.map(list => list.expiredToMs)),
      isDropped: lists.every(list => list.head.isDropped === true),
      bytes
    }
  }
}

/** Merges the lists by the times of their notes. Each keeps its own order. */
function* oldestFirst(lists: readonly ChangeList[], context: ListContext): Generator<readonly [ChangeList, NumberedNote]> {
  const cursors = lists.map(list => {
    const notes = notesOf(list, context)
    return { list, notes, next: notes.next().value }
  })
  const timeOf = (next: NumberedNote | undefined): number => next?.note.wallMs ?? Number.POSITIVE_INFINITY
  for (;;) {
    const oldest = cursors.reduce((one, other) => (timeOf(other.next) < timeOf(one.next) ? other : one))
    if (oldest.next === undefined) return
    yield [oldest.list, oldest.next]
    oldest.next = oldest.notes.next().value
  }
}

function* notesOf(list: ChangeList, context: ListContext): Generator<NumberedNote, undefined> {
  for (let after = list.head.from; after < list.end; ) {
    const { notes, to } = list.after(after, pageNotes, context)
    yield* notes
    after = Math.max(to, list.head.from)
  }
  return undefined
}
