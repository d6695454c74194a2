import type { ThreadAddress } from '../../bus/bus.ts'
import { idOf, numbersOf, type PlaceMark, type ReadonlyMarks } from '../../model/feed-marks.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { wireOfOwnMarks, wireOfStoredLists, wireRangeOf } from '../../model/wire-version.ts'
import type { HostView } from '../ring/ring-view.ts'
import type { ChangeNote } from '../vnode/changes/change-note.ts'
import { type Lack, undonePlace } from '../vnode/changes/list-head.ts'
import { notesIn } from './earlier-lists.ts'
import { type ChangesListed, type ListChanges, type ListNotes, type NotesListed, resumed } from './list-protocol.ts'
import { decodeNotes } from './listed-changes.ts'

/** A note that a feed has received. It is done once the consumer's queue has its change, or a later one of its key. */
export interface OpenNote {
  readonly source: FeedSource
  readonly list: number
  /** 0 if the list gives no number for each note. */
  readonly number: number
  readonly noted: ChangeNote
  /** When the record changed, on the feed's clock. Only the order of deliveries rests on it. */
  readonly changedMs: number
  /** The minted record, and a time on the feed's clock before which it was certainly not minted. */
  record: Uint8Array | undefined
  readonly mintedAfterMs: number
  /** The source's wall clock when it sent the note. */
  readonly wallMs: number
  isDone: boolean
}

/** The end of a reply. */
interface PageEnd {
  readonly list: number
  readonly number: number
  readonly noted?: undefined
  /** When the reply was asked for, if the list had nothing more. */
  readonly askedMs: number | undefined
  readonly isDone: true
}

/** Changes that a source may lack, and that other owners have to supply. */
export interface Hole {
  readonly lack: Lack
  /** When the feed learned of it. */
  readonly seenMs: number
  /** Whether the list is new to the consumer. Otherwise it has dropped notes that the consumer had yet to read. */
  readonly isNewList: boolean
}

/** What a feed makes a request of. */
export interface Asking {
  readonly prefix: Key
  /** The marks of all lists; undefined while a feed that begins now takes its first. */
  readonly marks: ReadonlyMarks | undefined
  readonly nowMs: number
  /** See `DeliveredChanges.sinceMs`. */
  readonly sinceMs: number
  readonly waitMs: number
}

/** The next reply is asked for when fewer notes than this wait for their turn. */
const waitingNotesMin = 256
/** Most notes behind the first that is not done. Keys that cannot be read stop the source here. */
const windowNotesMax = 4_096

/** Whether the consumer has notes that the source's list has lost. */
export function isUndone({ hole }: FeedSource): boolean {
  return hole?.lack.has === undonePlace
}

/** A data thread of the cluster, as a feed follows it. */
export class FeedSource {
  readonly thread: ThreadAddress
  host: HostView
  /** The id of its list; 0 until it has answered. */
  list = 0
  /** How far the list was read. An earlier release has two such numbers, and this is the lower. */
  #readTo = 0
  #earlier: Pick<ListChanges, 'minted' | 'merged'> | undefined = undefined
  /** What was read, from the first note that is not done. The feed has begun to work on the first `#begun` of them. */
  #window: (OpenNote | PageEnd)[] = []
  #first = 0
  #begun = 0
  /** The last place before the window. */
  #done: readonly [list: number, number: number] | undefined = undefined
  hole: Hole | undefined = undefined
  /** What the list lacks up to this number was supplied. */
  #filledTo = -1
  /** See `ChangeLists.minter`. */
  minter: readonly [vnode: number, above: number] = [0, 0]
  /** The consumer's queue has all that the thread had listed at this time. */
  clearedMs = Number.NEGATIVE_INFINITY
  /** Since when the thread has not answered; undefined while it does. */
  silentMs: number | undefined
  /** When the last request that it answered was sent. */
  lastAskedMs = 0
  /** The wall clock of the thread in its last reply. */
  wallMs = 0
  /** Whether a request has been answered or has failed. */
  isTried = false
  /** Set while a request is in flight, or a pause before the next lasts. */
  isBusy = false
  /** Whether the thread had nothing more to list in its last reply. */
  isAtEnd = false
  /** Set from a `marks-needed` until the list was read to its end. */
  needsAllMarks = false

  constructor(thread: ThreadAddress, host: HostView, nowMs: number) {
    this.thread = thread
    this.host = host
    this.silentMs = nowMs
  }

  get hasRoom(): boolean {
    const { length } = this.#window
    return length - this.#begun < waitingNotesMin && length - this.#first < windowNotesMax
  }

  /** The next note that the feed has not begun to work on. */
  get next(): OpenNote | undefined {
    for (; this.#begun < this.#window.length; this.#begun++) {
      const each = this.#window[this.#begun]!
      if (each.noted !== undefined) return each
    }
    return undefined
  }

  /** Call when the feed begins to work on `next`. */
  begin(): void {
    this.#begun++
  }

  request({ prefix, marks, nowMs, sinceMs, waitMs }: Asking): Omit<ListNotes, 'replyTo'> | Omit<ListChanges, 'replyTo'> {
    const rememberedMs = nowMs - sinceMs
    const own = this.list === 0 ? undefined : this.#markAt(this.list, this.#readTo)
    const wire = wireRangeOf(this.host.version).most
    const isSteady = this.silentMs === undefined && this.hole === undefined && !this.needsAllMarks
    if (own !== undefined && isSteady && wire >= wireOfOwnMarks) {
      const lead = marks?.leadIn(this.list)
      const both = lead !== undefined && lead.upTo > this.#readTo ? [own, lead] : [own]
      return { kind: 'list-notes', prefix, marks: numbersOf(both), isPartial: true, rememberedMs, waitMs }
    }
    const others = marks?.all().filter(mark => idOf(mark) !== this.list)
    const all = own === undefined ? others : [...(others ?? []), own]
    if (wire >= wireOfStoredLists) return { kind: 'list-notes', prefix, marks: all && numbersOf(all), rememberedMs, waitMs }
    const { minted, merged } = this.#earlier ?? { minted: this.#readTo, merged: this.#readTo }
    const place =
      own === undefined
        ? { vnode: marks === undefined ? 0 : resumed, known: numbersOf(others ?? []) }
        : { vnode: this.list, known: [] }
    const terms = { isMerging: true, begunMs: rememberedMs, rememberedMs, waitMs, followsMoves: true }
    return { kind: 'list-changes', prefix, minted, merged, ...place, ...terms }
  }

  /** @param asked what the request was made of */
  listed(reply: NotesListed | ChangesListed, asked: Asking, nowMs: number): void {
    const isEarlier = reply.kind === 'changes-listed'
    const [list, to] = isEarlier ? [reply.vnode, Math.min(reply.minted, reply.merged)] : [reply.list, reply.to]
    const { wallMs, isMore } = reply
    for (const { number, note, ageMs, record } of isEarlier ? notesIn(reply) : decodeNotes(bucketOf(asked.prefix), reply.frame)) {
      const [changedMs, mintedAfterMs] = [nowMs - ageMs, Math.max(asked.nowMs - ageMs, asked.sinceMs)]
      this.#window.push({ source: this, list, number, noted: note, changedMs, record, mintedAfterMs, wallMs, isDone: false })
    }
    // Replies without notes pile up behind a key that cannot be read.
    if (this.#window.length > this.#first && this.#window.at(-1)!.noted === undefined && this.#window.at(-1)!.list === list)
      this.#begun = Math.min(this.#begun, --this.#window.length)
    this.#window.push({ list, number: to, askedMs: isMore ? undefined : asked.nowMs, isDone: true })
    if (list !== this.list || to < this.#readTo) this.#filledTo = -1
    const found = { seenMs: nowMs, isNewList: list !== this.list && asked.marks?.placeIn(list) === undefined }
    if (!isEarlier) this.#noteLack(reply.lack, list, found)
    // An earlier release reports a break only once.
    else if (reply.brokenMs !== undefined) this.hole = { lack: { isAll: true, partitions: [], has: 0, upTo: to }, ...found }
    this.#earlier = isEarlier ? { minted: reply.minted, merged: reply.merged } : undefined
    this.minter = isEarlier ? [list, 0] : reply.minter
    this.list = list
    this.#readTo = to
    this.isAtEnd = !isMore
    this.needsAllMarks &&= isMore
    this.wallMs = wallMs
    this.lastAskedMs = asked.nowMs
    this.silentMs = undefined
  }

  /** Passes the notes that are done. @returns the consumer's mark, if it has moved */
  advance(): PlaceMark | undefined {
    const before = this.#done
    for (; this.#window[this.#first]?.isDone === true; this.#first++) {
      const each = this.#window[this.#first]!
      if (each.number !== 0) this.#done = [each.list, each.number]
      if (each.noted === undefined && each.askedMs !== undefined) this.clearedMs = each.askedMs
    }
    if (this.#first * 2 >= this.#window.length) {
      this.#window = this.#window.slice(this.#first)
      this.#begun = Math.max(0, this.#begun - this.#first)
      this.#first = 0
    }
    return this.#done === before ? undefined : this.#markAt(...this.#done!)
  }

  /** The other owners have supplied what the list lacks. @returns the consumer's mark */
  filled(): PlaceMark | undefined {
    this.#filledTo = this.hole!.lack.upTo
    this.hole = undefined
    return this.#done && this.#markAt(...this.#done)
  }

  #noteLack(lack: Lack | undefined, list: number, found: Omit<Hole, 'lack'>): void {
    const hole = list === this.list ? this.hole : undefined
    if (lack === undefined || lack.upTo <= this.#filledTo) this.hole = undefined
    else if (hole === undefined || lack.upTo > Math.max(hole.lack.upTo, this.#readTo)) this.hole = { lack, ...found }
    // A horizon that moves over notes which the feed has read does not widen the hole.
    else this.hole = { ...hole, lack: { ...lack, upTo: Math.max(lack.upTo, hole.lack.upTo) } }
  }

  /** A mark claims nothing beyond a hole, so a feed that resumes there finds the hole again. */
  #markAt(list: number, number: number): PlaceMark {
    return { kind: 'place', list, has: Math.min(number, this.hole?.lack.has ?? number), after: number }
  }
}
