import { fault, type Fault } from '../../model/fault.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Summary } from '../../model/repair/summary.ts'
import { Entry, isBetween, MemoryTable } from '../memory-table.ts'
import { RefusedWrites } from '../refused-writes.ts'
import {
  CorruptRecord,
  scanPageBytesMax,
  type Completion,
  type Durability,
  type KeyPage,
  type Prefetcher,
  type RecordStore,
  type Recount,
  type StoreFigures,
  type StoredPair,
  type StorePage
} from '../record-store.ts'
import type { VirtualDisk } from './virtual-disk.ts'

export interface MemoryStoreOptions {
  readonly disk: VirtualDisk
  /** Runs `work` after `delayMs` on the caller's clock, and never synchronously. */
  readonly schedule: (delayMs: number, work: () => void) => void
  /** Time from the write of a batch until it is committed. */
  readonly commitMs: number
  /** Time from committed to flushed. */
  readonly flushMs: number
  /** How long a prefetch takes. If set, all that is not in the memory table is cold. */
  readonly prefetchMs?: (() => number) | undefined
  /**
   * How long a scan takes for each record of a user. Pages then end after `slowPageMs`, so that a few records take as many steps, and
   * as long, as a large partition.
   */
  readonly scanRecordMs?: number | undefined
  readonly memoryTableBytesMax?: number
  /** Called for each change. `before` undefined: there was no record, or it is corrupt. `record` undefined: an erase. */
  readonly onWrite?: (partition: number, key: Key, before: Uint8Array | undefined, record: Uint8Array | undefined) => void
}

const slowPageMs = 800

/**
 * A store on a virtual disk, for simulation. It has group commit like a real one, but uses the caller's clock and no randomness.
 * If the disk crashes, is wiped or restored, stores that are open on it are cut off and settle nothing more.
 */
export class MemoryStore implements RecordStore {
  readonly prefetcher: Prefetcher
  readonly #options: MemoryStoreOptions
  readonly #disk: VirtualDisk
  readonly #incarnation: number
  readonly #refused: RefusedWrites
  readonly #memory = new MemoryTable()
  readonly #unsettled = this.#memory.begin(1)
  #gathering: Entry[] = []
  /** On the disk, but not flushed yet. */
  #committed: readonly Entry[] = []
  #isWriting = false
  #closing: (() => void) | undefined
  #closed = false
  #writes = 0
  #reads = 0
  #flushes = 0
  #corruptRecords = 0
  failures = 0

  constructor(options: MemoryStoreOptions) {
    this.#options = options
    this.#disk = options.disk
    this.#incarnation = options.disk.incarnation
    this.#refused = new RefusedWrites(work => options.schedule(0, work))
    const { prefetchMs, scanRecordMs } = options
    const isOn = prefetchMs !== undefined
    const fetch = (done: () => void): void => options.schedule(prefetchMs?.() ?? 0, done)
    this.prefetcher = {
      isOn,
      isCold: (partition, key) => isOn && this.#memory.get(partition, key) === undefined,
      fetch: (_partition, _key, done) => fetch(done),
      areScansCold: () => isOn || scanRecordMs !== undefined,
      fetchScan: (partition, after, pairsMax, done) => {
        const recordMs = this.#recordMsAfter(after)
        if (recordMs === 0) return fetch(done)
        const pairs = this.#storedKeys(partition, after, undefined, this.#pagePairs(after, pairsMax), false).length
        options.schedule(pairs * recordMs, done)
      },
      areRangesCold: () => isOn,
      fetchRanges: (_partitions, _range, _pairsMax, done) => fetch(done)
    }
  }

  read(partition: number, key: Key): Uint8Array | undefined {
    this.#reads++
    const entry = this.#memory.get(partition, key)
    if (entry !== undefined) return entry.record
    const record = this.#disk.pairs(partition)?.get(key)
    if (record === undefined || !this.#disk.isCorrupt(partition, key)) return record
    this.#corruptRecords++
    throw new CorruptRecord(key, 'the simulated disk flipped its bits')
  }

  isSettled(partition: number, key: Key): boolean {
    const isOpen = (entry: Entry): boolean => entry.partition === partition && entry.key === key && entry.completion !== undefined
    return this.#memory.get(partition, key)?.completion === undefined && !this.#committed.some(isOpen)
  }

  write(partition: number, key: Key, record: Uint8Array, durability: Durability, completion: Completion): boolean {
    return this.#append(new Entry(partition, key, record, durability === 'flushed', completion), completion)
  }

  erase(partition: number, key: Key, completion: Completion): boolean {
    return this.#append(new Entry(partition, key, undefined, false, completion), completion)
  }

  #append(entry: Entry, completion: Completion): boolean {
    this.#writes++
    const why = this.#refusal()
    if (why !== undefined) {
      this.#refused.refuse(completion, why)
      return false
    }
    this.#options.onWrite?.(entry.partition, entry.key, this.#present(entry.partition, entry.key), entry.record)
    this.#unsettled.put(entry)
    this.#gathering.push(entry)
    this.#begin()
    return true
  }

  /** The record that a reader would find. Does not count as a read. */
  #present(partition: number, key: Key): Uint8Array | undefined {
    const entry = this.#memory.get(partition, key)
    if (entry !== undefined) return entry.record
    return this.#disk.isCorrupt(partition, key) ? undefined : this.#disk.pairs(partition)?.get(key)
  }

  #refusal(): Fault | undefined {
    if (this.#closed) return fault('unavailable', 'the store is closed', { outcome: 'refused' })
    const limit = this.#options.memoryTableBytesMax ?? limits.memoryTableBytesMax
    const size = this.#disk.isBusy ? limit : this.#memory.bytes
    return size < limit
      ? undefined
      : fault('overloaded', 'the memory table is full: try again later', { limit, size, outcome: 'refused' })
  }

  get #isCutOff(): boolean {
    return this.#disk.incarnation !== this.#incarnation
  }

  /** Writes the gathered entries, unless a batch is already in progress. */
  #begin(): void {
    if (this.#isWriting || this.#gathering.length === 0) return
    this.#isWriting = true
    this.#options.schedule(this.#options.commitMs, () => this.#commit())
  }

  #commit(): void {
    if (this.#isCutOff) return
    if (this.#disk.slowMs === Number.POSITIVE_INFINITY) return this.#disk.afterDelay(this.#options.schedule, () => this.#commit())
    const batch = this.#gathering
    this.#gathering = []
    const isFull = !this.#disk.hasRoomFor(batch)
    if (isFull || this.#disk.failing) return this.#refuse(batch, isFull)
    this.#disk.write(batch)
    this.#committed = batch
    for (const entry of batch) {
      entry.previous = undefined
      this.#unsettled.undo(entry)
    }
    for (const entry of batch) if (!entry.flushed) this.#settle(entry)
    this.#options.schedule(this.#options.flushMs, () => this.#disk.afterDelay(this.#options.schedule, () => this.#flush(batch)))
  }

  #flush(batch: readonly Entry[]): void {
    if (this.#isCutOff) return
    this.#disk.flush()
    this.#flushes++
    this.#isWriting = false
    this.#committed = []
    for (const entry of batch) if (entry.flushed) this.#settle(entry)
    this.#begin()
    if (this.#closing !== undefined && !this.#isWriting) this.#closing()
  }

  #settle(entry: Entry): void {
    const completion = entry.completion!
    entry.completion = undefined
    completion.settled(undefined)
  }

  /** Refuses the batch and all later entries, since they may build on it. */
  #refuse(batch: Entry[], isFull: boolean): void {
    const entries = [...batch, ...this.#gathering]
    this.failures++
    this.#gathering = []
    this.#isWriting = false
    for (let at = entries.length - 1; at >= 0; at--) {
      const entry = entries[at]!
      // The replaced entry is already on the disk, unless it is refused here too.
      if (entry.previous?.completion === undefined) entry.previous = undefined
      this.#unsettled.undo(entry)
    }
    const why = isFull
      ? fault('storage_full', 'the simulated disk is full', { outcome: 'refused' })
      : fault('storage_failed', 'the simulated disk has failed', { outcome: 'refused' })
    for (const entry of entries) {
      const completion = entry.completion!
      entry.completion = undefined
      completion.settled(why)
    }
    if (this.#closing !== undefined && !this.#isWriting) this.#closing()
  }

  #recordMsAfter(after: Key | undefined): number {
    return after !== undefined && after >= systemKeysEnd ? (this.#options.scanRecordMs ?? 0) : 0
  }

  #pagePairs(after: Key | undefined, pairsMax: number): number {
    return Math.min(pairsMax, Math.ceil(slowPageMs / this.#recordMsAfter(after)))
  }

  /** The first keys of a range on the disk. */
  #storedKeys(
    partition: number,
    after: Key | undefined,
    end: Key | undefined,
    count: number,
    isReverse: boolean
  ): readonly Key[] {
    const sorted = this.#disk.sortedKeys(partition)
    const keys = isReverse ? sorted.toReversed() : sorted
    const isWanted = (key: Key): boolean => isBetween(key, after, end)
    const first = keys.findIndex(isWanted)
    return first < 0 ? [] : keys.slice(first, first + count).filter(isWanted)
  }

  keys(partition: number, after: Key, keysMax: number, end: Key): KeyPage {
    const { pairs, corrupt, next } = this.scan(partition, after, keysMax, end)
    return { keys: [...pairs.map(({ key }) => key), ...corrupt].sort(), next }
  }

  scan(
    partition: number,
    after: Key | undefined,
    pairsMax: number,
    end?: Key,
    bytesMax = scanPageBytesMax,
    isReverse = false
  ): StorePage {
    const stored = this.#disk.pairs(partition)
    const newer = this.#memory.after(partition, after, end)
    const records = new Map<Key, Uint8Array | undefined>()
    const pagePairs = this.#pagePairs(after, pairsMax)
    // Each newer entry may erase a key, and one more key shows that the page is not the last.
    for (const key of this.#storedKeys(partition, after, end, pagePairs + newer.length + 1, isReverse))
      records.set(key, stored!.get(key))
    for (const entry of newer) records.set(entry.key, entry.record)
    const fromMemory = new Set(newer.map(entry => entry.key))
    const pairs: StoredPair[] = []
    const corrupt: Key[] = []
    let last: Key | undefined
    let bytes = 0
    const keys = [...records.keys()].sort()
    for (const key of isReverse ? keys.reverse() : keys) {
      const record = records.get(key)
      if (record === undefined) continue
      if (pairs.length + corrupt.length >= pagePairs || bytes >= bytesMax) return { pairs, corrupt, next: last }
      last = key
      bytes += record.length
      if (!fromMemory.has(key) && this.#disk.isCorrupt(partition, key)) corrupt.push(key)
      else pairs.push({ key, record })
    }
    this.#corruptRecords += corrupt.length
    return { pairs, corrupt, next: undefined }
  }

  makeRoom(): boolean {
    return this.#memory.bytes < (this.#options.memoryTableBytesMax ?? limits.memoryTableBytesMax) * limits.bulkMemoryShare
  }

  summary(partition: number): Summary | undefined {
    const summary = this.#disk.summary(partition)?.copy()
    for (const { key, record } of this.#memory.after(partition, systemKeysEnd)) {
      const before = this.#disk.pairs(partition)?.get(key)
      if (this.#disk.isCorrupt(partition, key) || summary?.change(key, before, record) !== true) return undefined
    }
    return summary
  }

  recount(partition: number, done: (outcome: Recount) => void): void {
    this.#options.schedule(this.#options.commitMs, () => {
      if (!this.#isCutOff) done(this.#disk.full || this.#disk.failing ? 'failed' : this.#disk.recount(partition))
    })
  }

  figures(): StoreFigures {
    return {
      memoryTableBytes: this.#memory.bytes,
      memoryTablePairs: this.#memory.pairs,
      logBytes: 0,
      writes: this.#writes,
      flushes: this.#flushes,
      reads: this.#reads,
      corruptRecords: this.#corruptRecords,
      openOperation: this.#isWriting ? this.#flushes + this.failures + 1 : 0,
      backlogShare: this.#memory.bytes / (this.#options.memoryTableBytesMax ?? limits.memoryTableBytesMax)
    }
  }

  close(): Promise<void> {
    this.#closed = true
    if (!this.#isWriting || this.#isCutOff) return Promise.resolve()
    return new Promise(resolve => (this.#closing = resolve))
  }
}
