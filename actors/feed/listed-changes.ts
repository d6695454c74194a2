import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { ChangeList, ListedChange } from '../vnode/shared/change-list.ts'
import { type ChangesCounted, type ChangesListed, type CountChanges, type ListChanges, resumed } from './list-protocol.ts'

/** Delay before merged versions are listed. By then, the feed has most of them from the thread that minted them. */
export const mergedHoldMs = 200
/** Maximum number of changes to examine in one pass over the list. */
const examinedMax = 20_000
const none: readonly never[] = Object.freeze([])

/** The answer, except for the wall clock. */
export type Listed = Omit<ChangesListed, 'wallMs'>

/** A request for changes, and when it arrived. */
export interface Asked {
  readonly request: ListChanges
  readonly atMs: number
}

/**
 * Builds the reply to a request from the list of changes.
 * @returns undefined if there is nothing to report yet
 */
export function listedFor(
  { request: given, atMs }: Asked,
  changes: ChangeList,
  nowMs: number,
  isDue: boolean
): Listed | undefined {
  const listed = listedFrom(given, atMs, changes, nowMs, isDue)
  return listed === undefined || changes.carriedTo === 0 ? listed : { ...listed, carriedTo: changes.carriedTo }
}

function listedFrom(given: ListChanges, atMs: number, changes: ChangeList, nowMs: number, isDue: boolean): Listed | undefined {
  const { vnode, from, carriedTo } = changes
  const request = given.vnode === resumed ? resumedRequest(given, changes) : given
  const place = Math.min(request.minted, request.merged)
  if (request.vnode !== vnode) return movedReply(request, place, changes) ?? firstReply(changes, request.vnode, nowMs)
  if (carriedTo > 0 && (changes.isEarlier(vnode, place) || (place < carriedTo && request.followsMoves !== true)))
    return movedReply(request, place, changes) ?? firstReply(changes, request.vnode, nowMs)
  const isBroken = place < from
  const page = new Page(request, nowMs)
  const minted = page.minted(changes)
  const merged = page.merged(changes, request.isMerging ? atMs - mergedHoldMs : Number.NEGATIVE_INFINITY)
  if (!isDue && page.isEmpty && !isBroken && !page.isMore) return undefined
  return {
    kind: 'changes-listed',
    vnode,
    minted: Math.max(minted, from),
    merged: Math.max(merged, from),
    from,
    brokenMs: isBroken ? nowMs - changes.fromMs : undefined,
    isMore: page.isMore,
    keys: page.keys,
    records: page.records,
    oldestMs: page.oldestMs,
    others: [...page.others.keys()],
    agesMs: [...page.others.values()],
    ...(page.expiring.size === 0 ? {} : { expiring: [...page.expiring] })
  }
}

/** Rewrites the request of a resuming feed to start at its latest mark that this thread knows, if its position has one. */
function resumedRequest(request: ListChanges, changes: ChangeList): ListChanges {
  const { known } = request
  let found = request
  let latest = Number.NEGATIVE_INFINITY
  for (let at = 0; at < known.length; at += 3) {
    const [vnode, from, to] = [known[at]!, known[at + 1]!, known[at + 2]!]
    const number = changes.numberOf(vnode, from, to)
    // A mark of the present id is never passed over for an earlier one, even if it is of no use.
    if (vnode === changes.vnode && number === undefined) return { ...request, vnode, minted: 0, merged: 0, known: none }
    if (number === undefined || number <= latest) continue
    latest = number
    found = { ...request, vnode, minted: from, merged: from, known: none }
  }
  return found
}

/** Tells a feed the present number of its place in an earlier span. @returns undefined if changes since then may be missing */
function movedReply({ vnode, minted, followsMoves }: ListChanges, place: number, changes: ChangeList): Listed | undefined {
  const at = followsMoves === true && changes.isConfirmed ? changes.numberOf(vnode, place, minted) : undefined
  if (at === undefined || at < changes.from) return undefined
  return { ...emptyReply(changes, at, true), movedFrom: vnode }
}

/** The reply to a feed's first request, or after the thread has lost its list. The feed continues with what is listed next. */
function firstReply(changes: ChangeList, previousVnode: number, nowMs: number): Listed {
  let at = Math.max(changes.from, changes.carriedTo)
  // Changes since the start of the list are replayed only if the feed was already following this thread.
  if (previousVnode !== 0) return { ...emptyReply(changes, at, true), brokenMs: nowMs - changes.fromMs }
  for (const { number } of changes.after(at)) at = number
  return emptyReply(changes, at, false)
}

function emptyReply({ vnode }: ChangeList, at: number, isMore: boolean): Listed {
  const empty = { keys: none, records: none, oldestMs: 0, others: none, agesMs: none }
  return { kind: 'changes-listed', vnode, minted: at, merged: at, from: at, brokenMs: undefined, isMore, ...empty }
}

/** Counts the changes that a feed would get from this list, if it resumed at these marks. */
export function countedFor({ prefix, marks }: CountChanges, changes: ChangeList, nowMs: number): ChangesCounted {
  let place = Number.NEGATIVE_INFINITY
  for (let at = 0; at < marks.length; at += 3)
    place = Math.max(place, changes.numberOf(marks[at]!, marks[at + 1]!, marks[at + 2]!) ?? place)
  const isBroken = !changes.isOpen || place < changes.from
  let count = 0
  let oldestMs: number | undefined
  for (const { key, state, number, atMs } of isBroken ? none : changes.after(place)) {
    if (state !== 'stored' || !key.startsWith(prefix)) continue
    if (count++ === 0 && number > changes.carriedTo) oldestMs = Math.ceil(nowMs - atMs)
  }
  return { kind: 'changes-counted', count, oldestMs, isBroken }
}

class Page {
  readonly keys: Key[] = []
  readonly records: Uint8Array[] = []
  /** Keys to read, with the age of their latest change. */
  readonly others = new Map<Key, number>()
  readonly expiring = new Set<Key>()
  isMore = false
  oldestMs = 0
  readonly #request: ListChanges
  readonly #nowMs: number
  #bytes = 0

  constructor(request: ListChanges, nowMs: number) {
    this.#request = request
    this.#nowMs = nowMs
  }

  get isEmpty(): boolean {
    return this.keys.length === 0 && this.others.size === 0
  }

  /** @returns the number up to which the minted versions are listed */
  minted(changes: ChangeList): number {
    const { prefix, minted, rememberedMs } = this.#request
    let to = minted
    let examined = 0
    for (const change of changes.after(minted)) {
      if (this.#isFull(++examined)) return to
      to = change.number
      if (change.how !== 'minted' || change.state !== 'stored' || !change.key.startsWith(prefix)) continue
      const ageMs = this.#nowMs - change.atMs
      if (change.siblings === undefined || ageMs >= rememberedMs) {
        this.#addKeyToRead(change, ageMs)
        continue
      }
      this.oldestMs = Math.max(this.oldestMs, ageMs)
      this.keys.push(change.key)
      this.records.push(change.siblings)
      this.#bytes += change.key.length + change.siblings.length
    }
    return to
  }

  /** @returns the number up to which all other changes are listed */
  merged(changes: ChangeList, untilMs: number): number {
    const { prefix, merged } = this.#request
    let to = merged
    let examined = 0
    for (const change of changes.after(merged)) {
      // Other changes are passed at once, so that the position does not lag behind what the consumer has.
      const isWanted = change.how !== 'minted' && change.state === 'stored' && change.key.startsWith(prefix)
      if ((isWanted && change.atMs > untilMs) || this.#isFull(++examined)) return to
      to = change.number
      if (isWanted && !this.#isKnown(change)) this.#addKeyToRead(change, this.#nowMs - change.atMs)
    }
    return to
  }

  #addKeyToRead({ key, expires }: ListedChange, ageMs: number): void {
    if (expires) this.expiring.add(key)
    else this.expiring.delete(key)
    if (!this.others.has(key)) this.#bytes += key.length
    this.others.set(key, Math.max(0, ageMs))
  }

  #isFull(examined: number): boolean {
    const isFull =
      examined > examinedMax ||
      this.others.size >= limits.feedReadsMax ||
      this.keys.length >= limits.feedChangesMax ||
      this.#bytes >= limits.feedPageBytes
    this.isMore ||= isFull
    return isFull
  }

  /**
   * Whether the feed has the merged version from the thread that minted it. A version that arrived here before the feed began is
   * on at least two replicas, so every later quorum read includes it. For a later change, the feed must still remember the
   * version. Otherwise it could since have gone back to an older one, from replicas that lacked this version.
   */
  #isKnown({ vnode, counter, atMs }: ListedChange): boolean {
    if (vnode === 0) return false
    const { known, begunMs } = this.#request
    for (let at = 0; at < known.length; at += 4) {
      if (known[at] !== vnode) continue
      if (counter <= known[at + 1]! || counter > known[at + 3]!) return false
      return counter > known[at + 2]! || this.#nowMs - atMs > begunMs
    }
    return false
  }
}
