import { isOnlyErasure } from '../../../model/deletes/erasure.ts'
import { isGroupKey, type Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { decodeSiblings, outlineOf } from '../../../model/versions/siblings-codec.ts'
import { uidOf } from '../../../model/versions/version-vector.ts'
import type { DotClock } from '../../../storage/record-store.ts'
import { Expiries } from './expiries.ts'

/** One change of a record of this thread. */
export class ListedChange {
  /** Increases with each change in the list. For a minted version, it is the counter of its dot. */
  number: number
  readonly key: Key
  /**
   * How the record changed: `minted` here, `merged` with what another replica sent, or a value `expired`. A change from an
   * earlier span counts as merged.
   */
  how: 'minted' | 'merged' | 'expired'
  /**
   * Dot of the version that was merged. `vnode` is 0 if there were several, or if the local record held something that the
   * incoming one lacked.
   */
  vnode: number
  readonly counter: number
  /** When the record changed, on the thread's monotonic clock. */
  readonly atMs: number
  /** The record as it was minted, while there is room for it. */
  siblings: Uint8Array | undefined = undefined
  /** Whether a value of the record expires, or has expired. */
  expires = false
  state: 'open' | 'stored' | 'refused' = 'open'
  readonly #list: ChangeList

  constructor(list: ChangeList, number: number, key: Key, how: ListedChange['how'], dots: readonly number[], atMs: number) {
    this.#list = list
    this.number = number
    this.key = key
    this.how = how
    this.vnode = dots.length === 2 ? dots[0]! : 0
    this.counter = dots.length === 2 ? dots[1]! : 0
    this.atMs = atMs
  }

  /** Call when the store has settled the write. @returns whether the lister has to be told */
  settled(isStored: boolean): boolean {
    this.state = isStored ? 'stored' : 'refused'
    return this.#list.settled()
  }
}

/** The numbers that a list had under an earlier vnode id, or in an earlier life of its thread. */
export interface Span {
  readonly vnode: number
  readonly from: number
  readonly to: number
  /** What to add to one of these numbers to get the present one. */
  readonly shift: number
}

/** What a list passes to the next life of its thread. Plain data. */
export interface SavedChanges {
  /** Oldest first. The last one is the span of the saved numbers. */
  readonly spans: readonly Span[]
  readonly from: number
  readonly changes: readonly (readonly [number: number, key: Key, expires: boolean])[]
  /** How long ago a feed last asked. */
  readonly idleMs: number
  readonly expiredToMs: number
}

/** A restart adds up to two spans. Older positions get a gap. */
const spansMax = 64
/** Most counters that moving a list may use up. Beyond it, the list starts over. */
const movedCountersMax = 2 ** 26

type Clocked = Pick<{ recently(): number }, 'recently'>

const none: readonly number[] = Object.freeze([])

/**
 * The end of the list at which vnodes append. They cannot send a message instead, because a change takes its number from the clock
 * of dots in the turn of its write.
 */
export type ChangeSink = Pick<ChangeList, 'isOpen' | 'isNews' | 'minted' | 'merged' | 'expires' | 'skipped'>

/**
 * The recent changes of one data thread, from which feeds are served: see docs/decisions/0032-change-feeds.md. The list is
 * closed, and costs nothing, until a consumer asks for changes. It holds the values of only the latest writes. It is a queue
 * from the vnodes to the change lister, which alone opens, reads and renumbers it.
 */
export class ChangeList {
  readonly #dots: DotClock
  readonly #changesMax: number
  readonly #bytesMax: number
  #changes: ListedChange[] = []
  /** Index of the first change that is kept. */
  #first = 0
  /** Index of the first change that still has its record. */
  #firstRecord = 0
  #recordBytes = 0
  #vnode = 0
  #from = 0
  #fromMs = 0
  #askedMs = 0
  #spans: readonly Span[] = []
  /** The first number of the present span. */
  #spanFrom = 0
  /** The changes of earlier spans have numbers up to this one; 0 if there are none. */
  carriedTo = 0
  /** When the present span began. */
  carriedMs = 0
  /** Whether the host's directory is known not to be an old copy. Until then, earlier spans may lack changes. */
  isConfirmed = false
  /** All values that expired up to this time are listed, in milliseconds since 1970. */
  expiredToMs = Number.POSITIVE_INFINITY
  /** Whether values that expired while the host was stopped are still to be listed. */
  lacksExpiries = false
  /** Keys whose values expire next; only kept while the list is open. */
  readonly expiries = new Expiries()
  /** Incremented whenever the records have to be scanned for expiring values. */
  scansWanted = 0
  #hasUnread = false

  constructor(dots: DotClock, changesMax: number = limits.changesListed, bytesMax: number = limits.changeRecordsBytesMax) {
    this.#dots = dots
    this.#changesMax = changesMax
    this.#bytesMax = bytesMax
  }

  get isOpen(): boolean {
    return this.#vnode !== 0
  }

  /** Vnode id to which the numbers belong. If the thread gets a new id, the list starts over. */
  get vnode(): number {
    return this.#vnode
  }

  /** The list contains every change with a number above this one. */
  get from(): number {
    return this.#from
  }

  get fromMs(): number {
    return this.#fromMs
  }

  get length(): number {
    return this.#changes.length - this.#first
  }

  /** Call before each read of the list. Opens the list, and keeps it open for `limits.changesKeptMs`. */
  ask(nowMs: number): void {
    this.#askedMs = nowMs
    if (this.#vnode !== this.#dots.vnode) this.#begin(nowMs)
  }

  /** Call after the last write of a thread that stops in order. @returns undefined if the list is closed or has broken off */
  save(nowMs: number, wallMs: number): SavedChanges | undefined {
    if (this.#vnode !== this.#dots.vnode || !this.#dots.hasNoGaps) return undefined
    return {
      spans: this.#spansUpTo(this.#dots.counter),
      from: this.#from,
      changes: this.#kept().map(({ number, key, expires }) => [number, key, expires]),
      idleMs: nowMs - this.#askedMs,
      expiredToMs: Math.min(this.expiredToMs, wallMs)
    }
  }

  /** Continues the list of the thread's last life. Call it before the first write, and only if nothing was written in between. */
  restore({ spans, from, changes, idleMs, expiredToMs }: SavedChanges, nowMs: number): void {
    if (uidOf(spans.at(-1)!.vnode) !== uidOf(this.#dots.vnode)) return
    // Their age is unknown, so they count as older than anything that a feed remembers.
    const atMs = nowMs - limits.changesKeptMs
    this.#changes = changes.map(([number, key, expires]) => {
      const change = new ListedChange(this, number, key, 'merged', none, atMs)
      change.expires = expires
      change.state = 'stored'
      return change
    })
    this.#from = from
    this.#askedMs = nowMs - idleMs
    this.expiredToMs = expiredToMs
    this.lacksExpiries = true
    this.#move(spans, nowMs)
  }

  /** Calls `DotClock.resume`, and takes the list along to the resumed id. */
  confirm(nowMs: number): void {
    const { vnode, counter } = this.#dots
    this.isConfirmed = true
    this.#dots.resume()
    if (this.#vnode === vnode && this.#dots.vnode !== vnode) this.#move(this.#spansUpTo(counter), nowMs)
  }

  /**
   * Finds a consumer's place. Numbers that this list never gave out are from a life that crashed, or that the directory has lost
   * because it was put back from a copy.
   * @param to the highest counter of this vnode id that the consumer has seen
   * @returns the present number for `number`; undefined if it is unknown
   */
  numberOf(vnode: number, number: number, to: number): number | undefined {
    const spans = this.#spansUpTo(this.#dots.counter).filter(span => span.vnode === vnode)
    const spanOf = (each: number) => spans.find(span => span.from <= each && each <= span.to)
    const span = spanOf(number)
    return span === undefined || spanOf(to) === undefined ? undefined : number + span.shift
  }

  /** Whether a number of this vnode id belongs to the time before the present span. */
  isEarlier(vnode: number, number: number): boolean {
    return vnode !== this.#vnode || number < this.#spanFrom
  }

  /**
   * Lists a version that was just minted with the latest dot of the thread's clock.
   * @returns undefined if the list is closed
   */
  minted(key: Key, siblings: Uint8Array, clock: Clocked): ListedChange | undefined {
    if (this.#vnode === 0) return undefined
    const { counter } = this.#dots
    const change = this.#add(counter, key, 'minted', none, clock.recently())
    if (change === undefined) return undefined
    change.siblings = siblings
    this.#recordBytes += siblings.length
    while (this.#recordBytes > this.#bytesMax) this.#dropRecord()
    return change
  }

  /**
   * Tracks the expiry of a key's new value.
   * @param expiresMs milliseconds since 1970; 0 if the value never expires
   */
  expires(partition: number, key: Key, expiresMs: number): void {
    if (expiresMs !== 0 && this.#vnode !== 0) this.expiries.add(partition, key, expiresMs)
  }

  /** Whether a changed record has to be listed. An erasure does not, because the expiry was listed before. */
  isNews(before: Uint8Array | undefined, after: Uint8Array, clock: { wallMs(): number }): boolean {
    if (this.#vnode === 0 || before === after) return false
    if (before === undefined || this.lacksExpiries || outlineOf(before).expiresMs === 0) return true
    return !isOnlyErasure(decodeSiblings(before), decodeSiblings(after), clock.wallMs())
  }

  /**
   * Lists a record that changed when it was merged with one from another replica.
   * @param dots the versions of the incoming record if it replaced the local one; otherwise empty
   */
  merged(key: Key, dots: readonly number[], clock: Clocked): ListedChange | undefined {
    return this.#vnode === 0 ? undefined : this.#add(this.#dots.next(), key, 'merged', dots, clock.recently())
  }

  /** Lists a key of which a value has expired. */
  expired(key: Key, atMs: number): void {
    const change = this.#vnode === 0 ? undefined : this.#add(this.#dots.next(), key, 'expired', none, atMs)
    if (change === undefined) return
    change.expires = true
    change.settled(true)
  }

  /** Call when records were stored without being listed. The list is then complete only from this point on. */
  skipped(clock: Clocked): void {
    if (this.#vnode === 0) return
    this.#from = this.#dots.next()
    this.#fromMs = clock.recently()
    this.scansWanted++
  }

  /** @returns whether this is the first change that settles since `markRead` */
  settled(): boolean {
    const isFirst = !this.#hasUnread
    this.#hasUnread = true
    return isFirst
  }

  get hasUnread(): boolean {
    return this.#hasUnread
  }

  markRead(): void {
    this.#hasUnread = false
  }

  /** Changes with a higher number than `after`, in order, up to the first one that is not settled. */
  *after(after: number): Generator<ListedChange> {
    const changes = this.#changes
    let low = this.#first
    let high = changes.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (changes[middle]!.number > after) high = middle
      else low = middle + 1
    }
    for (let at = low; at < changes.length; at++) {
      const change = changes[at]!
      if (change.state === 'open') return
      yield change
    }
  }

  #add(number: number, key: Key, how: ListedChange['how'], dots: readonly number[], atMs: number): ListedChange | undefined {
    // Otherwise storing a position would move it.
    if (isGroupKey(key)) return undefined
    if (atMs - this.#askedMs > limits.changesKeptMs) return this.#close()
    if (this.#vnode !== this.#dots.vnode) this.#begin(atMs)
    const change = new ListedChange(this, number, key, how, dots, atMs)
    this.#changes.push(change)
    if (this.length > this.#changesMax) this.#dropFirst()
    return change
  }

  #begin(nowMs: number): void {
    this.#close()
    this.#vnode = this.#dots.vnode
    this.#from = this.#spanFrom = this.#dots.next()
    this.#fromMs = nowMs
    this.scansWanted++
  }

  #spansUpTo(counter: number): readonly Span[] {
    return [...this.#spans, { vnode: this.#vnode, from: this.#spanFrom, to: counter, shift: 0 }]
  }

  #kept(): ListedChange[] {
    return this.#changes.slice(this.#first).filter(({ number, state }) => number > this.#from && state !== 'refused')
  }

  /** Gives the changes numbers of the thread's present id, at the same distances. Their dots no longer match, so feeds read them. */
  #move(spans: readonly Span[], nowMs: number): void {
    const { to } = spans.at(-1)!
    if (to - this.#from > movedCountersMax) return this.#close()
    const changes = this.#kept()
    const shift = this.#dots.next() - this.#from
    while (this.#dots.counter < to + shift) this.#dots.next()
    for (const change of changes) {
      change.number += shift
      change.how = 'merged'
      change.vnode = 0
      change.siblings = undefined
    }
    this.#changes = changes
    this.#first = this.#firstRecord = this.#recordBytes = 0
    this.#spans = spans.slice(-spansMax).map(span => ({ ...span, shift: span.shift + shift }))
    this.#vnode = this.#dots.vnode
    this.#from = this.#spanFrom = this.#from + shift
    this.carriedTo = to + shift
    this.carriedMs = this.#fromMs = nowMs
  }

  #close(): undefined {
    this.#changes = []
    this.#first = 0
    this.#firstRecord = 0
    this.#recordBytes = 0
    this.#vnode = 0
    this.#spans = []
    this.carriedTo = 0
    this.expiredToMs = Number.POSITIVE_INFINITY
    this.lacksExpiries = false
    this.expiries.clear()
    return undefined
  }

  #dropFirst(): void {
    if (this.#firstRecord === this.#first) this.#dropRecord()
    const { number, atMs } = this.#changes[this.#first++]!
    if (number > this.#from) {
      this.#from = number
      this.#fromMs = Math.max(this.#fromMs, atMs)
    }
    if (this.#first * 4 <= this.#changes.length) return
    this.#changes = this.#changes.slice(this.#first)
    this.#firstRecord -= this.#first
    this.#first = 0
  }

  #dropRecord(): void {
    const change = this.#changes[this.#firstRecord++]
    if (change?.siblings === undefined) return
    this.#recordBytes -= change.siblings.length
    change.siblings = undefined
  }
}
