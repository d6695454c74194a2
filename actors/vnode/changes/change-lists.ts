import { isOnlyErasure, lastExpiryOf } from '../../../model/deletes/erasure.ts'
import { bucketOf, groupBucket, type Key, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { decodeSiblings, outlineOf } from '../../../model/versions/siblings-codec.ts'
import type { Completion, DotSource, RecordStore } from '../../../storage/record-store.ts'
import type { NoteRepair } from '../repair/damage-protocol.ts'
import { Expiries } from '../shared/expiries.ts'
import { ChangeList, type ListContext, type ListHome, listHomeIn, newListId } from './change-list.ts'
import { noOrigins, notedOfKey } from './change-note.ts'
import type { ListHead, Span } from './list-head.ts'
import { headKeyOf, headsEnd, headsStart, listIdIn, noteNumberIn, notesEnd, notesEndOf, notesStart } from './list-keys.ts'

/** Where a data thread stores its lists. */
export interface ListKeeping {
  /** The thread's first partition, which is its own number. */
  readonly partition: number
  /** See `HostIdentity.listEra`. */
  readonly era: number
  /** What an earlier release saved when it stopped, just before this run. */
  readonly saved?: SavedChanges | undefined
}

/** The one list that earlier releases kept for all buckets of a thread. */
export interface SavedChanges {
  /** Oldest first. The last one is the span of the saved numbers. */
  readonly spans: readonly Span[]
  readonly from: number
  readonly changes: readonly (readonly [number: number, key: Key, expires: boolean])[]
  /** How long ago a feed last asked. */
  readonly idleMs: number
  readonly expiredToMs: number
}

/** What vnodes do with the lists. They cannot send a message instead, because a note has to be written before its record. */
export type ChangeSink = Pick<ChangeLists, 'open' | 'listOfKey' | 'expiries' | 'repair'>

/**
 * The list under this name has no notes. It stands for all buckets that have none yet, since an earlier release does not say
 * which buckets are followed. It lapses like any other.
 */
export const anyBucket = '*'
const erasedMax = 256

/**
 * The lists of one data thread: one for each bucket that is followed. Vnodes append to them, and the change lister does all else.
 * @see docs/decisions/0032-change-feeds.md
 */
export class ChangeLists {
  /** Keys of followed buckets whose values expire next. */
  readonly expiries = new Expiries()
  /** Buckets whose records have to be scanned for expiring values. The lister removes them as it begins. */
  readonly unscanned = new Set<string>()
  /** The buckets that have stored groups, as the lister last heard. */
  grouped: ReadonlySet<string> = new Set()
  /** Number of lists that `evict` has ended since the lister last counted them. */
  evicted = 0
  readonly #home: ListHome
  readonly #era: number
  readonly #dots: DotSource
  readonly #lists = new Map<string, ChangeList>()
  #saved: SavedChanges | undefined
  #isOpen = false
  /** Whether a list of another era was found or named. Such lists may be in any partition of the thread. */
  #hasOutdated = false
  /** Has the sweep repeated if the disk refuses an erasure. */
  readonly #erased: Completion = { settled: why => void (this.#home.hasLeftovers ||= why !== undefined) }
  #minter: readonly [vnode: number, above: number] = [0, 0]

  constructor(store: RecordStore, dots: DotSource, { partition, era, saved }: ListKeeping) {
    this.#home = listHomeIn(store, partition)
    this.#dots = dots
    this.#era = era
    this.#saved = saved
  }

  get partition(): number {
    return this.#home.partition
  }

  get size(): number {
    return this.#lists.size
  }

  /** Whether the lister has anything to look after. */
  get isInUse(): boolean {
    return this.#lists.size > 0 || this.#home.hasLeftovers || this.#hasOutdated
  }

  get hasUnread(): boolean {
    return this.#home.unread.size > 0
  }

  get bytes(): number {
    return [...this.#lists.values()].reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** The names of all lists. */
  buckets(): string[] {
    return [...this.#lists.keys()]
  }

  /** The id under which the thread mints versions, and a counter below which it may have done so in an earlier run. */
  minter(): readonly [vnode: number, above: number] {
    const { vnode, counter } = this.#dots
    if (this.#minter[0] !== vnode) this.#minter = [vnode, Math.max(0, counter - 1)]
    return this.#minter
  }

  /** Reads the heads. Each actor that uses the lists calls it as it starts, and only the first call has an effect. */
  open(context: ListContext): void {
    if (this.#isOpen) return
    this.#isOpen = true
    const { store, partition } = this.#home
    const { heads, hasDamaged } = storedHeads(store, partition)
    this.#home.hasLeftovers = hasDamaged || store.scan(partition, notesStart, 1, notesEnd).pairs.length > 0
    for (const [bucket, head] of heads) {
      this.#hasOutdated ||= head.era !== this.#era || head.formers !== undefined
      if (head.era === this.#era) this.#lists.set(bucket, new ChangeList(bucket, head, this.#home, context.now()))
    }
    if (this.#saved !== undefined) this.#import(this.#saved, context)
    this.#saved = undefined
  }

  /** @returns undefined if the key's bucket is not followed */
  listOfKey(key: Key, context: ListContext): ChangeList | undefined {
    if (this.#lists.size === 0 || key <= systemKeysEnd) return undefined
    this.minter()
    return this.find(bucketOf(key), context)
  }

  /** As `find`, but it takes no list for a bucket that has none of its own yet. */
  held(bucket: string): ChangeList | undefined {
    return this.#lists.get(bucket)
  }

  /** @returns undefined if the bucket is not followed */
  find(bucket: string, context: ListContext): ChangeList | undefined {
    const list = this.#lists.get(bucket)
    // Otherwise storing a group's position would be a change.
    const any = list !== undefined || bucket === groupBucket ? undefined : this.#lists.get(anyBucket)
    if (any === undefined) return list
    const nowMs = context.now()
    const times = { clockMs: any.clockAt(nowMs), askedMs: any.clockAt(nowMs) - any.idleMs(nowMs), expiredToMs: any.expiredToMs }
    return this.#add(bucket, { ...any.head, id: newListId(context), ...times }, context)
  }

  /** Whether values of the bucket that expire have to be noted. */
  isFollowed(bucket: string): boolean {
    return this.#lists.has(bucket) || (this.#lists.has(anyBucket) && bucket !== groupBucket)
  }

  /** The bucket's list, which begins now if there is none. @param idleMs how long ago a feed asked for it */
  follow(bucket: string, idleMs: number, context: ListContext): ChangeList {
    let list = this.find(bucket, context)
    if (list === undefined) {
      list = this.#add(bucket, { ...ChangeList.newHead(this.#era, context), askedMs: -idleMs }, context)
      this.unscanned.add(bucket)
    }
    list.asked(context.now() - idleMs)
    return list
  }

  /** Ends a list. Its head goes at once, so that no later run takes the list for complete. */
  drop(bucket: string, context: ListContext): boolean {
    const list = this.#lists.get(bucket)
    if (list === undefined) return false
    // A list that is begun again must not claim what this one had.
    if (bucket !== anyBucket && this.#lists.has(anyBucket) && !this.drop(anyBucket, context)) return false
    const { store, partition } = this.#home
    const erased: Completion = { settled: why => void (why === undefined || this.#keepOut(bucket, list, context)) }
    if (!store.erase(partition, headKeyOf(bucket), erased)) return false
    this.#lists.delete(bucket)
    this.unscanned.delete(bucket)
    list.release()
    this.#home.hasLeftovers = true
    return true
  }

  /** Replaces a list by an empty one, in which no position has a place. Unlike the erasure of a head, that is flushed. */
  replace(list: ChangeList, done: Completion, context: ListContext): void {
    const { bucket, head } = list
    const kept = { askedMs: -list.idleMs(context.now()), isDropped: head.isDropped === true }
    this.#lists.delete(bucket)
    list.release()
    const saved: Completion = {
      settled: why => {
        this.#home.hasLeftovers ||= why === undefined
        done.settled(why)
      }
    }
    this.#add(bucket, { ...ChangeList.newHead(this.#era, context), ...kept }, context, saved)
    if (bucket !== anyBucket) this.unscanned.add(bucket)
  }

  /** Ends the lists beyond the limit: those of dropped buckets first, those of groups last, and otherwise the longest idle. */
  evict(context: ListContext): void {
    const nowMs = context.now()
    const worthOf = ({ bucket, head }: ChangeList): number => (this.grouped.has(bucket) ? 2 : head.isDropped === true ? 0 : 1)
    const ranked = [...this.#lists.values()]
      .map(list => ({ bucket: list.bucket, worth: worthOf(list), idleMs: list.idleMs(nowMs) }))
      .sort((one, other) => one.worth - other.worth || other.idleMs - one.idleMs)
    for (const { bucket } of ranked.slice(0, -limits.listsMax)) if (this.drop(bucket, context)) this.evicted++
  }

  /** The head of a dropped list is still on the disk. Another takes its place, since later changes may have had no notes. */
  #keepOut(bucket: string, dropped: ChangeList, context: ListContext): void {
    this.#home.hasLeftovers = true
    if (!this.#lists.has(bucket) && bucket !== anyBucket) this.follow(bucket, dropped.idleMs(context.now()), context)
  }

  /** @returns the buckets whose lists have grown since the last call */
  takeUnread(): string[] {
    const buckets = [...this.#home.unread]
    this.#home.unread.clear()
    return buckets
  }

  /** @returns where there may be something to sweep since the last call: in the home partition, or in any of the thread */
  takeLeftovers(): 'none' | 'home' | 'anywhere' {
    const where = this.#hasOutdated ? 'anywhere' : this.#home.hasLeftovers ? 'home' : 'none'
    this.#hasOutdated = this.#home.hasLeftovers = false
    return where
  }

  /** Has the records scanned for values that have expired since this time, in milliseconds since 1970. */
  rescanExpiries(list: ChangeList, sinceMs: number): void {
    list.expiredToMs = Math.min(list.expiredToMs, sinceMs)
    this.unscanned.add(list.bucket)
  }

  /** See `RecordStore.makeRoom`. */
  makeRoom(): boolean {
    return this.#home.store.makeRoom()
  }

  /** Handles a damaged record, if it belongs to a list. Feeds that have not passed a damaged note rely on the other owners. */
  repair(key: Key, context: ListContext): NoteRepair {
    const isHead = key > headsStart && key < headsEnd
    if (!isHead && !(key > notesStart && key < notesEnd)) return 'no-note'
    const list = isHead ? this.#lists.get(key.slice(headsStart.length)) : this.#listWith(listIdIn(key))
    if (isHead) list?.save({}, undefined, context)
    else list?.trim(noteNumberIn(key), 0, context)
    this.#home.hasLeftovers = true
    return isHead && list !== undefined ? 'repaired' : 'lost'
  }

  /**
   * Erases some of the notes and heads of a partition that belong to no list, or lie behind its horizon.
   * @returns where to continue; undefined at the end
   */
  sweep(partition: number, after: Key): Key | undefined {
    const { store } = this.#home
    const isHead = after < headsEnd
    const { pairs, corrupt, next } = store.scan(partition, after, erasedMax, isHead ? headsEnd : notesEnd)
    for (const key of [...pairs.map(pair => pair.key), ...corrupt].sort()) {
      const isHome = partition === this.#home.partition
      const list = !isHome ? undefined : isHead ? this.#lists.get(key.slice(headsStart.length)) : this.#listWith(listIdIn(key))
      if (list === undefined || (!isHead && noteNumberIn(key) <= list.storedFrom)) store.erase(partition, key, this.#erased)
      else if (!isHead) return notesEndOf(list.id)
    }
    return next ?? (isHead ? notesStart : undefined)
  }

  #listWith(id: number): ChangeList | undefined {
    for (const list of this.#lists.values()) if (list.id === id) return list
    return undefined
  }

  #add(bucket: string, head: ListHead, context: ListContext, done?: Completion): ChangeList {
    const nowMs = context.now()
    if (this.#lists.size >= limits.listsMax + limits.listsSpare) this.evict(context)
    const list = new ChangeList(bucket, head, this.#home, nowMs)
    this.#lists.set(bucket, list)
    list.save({}, done, context)
    return list
  }

  /** The heads come last, so that a crash leaves no list that lacks notes. */
  #import({ spans, from, changes, idleMs, expiredToMs }: SavedChanges, context: ListContext): void {
    const runs = [[from, spans.at(-1)!.to] as const]
    const head = { ...ChangeList.newHead(this.#era, context), from, runs, spans, askedMs: -idleMs, expiredToMs }
    const lists = new Map([[anyBucket, new ChangeList(anyBucket, head, this.#home, context.now())]])
    for (const [number, key, expires] of changes) {
      const bucket = bucketOf(key)
      if (key <= systemKeysEnd) continue
      const list = lists.get(bucket) ?? new ChangeList(bucket, { ...head, id: newListId(context) }, this.#home, context.now())
      lists.set(bucket, list)
      const lost: Completion = { settled: why => void (why === undefined || list.trim(runs[0]![1], 0, context)) }
      list.adopt(notedOfKey(key, expires), { wallMs: context.wallMs(), origins: noOrigins, ageMs: 0 }, lost, context, number)
    }
    for (const [bucket, list] of [...lists].reverse()) {
      this.#lists.set(bucket, list)
      list.save({}, undefined, context)
    }
  }
}

/** The heads in a thread's first partition, by bucket. */
export function storedHeads(store: RecordStore, partition: number): { heads: Map<string, ListHead>; hasDamaged: boolean } {
  const { pairs, corrupt } = store.scan(partition, headsStart, 2 * limits.listsMax, headsEnd, Number.POSITIVE_INFINITY)
  const heads = new Map<string, ListHead>()
  for (const { key, record } of pairs)
    heads.set(key.slice(headsStart.length), JSON.parse(Buffer.from(record).toString()) as ListHead)
  return { heads, hasDamaged: corrupt.length > 0 }
}

/** Whether a write only erases values whose expiry the list has noted already. */
export function isNotedErasure(list: ChangeList, before: Uint8Array | undefined, after: Uint8Array, nowMs: number): boolean {
  if (before === undefined || outlineOf(before).expiresMs === 0) return false
  // The clock was set back, and the list does not know yet. Values that were written since then expire before that time.
  if (list.expiredToMs > nowMs) return false
  const earlier = decodeSiblings(before)
  return isOnlyErasure(earlier, decodeSiblings(after), nowMs) && lastExpiryOf(earlier, nowMs) <= list.expiredToMs
}
