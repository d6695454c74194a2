import type { Ref } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { admitted, type Floor, isPurgeable, stripped } from '../../../model/deletes/floor.ts'
import { KeyList } from '../../../model/deletes/key-list.ts'
import { hintsStart, standInIdOf } from '../../../model/repair/hint.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { holdsLog } from '../../../model/mergeable/entry.ts'
import { deletedLogKeptMs } from '../../../model/mergeable/mutation-log.ts'
import { owedEnd } from '../../../model/repair/owed.ts'
import { joinPurges, purgedIn, purgeOf, type Purges, purgesUnder } from '../../../model/deletes/purges.ts'
import { emptySiblings, hasVersion, type Siblings } from '../../../model/versions/siblings.ts'
import { contextOfBytes, decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { counterOf, covers, descends, join } from '../../../model/versions/version-vector.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { type Completion, readIfSound, retiredMs, type RecordStore } from '../../../storage/record-store.ts'
import { decodeFloor, encodeFloor, floorKeysOf, floorsEnd, floorsStart, type KeptFloor } from '../../ring/floor-codec.ts'
import {
  allBuckets,
  type BucketChoice,
  ClassLookup,
  classesHash,
  classesIn,
  classesWithout,
  type KeyClasses
} from '../../ring/key-classes.ts'
import { acknowledge, refuse, SettledWrites } from '../writes/acknowledgement.ts'
import { bucketsWith, firstChosen } from '../scans/chosen-keys.ts'
import type { NoteRepair } from '../repair/damage-protocol.ts'
import type { FloorMessage, FloorReply, Settlement } from './floor-protocol.ts'
import { FloorIntake, type LookedUpFloor, vectorIn, withLookup } from './kept-floors.ts'
import { summaryOf } from '../scans/recounter.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeRecords } from '../writes/vnode-records.ts'
import { isRestoreOpen } from '../moves/vnode-restore.ts'

/** For each vnode id, the lowest counter among the versions received from other replicas since a floor was prepared. */
export type ReceivedVersions = Map<number, number>

/** Records the incoming versions that this replica did not have. */
function noteReceived(received: ReceivedVersions, local: Siblings, incoming: Siblings): void {
  for (const { vnode, counter } of incoming.versions) {
    if (hasVersion(local, { vnode, counter })) continue
    received.set(vnode, Math.min(received.get(vnode) ?? Number.POSITIVE_INFINITY, counter))
  }
}

type FloorRef = Ref<FloorReply | Settlement>
type Raise = Extract<FloorMessage, { kind: 'raise-floor' }>

/** What has changed since a floor was prepared. */
interface Prepared {
  readonly token: string
  readonly failures: number
  readonly received: ReceivedVersions
}

interface Sweep {
  /** The classes whose floors every owner keeps. Other tombstones are only counted: repair would bring them back. */
  readonly agreed: Set<number>
  /** Set once the summary has shown that the list lacks tombstones: the buckets that are scanned instead. */
  buckets: BucketChoice | undefined
  /** The last key that was checked, in the list or by the scan; undefined at the end. */
  after: Key | undefined
  purged: number
  /** Number of tombstones that remain, by class. */
  readonly left: Map<number, number>
  /** The rounds that wait for a reply, oldest first. */
  readonly waiting: { readonly replyTo: FloorRef; readonly untilMs: number }[]
  /** Set if a round has asked during the sweep, which may have passed keys that can now be purged. Another sweep then follows. */
  isOutdated?: true
}

const slicePairs = 128
const floorsMax = 64
/** How long a round waits for the end of a sweep. The sweep then goes on without it. */
const sweepWaitMs = 20_000

/**
 * The floors of one vnode. They determine which tombstones may be purged, and keep purged records from coming back. A vnode
 * without tombstones has no floor; a write then costs one extra comparison.
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export class VnodeFloors {
  readonly #partition: number
  readonly #records: VnodeRecords
  readonly #store: RecordStore
  readonly #purged: Counter
  readonly #refused: Counter
  readonly #kept: LookedUpFloor[] = []
  /** Only grows. It is written with each floor, and before the tombstones that it covers are erased. */
  #purges: Purges = []
  #prepared: Prepared | undefined
  #intake: FloorIntake | undefined
  #prepares = 0
  /** Number of floors being written. */
  #enforcing = 0
  #tombstones = 0
  /** Tombstones left by the last sweep, by class; undefined before the first one. */
  #left: ReadonlyMap<number, number> | undefined
  /** By class: the floor at `atMs`, and one from at least `deletedLogKeptMs` before that. */
  readonly #earlier = new Map<number, { readonly atMs: number; readonly floor: Floor; readonly aged: Floor | undefined }>()
  #tombstonesAtSweep = 0
  #classes: KeyClasses | undefined
  #sweep: Sweep | undefined
  /** Keys that may have only tombstones. If the summary counts no others, a sweep need not scan. */
  #deleted = new KeyList()
  /** Those of this thread, which share `#budgetBytes` for their lists. */
  readonly #partitions: ReadonlySet<number>
  readonly #budgetBytes: number

  constructor(partition: number, records: VnodeRecords, context: VnodeContext) {
    this.#partition = partition
    this.#records = records
    this.#store = context.resources.store
    this.#partitions = context.resources.shared.partitions
    this.#budgetBytes = context.resources.settings.keyListBytes ?? limits.keyListBudget.bytesMin
    this.#purged = context.metrics.counter(
      'tombstones_purged_total',
      'Tombstones erased after every owner had proved to know them'
    )
    this.#refused = context.metrics.counter('obsolete_records_total', 'Records refused because they had been purged here')
    this.#load(context)
  }

  get isAny(): boolean {
    return this.#kept.length > 0 || this.#prepared !== undefined || this.#intake !== undefined
  }

  /** Whether a record with these versions may be merged without `admit`. @param dots flat, as in `SiblingsOutline` */
  admitsAll(key: Key, dots: readonly number[]): boolean {
    if (this.#prepared !== undefined || this.#intake !== undefined) return false
    const floor = vectorIn(this.#kept, key)
    if (floor !== undefined) for (let at = 0; at < dots.length; at += 2) if (covers(floor, dots[at]!, dots[at + 1]!)) return false
    return true
  }

  /** The floors kept here, for a host that takes the partition over. */
  get kept(): readonly KeptFloor[] {
    return this.#kept.map(({ n, vector, classes }) => ({ n, vector, classes, purges: this.#purges }))
  }

  get tombstones(): number {
    return [...(this.#left?.values() ?? [])].reduce((sum, count) => sum + count, this.#tombstones - this.#tombstonesAtSweep)
  }

  /** The floor that holds here for the key's class; undefined if there is none. */
  vectorFor(key: Key): Floor | undefined {
    const floor = vectorIn(this.#kept, key)
    const theirs = this.#intake?.vectorFor(key)
    return floor === undefined || theirs === undefined ? (floor ?? theirs) : join(floor, theirs)
  }

  /** Set while the partition is being taken over from another owner. */
  get intake(): FloorIntake | undefined {
    return this.#intake
  }

  /** Called for the first page. @param floors the owner's floors, as they were before any record was read */
  beginIntake(id: string, floors: readonly KeptFloor[]): void {
    this.#intake = new FloorIntake(id, floors, systemKeysEnd, this.#store)
  }

  /**
   * All pages have arrived, so the owner's floors now hold here too.
   * @param onSettled called once they are flushed, or with the fault
   */
  endIntake(onSettled: (why: Fault | undefined) => void, context: VnodeContext): void {
    const adopted = this.#intake?.floors ?? []
    this.#intake = undefined
    const all = new SettledWrites(this.#partition, context, onSettled)
    for (const { n, vector, classes, purges } of adopted) {
      this.#learn(purgesUnder(vector, purges))
      const own = this.#kept.find(kept => kept.n === n)
      const isSame = own !== undefined && classesHash(own.classes) === classesHash(classes)
      const completion = all.expect()
      this.#enforce(
        own,
        { n, vector: isSame ? join(own.vector, vector) : vector, classes },
        why => completion.settled(why),
        context
      )
    }
    all.close()
  }

  /** Whether a floor is being written. Floors cannot be given up meanwhile. */
  get isWriting(): boolean {
    return this.#enforcing > 0
  }

  /** Takes some buckets out of all floors, because their records are handed over. Any intake or round in progress is abandoned. */
  narrow(buckets: BucketChoice, onSettled: (why: Fault | undefined) => void, context: VnodeContext): void {
    this.#prepared = undefined
    this.#intake = undefined
    const all = new SettledWrites(this.#partition, context, onSettled)
    for (const own of [...this.#kept]) {
      const completion = all.expect()
      const narrowed = { n: own.n, vector: own.vector, classes: classesWithout(own.classes, buckets) }
      this.#enforce(own, narrowed, why => completion.settled(why), context)
    }
    all.close()
  }

  /** Gives up all floors, because the partition is handed over. Any intake or round in progress is abandoned. */
  letGo(): void {
    this.#kept.length = 0
    this.#prepared = undefined
    this.#intake = undefined
    // Counted again when the floor agent next asks.
    this.#left = undefined
    this.#deleted = new KeyList()
  }

  /** A tombstone has been written here. */
  noteTombstone(key: Key): void {
    this.#tombstones++
    this.mayBeDeleted(key)
  }

  /** The next sweep has to check this key. */
  mayBeDeleted(key: Key): void {
    if (this.#deleted.bytes < this.#budgetBytes / this.#partitions.size) this.#deleted.add(this.#partition, key)
  }

  /**
   * Determines which part of a record from another replica may be merged here. Only call it if `isAny`.
   * @returns `incoming` itself if all of it may; undefined if none of it may, in which case the sender has been told
   */
  admit(
    key: Key,
    before: Uint8Array | undefined,
    incoming: Siblings,
    senders: Floor | undefined,
    replyTo: FloorRef,
    context: VnodeContext
  ): Siblings | undefined {
    const local = before === undefined ? undefined : decodeSiblings(before)
    const floor = this.vectorFor(key)
    const taken = floor === undefined ? incoming : admitted(floor, local, incoming, senders)
    if (taken === undefined && floor !== undefined) {
      this.#refused.add()
      context.send(replyTo, { kind: 'obsolete', floor })
      return undefined
    }
    if (this.#prepared !== undefined && taken !== undefined) noteReceived(this.#prepared.received, local ?? emptySiblings, taken)
    return taken
  }

  receive(message: FloorMessage, context: VnodeContext): void {
    switch (message.kind) {
      case 'strip':
        return this.#strip(message.key, message.floor, message.replyTo, context)
      case 'read-purges': {
        const purged = purgedIn(this.#purges, bucketOf(message.key))
        return context.send(message.replyTo, { kind: 'purges', floor: this.vectorFor(message.key) ?? [], purged })
      }
      case 'want-floor':
        return this.#want(message.classes, message.replyTo, context)
      case 'guard-floor':
        return context.send(message.replyTo, this.#guard(message.strays, context))
      case 'prepare-floor':
        return this.#prepare(message.n, message.replyTo, context)
      case 'raise-floor':
        return this.#raise(message, context)
      case 'sweep':
        return this.#startSweep(message.n === undefined ? this.#kept.map(({ n }) => n) : [message.n], message.replyTo, context)
      case 'sweep-slice':
        return this.#slice(message, context)
    }
  }

  #load(context: VnodeContext): void {
    const { pairs, corrupt } = context.resources.store.scan(this.#partition, floorsStart, floorsMax, floorsEnd)
    for (const { record } of pairs) {
      const kept = decodeFloor(record)
      if (kept !== undefined) this.#learn(purgesUnder(kept.vector, kept.purges))
      // An empty floor was about to be erased, see `VnodeStrays`.
      if (kept !== undefined && kept.vector.length > 0) this.#keep(kept)
      else if (kept === undefined) context.log.error({ partition: this.#partition }, 'skipping a floor of an unknown format')
    }
    if (corrupt.length > 0)
      context.log.error({ partition: this.#partition }, 'a copy of a floor is damaged: using the other copy')
  }

  #learn(purges: Purges): void {
    this.#purges = joinPurges(this.#purges, purges)
  }

  /** Rewrites a damaged copy of a floor from the other copy. */
  repair(key: Key, context: VnodeContext): NoteRepair {
    if (key <= floorsStart || key >= floorsEnd) return 'no-note'
    const kept = this.#kept.find(({ n }) => floorKeysOf(n).includes(key))
    if (kept !== undefined) this.#enforce(kept, kept, ignoreOutcome, context)
    return kept === undefined ? 'lost' : 'repaired'
  }

  /** Both copies of a class's floor are loaded in turn; either is valid. */
  #keep(floor: KeptFloor): void {
    const at = this.#kept.findIndex(({ n }) => n === floor.n)
    if (at < 0) this.#kept.push(withLookup(floor))
    else this.#kept[at] = withLookup(floor)
  }

  #want(classes: KeyClasses, replyTo: FloorRef, context: VnodeContext): void {
    // Tombstones are counted by class.
    if (this.#classes !== undefined && classesHash(this.#classes) !== classesHash(classes)) this.#left = undefined
    this.#classes = classes
    if (this.#left === undefined && this.#sweep === undefined) this.#startSweep([], undefined, context)
    const wanted = new Set<number>()
    for (const [n, count] of this.#left ?? []) if (count > 0) wanted.add(n)
    if (this.#left !== undefined && this.#tombstones > this.#tombstonesAtSweep) for (const n of classesIn(classes)) wanted.add(n)
    context.send(replyTo, {
      kind: 'floor-wanted',
      partition: this.#partition,
      // The owners differ while their sweeps purge, so a round would fail.
      classes:
        this.#sweep !== undefined && (this.#sweep.buckets !== undefined || this.#sweep.purged > 0)
          ? []
          : [...wanted].sort((a, b) => a - b),
      tombstones: this.#tombstones
    })
  }

  #guard(strays: BucketChoice | undefined, context: VnodeContext): FloorReply {
    const { dots, store, shared } = context.resources
    const { pairs, corrupt } = store.scan(this.#partition, hintsStart, 1)
    // Writes owed to another datacenter are stored right after the hints, and are in transit just like them.
    const hints = (pairs[0]?.key ?? owedEnd) < owedEnd || (corrupt[0] ?? owedEnd) < owedEnd
    const has = (buckets: BucketChoice): boolean => firstChosen(store, this.#partition, systemKeysEnd, buckets) !== undefined
    const records = has(allBuckets)
    const hasStrays = strays !== undefined && has(strays)
    const ids: number[] = []
    // If an id has lost a write, its other writes may still be in transit.
    const counter = dots.hasNoGaps ? dots.counter : 0
    ids.push(dots.vnode, counter, standInIdOf(dots.vnode), counter)
    for (const { vnode, atMs } of dots.retired) if (context.now() - atMs < retiredMs) ids.push(vnode, 0, standInIdOf(vnode), 0)
    const restore = isRestoreOpen(store, this.#partition)
    const wallMs = context.wallMs()
    const clock = { wallMs, steadyMs: shared.clock.timeAt(wallMs, context.now()) }
    // Hosts of an earlier release only look at `hints`.
    return { kind: 'floor-guarded', partition: this.#partition, hints: hints || restore, restore, records, hasStrays, ids, clock }
  }

  #prepare(n: number, replyTo: FloorRef, context: VnodeContext): void {
    const { failures } = context.resources.store
    const token = `${context.incarnation}-${++this.#prepares}`
    this.#prepared = { token, failures, received: new Map() }
    const { vector: floor = [], classes } = this.#kept.find(kept => kept.n === n) ?? {}
    context.send(replyTo, {
      kind: 'floor-prepared',
      partition: this.#partition,
      token,
      floor,
      purges: this.#purges,
      classes: classes && classesHash(classes)
    })
  }

  #raise({ n, classes, token, floor, purges, replyTo }: Raise, context: VnodeContext): void {
    const prepared = this.#prepared
    const { store } = context.resources
    if (prepared?.token !== token) return refuse(replyTo, outdated, context)
    this.#prepared = undefined
    if (prepared.failures !== store.failures) return refuse(replyTo, changed, context)
    for (const [vnode, lowest] of prepared.received)
      if (counterOf(floor, vnode) >= lowest) return refuse(replyTo, changed, context)
    this.#learn(purgesUnder(floor, purges))
    const before = this.#kept.find(kept => kept.n === n)
    const kept: KeptFloor = { n, vector: join(before?.vector ?? [], floor), classes }
    this.#enforce(before, kept, why => acknowledge(replyTo, why, context), context)
  }

  /** Writes a floor that replaces `before`. */
  #enforce(
    before: LookedUpFloor | undefined,
    floor: KeptFloor,
    onSettled: (why: Fault | undefined) => void,
    context: VnodeContext
  ): void {
    const isOther = before === undefined || classesHash(before.classes) !== classesHash(floor.classes)
    assert(isOther || descends(floor.vector, before.vector), 'the floor of the same buckets never falls')
    this.#enforcing++
    const settled = (why: Fault | undefined): void => {
      this.#enforcing--
      if (why !== undefined) {
        // The floor is still valid, but might not survive a crash.
        const at = this.#kept.findIndex(({ n }) => n === floor.n)
        if (at >= 0) this.#kept.splice(at, 1)
        if (before !== undefined) this.#keep(before)
      }
      onSettled(why)
    }
    const record = encodeFloor({ ...floor, purges: this.#purges })
    const [first, second] = floorKeysOf(floor.n)
    // Takes effect at once: versions that it covers and that are not here must not be accepted any more.
    this.#keep(floor)
    this.#store.write(this.#partition, first, record, 'flushed', ignored)
    this.#store.write(this.#partition, second, record, 'flushed', new SettledWrites(this.#partition, context, settled))
  }

  #startSweep(classes: readonly number[], replyTo: FloorRef | undefined, context: VnodeContext): void {
    const running = this.#sweep
    // A sweep in progress does not start over, or it might never end.
    if (running === undefined) {
      context.background('floors', { kind: 'sweep-slice' })
      this.#sweep = { agreed: new Set(), buckets: undefined, after: systemKeysEnd, purged: 0, left: new Map(), waiting: [] }
      this.#tombstonesAtSweep = this.#tombstones
    } else if (running.after !== systemKeysEnd) running.isOutdated = true
    for (const n of classes) this.#sweep!.agreed.add(n)
    if (replyTo !== undefined) this.#sweep!.waiting.push({ replyTo, untilMs: context.now() + sweepWaitMs })
  }

  #slice(message: FloorMessage, context: VnodeContext): void {
    const sweep = this.#sweep
    if (sweep === undefined) return
    const lookup = new ClassLookup(this.#classes ?? { replicas: context.resources.settings.defaults.n, others: [] })
    const covered = new Map<Key, Uint8Array>()
    if (sweep.buckets !== undefined) {
      const slice = { partition: this.#partition, after: sweep.after, pairsMax: slicePairs, buckets: sweep.buckets }
      const page = scanSlice(slice, 'floors', message, context)
      if (page === undefined) return
      for (const { key, record } of page.pairs) if (this.#consider(sweep, key, record, lookup, context)) covered.set(key, record)
      this.#purge(sweep, covered, context)
      sweep.after = page.next
    } else {
      const listed = this.#deleted.page(slicePairs, sweep.after)
      for (const [key] of listed) {
        sweep.after = key
        const record = readIfSound(this.#store, this.#partition, key)
        this.#deleted.delete(this.#partition, key)
        if (record !== undefined && this.#consider(sweep, key, record, lookup, context)) covered.set(key, record)
      }
      this.#purge(sweep, covered, context)
      if (listed.length < slicePairs) this.#scanUnlessListed(sweep, lookup, context)
    }
    if (sweep.after === undefined || sweep.waiting.some(({ untilMs }) => untilMs <= context.now())) {
      const left = [...sweep.left.values()].reduce((sum, count) => sum + count, 0)
      for (const { replyTo } of sweep.waiting.splice(0))
        context.send(replyTo, { kind: 'swept', partition: this.#partition, purged: sweep.purged, left })
    }
    if (sweep.after !== undefined) return void context.background('floors', { kind: 'sweep-slice' })
    this.#sweep = undefined
    this.#left = sweep.left
    if (sweep.isOutdated) this.#startSweep([...sweep.agreed], undefined, context)
  }

  /** The list lacks tombstones from before the start, and those over its limit. If none can be purged, the summary counts them. */
  #scanUnlessListed(sweep: Sweep, lookup: ClassLookup, context: VnodeContext): void {
    const summary = summaryOf(this.#partition, context)
    sweep.after = undefined
    if (summary !== undefined && summary.total('tombstones') <= this.#deleted.size) return
    sweep.left.clear()
    if (summary === undefined || sweep.agreed.size > 0) {
      sweep.buckets = bucketsWith('tombstones', summary)
      sweep.after = systemKeysEnd
      return
    }
    for (const [bucket, { tombstones }] of summary.buckets) {
      const n = lookup.nOf(`${bucket}\0` as Key)
      sweep.left.set(n, (sweep.left.get(n) ?? 0) + tombstones)
    }
  }

  /** Counts a tombstone that has to stay. @returns whether the record can be purged */
  #consider(sweep: Sweep, key: Key, record: Uint8Array, lookup: ClassLookup, context: VnodeContext): boolean {
    const siblings = decodeSiblings(record)
    // A tombstone or an intent beside a value stays until the next write replaces it.
    if (!siblings.versions.every(({ tombstone }) => tombstone)) return false
    const n = lookup.nOf(key)
    const agreed = this.#kept.filter(kept => sweep.agreed.has(kept.n))
    const floor = vectorIn(agreed, key)
    const isCovered = floor !== undefined && isPurgeable(floor, siblings)
    if (isCovered && (!siblings.versions.some(holdsLog) || this.#hasAged(siblings, n, floor, context.now()))) return true
    this.mayBeDeleted(key)
    sweep.left.set(n, (sweep.left.get(n) ?? 0) + 1)
    return false
  }

  /** Writes down what the tombstones cover, and then erases them. The log keeps that order. */
  #purge(sweep: Sweep, covered: ReadonlyMap<Key, Uint8Array>, context: VnodeContext): void {
    if (covered.size === 0) return
    const [floor] = this.#kept
    assert(floor !== undefined, 'a tombstone is purged only under a floor')
    this.#learn([...covered].map(([key, record]) => purgeOf(bucketOf(key), contextOfBytes(record))))
    const note = encodeFloor({ ...floor, purges: this.#purges })
    const isNoted = floorKeysOf(floor.n).every(key => this.#store.write(this.#partition, key, note, 'committed', ignored))
    if (!isNoted) return covered.forEach((_, key) => this.noteTombstone(key))
    for (const [key, record] of covered) {
      const settled = (why: Fault | undefined): void => (why === undefined ? undefined : this.noteTombstone(key))
      this.#records.erase(key, record, new SettledWrites(this.#partition, context, settled), context)
      this.#purged.add()
      sweep.purged++
    }
  }

  /** Whether a tombstone has kept its ids for long enough. An earlier floor says so without trusting any wall clock. */
  #hasAged(siblings: Siblings, n: number, floor: Floor, nowMs: number): boolean {
    let earlier = this.#earlier.get(n)
    if (earlier === undefined || nowMs - earlier.atMs >= deletedLogKeptMs)
      this.#earlier.set(n, (earlier = { atMs: nowMs, floor, aged: earlier?.floor }))
    return earlier.aged !== undefined && isPurgeable(earlier.aged, siblings)
  }

  #strip(key: Key, others: Floor, replyTo: FloorRef, context: VnodeContext): void {
    const { store } = context.resources
    const record = store.read(this.#partition, key)
    const held = record === undefined ? undefined : decodeSiblings(record)
    if (record === undefined || held === undefined) return acknowledge(replyTo, undefined, context)
    const left = stripped(held, this.vectorFor(key), others)
    if (left === held) return acknowledge(replyTo, undefined, context)
    const done = new SettledWrites(this.#partition, context, why => acknowledge(replyTo, why, context))
    if (left === undefined) return void this.#records.erase(key, record, done, context)
    this.#records.commit(
      { key, before: record, after: encodeSiblings(left), origin: 'upkeep', durability: 'flushed' },
      done,
      context
    )
  }
}

const outdated = fault('unavailable', 'another floor round or a restart has replaced this one: start over', {
  outcome: 'refused'
})
const changed = fault('unavailable', 'a record arrived or was lost that the floor does not allow for: start over', {
  outcome: 'refused'
})
const ignoreOutcome = (): void => {}
const ignored: Completion = Object.freeze({ settled() {} })
