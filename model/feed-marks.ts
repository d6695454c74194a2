import { vnodeIdOf } from './versions/version-vector.ts'

/*
 * What a position says about its consumer. In tokens and messages, each mark is three numbers:
 *
 *     kind    id              from      to
 *     hash    0               0         hash
 *     place   list            has       after
 *     lone    loneIdOf(list)  missing   missing + keyHash
 *     lead    leadIdOf(list)  0         upTo
 *
 * The numbers of `counterMarkOf` and `awayMarkOf` cannot be told from those of a place, so they are kept as places.
 * Hosts of 0.4.0 ignore lone changes and leads.
 * @see docs/decisions/0032-change-feeds.md
 */

export type Mark = HashMark | PlaceMark | LoneMark | LeadMark

/**
 * A hash of the changes so far. The other marks may be equal before and after a change, and a host would then mistake a consumer
 * that lacks it for one that has it.
 */
interface HashMark {
  readonly kind: 'hash'
  readonly hash: number
}

/** Where the consumer is in a list. */
export interface PlaceMark {
  readonly kind: 'place'
  readonly list: number
  /** The consumer has all changes of the list's partitions up to this number. It is below `after` if the list lacks changes. */
  readonly has: number
  /** The consumer continues after this number. */
  readonly after: number
}

/** A change that the consumer got from a list, and that other lists have yet to show. */
interface LoneMark {
  readonly kind: 'lone'
  readonly list: number
  /** How many more lists have to show the change; 0 removes the mark. */
  readonly missing: number
  readonly keyHash: number
}

/** The consumer may have changes of a list beyond its place. */
interface LeadMark {
  readonly kind: 'lead'
  readonly list: number
  /** The number of the last such change; 0 removes the mark. */
  readonly upTo: number
}

export type ReadonlyMarks = Omit<FeedMarks, 'set' | 'setAhead' | 'retain'>

/** No list has this id. */
const hashId = 0
/** Above the ids of all lists and vnodes. */
const loneIdMin = 2 ** 52
/** Above the ids of all stored lists. Releases before `wireOfStoredLists` name a list by a vnode id, which may be higher. */
const storedListIdEnd = 2 ** 42
const leadIdMin = loneIdMin + storedListIdEnd

/** The marks of one consumer: at most one of each kind for a list. */
export class FeedMarks {
  readonly #byId = new Map<number, Mark>()

  constructor(marks: Iterable<Mark> = []) {
    for (const mark of marks) this.set(mark)
  }

  all(): Mark[] {
    return [...this.#byId.values()]
  }

  get hash(): number {
    const mark = this.#byId.get(hashId)
    return mark?.kind === 'hash' ? mark.hash : 0
  }

  placeIn(list: number): PlaceMark | undefined {
    const mark = this.#byId.get(list)
    return mark?.kind === 'place' ? mark : undefined
  }

  leadIn(list: number): LeadMark | undefined {
    const mark = this.#byId.get(leadIdOf(list))
    return mark?.kind === 'lead' ? mark : undefined
  }

  hasLoneChangeFrom(list: number): boolean {
    return this.#byId.has(loneIdOf(list))
  }

  /** See `counterMarkOf`. */
  counterOf(vnode: number): number | undefined {
    return this.placeIn(vnode)?.after
  }

  /** See `awayMarkOf`. */
  wasAway(uid: number): boolean {
    return this.#byId.has(awayIdOf(uid))
  }

  /** The lead that says that the consumer may have changes of a list up to a number; undefined if the marks say so already. */
  raisedLead(list: number, upTo: number): LeadMark | undefined {
    const known = Math.max(this.placeIn(list)?.after ?? 0, this.leadIn(list)?.upTo ?? 0)
    return list < storedListIdEnd && upTo > known ? { kind: 'lead', list, upTo } : undefined
  }

  /** Adds, replaces or removes a mark. */
  set(mark: Mark): void {
    if (isRemoval(mark)) this.#byId.delete(idOf(mark))
    else this.#byId.set(idOf(mark), mark)
  }

  /** Lets the marks say that the consumer may have what a later mark shows, without moving the places at which it resumes. */
  setAhead(later: Mark): void {
    if (later.kind === 'hash') return
    if (later.kind === 'lone') {
      // The list of an earlier release keeps its lone change here.
      if (!isRemoval(later) || later.list < storedListIdEnd) this.set(later)
      return
    }
    const lead = this.raisedLead(later.list, later.kind === 'place' ? later.after : later.upTo)
    if (lead !== undefined) this.set(lead)
  }

  /** Forgets the marks of all other ids. */
  retain(ids: ReadonlySet<number>): void {
    for (const id of this.#byId.keys()) if (!ids.has(id)) this.#byId.delete(id)
  }
}

/** The place of a consumer that has all changes of a list up to a number. */
export function placeAt(list: number, number: number): PlaceMark {
  return { kind: 'place', list, has: number, after: number }
}

/**
 * Says that the consumer may have the versions of a vnode id up to a counter. Earlier releases number a list with the counter of
 * its thread, so their places say that too.
 */
export function counterMarkOf(vnode: number, counter: number): PlaceMark {
  return { kind: 'place', list: vnode, has: 0, after: counter }
}

/** Says that a host was away when the feed began. What its lists had by then is older than the feed. */
export function awayMarkOf(uid: number): PlaceMark {
  return placeAt(awayIdOf(uid), 0)
}

function isRemoval(mark: Mark): boolean {
  return (mark.kind === 'lone' && mark.missing === 0) || (mark.kind === 'lead' && mark.upTo === 0)
}

/** Reads the marks of a token or a message. */
export function marksOf(numbers: readonly number[]): FeedMarks {
  const marks = new FeedMarks()
  for (let at = 0; at < numbers.length; at += 3) marks.set(markOf(numbers[at]!, numbers[at + 1]!, numbers[at + 2]!))
  return marks
}

function markOf(id: number, from: number, to: number): Mark {
  if (id === hashId) return { kind: 'hash', hash: to }
  if (id < loneIdMin) return { kind: 'place', list: id, has: from, after: to }
  // The id of a lone change from the list of an earlier release may lie among those of leads.
  if (id >= leadIdMin && from === 0) return { kind: 'lead', list: id - leadIdMin, upTo: to }
  return { kind: 'lone', list: id - loneIdMin, missing: from, keyHash: to - from }
}

/** The marks as a token or a message has them. */
export function numbersOf(marks: readonly Mark[]): number[] {
  const numbers: number[] = []
  for (const mark of marks) {
    if (mark.kind === 'hash') numbers.push(idOf(mark), 0, mark.hash)
    else if (mark.kind === 'place') numbers.push(idOf(mark), mark.has, mark.after)
    else if (mark.kind === 'lone') numbers.push(idOf(mark), mark.missing, mark.missing + mark.keyHash)
    else numbers.push(idOf(mark), 0, mark.upTo)
  }
  return numbers
}

/** A mark replaces the one with the same id. */
export function idOf(mark: Mark): number {
  if (mark.kind === 'hash') return hashId
  if (mark.kind === 'place') return mark.list
  return mark.kind === 'lone' ? loneIdOf(mark.list) : leadIdOf(mark.list)
}

export function loneIdOf(list: number): number {
  return loneIdMin + list
}

export function leadIdOf(list: number): number {
  return leadIdMin + list
}

function awayIdOf(uid: number): number {
  return vnodeIdOf(uid, 2 ** 20 - 1)
}
