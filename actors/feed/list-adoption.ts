import type { ThreadAddress } from '../../bus/bus.ts'
import { partitionOf, positionOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { reached } from '../../model/rare-branches.ts'
import type { Completion } from '../../storage/record-store.ts'
import { entryOf, replicaCountsOf } from '../ring/bucket-table.ts'
import type { ChangeList } from '../vnode/changes/change-list.ts'
import { anyBucket } from '../vnode/changes/change-lists.ts'
import { coverageOf, returnedAs, withOrigin } from '../vnode/changes/list-head.ts'
import { type AdoptLists, type LendReply, type LendRequest, type ListGain, listerOn, type NotesLent } from './list-protocol.ts'
import { decodeNotes, encodeNotes } from './listed-changes.ts'
import { type ListerContext, type ListerStep, retentionMsOf, servedProperties, waitsForNotes } from './lister-context.ts'
import { OmittedNotes } from './omitted-notes.ts'

/** The notes of one bucket that are still to come from a source. */
interface Loan {
  readonly bucket: string
  readonly idleMs: number
  readonly partitions: readonly number[]
  /** The id of the source's list, 0 at first, and how far it was read. */
  list: number
  after: number
  readonly omitted: OmittedNotes
}

/** A request without a reply is repeated by the next reminder after this time. */
const askMs = 1_500
/** How long to wait if the table lags behind. */
const roomMs = 50
const noBytes = new Uint8Array(0)

/**
 * Takes over the notes of the partitions that a thread has fetched, from one source and bucket after the other. It runs after the
 * records have arrived, and while the thread gets every new write. So a change has a note here, or had one at the source before.
 * @see docs/decisions/0032-change-feeds.md
 */
export class ListAdoption {
  #order: AdoptLists
  /** The sources that are left. The last is being asked, and `#loans` is undefined until it has named its lists. */
  readonly #sources: ThreadAddress[]
  #loans: Loan[] | undefined = undefined
  /** By list: the number of its intake. */
  readonly #intakes = new Map<number, number>()
  #correlation: number
  #askedMs = Number.NEGATIVE_INFINITY
  /** The request that has no reply yet, and the list here that it is for. */
  #open: { readonly request: LendRequest; readonly bucket?: string; readonly list?: number } | undefined
  #writes = 0
  #hasFailed = false

  constructor(order: AdoptLists, context: ListerContext) {
    const { changes } = context.resources.shared
    this.#order = order
    this.#sources = [...new Set(order.gains.flatMap(({ sources }) => sources))]
    this.#correlation = Math.floor(context.random() * 2 ** 30)
    if (context.resources.shared.ring.news === undefined) this.#hasFailed = true
    else for (const bucket of changes.buckets()) this.#intakeOf(changes.held(bucket)!, context)
  }

  /** Whether the order is the one that this carries out. After a failure it starts over. */
  continues({ id }: AdoptLists): boolean {
    return id === this.#order.id && !this.#hasFailed
  }

  remind(order: AdoptLists, context: ListerContext): void {
    this.#order = order
    if (context.now() - this.#askedMs < askMs) return
    const { request, bucket, list } = this.#open ?? {}
    const hasLapsed = bucket !== undefined && context.resources.shared.changes.held(bucket)?.id !== list
    if (request === undefined || hasLapsed || this.#hasFailed) return this.#ask(context)
    // The first reply still counts, since a source with a slow disk needs longer than this for each.
    this.#askedMs = context.now()
    context.send(listerOn(this.#sources.at(-1)!), request)
  }

  receive(message: LendReply | Extract<ListerStep, { kind: 'adopt' }>, context: ListerContext): void {
    if ((message.kind === 'adopt' ? message.correlation : context.correlation) !== this.#correlation) return
    if (message.kind === 'lists-named') {
      const source = this.#sources.at(-1)!
      this.#loans = message.lists.flatMap(([bucket, idleMs]) => {
        const partitions = this.#partitionsOf(bucket, ({ sources }) => sources.includes(source), context)
        const omitted = new OmittedNotes(retentionMsOf(servedProperties(bucket, context)!))
        return partitions.length === 0 ? [] : { bucket, idleMs, partitions, list: 0, after: 0, omitted }
      })
    } else if (message.kind === 'notes-lent') this.#take(this.#loans!.at(-1)!, message, context)
    this.#ask(context)
  }

  /** Takes the next step, once all that has arrived is stored. */
  #ask(context: ListerContext): void {
    const { changes } = context.resources.shared
    const correlation = ++this.#correlation
    this.#open = undefined
    if (this.#writes > 0 || this.#hasFailed) return
    if (this.#loans?.length === 0) {
      this.#sources.pop()
      this.#loans = undefined
    }
    const source = this.#sources.at(-1)
    if (source === undefined) return context.signal(this.#order.replyTo, { kind: 'lists-adopted', id: this.#order.id })
    this.#askedMs = context.now()
    const loan = this.#loans?.at(-1)
    const replyTo = context.replyRef<LendReply>(correlation)
    if (loan === undefined) {
      this.#open = { request: { kind: 'name-lists', replyTo } }
      return context.send(listerOn(source), this.#open.request)
    }
    if (!changes.makeRoom()) return void context.after(roomMs, { kind: 'adopt', correlation })
    const { bucket, partitions, after } = loan
    // From here on, new writes have their notes in this list.
    const list = changes.follow(bucket, loan.idleMs, context)
    this.#intakeOf(list, context)
    this.#open = { request: { kind: 'lend-notes', bucket, partitions, after, replyTo }, bucket, list: list.id }
    context.send(listerOn(source), this.#open.request)
  }

  #take(loan: Loan, lent: NotesLent, context: ListerContext): void {
    reached('a list of changes is adopted')
    const { changes, ring } = context.resources.shared
    const list = changes.follow(loan.bucket, loan.idleMs, context)
    const isFirst = loan.list === 0
    // One of the two lists has lapsed meanwhile.
    if (!isFirst && (lent.list !== loan.list || !this.#intakes.has(list.id))) return void (this.#hasFailed = true)
    const intake = this.#intakeOf(list, context)
    const gained = this.#partitionsOf(loan.bucket, ({ isComplete }) => !isComplete, context)
    const coverage = lent.coverage
      .map(({ lists, partitions }) => ({ lists, partitions: partitions.filter(each => gained.includes(each)) }))
      .filter(({ partitions }) => partitions.length > 0)
    const { head } = list
    for (const { number, note, ageMs } of decodeNotes(loan.bucket, lent.frame)) {
      const partition = partitionOf(positionOf(note.key), ring.news!.view.partitions)
      const past = { wallMs: note.wallMs, origins: withOrigin(note.origins, lent.list, number), ageMs }
      const original = returnedAs(note.origins, head)
      if (original !== undefined) loan.omitted.reuse(original, past, partition, coverage)
      else if (!loan.omitted.leavesOut(past, partition, coverage)) list.adopt(note, past, this.#expect(context), context)
    }
    loan.list = lent.list
    loan.after = lent.to
    if (lent.isMore && !isFirst) return
    // Values that the source had yet to note as expired are looked for here.
    changes.rescanExpiries(list, lent.expiredToMs)
    if (lent.isMore) return
    // Only now is it known which notes were left out, and where the source's horizon is.
    list.cover(intake, loan.omitted.narrowed(coverage), this.#expect(context), context)
    this.#loans!.pop()
  }

  #intakeOf(list: ChangeList, context: ListerContext): number {
    let number = this.#intakes.get(list.id)
    if (number === undefined) {
      const partitions = this.#partitionsOf(list.bucket, ({ isComplete }) => !isComplete, context)
      number = partitions.length === 0 ? 0 : list.beginIntake(partitions, this.#expect(context), context)
      this.#intakes.set(list.id, number)
    }
    return number
  }

  #partitionsOf(bucket: string, isWanted: (gain: ListGain) => boolean, { resources }: ListerContext): number[] {
    const { table, view } = resources.shared.ring.news!
    const counts = replicaCountsOf(entryOf(table, bucket), view.replicas)
    const gains = this.#order.gains.filter(gain => (bucket === anyBucket || counts.includes(gain.n)) && isWanted(gain))
    return [...new Set(gains.map(({ partition }) => partition))]
  }

  #expect(context: ListerContext): Completion {
    this.#writes++
    return {
      settled: why => {
        this.#hasFailed ||= why !== undefined
        if (--this.#writes === 0) context.after(0, { kind: 'adopt', correlation: this.#correlation })
      }
    }
  }
}

/** Answers a thread that adopts notes from this one. */
export function lend(request: LendRequest, context: ListerContext): void {
  const { changes, ring } = context.resources.shared
  if (request.kind === 'name-lists') {
    const followed = changes.buckets().filter(bucket => bucket !== anyBucket)
    const lists = followed.map(bucket => [bucket, changes.held(bucket)!.idleMs(context.now())] as const)
    return context.send(request.replyTo, { kind: 'lists-named', lists })
  }
  const { bucket, partitions, replyTo } = request
  const list = changes.held(bucket)
  const none = {
    kind: 'notes-lent',
    list: 0,
    to: 0,
    isMore: false,
    frame: noBytes,
    coverage: [],
    expiredToMs: context.wallMs()
  } as const
  if (list === undefined) return context.send(replyTo, none)
  const after = Math.max(request.after, list.head.from)
  const lent = (): NotesLent => {
    const { id, expiredToMs, head } = list
    return { ...none, list: id, to: after, isMore: true, coverage: coverageOf(head, partitions), expiredToMs }
  }
  // Once this write has settled, so have those from before the other thread began to list.
  if (request.after === 0) return list.save({}, { settled: () => context.send(replyTo, lent()) }, context)
  if (ring.news === undefined || waitsForNotes(list, after, limits.feedChangesMax, request, context)) return
  if (context.postpone('transfer', request)) return
  const { notes, to } = list.after(after, limits.feedChangesMax, context)
  const [wanted, count] = [new Set(partitions), ring.news.view.partitions]
  const moving = notes.filter(({ note }) => wanted.has(partitionOf(positionOf(note.key), count)))
  let bytes = 0
  const fitting = moving.filter(each => (bytes += each.bytes) - each.bytes < limits.parcelBytes)
  const last = fitting.length < moving.length ? fitting.at(-1)!.number : to
  const nowMs = context.now()
  const frame = encodeNotes(fitting.map(each => ({ ageMs: list.ageMsOf(each, nowMs), record: undefined, ...each })))
  context.send(replyTo, { ...lent(), to: last, isMore: last < list.end, frame })
}
