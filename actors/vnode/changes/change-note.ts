import { type Reader, Writer } from '../../../bus/codec.ts'
import { counterSeen, covers } from '../../../model/causal-context.ts'
import { roundsId } from '../../../model/consistent/ballot.ts'
import { heldIn } from '../../../model/consistent/held.ts'
import { shownDigest } from '../../../model/consistent/shown-value.ts'
import { isErased } from '../../../model/deletes/erasure.ts'
import type { Key } from '../../../model/key.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import {
  contextOfBytes,
  decodeSiblings,
  digestOf,
  outlineOf,
  type SiblingsOutline
} from '../../../model/versions/siblings-codec.ts'

/**
 * How a record changed. `minted`: by a client's write at this replica. `copied`: by another replica's record. `merged`: by a
 * merge, a vote or a repair. `expired`: one of its values did.
 */
export type NoteKind = (typeof kinds)[number]

/** What a note says about a change. It has no value. */
export interface Noted {
  readonly key: Key
  readonly kind: NoteKind
  /** Whether a value of the record expires, or has expired. */
  readonly expires: boolean
  /** The state of the key after the change, see `stateOf`; 0 if it is unknown. */
  readonly state: number
  /** The dot of the new version, if the record has no other. Otherwise `vnode` is 0. */
  readonly vnode: number
  readonly counter: number
}

/** A replica's note that the record of a key has changed. */
export interface ChangeNote extends Noted {
  /** When it changed, in milliseconds since 1970. It orders the notes of different lists, and dates an expiry. */
  readonly wallMs: number
  /** When the note was added, in seconds on the clock of its list. */
  readonly addedSeconds: number
  /** Flat list `[list, number, …]`: the places that the note had before it moved here with its partition. */
  readonly origins: readonly number[]
}

const kinds = ['minted', 'copied', 'merged', 'expired'] as const
const flagExpires = 4
export const noOrigins: readonly number[] = Object.freeze([])
const scratch = new Writer()

/** Identifies what a consumer knows of a key. An expiry leaves the record as it is, and yet is another state. */
export function stateOf(digest: number, hasExpired: boolean): number {
  return hasExpired ? digest + 1 : digest
}

/** @returns undefined if readers see no difference: an owner has only promised a vote */
export function notedOfWrite(
  key: Key,
  kind: NoteKind,
  before: Uint8Array | undefined,
  after: Uint8Array,
  outline: SiblingsOutline
): Noted | undefined {
  const expires = outline.expiresMs !== 0 || (outline.hasTombstone && decodeSiblings(after).versions.some(isErased))
  if (isVoted(outline)) {
    const [earlier, value] = [before && heldValueOf(before), heldValueOf(after)]
    if (value === undefined || (earlier?.vnode === value.vnode && earlier.counter === value.counter)) return undefined
    return { key, kind: 'merged', expires, state: shownDigest(value), vnode: 0, counter: 0 }
  }
  const [vnode = 0, counter = 0] = outline.dots
  // A touch leaves the dot as it is, and the result of a merge has more than its version says.
  const isNamed =
    kind !== 'merged' && outline.dots.length === 2 && (before === undefined || !covers(contextOfBytes(before), vnode, counter))
  return { key, kind, expires, state: digestOf(after), vnode: isNamed ? vnode : 0, counter: isNamed ? counter : 0 }
}

export function notedOfExpiry(key: Key, record: Uint8Array): Noted {
  const value = isVoted(outlineOf(record)) ? heldValueOf(record) : undefined
  const state = stateOf(value === undefined ? digestOf(record) : shownDigest(value), true)
  return { key, kind: 'expired', expires: true, state, vnode: 0, counter: 0 }
}

/** A change of which an earlier release has listed only the key. */
export function notedOfKey(key: Key, expires: boolean): Noted {
  return { key, kind: 'merged', expires, state: 0, vnode: 0, counter: 0 }
}

export function noteOf(noted: Noted, wallMs: number, addedSeconds: number, origins: readonly number[]): ChangeNote {
  const { key, kind, expires, state, vnode, counter } = noted
  return { key, kind, expires, state, vnode, counter, wallMs: Math.max(0, Math.floor(wallMs)), addedSeconds, origins }
}

/** This is a stored format, and notes travel in it. The bucket is left out. */
export function writeNote(note: ChangeNote, writer: Writer): void {
  writer.u8(kinds.indexOf(note.kind) | (note.expires ? flagExpires : 0))
  writer.latin1(note.key, note.key.indexOf('\0') + 1)
  writer.f64(note.state)
  writer.varint(note.vnode)
  writer.varint(note.counter)
  writer.varint(note.wallMs)
  writer.varint(note.addedSeconds)
  writer.varint(note.origins.length)
  for (const each of note.origins) writer.varint(each)
}

/** A note as it is stored. @param earlierSeconds its time in former lists, which releases up to 0.5.0 neither write nor read */
export function encodeNote(note: ChangeNote, earlierSeconds = 0): Uint8Array {
  scratch.clear()
  writeNote(note, scratch)
  if (earlierSeconds > 0) scratch.varint(earlierSeconds)
  return Buffer.from(scratch.view())
}

/** @throws {MalformedFrame} */
export function readNote(bucket: string, reader: Reader): ChangeNote {
  const flags = reader.u8()
  const key = `${bucket}\0${reader.latin1()}` as Key
  const state = reader.f64()
  const vnode = reader.varint()
  const counter = reader.varint()
  const wallMs = reader.varint()
  const addedSeconds = reader.varint()
  const count = reader.count()
  const origins = count === 0 ? noOrigins : Array.from({ length: count }, () => reader.varint())
  const kind = kinds[flags & (flagExpires - 1)]!
  return { key, kind, expires: (flags & flagExpires) !== 0, state, vnode, counter, wallMs, addedSeconds, origins }
}

function isVoted({ context }: SiblingsOutline): boolean {
  return counterSeen(context, roundsId) > 0
}

function heldValueOf(record: Uint8Array): Sibling | undefined {
  return heldIn(decodeSiblings(record)).value
}
