import type { Ref } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { covers as isSeen, join as joinContexts } from '../../../model/causal-context.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { admitted, type Floor, isPurgeable, stripped } from '../../../model/deletes/floor.ts'
import { hintsEnd, hintsStart, fallbackIdOf } from '../../../model/repair/hint.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../../model/key.ts'
import { owedEnd } from '../../../model/repair/owed.ts'
import {
  joinPurges,
  latestStampIn,
  purgedIn,
  purgedRivalsOf,
  purgeOf,
  type Purges,
  purgesUnder
} from '../../../model/deletes/purges.ts'
import { emptySiblings, hasVersion, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { counterOf, covers, descends, join } from '../../../model/versions/version-vector.ts'
import { reached } from '../../../model/rare-branches.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { type Completion, retiredMs, type RecordStore } from '../../../storage/record-store.ts'
import { decodeFloor, encodeFloor, floorKeysOf, floorsEnd, floorsStart, type KeptFloor } from '../../ring/floor-codec.ts'
import { allBuckets, type BucketChoice, bucketsOfClass, classesHash, classesWithout, overlap } from '../../ring/key-classes.ts'
import { acknowledge, refuse, SettledWrites } from '../writes/acknowledgement.ts'
import { firstChosen } from '../scans/chosen-keys.ts'
import type { NoteRepair } from '../repair/damage-protocol.ts'
import type { FloorMessage, FloorReply, Settlement } from './floor-protocol.ts'
import { FloorTakeover, type LookedUpFloor, vectorIn, withLookup } from './kept-floors.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeRecords } from '../writes/vnode-records.ts'
import { openRestores } from '../moves/vnode-restore.ts'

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
type Strip = Extract<FloorMessage, { kind: 'strip' }>
type Raise = Extract<FloorMessage, { kind: 'raise-floor' }>

/** What has changed since a floor was prepared. */
interface Prepared {
  readonly token: string
  readonly failures: number
  readonly received: ReceivedVersions
}

const floorsMax = 64

/**
 * The floors of one vnode. They determine which tombstones may be purged, and keep purged records from coming back. A vnode
 * without tombstones has no floor; a write then costs one extra comparison.
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export class VnodeFloors {
  readonly #partition: number
  readonly #records: VnodeRecords
  readonly #store: RecordStore
  readonly #refused: Counter
  readonly #kept: LookedUpFloor[] = []
  /** Only grows. It is written with each floor, and before the tombstones that it covers are erased. */
  #purges: Purges = []
  /** Equals `latestStampIn(#purges)`, so that a write needs only one comparison. */
  #purgedStampMs = 0
  #prepared: Prepared | undefined
  /** The most that any round has been able to prove since this vnode started. */
  #bound: Floor = []
  #takeover: FloorTakeover | undefined
  #prepares = 0
  /** Number of floors being written. */
  #enforcing = 0

  constructor(partition: number, records: VnodeRecords, context: VnodeContext) {
    this.#partition = partition
    this.#records = records
    this.#store = context.resources.store
    this.#refused = context.metrics.counter('obsolete_records_total', 'Records refused because they had been purged here')
    this.#load(context)
  }

  get isAny(): boolean {
    return this.#kept.length > 0 || this.#prepared !== undefined || this.#takeover !== undefined
  }

  /** Whether a record with these versions may be merged without `admit`. @param dots flat, as in `SiblingsOutline` */
  admitsAll(key: Key, dots: readonly number[]): boolean {
    if (this.#prepared !== undefined || this.#takeover !== undefined) return false
    const floor = vectorIn(this.#kept, key)
    if (floor !== undefined) for (let at = 0; at < dots.length; at += 2) if (covers(floor, dots[at]!, dots[at + 1]!)) return false
    return true
  }

  /** Whether another owner may keep a floor that covers this dot, even if that floor has not been raised here. */
  mayCover(vnode: number, counter: number): boolean {
    return covers(this.#bound, vnode, counter)
  }

  /** `record` with a context that covers the purged tombstones to which a last-write-wins version with this stamp could lose. */
  withPurgedRivals(key: Key, record: Siblings, modifiedMs: number): Siblings {
    if (modifiedMs > this.#purgedStampMs) return record
    const rivals = purgedRivalsOf(this.#purges, bucketOf(key), this.vectorFor(key) ?? [], modifiedMs)
    return { context: joinContexts(record.context, rivals), versions: record.versions }
  }

  /** The floors kept here, for a host that takes the partition over. */
  get kept(): readonly KeptFloor[] {
    return this.#kept.map(({ n, vector, classes }) => ({ n, vector, classes, purges: this.#purges }))
  }

  /** The floor that holds here for the key's class; undefined if there is none. */
  vectorFor(key: Key): Floor | undefined {
    const floor = vectorIn(this.#kept, key)
    const theirs = this.#takeover?.vectorFor(key)
    return floor === undefined || theirs === undefined ? (floor ?? theirs) : join(floor, theirs)
  }

  /** Whether a floor applies to any of these buckets. */
  appliesTo(buckets: BucketChoice): boolean {
    return this.#kept.some(({ classes, n }) => overlap(bucketsOfClass(classes, n), buckets))
  }

  /** Set while the partition is being taken over from another owner. */
  get takeover(): FloorTakeover | undefined {
    return this.#takeover
  }

  /** Called for the first page. @param floors the owner's floors, as they were before any record was read */
  beginTakeover(id: string, floors: readonly KeptFloor[]): void {
    this.#takeover = new FloorTakeover(id, floors, systemKeysEnd, this.#store)
  }

  /** Called for each page. The owner may have purged tombstones since the first one, which then never arrive here. */
  learnPurges(floors: readonly KeptFloor[]): void {
    for (const { vector, purges } of floors) this.#learn(purgesUnder(vector, purges))
  }

  /**
   * All pages have arrived, so the owner's floors now hold here too.
   * @param onSettled called once they are flushed, or with the fault
   */
  endTakeover(onSettled: (why: Fault | undefined) => void, context: VnodeContext): void {
    const adopted = this.#takeover?.floors ?? []
    this.#takeover = undefined
    const all = new SettledWrites(this.#partition, context, onSettled)
    for (const { n, vector, classes } of adopted) {
      const own = this.#kept.find(kept => kept.n === n)
      const isSame = own !== undefined && classesHash(own.classes) === classesHash(classes)
      if (own !== undefined && !descends(own.vector, vector)) reached('a takeover changes a floor')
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

  /**
   * Takes some buckets out of all floors, because their records are handed over. Any takeover or round in progress is abandoned.
   */
  narrow(buckets: BucketChoice, onSettled: (why: Fault | undefined) => void, context: VnodeContext): void {
    this.#prepared = undefined
    this.#takeover = undefined
    const all = new SettledWrites(this.#partition, context, onSettled)
    for (const own of [...this.#kept]) {
      const completion = all.expect()
      const narrowed = { n: own.n, vector: own.vector, classes: classesWithout(own.classes, buckets) }
      this.#enforce(own, narrowed, why => completion.settled(why), context)
    }
    all.close()
  }

  /** Gives up all floors, because the partition is handed over. Any takeover or round in progress is abandoned. */
  letGo(): void {
    this.#kept.length = 0
    this.#prepared = undefined
    this.#takeover = undefined
  }

  /** The floor for the key that all owners keep. @param agreed by class */
  keptFor(key: Key, agreed: ReadonlyMap<number, Floor>): Floor | undefined {
    const counted = this.#kept.flatMap(own => {
      const vector = agreed.get(own.n)
      return vector !== undefined && descends(own.vector, vector) ? { ...own, vector } : []
    })
    return vectorIn(counted, key)
  }

  /** Writes down what some tombstones cover, before they are erased. @returns false if the store refuses that */
  notePurges(purges: Purges): boolean {
    const [floor] = this.#kept
    assert(floor !== undefined, 'a tombstone is purged only under a floor')
    this.#learn(purges)
    const note = encodeFloor({ ...floor, purges: this.#purges })
    return floorKeysOf(floor.n).every(key => this.#store.write(this.#partition, key, note, 'committed', ignored))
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
      reached('a floor refuses a record')
      this.#refused.add()
      context.send(replyTo, { kind: 'obsolete', floor })
      return undefined
    }
    if (taken !== incoming) reached('a floor refuses a part of a record')
    if (this.#prepared !== undefined && taken !== undefined) noteReceived(this.#prepared.received, local ?? emptySiblings, taken)
    return taken
  }

  /**
   * As `admit`, for the record that a write has read from a quorum.
   * @returns `known` without the tombstones that were purged here; undefined if one of its values was
   */
  admitRead(key: Key, local: Siblings, known: Siblings): Siblings | undefined {
    const floor = this.vectorFor(key)
    const taken = floor === undefined ? known : (admitted(floor, local, known, undefined) ?? emptySiblings)
    if (taken !== known && known.versions.some(version => !version.tombstone && !hasVersion(taken, version))) return undefined
    if (this.#prepared === undefined) return taken
    // The read of a busy key is always outdated, which must not stop every floor.
    const unseen = taken.versions.filter(({ vnode, counter }) => !isSeen(local.context, vnode, counter))
    noteReceived(this.#prepared.received, local, { ...taken, versions: unseen })
    return taken
  }

  receive(message: FloorMessage, context: VnodeContext): void {
    switch (message.kind) {
      case 'strip':
        return this.#strip(message, context)
      case 'read-purges': {
        const purged = purgedIn(this.#purges, bucketOf(message.key))
        return context.send(message.replyTo, { kind: 'purges', floor: this.vectorFor(message.key) ?? [], purged })
      }
      case 'read-floors': {
        const joined = this.#kept.reduce<Floor>((all, { vector }) => join(all, vector), [])
        return context.send(message.replyTo, { kind: 'floors', joined })
      }
      case 'guard-floor':
        return context.send(message.replyTo, this.#guard(message.strays, context))
      case 'prepare-floor':
        this.#bound = join(this.#bound, message.bound ?? [])
        return this.#prepare(message.n, message.replyTo, context)
      case 'raise-floor':
        return this.#raise(message, context)
    }
  }

  #load(context: VnodeContext): void {
    const { pairs, corrupt } = context.resources.store.scan(this.#partition, floorsStart, floorsMax, floorsEnd)
    for (const { record } of pairs) {
      const kept = decodeFloor(record)
      if (kept !== undefined) this.#learn(purgesUnder(kept.vector, kept.purges))
      // An empty floor was about to be erased, see `VnodeStrays`.
      if (kept !== undefined && kept.vector.length > 0) this.#keep(kept)
      else if (kept === undefined)
        context.log.error({ partition: this.#partition }, 'skipping a tombstone purge marker that has an unknown format')
    }
    if (corrupt.length > 0)
      context.log.error({ partition: this.#partition }, 'a copy of a tombstone purge marker is damaged: using the other copy')
  }

  #learn(purges: Purges): void {
    this.#purges = joinPurges(this.#purges, purges)
    this.#purgedStampMs = latestStampIn(this.#purges)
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

  #guard(strays: BucketChoice | undefined, context: VnodeContext): FloorReply {
    const { dots, store, shared } = context.resources
    const { pairs, corrupt } = store.scan(this.#partition, hintsStart, 1)
    // Writes owed to another datacenter are stored right after the hints, and are in transit just like them. Hints take
    // precedence, since an erasure waits only for them.
    const hasBefore = (end: Key): boolean => (pairs[0]?.key ?? end) < end || (corrupt[0] ?? end) < end
    const obstacles = openRestores(store, this.#partition)
    const restore = obstacles.length > 0
    if (hasBefore(owedEnd)) obstacles.push({ cause: hasBefore(hintsEnd) ? 'hints' : 'datacenter_behind' })
    const has = (buckets: BucketChoice): boolean => firstChosen(store, this.#partition, systemKeysEnd, buckets) !== undefined
    const records = has(allBuckets)
    const hasStrays = strays !== undefined && has(strays)
    dots.renewIfIdle()
    const ids: number[] = []
    // If an id has lost a write, its other writes may still be in transit.
    const counter = dots.hasNoGaps ? dots.counter : 0
    ids.push(dots.vnode, counter, fallbackIdOf(dots.vnode), counter)
    for (const { vnode, atMs } of dots.retired) if (context.now() - atMs < retiredMs) ids.push(vnode, 0, fallbackIdOf(vnode), 0)
    const wallMs = context.wallMs()
    const clock = { wallMs, steadyMs: shared.clock.timeAt(wallMs, context.now()) }
    // Hosts of an earlier release only look at `hints`.
    const hints = obstacles.length > 0
    return { kind: 'floor-guarded', partition: this.#partition, hints, restore, obstacles, records, hasStrays, ids, clock }
  }

  #prepare(n: number, replyTo: FloorRef, context: VnodeContext): void {
    // A round sweeps without a raise if all owners report the floor, so a reported floor has to be durable.
    if (this.isWriting) return refuse(replyTo, unflushed, context)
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
    const hasLostWrite = prepared.failures !== store.failures
    if (hasLostWrite || [...prepared.received].some(([vnode, lowest]) => counterOf(floor, vnode) >= lowest)) {
      reached(hasLostWrite ? 'a lost write stops a floor' : 'a late record stops a floor')
      return refuse(replyTo, changed, context)
    }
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

  #strip({ key, floor: others, digest, replyTo }: Strip, context: VnodeContext): void {
    const { store } = context.resources
    const record = store.read(this.#partition, key)
    if (record === undefined || (digest !== undefined && digest !== digestOf(record)))
      return acknowledge(replyTo, undefined, context)
    const held = decodeSiblings(record)
    const left = stripped(held, this.vectorFor(key), others)
    if (left === held) return acknowledge(replyTo, undefined, context)
    reached('a floor strips a record')
    const isPurge = left === undefined && this.#kept.length > 0 && isPurgeable(this.vectorFor(key) ?? [], held)
    if (isPurge && !this.notePurges([purgeOf(bucketOf(key), held)])) return refuse(replyTo, unnoted, context)
    const done = new SettledWrites(this.#partition, context, why => acknowledge(replyTo, why, context))
    if (left === undefined) return void this.#records.erase(key, record, done, context)
    this.#records.commit(
      { key, before: record, after: encodeSiblings(left), origin: 'upkeep', durability: 'flushed' },
      done,
      context
    )
  }
}

const outdated = fault(
  'unavailable',
  'this round of tombstone purging was superseded by another round or a restart: start over',
  {
    outcome: 'refused'
  }
)
const unflushed = fault('unavailable', 'an earlier tombstone purge marker has not been flushed yet: start over', {
  outcome: 'refused'
})
const unnoted = fault('unavailable', 'the purge could not be recorded on disk: try again', { outcome: 'refused' })
const changed = fault('unavailable', 'a record arrived or was lost during this round of tombstone purging: start over', {
  outcome: 'refused'
})
const ignoreOutcome = (): void => {}
const ignored: Completion = Object.freeze({ settled() {} })
