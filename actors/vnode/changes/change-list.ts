import { Reader } from '../../../bus/codec.ts'
import { assert } from '../../../model/assertion.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { Completion, Durability, RecordStore } from '../../../storage/record-store.ts'
import { listerOn } from '../../feed/list-protocol.ts'
import { type ChangeNote, encodeNote, type Noted, noOrigins, noteOf, readNote } from './change-note.ts'
import { type Intake, type ListHead, withIntake, withRun } from './list-head.ts'
import { headKeyOf, noteKeyOf, noteNumberIn, notesEndOf } from './list-keys.ts'

export type ListContext = Pick<Context, 'now' | 'recently' | 'wallMs' | 'random' | 'signal' | 'thread'>

/** What the lists of a thread share. */
export interface ListHome {
  readonly store: RecordStore
  readonly partition: number
  /** Bytes of the notes and records that all lists keep in memory. */
  recentBytes: number
  /** Buckets whose lists have grown since the lister last looked. */
  readonly unread: Set<string>
  /** Whether the partition may have notes or heads that belong to no list, or lie behind its horizon. */
  hasLeftovers: boolean
}

export function listHomeIn(store: RecordStore, partition: number): ListHome {
  return { store, partition, recentBytes: 0, unread: new Set(), hasLeftovers: false }
}

export interface NumberedNote {
  readonly number: number
  readonly note: ChangeNote
  /** About how much room it takes in the table. */
  readonly bytes: number
  /** How long former lists have kept it. */
  readonly earlierSeconds?: number | undefined
  /** The record as it was minted, and when that was on the thread's monotonic clock; only set for recent notes. */
  readonly minted?: { readonly record: Uint8Array; readonly atMs: number } | undefined
}

/** What a note brings along from other lists. */
export interface NotePast extends Pick<ChangeNote, 'wallMs' | 'origins'> {
  readonly ageMs: number
}

export interface NotePage {
  readonly notes: readonly NumberedNote[]
  /** The page has all notes up to this number. */
  readonly to: number
}

interface Scanned {
  readonly notes: readonly NumberedNote[]
  /** The highest number of a damaged note among them. */
  readonly damaged: number | undefined
  readonly isLast: boolean
}

/** A write of the list, while it is in flight and for a short time afterwards. It has no note if it is that of the head. */
interface Recent extends Omit<NumberedNote, 'note'> {
  readonly note: ChangeNote | undefined
  readonly atMs: number
  outcome: 'open' | 'stored' | 'refused'
}

/** What a note takes in the table in addition to its encoded form, and what a recent one takes in memory. */
export const storedOverheadBytes = 32
const recentOverheadBytes = 200
/** How long notes stay in memory. Feeds that keep up read them much sooner. */
const recentMsMax = 2_000
/** Numbers follow the clock, so that a run on an old copy of the directory does not give out those of a forgotten run. */
const numbersPerMs = 1_024
const ignored: Completion = Object.freeze({ settled() {} })
const reader = new Reader()

/** Reports a note and the write that it is about, once both have settled. Feeds wait at the note until then. */
export class NotedWrite implements Completion {
  /** False if the store has refused the note at once. The record must not be written then. */
  isTaken = true
  #left = 1
  #why: Fault | undefined = undefined
  readonly #done: Completion
  readonly #onSettled: (isStored: boolean) => void

  constructor(done: Completion, onSettled: (isStored: boolean) => void) {
    this.#done = done
    this.#onSettled = onSettled
  }

  /** Announces the write of the record. */
  expect(): this {
    this.#left++
    return this
  }

  settled(why: Fault | undefined): void {
    this.#why ??= why
    if (--this.#left > 0) return
    this.#onSettled(this.#why === undefined)
    this.#done.settled(this.#why)
  }
}

/**
 * The changes of one bucket on one data thread, in the order in which they were stored.
 *
 * Invariants:
 * - A note is in the commit log before its record, so no crash leaves a record without it.
 * - Feeds see no number before it is stored. So a mark beyond the stored numbers shows that the directory has lost writes.
 * @see docs/decisions/0032-change-feeds.md
 */
export class ChangeList {
  readonly bucket: string
  readonly id: number
  readonly #home: ListHome
  /** The head as it was last changed. The members below are more recent. */
  #head: ListHead
  /** The last number that was given out, and (`end`) the last that feeds may see. */
  #last: number
  end: number
  bytes: number
  #askedMs: number
  expiredToMs: number
  /** What to add to the thread's clock to get that of the list. */
  readonly #clockOffsetMs: number
  /** Whether this run has its entry in `runs`. */
  #hasRun = false
  /** Whether the stored head is outdated in a way that matters. */
  #isDirty = false
  #saves = 0
  /** The horizon of the stored head. A restart would find the notes behind a later one missing. */
  storedFrom: number
  /** All writes above `#recentFrom`, oldest first. The first `#settled` of them are not in flight any more. */
  readonly #recent: Recent[] = []
  #recentFrom: number
  #settled = 0

  /** @param head as it is stored; its notes may go further */
  constructor(bucket: string, head: ListHead, home: ListHome, nowMs: number) {
    this.bucket = bucket
    this.id = head.id
    this.#home = home
    this.#head = head
    const saved = head.runs.at(-1)![1]
    const { notes, damaged } = this.#scan(saved, 1, undefined)
    const [latest] = notes
    this.storedFrom = head.from
    this.#last = this.end = this.#recentFrom = latest?.number ?? damaged ?? saved
    this.bytes = head.bytes + (latest === undefined ? 0 : Math.min(latest.number - saved, limits.notesUnsavedMax) * latest.bytes)
    this.#askedMs = head.askedMs
    this.expiredToMs = head.expiredToMs
    this.#clockOffsetMs = Math.max(head.clockMs, 1_000 * (latest?.note.addedSeconds ?? 0)) - nowMs
  }

  /** The head of a list that begins now. */
  static newHead(era: number, context: ListContext): ListHead {
    const [id, from] = [newListId(context), firstNumberAt(context)]
    const empty = { isTrimmed: false, intakes: [], spans: [], clockMs: 0, askedMs: 0, bytes: 0, compactedBytes: 0 }
    return { id, era, from, runs: [[from, from]], expiredToMs: context.wallMs(), ...empty }
  }

  /** What decides a consumer's place. Its times and sizes may be outdated. */
  get head(): ListHead {
    const { runs } = this.#head
    const [first, last] = runs.at(-1)!
    return last === this.#last ? this.#head : { ...this.#head, runs: [...runs.slice(0, -1), [first, this.#last]] }
  }

  /** Whether a write of the head is in flight. */
  get isSaving(): boolean {
    return this.#saves > 0
  }

  clockAt(nowMs: number): number {
    return nowMs + this.#clockOffsetMs
  }

  idleMs(nowMs: number): number {
    return this.clockAt(nowMs) - this.#askedMs
  }

  /** A feed has asked for changes. */
  asked(nowMs: number): void {
    this.#askedMs = Math.max(this.#askedMs, this.clockAt(nowMs))
  }

  /**
   * Writes the note of a change. Unless that is refused, the caller may write the record next, with `expect()` of the result.
   * @param record set if feeds may deliver it without reading the key
   */
  note(noted: Noted, record: Uint8Array | undefined, durability: Durability, done: Completion, context: ListContext): NotedWrite {
    if (this.#head.isDropped === true) this.save({ isDropped: false }, undefined, context)
    const note = noteOf(noted, context.wallMs(), this.#secondsAt(context), noOrigins)
    return this.#append(this.#nextNumber(context), note, 0, record, durability, done, context)
  }

  /** Adds a note that another list had. @param number default: the next */
  adopt(noted: Noted, { wallMs, origins, ageMs }: NotePast, done: Completion, context: ListContext, number?: number): void {
    const note = noteOf(noted, wallMs, this.#secondsAt(context), origins)
    this.#append(number ?? this.#nextNumber(context), note, Math.floor(ageMs / 1_000), undefined, 'flushed', done, context)
  }

  /** How long this list and former ones have kept a note, at least. */
  ageMsOf({ note, earlierSeconds = 0 }: NumberedNote, nowMs: number): number {
    return earlierSeconds * 1_000 + Math.max(0, this.clockAt(nowMs) - (note.addedSeconds + 1) * 1_000)
  }

  /** Call before records of the partitions arrive without notes. @returns the number of the intake */
  beginIntake(partitions: readonly number[], done: Completion | undefined, context: ListContext): number {
    const number = this.#nextNumber(context)
    this.save({ intakes: withIntake(this.#head.intakes, { number, partitions, lists: [] }) }, done, context)
    return number
  }

  /** Names the lists whose notes follow an intake. */
  cover(number: number, coverage: readonly Omit<Intake, 'number'>[], done: Completion, context: ListContext): void {
    const intakes = coverage.reduce((all, each) => withIntake(all, { number, ...each }), this.#head.intakes)
    this.save({ intakes }, done, context)
  }

  /** Moves the horizon. The notes behind it are left for the lister to erase. */
  trim(from: number, freedBytes: number, context: ListContext): void {
    if (from <= this.#head.from) return
    this.bytes = from >= this.#last ? 0 : Math.max(0, this.bytes - freedBytes)
    const intakes = this.#head.intakes.filter(({ number }) => number >= from)
    const compactedBytes = Math.max(0, this.#head.compactedBytes - freedBytes)
    this.save({ from, isTrimmed: true, intakes, formers: undefined, compactedBytes }, undefined, context)
  }

  /** Erases a note that another of its key has made needless. */
  drop(number: number): void {
    this.#home.store.erase(this.#home.partition, noteKeyOf(this.id, number), ignored)
  }

  /** Stores the head, with these changes. If the disk refuses, `tend` tries again. */
  save(changes: Partial<ListHead>, done: Completion | undefined, context: ListContext): void {
    const nowMs = context.now()
    const times = { clockMs: this.clockAt(nowMs), askedMs: this.#askedMs, expiredToMs: this.expiredToMs }
    this.#head = { ...this.head, ...times, bytes: this.bytes, ...changes }
    this.#isDirty = false
    this.#saves++
    const recent: Recent = { number: this.#last, note: undefined, bytes: 0, minted: undefined, atMs: nowMs, outcome: 'open' }
    const { from } = this.#head
    const saved: Completion = {
      settled: why => {
        this.#saves--
        this.#isDirty ||= why !== undefined
        this.#home.hasLeftovers ||= why === undefined && from > this.storedFrom
        if (why === undefined) this.storedFrom = from
        done?.settled(why)
      }
    }
    const write = this.#track(recent, saved, context)
    this.#home.store.write(
      this.#home.partition,
      headKeyOf(this.bucket),
      Buffer.from(JSON.stringify(this.#head)),
      'flushed',
      write
    )
  }

  /** Has the head stored by the next `tend`. */
  markDirty(): void {
    this.#isDirty = true
  }

  /** Call now and then. @param slackMs how far the stored time of the last request may lag */
  tend(slackMs: number, context: ListContext): void {
    const nowMs = context.now()
    this.#forget(recent => nowMs - recent.atMs > recentMsMax)
    if ((this.#isDirty || this.#askedMs - this.#head.askedMs > slackMs) && !this.isSaving) this.save({}, undefined, context)
  }

  /** Call when the list is dropped. */
  release(): void {
    for (const recent of this.#recent) this.#home.recentBytes -= memoryOf(recent)
    this.#recent.length = this.#settled = 0
  }

  /** Whether the notes after this number are in memory. */
  isRecent(after: number): boolean {
    return after >= this.#recentFrom
  }

  /** The next notes that are stored. If one is damaged, the horizon moves past it, and the page is empty. */
  after(after: number, notesMax: number, context: ListContext): NotePage {
    if (this.isRecent(after)) return this.#recentAfter(after, notesMax)
    const { notes, damaged, isLast } = this.#scan(after, notesMax, this.#recentFrom)
    if (damaged === undefined) return { notes, to: isLast ? this.#recentFrom : notes.at(-1)!.number }
    this.trim(damaged, 0, context)
    return { notes: [], to: after }
  }

  /** @param upTo undefined: the last notes, latest first */
  #scan(after: number, notesMax: number, upTo: number | undefined): Scanned {
    const { store, partition } = this.#home
    const end: Key = upTo === undefined ? notesEndOf(this.id) : noteKeyOf(this.id, upTo + 1)
    const { pairs, corrupt, next } = store.scan(
      partition,
      noteKeyOf(this.id, after),
      notesMax,
      end,
      undefined,
      upTo === undefined
    )
    const notes = pairs.map(({ key, record }): NumberedNote => {
      const note = readNote(this.bucket, reader.open(record))
      const earlierSeconds = reader.remaining > 0 ? reader.varint() : 0
      return { number: noteNumberIn(key), note, earlierSeconds, bytes: storedOverheadBytes + record.length }
    })
    const damaged = corrupt.length === 0 ? undefined : Math.max(...corrupt.map(noteNumberIn))
    return { notes, damaged, isLast: next === undefined }
  }

  #recentAfter(after: number, notesMax: number): NotePage {
    let low = 0
    for (let high = this.#settled; low < high; ) {
      const middle = (low + high) >>> 1
      if (this.#recent[middle]!.number > after) high = middle
      else low = middle + 1
    }
    const notes: NumberedNote[] = []
    for (let at = low; at < this.#settled; at++) {
      const { number, note, bytes, earlierSeconds, minted, outcome } = this.#recent[at]!
      if (note === undefined || outcome !== 'stored') continue
      if (notes.length === notesMax) return { notes, to: notes.at(-1)!.number }
      notes.push({ number, note, bytes, earlierSeconds, minted })
    }
    return { notes, to: Math.max(after, this.end) }
  }

  #secondsAt(context: ListContext): number {
    return Math.max(0, Math.floor(this.clockAt(context.recently()) / 1_000))
  }

  #nextNumber(context: ListContext): number {
    if (!this.#hasRun) {
      this.#hasRun = true
      const first = Math.max(this.#last + 1, firstNumberAt(context))
      this.#head = { ...this.#head, runs: withRun(this.head, first) }
      this.#last = first
      this.save({}, undefined, context)
    } else if (this.#isDirty || this.#last - this.#head.runs.at(-1)![1] >= limits.notesUnsavedMax)
      this.save({}, undefined, context)
    return ++this.#last
  }

  #append(
    number: number,
    note: ChangeNote,
    earlierSeconds: number,
    record: Uint8Array | undefined,
    durability: Durability,
    done: Completion,
    context: ListContext
  ): NotedWrite {
    const encoded = encodeNote(note, earlierSeconds)
    const [atMs, bytes] = [context.recently(), storedOverheadBytes + encoded.length]
    const minted = record && { record, atMs }
    const write = this.#track({ number, note, bytes, earlierSeconds, minted, atMs, outcome: 'open' }, done, context)
    write.isTaken = this.#home.store.write(this.#home.partition, noteKeyOf(this.id, number), encoded, durability, write)
    if (write.isTaken) this.bytes += bytes
    return write
  }

  #track(recent: Recent, done: Completion, context: ListContext): NotedWrite {
    const home = this.#home
    if (home.recentBytes > limits.changeRecordsBytesMax) this.#forget((_, at) => at < this.#settled / 2)
    this.#recent.push(recent)
    home.recentBytes += memoryOf(recent)
    return new NotedWrite(done, isStored => {
      recent.outcome = isStored ? 'stored' : 'refused'
      this.#advance()
      if (home.unread.size === 0) context.signal(listerOn(context.thread), { kind: 'change-settled' })
      home.unread.add(this.bucket)
    })
  }

  #advance(): void {
    for (; (this.#recent[this.#settled]?.outcome ?? 'open') !== 'open'; this.#settled++) {
      const { number, outcome } = this.#recent[this.#settled]!
      if (outcome === 'stored') this.end = Math.max(this.end, number)
    }
    assert(this.end <= this.#last, 'feeds see only numbers that were given out')
  }

  #forget(isOld: (recent: Recent, at: number) => boolean): void {
    let count = 0
    for (; count < this.#settled && isOld(this.#recent[count]!, count); count++) {
      const recent = this.#recent[count]!
      this.#home.recentBytes -= memoryOf(recent)
      if (recent.outcome === 'stored') this.#recentFrom = Math.max(this.#recentFrom, recent.number)
    }
    this.#recent.splice(0, count)
    this.#settled -= count
  }
}

/** Above the ids that have a meaning of their own in a position. */
export function newListId(context: Pick<ListContext, 'random'>): number {
  return 2 ** 41 + Math.floor(context.random() * 2 ** 21) * 2 ** 20 + Math.floor(context.random() * 2 ** 20)
}

function firstNumberAt(context: ListContext): number {
  return Math.max(1, Math.floor(context.wallMs()) * numbersPerMs)
}

function memoryOf({ bytes, minted }: Recent): number {
  return recentOverheadBytes + bytes + (minted?.record.length ?? 0)
}
