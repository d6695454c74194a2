import { Reader, Writer } from '../../bus/codec.ts'
import type { ReadonlyMarks } from '../../model/feed-marks.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import type { ChangeList, NumberedNote } from '../vnode/changes/change-list.ts'
import { type ChangeNote, readNote, writeNote } from '../vnode/changes/change-note.ts'
import { hasPlaceIn, type Lack, type ListPlace, placeIn } from '../vnode/changes/list-head.ts'
import type { ListerContext } from './lister-context.ts'

/** A note on its way from a list to a feed, or to another list. */
export interface SentNote {
  readonly number: number
  readonly note: ChangeNote
  /** How long ago the record changed. It is exact only if `record` is set. Between lists: see `ChangeList.ageMsOf`. */
  readonly ageMs: number
  readonly record: Uint8Array | undefined
}

/** What a feed asks of a list. */
export interface Wanted {
  readonly prefix: Key
  readonly marks: ReadonlyMarks
  /** Records that were minted before this time, on the thread's clock, are of no use to the feed. */
  readonly recordsAfterMs: number
}

export interface ListedPage {
  readonly notes: readonly SentNote[]
  /** The page has all that the feed needs of the notes above `from` and up to `to`. */
  readonly from: number
  readonly to: number
  readonly lack: Lack | undefined
  readonly isMore: boolean
}

const noBytes = new Uint8Array(0)
const scratch = new Writer()

/** Where a feed continues in a list of this thread. */
export function placeFor({ head, end }: ChangeList, marks: Wanted['marks'], { resources }: ListerContext): ListPlace {
  const wasAway = marks.wasAway(uidOf(resources.shared.changes.minter()[0]))
  // Its older notes must not be delivered, which is the same as if they were gone.
  return placeIn(wasAway ? { ...head, isTrimmed: true } : head, marks, end)
}

/** The next notes that a feed needs. */
export function pageFor(wanted: Wanted, list: ChangeList, context: ListerContext): ListedPage {
  const { after: from, lack } = placeFor(list, wanted.marks, context)
  const page = list.after(from, limits.feedChangesMax, context)
  const [nowMs, wallMs] = [context.now(), context.wallMs()]
  const notes: SentNote[] = []
  let bytes = 0
  for (const each of page.notes) {
    if (!isNeeded(each, wanted)) continue
    if (bytes >= limits.feedPageBytes) return { notes, from, to: notes.at(-1)!.number, lack, isMore: true }
    const { number, note, minted } = each
    const record = minted !== undefined && minted.atMs > wanted.recordsAfterMs ? minted.record : undefined
    notes.push({ number, note, record, ageMs: record === undefined ? wallMs - note.wallMs : nowMs - minted!.atMs })
    bytes += each.bytes + (record?.length ?? 0)
  }
  return { notes, from, to: page.to, lack, isMore: page.to < list.end }
}

/** Whether a page that was made for the list's own mark alone could differ with the marks of other lists. */
export function needsOtherMarks({ notes, lack }: ListedPage): boolean {
  return lack !== undefined || notes.some(({ note }) => note.origins.length > 0)
}

/** A note that has moved here is not needed if the feed has passed it in a list that had it before. */
export function isNeeded({ note: { key, origins } }: NumberedNote, { prefix, marks }: Pick<Wanted, 'prefix' | 'marks'>): boolean {
  if (!key.startsWith(prefix)) return false
  for (let at = 0; at < origins.length; at += 2) if (hasPlaceIn(marks, origins[at]!, origins[at + 1]!)) return false
  return true
}

export function encodeNotes(notes: readonly SentNote[]): Uint8Array {
  if (notes.length === 0) return noBytes
  scratch.clear()
  let last = 0
  for (const { number, note, ageMs, record = noBytes } of notes) {
    scratch.varint(number - last)
    scratch.varint(Math.max(0, Math.ceil(ageMs)))
    writeNote(note, scratch)
    scratch.bytes(record)
    last = number
  }
  return Buffer.from(scratch.view())
}

/** @throws {MalformedFrame} */
export function decodeNotes(bucket: string, frame: Uint8Array): SentNote[] {
  const reader = new Reader().open(frame)
  const notes: SentNote[] = []
  for (let number = 0; reader.remaining > 0; ) {
    number += reader.varint()
    const ageMs = reader.varint()
    const note = readNote(bucket, reader)
    const record = reader.bytes()
    notes.push({ number, note, ageMs, record: record.length === 0 ? undefined : record })
  }
  return notes
}
