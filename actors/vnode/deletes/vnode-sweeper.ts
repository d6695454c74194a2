import type { Ref } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import { type Floor, isPurgeable } from '../../../model/deletes/floor.ts'
import { KeyList } from '../../../model/deletes/key-list.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { holdsLog } from '../../../model/mergeable/entry.ts'
import { deletedLogKeptMs } from '../../../model/mergeable/mutation-log.ts'
import { purgeOf } from '../../../model/deletes/purges.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { join } from '../../../model/versions/version-vector.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import { type BucketChoice, ClassLookup, classesHash, classesIn, type KeyClasses } from '../../ring/key-classes.ts'
import { SettledWrites } from '../writes/acknowledgement.ts'
import { bucketsWith } from '../scans/chosen-keys.ts'
import type { FloorReply, Settlement, SweepMessage } from './floor-protocol.ts'
import { summaryOf } from '../scans/recounter.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeRecords } from '../writes/vnode-records.ts'
import type { VnodeFloors } from './vnode-floor.ts'

type FloorRef = Ref<FloorReply | Settlement>

interface Sweep {
  /** By class: the floor that every owner keeps. Other tombstones are only counted: repair would bring them back. */
  readonly agreed: Map<number, Floor>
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
/** How long a round waits for the end of a sweep. The sweep then goes on without it. */
const sweepWaitMs = 20_000

/**
 * Counts the tombstones of one vnode, and purges those that its floors cover. A sweep checks the listed keys first, and scans the
 * partition only if the list lacks some.
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export class VnodeSweeper {
  readonly #partition: number
  readonly #records: VnodeRecords
  readonly #floors: VnodeFloors
  readonly #purged: Counter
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

  constructor(partition: number, records: VnodeRecords, floors: VnodeFloors, context: VnodeContext) {
    this.#partition = partition
    this.#records = records
    this.#floors = floors
    this.#partitions = context.resources.shared.partitions
    this.#budgetBytes = context.resources.settings.keyListBytes ?? limits.keyListBudget.bytesMin
    this.#purged = context.metrics.counter(
      'tombstones_purged_total',
      'Tombstones erased after every owner had confirmed that it has them'
    )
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

  /** Forgets the tombstones, because the partition is handed over. */
  letGo(): void {
    // Counted again when the floor agent next asks.
    this.#left = undefined
    this.#deleted = new KeyList()
  }

  receive(message: SweepMessage, context: VnodeContext): void {
    switch (message.kind) {
      case 'want-floor':
        return this.#want(message.classes, message.replyTo, context)
      case 'sweep': {
        const named = this.#floors.kept.filter(({ n }) => n === (message.n ?? n))
        return this.#start(
          named.map(({ n, vector }) => [n, message.floor ?? vector]),
          message.replyTo,
          context
        )
      }
      case 'sweep-slice':
        return this.#slice(message, context)
    }
  }

  #want(classes: KeyClasses, replyTo: FloorRef, context: VnodeContext): void {
    // Tombstones are counted by class.
    if (this.#classes !== undefined && classesHash(this.#classes) !== classesHash(classes)) this.#left = undefined
    this.#classes = classes
    if (this.#left === undefined && this.#sweep === undefined) this.#start([], undefined, context)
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
      tombstones: this.#tombstones,
      waiting:
        wanted.size === 0 && this.#left !== undefined ? 0 : context.resources.store.summary(this.#partition)?.total('tombstones')
    })
  }

  #start(agreed: readonly (readonly [n: number, Floor])[], replyTo: FloorRef | undefined, context: VnodeContext): void {
    const running = this.#sweep
    // A sweep in progress does not start over, or it might never end.
    if (running === undefined) {
      context.background('floors', { kind: 'sweep-slice' })
      this.#sweep = { agreed: new Map(), buckets: undefined, after: systemKeysEnd, purged: 0, left: new Map(), waiting: [] }
      this.#tombstonesAtSweep = this.#tombstones
    } else if (running.after !== systemKeysEnd) running.isOutdated = true
    for (const [n, floor] of agreed) this.#sweep!.agreed.set(n, join(this.#sweep!.agreed.get(n) ?? [], floor))
    if (replyTo !== undefined) this.#sweep!.waiting.push({ replyTo, untilMs: context.now() + sweepWaitMs })
  }

  #slice(message: SweepMessage, context: VnodeContext): void {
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
        const record = readIfSound(context.resources.store, this.#partition, key)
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
    if (sweep.isOutdated) this.#start([...sweep.agreed], undefined, context)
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
    const floor = this.#floors.keptFor(key, sweep.agreed)
    const isCovered = floor !== undefined && isPurgeable(floor, siblings)
    if (isCovered && (!siblings.versions.some(holdsLog) || this.#hasAged(siblings, n, floor, context.now()))) return true
    this.mayBeDeleted(key)
    sweep.left.set(n, (sweep.left.get(n) ?? 0) + 1)
    return false
  }

  /** Writes down what the tombstones cover, and then erases them. The log keeps that order. */
  #purge(sweep: Sweep, covered: ReadonlyMap<Key, Uint8Array>, context: VnodeContext): void {
    if (covered.size === 0) return
    const purges = [...covered].map(([key, record]) => purgeOf(bucketOf(key), decodeSiblings(record)))
    if (!this.#floors.notePurges(purges)) return covered.forEach((_, key) => this.noteTombstone(key))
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
}
