import { threadAddressOf } from '../../bus/bus.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { decodePosition, type FeedPosition, type SnapshotPlace } from '../../model/feed-position.ts'
import { stampsId } from '../../model/consistent/shown-value.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import { dataThreadOf, isReachable, ownersOf, type RingView } from '../ring/ring-view.ts'
import { DeliveredChanges } from './delivered-changes.ts'
import { changeListerOf, type Change, type ChangesPulled, type PullChanges, sinceFirst } from './feed-protocol.ts'
import { type ChangesListed, type ListChanges, resumed } from './list-protocol.ts'
import type { FeedPorts } from './feed-ports.ts'
import { FeedQueue, type Mark } from './feed-queue.ts'
import { FeedReads } from './feed-reads.ts'
import { areAllBroken, FeedSource, isCovered } from './feed-source.ts'

export interface FeedStart {
  /** Selects the keys that start with this: the bucket, then a key prefix. */
  readonly prefix: Key
  /** The cluster and bucket that positions belong to: see `encodePosition`. */
  readonly place: string
  /** The position to resume from; undefined to start now. */
  readonly from: FeedPosition | undefined
  /** Whether to begin with a snapshot of all keys. */
  readonly isFirst: boolean
  /** Whether the consumer may have received any change from before this feed, whatever its position says. */
  readonly mayRepeat?: boolean
}

/** No thread finds its mark in this position, so a feed that resumes there begins with a gap. */
export const unknownPosition: FeedPosition = Object.freeze({ marks: [], snapshot: undefined })

const notHere = fault('bad_request', 'the position names a partition that this cluster does not have: start without one')

/** @param since as in `PullChanges` */
export function startOf(
  { bucket, prefix }: Pick<PullChanges, 'bucket' | 'prefix'>,
  since: string,
  ports: FeedPorts
): FeedStart | Fault {
  const place = ports.placeOf(bucket)
  const from = since === '' || since === sinceFirst ? undefined : decodePosition(since, place)
  if (isFault(from)) return from
  if ((from?.snapshot?.partition ?? 0) >= ports.view().partitions) return notHere
  return { prefix: `${bucket}\0${prefix}` as Key, place, from, isFirst: since === sinceFirst }
}

/** How long a thread waits before it answers that nothing has changed. With many threads, each is asked less often. */
const listMsMin = 250
const listMsPerThread = 10
const graceMs = 1_000
/** Pause before a thread that did not answer is asked again. */
const retryMs = 500
/** How long a resumed feed waits for a thread that could spare it a gap. The threads of a host start and stop at different times. */
const patienceMs = 3_000

const gapText = 'the changes since that position are not known any more'

/**
 * One consumer's feed. It follows the change lists of all data threads. Each new version comes from the thread that minted it,
 * and the other replicas report what the feed is missing. So the delivery of a write that a quorum acknowledged never depends on
 * a single host.
 * @see docs/decisions/0032-change-feeds.md
 */
export class FeedSession {
  readonly #ports: FeedPorts
  readonly #start: FeedStart
  readonly #startedMs: number
  readonly #queue: FeedQueue
  readonly #reads: FeedReads
  readonly #delivered: DeliveredChanges
  readonly #sources = new Map<string, FeedSource>()
  #snapshot: SnapshotPlace | undefined
  #isScanning = false
  #isReady = false
  /** Whether the consumer has its first position. */
  #hasPosition: boolean
  #gap: string | undefined = undefined
  #hasEnded = false
  /** Called once, as soon as there are changes. */
  #onNews: (() => void) | undefined = undefined

  constructor(start: FeedStart, ports: FeedPorts) {
    this.#start = start
    this.#ports = ports
    this.#startedMs = ports.now()
    this.#hasPosition = start.from !== undefined
    this.#snapshot = start.isFirst ? { partition: 0, after: undefined } : start.from?.snapshot
    this.#queue = new FeedQueue(start.place, start.from ?? { marks: [], snapshot: this.#snapshot })
    this.#reads = new FeedReads(start.prefix, ports)
    this.#delivered = new DeliveredChanges(this.#startedMs, start.from?.marks ?? [], ports, vnode => this.#isForeign(vnode))
    this.follow(ports.view())
  }

  /** @param view newest view of the ring */
  follow(view: RingView): void {
    const present = new Set<string>()
    const added: FeedSource[] = []
    const isResumed = this.#start.from !== undefined && !this.#isReady
    for (const host of view.hosts) {
      for (let index = 0; index < host.threads; index++) {
        const thread = threadAddressOf(host.name, dataThreadOf(host, index))
        present.add(thread)
        if (this.#sources.get(thread)?.uid === host.uid) continue
        const source = new FeedSource(thread, host.name, host.uid, isResumed, this.#ports.now())
        this.#sources.set(thread, source)
        added.push(source)
      }
    }
    for (const thread of this.#sources.keys()) if (!present.has(thread)) this.#sources.delete(thread)
    for (const source of added) this.#ask(source)
    this.#checkReady()
  }

  /** Whether the feed knows its starting position. */
  get isReady(): boolean {
    return this.#isReady
  }

  /** Why the feed cannot go on. Once it is set, `await` calls back at once, and `take` returns nothing. */
  readonly fault: Fault | undefined = undefined

  /** Delivers the present state of each key once more, as a repeated change. Positions do not wait for these changes. */
  again(keys: readonly Key[]): void {
    const resolver = this.#ports.propertiesOf(bucketOf(this.#start.prefix)).resolver
    this.#reads.read(keys, '', records =>
      this.#add(
        keys.map((key, at) => this.#delivered.inSnapshot(key, records[at]!, resolver)),
        false
      )
    )
  }

  end(): void {
    this.#hasEnded = true
    this.#reads.end()
    this.#onNews = undefined
  }

  /** Calls `ready` as soon as `take` has something to return, which may be at once. A new feed returns its first position. */
  await(ready: () => void): void {
    this.#onNews = ready
    if (this.#hasNews) this.#wake()
  }

  get #hasNews(): boolean {
    return this.#isReady && !(this.#queue.isEmpty && this.#hasPosition)
  }

  /** @returns undefined if the feed does not know its starting position yet */
  take(_positions: 'each' | 'last' = 'last'): ChangesPulled | undefined {
    if (!this.#isReady) return undefined
    this.#hasPosition = true
    const pulled = this.#queue.take(vnode => this.#delivered.highest(vnode), this.#presentVnodes())
    this.#ports.figures.delivered.add(pulled.changes.length)
    for (const source of this.#sources.values()) this.#ask(source)
    this.#continueScan()
    return pulled
  }

  /**
   * Vnode ids with delivered versions, except ids that only earlier incarnations of threads used. An id that no thread has named
   * may belong to a thread's next incarnation, until all threads of its host have been asked after its last version.
   */
  #presentVnodes(): readonly number[] {
    const askedMs = new Map<number, number>()
    for (const { uid, answers, lastAskedMs } of this.#sources.values())
      askedMs.set(uid, Math.min(answers ? lastAskedMs : -Infinity, askedMs.get(uid) ?? Infinity))
    const named = new Set([...this.#sources.values()].map(({ vnode }) => vnode))
    const mayBeNext = (vnode: number): boolean => this.#delivered.raisedMs(vnode) >= (askedMs.get(uidOf(vnode)) ?? Infinity)
    return [...this.#delivered.vnodes].filter(vnode => named.has(vnode) || mayBeNext(vnode))
  }

  #wake(): void {
    const ready = this.#onNews
    this.#onNews = undefined
    ready?.()
  }

  #ask(source: FeedSource): void {
    if (source.isBusy || this.#hasEnded || this.#queue.isFull || this.#sources.get(source.thread) !== source) return
    const view = this.#ports.view()
    if (!isReachable(view.hosts.find(({ name }) => name === source.host) ?? { state: 'down' })) return this.#onNoAnswer(source)
    source.isBusy = true
    const askedMs = this.#ports.now()
    source.isMerging = this.#isCaughtUp()
    const waitMs = source.isKnown && source.isAtEnd ? Math.max(listMsMin, this.#sources.size * listMsPerThread) : 0
    const request: Omit<ListChanges, 'replyTo'> = {
      kind: 'list-changes',
      prefix: this.#start.prefix,
      vnode: source.vnode,
      minted: source.minted,
      merged: source.merged,
      isMerging: source.isMerging,
      known: source.isKnown ? this.#known() : (this.#start.from?.marks ?? []),
      begunMs: askedMs - this.#startedMs,
      rememberedMs: askedMs - this.#delivered.sinceMs,
      waitMs,
      followsMoves: true
    }
    this.#ports.ask<ChangesListed>(changeListerOf(source.thread), request, waitMs + graceMs, listed => {
      source.isBusy = false
      if (this.#hasEnded || this.#sources.get(source.thread) !== source) return
      if (listed?.kind !== 'changes-listed') return this.#onNoAnswer(source)
      this.#onListed(source, listed, askedMs)
    })
  }

  /** Whether all versions have arrived from the threads that minted them, ignoring threads that do not answer. */
  #isCaughtUp(): boolean {
    for (const { isAtEnd, answers } of this.#sources.values()) if (answers && !isAtEnd) return false
    return this.#isReady
  }

  #known(): readonly number[] {
    return [...this.#sources.values()].flatMap(source => source.known())
  }

  #onNoAnswer(source: FeedSource): void {
    source.answers = false
    source.isTried = true
    source.isBusy = true
    this.#checkReady()
    this.#ports.after(retryMs, () => {
      source.isBusy = false
      this.#ask(source)
    })
  }

  #onListed(source: FeedSource, listed: ChangesListed, askedMs: number): void {
    source.isBusy = true
    const { others, agesMs, keys, records, oldestMs } = listed
    const readMs = this.#ports.now()
    this.#reads.read(others, source.host, read => {
      const { sinceMs } = this.#delivered
      // During the read, the feed has forgotten too much to know whether it has delivered something newer.
      if (sinceMs > readMs || (keys.length > 0 && sinceMs > askedMs - oldestMs)) {
        const all = { others: [...others, ...keys], agesMs: [...agesMs, ...keys.map(() => oldestMs)], keys: [], records: [] }
        return this.#onListed(source, { ...listed, ...all }, askedMs)
      }
      const changes: Change[] = []
      for (const [at, key] of others.entries()) this.#collectChange(key, read[at]!, agesMs[at]!, listed, changes)
      for (const [at, key] of keys.entries()) this.#collectChange(key, records[at]!, 0, listed, changes)
      this.#commit(source, listed, askedMs, changes)
    })
  }

  #commit(source: FeedSource, listed: ChangesListed, askedMs: number, changes: readonly Change[]): void {
    const nowMs = this.#ports.now()
    const { vnode } = source
    const isLate = source.vnode === 0 && this.#isReady
    const isBroken = source.listed(listed, askedMs, nowMs)
    if (isLate && !isBroken) source.hole = { fromMs: source.begunMs, toMs: nowMs }
    source.answers = true
    source.isTried = true
    source.isBusy = false
    this.#delivered.listed(listed.vnode, listed.minted)
    if (vnode === resumed && listed.movedFrom !== undefined) this.#queue.move(listed.movedFrom, source.mark(true))
    if (vnode !== listed.vnode) this.#dropMarks(source.uid)
    if (isBroken || isLate) this.#checkGaps()
    this.#add(changes, false, [source.mark(this.#isFilled(source))])
    if (this.#delivered.age(this.#ports.memoryBytes())) for (const each of this.#sources.values()) each.aged()
    this.#checkReady()
    this.#ask(source)
  }

  #isForeign(vnode: number): boolean {
    // Values of consistent buckets have no thread of their own, so no position records which of them the consumer has.
    if (vnode === stampsId) return false
    const uid = uidOf(vnode)
    return this.#ports.view().others?.some(({ hosts }) => hosts.some(host => host.uid === uid)) === true
  }

  /** Drops the marks of earlier incarnations of a host's threads, once all of its threads have answered. */
  #dropMarks(uid: number): void {
    const vnodes = new Set<number>()
    for (const source of this.#sources.values()) {
      if (source.uid !== uid) continue
      if (!source.isKnown) return
      vnodes.add(source.vnode)
    }
    this.#queue.retain(uid, vnodes)
  }

  #collectChange(key: Key, record: Uint8Array, ageMs: number, { wallMs, expiring }: ChangesListed, changes: Change[]): void {
    const change = this.#delivered.next(key, record, ageMs, this.#ports.propertiesOf(bucketOf(key)).resolver, wallMs)
    if (change === undefined) return
    const op = record.length === 0 && expiring?.includes(key) === true ? 'expire' : change.op
    const mayPredate = ageMs > 0 && ageMs + graceMs >= this.#ports.now() - this.#startedMs
    changes.push({ ...change, op, isRepeated: change.isRepeated || (mayPredate && this.#start.mayRepeat === true) })
  }

  #add(changes: readonly Change[], isCurrent: boolean, marks: readonly Mark[] = []): void {
    this.#queue.add({ changes, gap: this.#gap, isCurrent, marks, snapshot: this.#snapshot })
    this.#gap = undefined
    if (this.#hasNews) this.#wake()
  }

  /**
   * The feed begins once every thread has been asked. Only then does it know which threads have all changes since the position.
   */
  #checkReady(): void {
    if (this.#isReady) return
    for (const { isTried } of this.#sources.values()) if (!isTried) return
    if (this.#sources.size === 0) return
    const mayAnswer = this.#ports.now() - this.#startedMs < patienceMs && [...this.#sources.values()].some(each => !each.answers)
    if (this.#start.from !== undefined && mayAnswer && this.#hasGap()) return
    this.#isReady = true
    if (this.#start.from !== undefined) this.#checkGaps()
    if (this.#hasNews) this.#wake()
    this.#continueScan()
  }

  /** Starts over with a snapshot if changes of a partition may have been missed at all of its owners. */
  #checkGaps(): void {
    if (!this.#isReady || !this.#hasGap()) return
    this.#ports.figures.gaps.add()
    this.#gap = gapText
    for (const source of this.#sources.values()) source.healed(this.#ports.now())
    this.#snapshot = { partition: 0, after: undefined }
    this.#add([], false)
    this.#continueScan()
  }

  #hasGap(): boolean {
    return this.#ownersByPartition().some(sources => sources.length > 0 && areAllBroken(sources))
  }

  /** The threads that get every write of the bucket, by partition. */
  #ownersByPartition(): FeedSource[][] {
    const view = this.#ports.view()
    const n = Math.min(...this.#ports.replicaCountsOf(bucketOf(this.#start.prefix)))
    return view.owners.map((_, partition) =>
      ownersOf(view, partition, n).flatMap(
        host => this.#sources.get(threadAddressOf(host.name, dataThreadOf(host, partition))) ?? []
      )
    )
  }

  /** Whether the changes that a thread could not list have been reported by the other owners of its partitions. */
  #isFilled(source: FeedSource): boolean {
    const { hole } = source
    if (hole === undefined || hole === source.filled) return true
    const isFilled = this.#ownersByPartition().every(owners => {
      const others = owners.filter(each => each !== source)
      return others.length === owners.length || isCovered(hole, others)
    })
    if (isFilled) source.filled = hole
    return isFilled
  }

  #continueScan(): void {
    const place = this.#snapshot
    if (place === undefined || this.#isScanning || this.#hasEnded || !this.#isReady || this.#queue.isFull) return
    this.#isScanning = true
    const scanMs = this.#ports.now()
    this.#reads.page(place, ({ records, next }) => {
      const keys = [...records.keys()]
      if (this.#ports.propertiesOf(bucketOf(this.#start.prefix)).type !== 'consistent')
        return this.#onScanned(place, next, keys, [...records.values()], scanMs)
      const readMs = this.#ports.now()
      this.#reads.read(keys, '', read => this.#onScanned(place, next, keys, read, readMs))
    })
  }

  /** @param readMs when the first of the records was requested */
  #onScanned(
    place: SnapshotPlace,
    next: SnapshotPlace | undefined,
    keys: readonly Key[],
    records: readonly Uint8Array[],
    readMs: number
  ): void {
    this.#isScanning = false
    // During the read, a gap restarted the snapshot, or the feed forgot newer values that it had delivered.
    if (this.#snapshot !== place || this.#delivered.sinceMs > readMs) return this.#continueScan()
    const resolver = this.#ports.propertiesOf(bucketOf(this.#start.prefix)).resolver
    const all = keys.flatMap((key, at) =>
      records[at]!.length === 0 ? [] : [this.#delivered.inSnapshot(key, records[at]!, resolver)]
    )
    this.#snapshot = next
    this.#add(
      all.filter(({ op }) => op === 'put'),
      next === undefined
    )
    this.#continueScan()
  }
}
