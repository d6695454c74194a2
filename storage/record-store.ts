import type { Fault } from '../model/fault.ts'
import type { KeyRange } from '../model/key-range.ts'
import type { Key } from '../model/key.ts'
import { limits } from '../model/limits.ts'
import type { Summary } from '../model/repair/summary.ts'

/** `committed` survives the death of the process, `flushed` survives power loss. */
export type Durability = 'committed' | 'flushed'

/**
 * Receives the outcome of a write, once. It is an object instead of a promise or closure, so that the hot path allocates only
 * once per write. It is called in a later turn, never from within `write`.
 */
export interface Completion {
  /**
   * @param fault undefined: the write is as durable as requested. Otherwise reads do not show the write. If the outcome is
   * `indeterminate`, the disk may still hold it, and a crash before the next write may bring it back
   */
  settled(fault: Fault | undefined): void
}

export interface StoredPair {
  readonly key: Key
  /** The record passed to `write`. It is shared with the store and must not be changed. */
  readonly record: Uint8Array
}

export interface StorePage {
  readonly pairs: readonly StoredPair[]
  /** Keys of this page whose records fail their checksum. They are not in `pairs`. */
  readonly corrupt: readonly Key[]
  /** Key to continue after; undefined at the end of the partition or range. */
  readonly next: Key | undefined
}

export interface KeyPage extends Pick<StorePage, 'next'> {
  readonly keys: readonly Key[]
}

/** A page of a scan ends early once its records reach this size, unless it sets `bytesMax`. */
export const scanPageBytesMax = 4 * 1024 * 1024

/** The outcome of one step of a recount: `more` steps are needed, it `failed` for now, or what the stored summary was like. */
export type Recount = 'more' | 'failed' | 'missing' | 'wrong' | 'right'

export interface StoreFigures {
  readonly memoryTableBytes: number
  readonly memoryTablePairs: number
  readonly logBytes: number
  readonly writes: number
  readonly flushes: number
  readonly reads: number
  readonly corruptRecords: number
  /** Number of the oldest operation on the disk that the log waits for; 0 if there is none. No two have the same. */
  readonly openOperation: number
  /** How much of the room for writes that have not reached the table is in use. From 1, writes are refused. */
  readonly backlogShare: number
  /** Whether the disk has so little free space that the log could take all of it. */
  readonly isDiskTight?: boolean
}

/** A scan of background work. Its reads keep to the disk's budget. */
export interface BulkScan {
  /** Where the whole scan ends; undefined: with the partition. */
  readonly end: Key | undefined
  /** As in `RecordStore.scan`. */
  readonly bytesMax?: number | undefined
  /** If set, a page waits this long for its part to be read in order, also while other parts take the room for that. */
  readonly patienceMs?: number | undefined
}

/** Reads pages of a store elsewhere, so that its thread does not wait for the disk. `done` is called once, in a later turn. */
export interface Prefetcher {
  /** If false, no key is cold. */
  readonly isOn: boolean
  /** Whether a read of the key may have to wait for the disk. */
  isCold(partition: number, key: Key): boolean
  fetch(partition: number, key: Key, done: () => void): void
  areScansCold(): boolean
  fetchScan(partition: number, after: Key | undefined, pairsMax: number, done: () => void, bulk?: BulkScan): void
  /** As `areScansCold`, for a scan that asks before each seek. It can test the disk, so only recent waits count. */
  areRangesCold(): boolean
  /** Fetches the first `pairsMax` pairs of a range in each of the partitions. */
  fetchRanges(partitions: readonly number[], range: KeyRange, pairsMax: number, done: () => void): void
}

/**
 * One data thread's access to the host's storage. Checksums are added on writes and verified on reads.
 *
 * Reads immediately see all writes made through the same store, durable or not. They are synchronous: first the memory table,
 * then the memory-mapped file.
 *
 * A crash or a power cut leaves a prefix of the store's writes and erasures, in the order of the calls and across partitions. So a
 * write that depends on another only has to be made after it. A disk that fails can break this order: see `failures`, and
 * docs/damage.md#a-damaged-log.
 */
export interface RecordStore {
  readonly prefetcher: Prefetcher
  /**
   * @param isLast the record is not worth caching, for example because it is about to be replaced or to enter the read cache
   * @returns the record, or undefined if there is none; it is shared with the store and must not be changed
   * @throws {CorruptRecord} if the record fails its checksum; this is never reported as 'not found'
   */
  read(partition: number, key: Key, isLast?: boolean): Uint8Array | undefined
  /** Whether what `read` returns is as durable as it was asked to be. */
  isSettled(partition: number, key: Key): boolean
  /**
   * Replaces the pair's record. The bytes then belong to the store. Writes settle in order, except that a `committed` one may
   * settle before an earlier `flushed` one.
   * @returns false if the write is refused at once and was never visible to reads; `completion` is still called
   */
  write(partition: number, key: Key, record: Uint8Array, durability: Durability, completion: Completion): boolean
  /**
   * Erases the pair. For purged tombstones and partitions that moved away, never for a user's delete.
   * @param recordBytes size of its record, which `makeRoom` counts
   * @returns as `write`
   */
  erase(partition: number, key: Key, completion: Completion, recordBytes?: number): boolean
  /**
   * A count that rises whenever changes are refused after reads have already shown them. It rises in the same turn in which reads
   * stop showing them: before their completions, and before any action based on the remaining data.
   */
  readonly failures: number
  /** Pairs of one partition after `after` and before `end`, in key order. In reverse, `next` is the `end` of the next page. */
  scan(partition: number, after: Key | undefined, pairsMax: number, end?: Key, bytesMax?: number, isReverse?: boolean): StorePage
  /** The keys that a scan would meet, damaged ones too, without reading their records. Any page may be short, or empty. */
  keys(partition: number, after: Key, keysMax: number, end: Key): KeyPage
  /**
   * Call it before each page of bulk writes. It sends what has gathered to the table early, so that it leaves memory.
   * @returns false while the table lags behind; the caller should wait, and leave the rest of the memory table to requests
   */
  makeRoom(): boolean
  /**
   * What a scan of the partition's users' keys would find now. It costs no scan, only a lookup for each of the partition's writes
   * in the memory table. The result belongs to the caller.
   * @returns undefined if the stored summary is missing or damaged, until a recount completes
   */
  summary(partition: number): Summary | undefined
  /** Takes one short step of counting the partition's records. The last step replaces the stored summary. */
  recount(partition: number, done: (outcome: Recount) => void): void
  figures(): StoreFigures
  /** Settles everything, flushes and closes the store. */
  close(): Promise<void>
}

/** The part of a store that changes nothing. */
export type RecordReader = Pick<RecordStore, 'prefetcher' | 'read' | 'isSettled' | 'scan' | 'summary' | 'figures'>

/** Lets another thread read records without a message. The store removes a key's entry before it changes that key. */
export interface RecordPublisher {
  /** @param record what the store holds now, and has settled; undefined if it holds none */
  publish(key: Key, record: Uint8Array | undefined): void
  clear(): void
}

/** A stored record fails its checksum. */
export class CorruptRecord extends Error {
  readonly key: Key
  constructor(key: Key, why: string) {
    super(`the record of key ${JSON.stringify(key.slice(0, 80))} is corrupt: ${why}`)
    this.name = 'CorruptRecord'
    this.key = key
  }
}

/** Why a thread lacks a write that it minted: it was `lost`, or it has `moved` to the new owners of its partition. */
export type GapCause = 'lost' | 'moved'

/**
 * Mints dots. No run uses a counter of an id that an earlier run may have used.
 *
 * An id's entry in a record's vector claims that the record has seen every earlier dot that the id minted for the key. That holds
 * only while the thread has kept all those writes. The claim is false if the disk refused a write whose dot others already knew,
 * or if a record was damaged. From then on, dots are claimed individually (`hasNoGaps` is false), until a new id replaces this one.
 * @see Preguiça et al., Dotted Version Vectors (2010), section 5
 */
export interface DotClock {
  /** Host uid and epoch as one number: uid × 2^20 + epoch. It may change between two turns. */
  readonly vnode: number
  /** The next counter, higher than any that this id has used. */
  next(): number
  /** The last counter that was used. */
  readonly counter: number
  /** Whether everything that this id minted and that was acknowledged is still stored here. */
  readonly hasNoGaps: boolean
  /** Something minted by this id may no longer be stored here. Requests a new id, which arrives in a later turn. */
  abandon(cause: GapCause): void
  /** A forgotten run has used this id with higher counters. Abandons it, and keeps later runs from continuing it. */
  discard(): void
  /** Writes work again. Requests a new id if the current one is not whole, and costs nothing otherwise. */
  recovered(): void
  /** Call regularly. An id with gaps holds up purges, and a thread that gets no writes never calls `recovered`. */
  renewIfIdle(): void
  /** Whether the thread uses only ids that had minted nothing before it started. */
  readonly isFresh: boolean
  /**
   * All members have confirmed that the host's directory is not an old copy. If an earlier id has no gaps here, it is
   * continued from now on, so that contexts do not grow with each restart. Idempotent.
   */
  resume(): void
  /** Ids replaced during this life of the thread, with the time of replacement; oldest first. */
  readonly retired: readonly RetiredId[]
}

/** Hands out dots, but cannot change the id. */
export type DotSource = Pick<DotClock, 'vnode' | 'next' | 'counter' | 'hasNoGaps'>

export interface RetiredId {
  readonly vnode: number
  /** Time on the thread's monotonic clock. */
  readonly atMs: number
}

/** After this long, no request that used a replaced id is still in flight. */
export const retiredMs = 2 * limits.requestTimeoutMsMax

/** Reads a record, but skips a damaged one: the scrub reports it. @returns undefined if the record is damaged or missing */
export function readIfSound(store: Pick<RecordStore, 'read'>, partition: number, key: Key): Uint8Array | undefined {
  try {
    return store.read(partition, key)
  } catch (error) {
    if (error instanceof CorruptRecord) return undefined
    throw error
  }
}
