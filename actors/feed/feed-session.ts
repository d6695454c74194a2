import { threadAddressOf } from '../../bus/bus.ts'
import { serialsId } from '../../model/consistent/shown-value.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { awayMarkOf, type FeedMarks, leadIdOf, loneIdOf, type Mark, marksOf } from '../../model/feed-marks.ts'
import {
  decodePosition,
  encodePosition,
  type FeedPosition,
  isOfOtherCluster,
  type SnapshotPlace
} from '../../model/feed-position.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import { wireOfAll, wireOfStoredLists } from '../../model/wire-version.ts'
import { dataThreadOf, isReachable, type RingView } from '../ring/ring-view.ts'
import { ChangedKeys, type KeySink } from './changed-keys.ts'
import { DeliveredChanges, type Shown } from './delivered-changes.ts'
import { judgeHoles } from './feed-holes.ts'
import { FeedLeads } from './feed-leads.ts'
import type { FeedPorts } from './feed-ports.ts'
import { changeListerOf, type ChangesPulled, type PullChanges, sinceFirst } from './feed-protocol.ts'
import { FeedQueue } from './feed-queue.ts'
import { FeedReads } from './feed-reads.ts'
import { FeedSnapshot, type SnapshotSink } from './feed-snapshot.ts'
import { type Asking, FeedSource, type OpenNote } from './feed-source.ts'
import type { ListerReply } from './list-protocol.ts'
import { LoneChanges } from './lone-changes.ts'
import { OwnerComparisons } from './owner-comparisons.ts'

export interface FeedStart {
  /** Selects the keys that start with this: the bucket, then a key prefix. */
  readonly prefix: Key
  /** The cluster and bucket that positions belong to: see `encodePosition`. */
  readonly place: string
  /** The position to resume from; undefined to start now. */
  readonly from: FeedPosition | undefined
  /** Whether to begin with a snapshot of all keys. */
  readonly isFirst: boolean
  /** Set if the consumer may have received the changes up to this long after the start, whatever its position says. */
  readonly repeatsForMs?: number | undefined
}

/** No thread finds its mark in this position, so a feed that resumes there begins with a gap. */
export const unknownPosition: FeedPosition = Object.freeze({ marks: [], snapshot: undefined })

const notHere = fault(
  'bad_request',
  'the position refers to a partition that this cluster does not have: start without a position'
)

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

/** As `startOf`, for a consumer. If its position is from before a restore into this cluster, it begins with a gap. */
export function startOfConsumer(pull: Pick<PullChanges, 'bucket' | 'prefix' | 'since'>, ports: FeedPorts): FeedStart | Fault {
  const place = ports.placeOf(pull.bucket)
  return startOf(pull, isOfOtherCluster(pull.since, place) ? encodePosition(unknownPosition, place) : pull.since, ports)
}

/** The feed since it began, or since its last gap. */
interface Run {
  readonly sources: Map<string, FeedSource>
  /** The consumer's marks after all changes in the queue. */
  readonly marks: FeedMarks
  readonly queue: FeedQueue
  readonly lone: LoneChanges
  readonly leads: FeedLeads
  readonly reads: FeedReads
  readonly keys: ChangedKeys
  readonly snapshot: FeedSnapshot
  /** Whether it begins at the end of each list. */
  readonly beginsNow: boolean
  /** Set once every thread has been asked. Nothing is delivered before. */
  isReady: boolean
  /** When the ring or a list last changed, if marks may have become needless by that. */
  changedMs: number | undefined
}

/** How long a thread waits before it answers that nothing has changed. With many threads, each is asked less often. */
const listMsMin = 1_000
const listMsPerThread = 20
const graceMs = 1_000
/** Pause before a thread that did not answer is asked again. */
const retryMs = 250
const firstPlace: SnapshotPlace = Object.freeze({ partition: 0, after: undefined })
const gapText = 'the changes since that position are no longer available'

/**
 * One consumer's feed. It reads the lists of all data threads, oldest note first. Every owner notes a change, so the delivery of a
 * write that a quorum acknowledged never depends on a single host.
 * @see docs/decisions/0032-change-feeds.md
 */
export class FeedSession {
  /** Why the feed cannot go on. Once it is set, `await` calls back at once, and `take` returns nothing. */
  fault: Fault | undefined = undefined
  readonly #ports: FeedPorts
  readonly #start: FeedStart
  readonly #bucket: string
  readonly #delivered: DeliveredChanges
  readonly #comparisons: OwnerComparisons
  #run: Run
  /** The latest view, and since when the feed knows its owners. */
  #ring: { readonly view: RingView; readonly sinceMs: number }
  /** Whether the consumer has its first position. */
  #hasPosition: boolean
  #hasEnded = false
  /** The consumer may have got the changes up to this time in another way. */
  readonly #repeatsToMs: number | undefined
  /** Called once, as soon as there are changes. */
  #onNews: (() => void) | undefined = undefined

  constructor(start: FeedStart, ports: FeedPorts) {
    this.#start = start
    this.#ports = ports
    this.#bucket = bucketOf(start.prefix)
    this.#repeatsToMs = start.repeatsForMs === undefined ? undefined : ports.now() + start.repeatsForMs
    this.#hasPosition = start.from !== undefined
    this.#delivered = new DeliveredChanges(start.from, {
      now: () => ports.now(),
      wallMs: () => ports.wallMs(),
      bytesMax: () => ports.memoryBytes(),
      isPresent: (vnode, counter) => this.#sources.some(({ minter }) => minter[0] === vnode && counter > minter[1]),
      isForeign: vnode => ports.view().others?.some(({ hosts }) => hosts.some(({ uid }) => uid === uidOf(vnode))) === true
    })
    this.#comparisons = new OwnerComparisons(ports)
    this.#ring = { view: ports.view(), sinceMs: ports.now() }
    this.#run = this.#runFrom(start.from, start.isFirst ? firstPlace : undefined)
    this.follow(ports.view())
  }

  /** Whether the feed knows its starting position. */
  get isReady(): boolean {
    return this.#run.isReady
  }

  /** @param view newest view of the ring */
  follow(view: RingView): void {
    const { home, type } = this.#ports.propertiesOf(this.#bucket)
    if (type === 'consistent' && home !== undefined && home !== view.hosts[0]?.dc)
      return this.#fail(decidedIn(this.#bucket, home))
    if (view.epoch !== this.#ring.view.epoch) this.#comparisons.forget()
    this.#ring = { view, sinceMs: view.epoch === this.#ring.view.epoch ? this.#ring.sinceMs : this.#ports.now() }
    const run = this.#run
    const present = new Set<string>()
    for (const host of view.hosts) {
      for (let index = 0; index < host.threads; index++) {
        const thread = threadAddressOf(host.name, dataThreadOf(host, index))
        present.add(thread)
        const source = run.sources.get(thread)
        if (source?.host.uid !== host.uid) run.sources.set(thread, new FeedSource(thread, host, this.#ports.now()))
        else source.host = host
      }
    }
    for (const thread of run.sources.keys()) if (!present.has(thread)) run.sources.delete(thread)
    run.changedMs = this.#ports.now()
    this.#proceed()
  }

  /** Delivers the present state of each key once more, as a repeated change. Positions do not wait for these changes. */
  again(keys: readonly Key[]): void {
    if (!this.#hasEnded) for (const key of keys) this.#run.keys.again(key)
  }

  end(): void {
    this.#hasEnded = true
    this.#onNews = undefined
    endRun(this.#run)
  }

  /** Calls `ready` as soon as `take` has something to return, which may be at once. A new feed returns its first position. */
  await(ready: () => void): void {
    this.#onNews = ready
    this.#wake()
  }

  /**
   * @param positions `each` if every change needs a position
   * @returns undefined if the feed does not know its starting position yet
   */
  take(positions: 'each' | 'last' = 'last'): ChangesPulled | undefined {
    if (!this.isReady || this.fault !== undefined) return undefined
    this.#hasPosition = true
    const { highest } = this.#delivered
    const pulled = this.#run.queue.take({
      isForEach: positions === 'each',
      hasRecent: wireOfAll(this.#ports.view().hosts) >= wireOfStoredLists,
      highest: vnode => highest.get(vnode)?.counter ?? 0,
      minters: this.#minters()
    })
    this.#ports.figures.delivered.add(pulled.changes.length)
    this.#work()
    return pulled
  }

  /** The number of owners that get every write of the bucket. */
  get #n(): number {
    return Math.min(...this.#ports.replicaCountsOf(this.#bucket))
  }

  get #sources(): FeedSource[] {
    return [...this.#run.sources.values()]
  }

  /** @param from undefined: the end of each list */
  #runFrom(from: FeedPosition | undefined, place: SnapshotPlace | undefined, gap?: string): Run {
    const position = from ?? { marks: [], snapshot: place }
    const queue = new FeedQueue(this.#start.place, position, gap)
    const reads = new FeedReads(this.#start.prefix, this.#ports)
    const [sources, marks] = [new Map<string, FeedSource>(), marksOf(position.marks)]
    const leads = new FeedLeads(this.#bucket, this.#ports, { sources, marks, mark: mark => this.#mark(mark) })
    const sink: KeySink & SnapshotSink = {
      deliver: (key, shown, isRepeated, changedMs) => this.#deliver(key, shown, isRepeated, changedMs),
      done: note => this.#onDone(note),
      cover: (partition, covered) => leads.cover(partition, covered),
      scanned: next => queue.scanned(next),
      expiredToMs: () => Math.max(this.#ports.wallMs(), ...this.#sources.map(({ wallMs }) => wallMs)),
      proceed: () => this.#proceed(),
      fail: why => this.#fail(why)
    }
    const keys = new ChangedKeys(this.#ports, reads, this.#delivered, sink)
    const snapshot = new FeedSnapshot(
      { bucket: this.#bucket, place: position.snapshot },
      this.#ports,
      reads,
      this.#delivered,
      sink
    )
    const lone = new LoneChanges(marks.all(), mark => queue.mark(mark))
    const parts = { sources, marks, queue, lone, leads, reads, keys, snapshot }
    return { beginsNow: from === undefined, isReady: false, changedMs: undefined, ...parts }
  }

  /** Takes every step that is possible, and tells the consumer. */
  #proceed(): void {
    const run = this.#run
    if (this.#hasEnded) return
    if (!run.isReady && run.sources.size > 0 && this.#sources.every(({ isTried }) => isTried)) {
      run.isReady = true
      for (const { list, host } of run.beginsNow ? run.sources.values() : []) if (list === 0) this.#mark(awayMarkOf(host.uid))
    }
    if (run.isReady && this.#hasGap()) return this.#startOver()
    this.#work()
    this.#wake()
  }

  #work(): void {
    const { isReady, queue, keys, snapshot, sources } = this.#run
    if (this.#hasEnded) return
    while (!queue.isFull && !keys.isFull) {
      const note = isReady ? oldestOf(sources.values()) : undefined
      if (note === undefined) break
      note.source.begin()
      keys.add(note)
    }
    if (isReady && !queue.isFull) snapshot.continue()
    for (const source of sources.values()) this.#ask(source)
  }

  #wake(): void {
    const ready = this.#onNews
    const { isReady, queue } = this.#run
    if (ready === undefined || (this.fault === undefined && (!isReady || (queue.isEmpty && this.#hasPosition)))) return
    this.#onNews = undefined
    ready()
  }

  #fail(why: Fault): void {
    this.fault ??= why
    this.#hasEnded = true
    endRun(this.#run)
    this.#wake()
  }

  #ask(source: FeedSource): void {
    const run = this.#run
    if (source.isBusy || !source.hasRoom) return
    source.isBusy = true
    const nowMs = this.#ports.now()
    const waitMs = source.isAtEnd && source.silentMs === undefined ? Math.max(listMsMin, run.sources.size * listMsPerThread) : 0
    const marks = run.beginsNow && !run.isReady ? undefined : run.marks
    const asking: Asking = { prefix: this.#start.prefix, marks, nowMs, sinceMs: this.#delivered.sinceMs, waitMs }
    const answered = (reply: ListerReply | undefined): void => {
      if (this.#hasEnded || this.#run.sources.get(source.thread) !== source) return
      source.isTried = true
      if (reply?.kind === 'notes-listed' || reply?.kind === 'changes-listed') {
        const { list } = source
        source.isBusy = false
        source.listed(reply, asking, this.#ports.now())
        if (source.list !== list) run.changedMs = this.#ports.now()
        this.#advance(source)
        this.#dropMarks()
      } else if (reply?.kind === 'marks-needed') {
        source.isBusy = false
        source.needsAllMarks = true
      } else this.#askLater(source)
      this.#proceed()
    }
    if (!isReachable(source.host)) this.#ports.after(0, () => answered(undefined))
    else this.#ports.ask<ListerReply>(changeListerOf(source.thread), source.request(asking), waitMs + graceMs, answered)
  }

  #askLater(source: FeedSource): void {
    source.silentMs ??= this.#ports.now()
    this.#ports.after(retryMs, () => {
      source.isBusy = false
      this.#proceed()
    })
  }

  #deliver(key: Key, shown: Shown, isRepeated: boolean, changedMs: number): void {
    const mayPredate = this.#repeatsToMs !== undefined && Math.min(changedMs, this.#madeMs(shown)) <= this.#repeatsToMs
    this.#delivered.remember(key, shown)
    this.#run.lone.delivered(key, Math.min(this.#n, this.#ring.view.hosts.length))
    this.#run.queue.add({ key, op: shown.op, siblings: shown.record, isRepeated: isRepeated || mayPredate }, shown.state)
  }

  /** When a change was made, by this thread's clock. Its notes may be much later, if it has waited at a host that was cut off. */
  #madeMs({ expiredMs, siblings }: Shown): number {
    const wallMs = siblings.versions.reduce((latest, { modifiedMs }) => Math.max(latest, modifiedMs), expiredMs)
    return this.#ports.now() - (this.#ports.wallMs() - wallMs)
  }

  #onDone(note: OpenNote): void {
    note.isDone = true
    this.#run.lone.done(note)
    this.#advance(note.source)
    this.#run.leads.done(note)
  }

  #advance(source: FeedSource): void {
    const mark = source.advance()
    if (mark === undefined) return
    this.#mark(mark)
    this.#run.leads.moved(mark)
  }

  #mark(mark: Mark | undefined): void {
    if (mark === undefined) return
    this.#run.marks.set(mark)
    this.#run.queue.mark(mark)
  }

  /** Also closes the holes that the other owners have filled. */
  #hasGap(): boolean {
    const { sources, lone } = this.#run
    if (this.#sources.every(({ hole }) => hole === undefined)) return false
    const { isGap, filled } = judgeHoles(sources, {
      view: this.#ring.view,
      ringMs: this.#ring.sinceMs,
      n: this.#n,
      lone,
      nowMs: this.#ports.now(),
      comparisons: this.#comparisons
    })
    for (const source of filled) this.#mark(source.filled())
    return isGap
  }

  /** Begins again at the end of each list, with a snapshot. It replaces the changes that were waiting. */
  #startOver(): void {
    this.#ports.figures.gaps.add()
    endRun(this.#run)
    this.#delivered.forgetAll()
    this.#run = this.#runFrom(undefined, firstPlace, gapText)
    this.follow(this.#ports.view())
  }

  /** Notes that have moved name their former lists. So those marks stay until all lists were read to their end. */
  #dropMarks(): void {
    const run = this.#run
    const { changedMs } = run
    if (changedMs === undefined || this.#ports.view().moving !== 0) return
    if (this.#sources.some(({ hole, clearedMs }) => hole !== undefined || clearedMs <= changedMs)) return
    const ids = new Set([
      serialsId,
      ...this.#sources.flatMap(({ list, minter }) => [list, loneIdOf(list), leadIdOf(list), minter[0]])
    ])
    run.marks.retain(ids)
    run.queue.retain(ids)
    run.lone.retain(ids)
    run.changedMs = undefined
  }

  /**
   * Vnode ids with delivered versions, except ids that only earlier incarnations of threads used. An id that no thread has named
   * may belong to a thread's next incarnation, until all threads of its host have been asked after its last version.
   */
  #minters(): readonly number[] {
    const askedMs = new Map<number, number>()
    const named = new Set([serialsId])
    for (const { host, silentMs, lastAskedMs, minter } of this.#run.sources.values()) {
      askedMs.set(host.uid, Math.min(silentMs === undefined ? lastAskedMs : -Infinity, askedMs.get(host.uid) ?? Infinity))
      named.add(minter[0])
    }
    return [...this.#delivered.highest].flatMap(([vnode, { atMs }]) =>
      named.has(vnode) || atMs >= (askedMs.get(uidOf(vnode)) ?? Infinity) ? vnode : []
    )
  }
}

/**
 * The note to work on next. The owners' notes of one change are then close together, and the feed still remembers the first when
 * the others come. So it waits for a list that has more to send.
 */
function oldestOf(sources: Iterable<FeedSource>): OpenNote | undefined {
  let oldest: OpenNote | undefined
  for (const source of sources) {
    const { next } = source
    if (next === undefined && !source.isAtEnd && source.silentMs === undefined && source.hasRoom) return undefined
    if (next !== undefined && (oldest === undefined || next.changedMs < oldest.changedMs)) oldest = next
  }
  return oldest
}

function endRun({ reads, keys, leads }: Run): void {
  leads.end()
  reads.end()
  keys.end()
}

function decidedIn(bucket: string, home: string): Fault {
  return fault(
    'bad_request',
    `the bucket ${bucket} is consistent, and is managed by the hosts of datacenter ${home}: follow it there`
  )
}
