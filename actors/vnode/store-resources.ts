import type { BucketProperties } from '../../model/bucket-properties.ts'
import { RequestLoads } from '../../model/busiest/request-loads.ts'
import { SteadyClock } from '../../model/clock-offset.ts'
import type { Context } from '../../runtime/actor.ts'
import type { SpanSink } from '../../runtime/finished-span.ts'
import type { DotClock, RecordStore } from '../../storage/record-store.ts'
import { ChangeList } from './change-list.ts'
import { ColdReads } from './cold-reads.ts'
import { ErasureLists } from './expiries.ts'
import { HintLedger } from './hint-ledger.ts'
import { OwedLedger } from './owed-ledger.ts'
import { RecentKeys } from './recent-keys.ts'
import { ReplicaReader, type ServedRing } from './replica-reader.ts'
import type { VnodeMessage } from './vnode-protocol.ts'

/** What data threads need to know about this host's disk space. The main thread measures it; coordinators read it. */
export interface HostRoom {
  /** Share of the disk in use, if that is above the high-water mark; otherwise 0. Clients may then only delete. */
  fullShare: number
}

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

/** What a data thread provides to its actors. */
export interface StoreResources {
  readonly store: RecordStore
  readonly dots: DotClock
  readonly settings: StoreSettings
  readonly shared: SharedState
  /** Where the spans of traced requests go; undefined: they are not exported. */
  readonly spans: SpanSink | undefined
}

export type VnodeContext = Context<VnodeMessage, StoreResources>

/** State that the coordinator and the vnodes of one data thread share. It outlives them, so counts survive their restarts. */
export interface SharedState {
  readonly ring: ServedRing
  readonly room: HostRoom
  readonly reader: ReplicaReader
  readonly cold: ColdReads
  readonly hints: HintLedger
  readonly owed: OwedLedger
  readonly writeFaults: WriteFaults
  readonly recentKeys: RecentKeys
  readonly loads: RequestLoads
  readonly changes: ChangeList
  readonly erasable: ErasureLists
  readonly clock: SteadyClock
}

export function storeResources(store: RecordStore, dots: DotClock, settings: StoreSettings, spans?: SpanSink): StoreResources {
  const ring: ServedRing = { epoch: '', voting: '', resizes: '', hasAllData: true }
  const hints = new HintLedger(dots.isFresh)
  const reader = new ReplicaReader(store, hints, ring)
  const ledgers = { owed: new OwedLedger(), writeFaults: new WriteFaults(), loads: new RequestLoads() }
  return {
    store,
    dots,
    settings,
    shared: {
      ring,
      room: { fullShare: 0 },
      reader,
      cold: new ColdReads(store.prefetcher),
      hints,
      ...ledgers,
      changes: new ChangeList(dots),
      recentKeys: new RecentKeys(),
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
  /** Whether accepted writes are published as change events. */
  readonly events: boolean
}
