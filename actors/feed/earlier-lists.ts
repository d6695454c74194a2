import { FeedMarks, marksOf, placeAt } from '../../model/feed-marks.ts'
import type { Key } from '../../model/key.ts'
import type { ChangeList } from '../vnode/changes/change-list.ts'
import { noOrigins, notedOfKey, noteOf } from '../vnode/changes/change-note.ts'
import { type ChangesListed, type ListChanges, resumed } from './list-protocol.ts'
import type { ListedPage, SentNote } from './listed-changes.ts'

/*
 * Translates between lists and feeds of which one belongs to a release before `wireOfStoredLists`.
 */

/** The marks that an earlier feed means; undefined if it begins now. */
export function marksIn({ vnode, minted, merged, known }: ListChanges): FeedMarks | undefined {
  if (vnode === 0) return undefined
  return vnode === resumed ? marksOf(known) : new FeedMarks([placeAt(vnode, Math.min(minted, merged))])
}

/** The reply to an earlier feed. It has no partitions, so a list that lacks any counts as broken up to now. */
export function earlierReplyOf(request: ListChanges, page: ListedPage, list: ChangeList, wallMs: number): ChangesListed {
  const { id: vnode, end, head } = list
  const none = { keys: [], records: [], oldestMs: 0, others: [], agesMs: [] }
  const reply = { kind: 'changes-listed', vnode, from: head.from, brokenMs: undefined, isMore: true, wallMs, ...none } as const
  if (page.lack !== undefined) return { ...reply, minted: end, merged: end, brokenMs: 0 }
  const marks = marksIn(request)
  const isMarked = (id: number): boolean => marks?.placeIn(id) !== undefined
  const movedFrom = isMarked(vnode) ? undefined : head.spans.findLast(span => isMarked(span.vnode))?.vnode
  if (movedFrom !== undefined) return { ...reply, minted: page.from, merged: page.from, movedFrom }
  const sent = page.notes.filter(({ record }) => record !== undefined)
  const others = new Map(page.notes.flatMap(each => (each.record === undefined ? [[each.note.key, each]] : [])))
  return {
    ...reply,
    minted: page.to,
    merged: page.to,
    isMore: page.isMore,
    keys: sent.map(({ note }) => note.key),
    records: sent.map(({ record }) => record!),
    oldestMs: sent[0]?.ageMs ?? 0,
    others: [...others.keys()],
    agesMs: [...others.values()].map(({ ageMs }) => Math.max(1, ageMs)),
    expiring: [...others].flatMap(([key, { note }]) => (note.expires ? [key] : []))
  }
}

/** The notes in the reply of an earlier list. They have no numbers. */
export function notesIn({ keys, records, oldestMs, others, agesMs, expiring, wallMs }: ChangesListed): SentNote[] {
  const expires = new Set(expiring)
  const sent = (key: Key, ageMs: number, record?: Uint8Array): SentNote => {
    const note = noteOf(notedOfKey(key, expires.has(key)), wallMs - ageMs, 0, noOrigins)
    return { number: 0, note, ageMs, record }
  }
  return [...others.map((key, at) => sent(key, agesMs[at]!)), ...keys.map((key, at) => sent(key, oldestMs, records[at]))]
}
