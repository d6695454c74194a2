import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { RequestLoads } from '../../../model/busiest/request-loads.ts'
import { SteadyClock } from '../../../model/membership/clock-offset.ts'
import { UseLimits } from '../../../model/load/use-limits.ts'
import { soleShare, type UseShare } from '../../../model/load/use-table.ts'
import { bucketsMax } from '../../ring/bucket-table.ts'
import type { Periods } from '../../ring/periods.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { SpanSink } from '../../../runtime/tracing/finished-span.ts'
import type { DotClock, DotSource, RecordPublisher, RecordReader, RecordStore } from '../../../storage/record-store.ts'
import { ChangeLists, type ChangeSink, type ListKeeping } from '../changes/change-lists.ts'
import { ColdReads } from './cold-reads.ts'
import { ErasureLists } from './erasure-lists.ts'
import { type HintCounts, HintLedger } from './hint-ledger.ts'
import { KeyIndexes } from './key-indexes.ts'
import { OwedLedger } from './owed-ledger.ts'
import { RecentKeys } from './recent-keys.ts'
import { ReplicaReader, type ServedRing } from './replica-reader.ts'
import type { VnodeMessage } from '../vnode-protocol.ts'
import type { Key } from '../../../model/key.ts'
import { ampleRoom, type HostRoom } from '../../../model/load/room-gauge.ts'

/**
 * Counts the writes of each partition that failed after readers could see them: a Merkle tree that includes one is wrong. Such
 * a write may outlive its vnode.
 */
export class WriteFaults {
  readonly #counts = new Map<number, number>()

  add(partition: number): void {
    this.#counts.set(partition, this.countIn(partition) + 1)
  }

  countIn(partition: number): number {
    return this.#counts.get(partition) ?? 0
  }
}

/** Bytes of the bulk writes that the vnodes of a thread hold back; see `BulkWrites`. */
export class HeldWrites {
  readonly #partitions = new Map<number, number>()
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  add(partition: number, bytes: number): void {
    this.#partitions.set(partition, (this.#partitions.get(partition) ?? 0) + bytes)
    this.#bytes += bytes
  }

  /** The vnode has started, and holds nothing. */
  clear(partition: number): void {
    this.add(partition, -(this.#partitions.get(partition) ?? 0))
  }
}

/**
 * What the actors of one data thread share, because a message for each request would cost too much, or because it describes the
 * store and so has to outlive an actor. No actor gets all of it: the types below give each member to its one writer.
 * @see docs/architecture.md, What actors share
 */
export interface SharedState {
  readonly ring: ServedRing
  readonly loads: RequestLoads
  /** What buckets with limits use of the host. */
  readonly use: UseLimits
  /** The records that the program of an embedded store reads by itself; undefined in any other host. */
  readonly readCache: RecordPublisher | undefined
  readonly room: HostRoom
  /** The partitions whose vnodes have started. */
  readonly partitions: Set<number>
  readonly hints: HintLedger
  readonly owed: OwedLedger
  readonly erasable: ErasureLists
  readonly writeFaults: WriteFaults
  readonly recentKeys: RecentKeys
  readonly heldWrites: HeldWrites
  readonly changes: ChangeLists
  readonly indexes: KeyIndexes
  readonly clock: SteadyClock
  readonly reader: ReplicaReader
  readonly cold: ColdReads
}

/** What any actor of the thread may read. */
interface SharedView {
  readonly ring: Readonly<ServedRing>
  readonly room: Readonly<HostRoom>
  readonly partitions: ReadonlySet<number>
  readonly hints: HintCounts
  readonly owed: Pick<OwedLedger, 'isOpen' | 'figures' | 'oldestMs' | 'pending'>
  readonly erasable: Pick<ErasureLists, 'listOf' | 'due'>
  readonly clock: Pick<SteadyClock, 'timeAt'>
  /** These two are ways to read the store, and keep their counts and queues to themselves. */
  readonly reader: ReplicaReader
  readonly cold: ColdReads
}

/** What a data thread provides to an actor. @typeParam Own the shared members that this kind of actor changes */
export interface StoreResources<Own = unknown> {
  readonly store: RecordReader
  readonly settings: StoreSettings
  readonly shared: Omit<SharedView, keyof Own> & Own
  /** Where the spans of traced requests go; undefined: they are not exported. */
  readonly spans: SpanSink | undefined
}

/** Only vnodes write users' records. Each changes only what belongs to its partition. */
export interface VnodeResources extends StoreResources<VnodeOwn> {
  readonly store: RecordStore
  readonly dots: DotClock
  /** Tells the host that a user's record was damaged and had no other copy, so it was dropped. */
  readonly onLost?: (key: Key) => void
}

interface VnodeOwn
  extends Pick<SharedState, 'partitions' | 'hints' | 'owed' | 'erasable' | 'writeFaults' | 'recentKeys' | 'heldWrites'> {
  readonly changes: ChangeSink
  readonly indexes: Pick<KeyIndexes, 'added' | 'erased'>
}

export interface CoordinatorResources extends StoreResources<Pick<SharedState, 'ring' | 'loads' | 'use' | 'readCache'>> {
  /** For the ballots of consistent buckets, to give up an id, and to continue an earlier one once the ring allows that. */
  readonly dots: DotSource & Pick<DotClock, 'resume' | 'discard'>
}

export type ListerResources = StoreResources<Pick<SharedState, 'changes'>>
export type RangeResources = StoreResources<Pick<SharedState, 'indexes'>>
export type EraserResources = StoreResources<Pick<SharedState, 'clock'>>

/** All of it, for the code that assembles a thread. That code alone changes `room`. */
export interface ThreadResources extends VnodeResources {
  readonly shared: SharedState
}

export type VnodeContext = Context<VnodeMessage, VnodeResources>

export function storeResources(
  store: RecordStore,
  dots: DotClock,
  settings: StoreSettings,
  keeping: ListKeeping = { partition: 0, era: 0 },
  spans?: SpanSink,
  readCache?: RecordPublisher,
  use: UseShare = soleShare(bucketsMax)
): ThreadResources {
  const ring: ServedRing = { epoch: '', voting: '', resizes: '', hasAllData: true, wire: 0 }
  const hints = new HintLedger(dots.isFresh)
  const reader = new ReplicaReader(store, hints, ring)
  const ledgers = { owed: new OwedLedger(), writeFaults: new WriteFaults(), loads: new RequestLoads() }
  return {
    store,
    dots,
    settings,
    shared: {
      ring,
      room: { ...ampleRoom },
      partitions: new Set(),
      reader,
      readCache,
      cold: new ColdReads(store.prefetcher),
      hints,
      ...ledgers,
      use: new UseLimits(use),
      changes: new ChangeLists(store, dots, keeping),
      indexes: new KeyIndexes(store, settings.keyIndexBytes),
      recentKeys: new RecentKeys(),
      heldWrites: new HeldWrites(),
      erasable: new ErasureLists(),
      clock: new SteadyClock()
    },
    spans
  }
}

export interface StoreSettings {
  /** Properties of buckets that do not set their own. */
  readonly defaults: BucketProperties
  /** In an embedded host: a random id that lasts until all stores of the directory have ended. It has one opening at a time. */
  readonly opening?: string | undefined
  /** Limit on the size of key and value together, in bytes. */
  readonly pairBytesMax: number
  readonly requestTimeoutMs: number
  /** How long a read waits for its replicas before it asks the others. */
  readonly hedgeMs: number
  /** Share of reads that ask every replica in order to find stale ones, from 0 to 1. */
  readonly readRepairChance: number
  /** Requests that take at least this many milliseconds are recorded, with what each replica did. 0: none are. */
  readonly slowRequestMs: number
  /** Share of requests from TypeScript clients that are traced even though they carry no trace context. */
  readonly traceShare: number
  /** Change feeds that one client may have open; 0 or undefined: no limit. */
  readonly watchersMax?: number
  /** Memory for the keys of buckets that are listed often; undefined: the least that a host gives by default. */
  readonly keyIndexBytes?: number
  /** What this thread gets of `limits.keyListBudget`; undefined: the least. */
  readonly keyListBytes?: number | undefined
  /** Default `periodDefaults`. */
  readonly periods?: Periods | undefined
  /** Whether accepted writes are published as change events. */
  readonly events: boolean
}
