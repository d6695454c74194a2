import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { totalmem } from 'node:os'
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import { setTimeout as wait } from 'node:timers/promises'
import { assert, costlyAssertions } from '../model/assertion.ts'
import { fault, type Fault } from '../model/fault.ts'
import { type Key, systemKeysEnd } from '../model/key.ts'
import { limits } from '../model/limits.ts'
import type { Summary } from '../model/repair/summary.ts'
import { CommitLog } from './log/commit-log.ts'
import type { CommitLogOwner, SealedSegment } from './log/commit-log-owner.ts'
import { OpenOperations } from './log/open-operations.ts'
import { tableRange } from './table/spacers.ts'
import { failureOf, PinnedFiles } from './directory/pinned-files.ts'
import { diskOperations, type FileOperations } from './file-operations.ts'
import { HotCache, type HotCacheFigures, Slabs } from './hot-cache.ts'
import { logExtension, segmentNameOf } from './log/log-segment.ts'
import { Entry, MemoryTable, type Section } from './memory-table.ts'
import { SegmentRoom } from './segment-room.ts'
import { TableRecords } from './packing/table-records.ts'
import { type OutdatedPage, outdatedPage, outdatedRecordsMax } from './records/outdated-records.ts'
import { plainFormat, type RecordFormat } from './records/record.ts'
import {
  type Completion,
  type Durability,
  type KeyPage,
  type RecordStore,
  type Recount,
  type StoreFigures,
  type StorePage,
  CorruptRecord,
  scanPageBytesMax,
  type StoredPair
} from './record-store.ts'
import type { ReadCacheWriter } from './read-cache.ts'
import { RefusedWrites } from './refused-writes.ts'
import { DiskBudget } from './table/disk-budget.ts'
import { lacksDescriptors, logDirectory, partsDirectory, type Table, tableDirectory, tableRecord } from './table/table.ts'
import { TablePrefetcher } from './table/table-prefetcher.ts'
import { summarySeedOf, stepRecords, TableSummaries } from './table/table-summaries.ts'
import { type TablePairs, TableViews } from './table/table-views.ts'
import type { StoreOrder, TableWriterPort } from './table/table-writer-protocol.ts'
import { checkedPaths, logFolderCheck } from './log/log-folder.ts'
import { lastSegmentOf } from './log/log-position.ts'

export interface LmdbStoreOptions {
  /** The host's data directory, which contains `table/` and `log/`. */
  readonly directory: string
  /** Number of the data thread, 0 ≤ thread < 65,536. */
  readonly thread: number
  /** Number of the host's data threads, which share Node's thread pool; default 1. */
  readonly threads?: number
  /** Number of times the host was started: `HostIdentity.generation`. */
  readonly generation: number
  readonly tableWriter: TableWriterPort
  readonly segmentBytes?: number
  readonly batchBytesMax?: number
  /** Number of log files kept for reuse; further ones are deleted. */
  readonly sparesMax?: number
  readonly memoryTableBytesMax?: number
  /** Size of the hot-value cache; default 0: no cache. */
  readonly hotCacheBytes?: number
  /** The store keeps its entries up to date, but adds no keys to it. */
  readonly readCache?: ReadCacheWriter | undefined
  readonly sealAfterMs?: number
  readonly lazyFlushMs?: number
  readonly files?: FileOperations
  /** The host's; default: one of its own. */
  readonly diskBudget?: DiskBudget
  /** What the process may use; default: the machine's memory. */
  readonly memoryBytes?: number
  /** Default: records are not encrypted. The table writer must know the same keys. */
  readonly format?: RecordFormat | undefined
}

/** While the disk is failing, one write in this interval is let through to test it. */
const probeMs = 200
const sealAfterMsDefault = 1_000
/** A segment is compared with the room on the disk whenever it has grown by this much. */
const roomCheckBytes = 64 * 1024
const lazyFlushMsDefault = 100
/** How long a compaction waits for the log to reach the table, and how often it checks. */
const emptyLogMsMax = 10_000
const emptyLogPollMs = 50
const sparesMaxDefault = 3
/** Log files kept for reuse while nothing is written. */
const sparesIdle = 1
/** Maximum size of a record with all its siblings. */
const recordBytesMax = 48 * 1024 * 1024
const noCache: HotCacheFigures = Object.freeze({ bytes: 0, pairs: 0, hits: 0, misses: 0 })
/** Limit of the log that waits for the table, as a multiple of the memory table's. A hot key fills logs, but not memory. */
const logToMemoryMax = 4
/**
 * A segment costs a divided table two flushes for each part, however small it is. So it gathers this many pairs for each part. While
 * the table is busy with the one before, it also grows up to this share of the memory table.
 */
const gathered = Object.freeze({ partPairs: 12, memoryShare: 1 / 2 })

/**
 * A data thread's store. Writes go to the commit log and the memory table. The host's table writer then moves sealed segments to
 * LMDB.
 *
 * A record can be in four layers. The first one that knows its key answers a read:
 * 1. The read cache, which only the program of an embedded store reads. It has settled records, and is never stale: a write
 *    removes its key before any read can see the write. The key returns once its latest write has settled.
 * 2. The memory table, newest section first. It has every write that the view may lack, settled or not, erasures included.
 * 3. The hot cache, with copies of the table's records. It has no key that the memory table has: a write drops the copy, and only
 *    a read that misses the memory table adds one. So a refused write or a dropped section uncovers nothing stale.
 * 4. The view of the table. It may be stale, but only for keys of the memory table: it is renewed before a section is dropped.
 *
 * Scans and summaries use neither cache.
 * @see docs/internals/storage.md
 */
export class LmdbStore implements RecordStore, CommitLogOwner {
  readonly prefetcher: TablePrefetcher
  readonly #memory = new MemoryTable()
  readonly #cache: HotCache | undefined
  readonly #readCache: ReadCacheWriter | undefined
  /** For reads that are not cached. In Node's pool they would lie between written records, which the memory table keeps alive. */
  readonly #slabs = new Slabs()
  readonly #refused = new RefusedWrites(setImmediate)
  readonly #views: TableViews
  readonly #format: RecordFormat
  readonly #records: TableRecords
  readonly #summaries: TableSummaries
  readonly #thread: number
  readonly #log: CommitLog
  readonly #operations: OpenOperations
  readonly #tableWriter: TableWriterPort
  readonly #memoryBytesMax: number
  readonly #logBytesMax: number
  readonly #segmentBytes: number
  readonly #sparesMax: number
  readonly #room: SegmentRoom
  /** Size of the newest section at which `#room` is next consulted. */
  #roomCheckAt = 0
  /** The segments being moved to the table, and their size. */
  readonly #moving = new Set<SealedSegment>()
  #movingBytes = 0
  /** How many of those segments will return their file for reuse. */
  #recycling = 0
  /** Why the table writer is stuck, if it is. */
  #stalled: Fault | undefined
  /** See `Halt`. */
  #halted: Fault | undefined
  #moved: (() => void) | undefined
  /** Why the log refuses writes, if it does, and when the next write may test it. */
  #failing: Fault | undefined
  #probeAtMs = 0
  failures = 0
  #closed = false
  #released = false
  #writes = 0
  #reads = 0
  #corruptRecords = 0

  /** @throws {Error} if segments of an earlier store of this thread remain; recover them first */
  static open(options: LmdbStoreOptions): LmdbStore {
    const directory = logDirectory(options.directory)
    mkdirSync(directory, { recursive: true })
    for (const file of readdirSync(directory)) {
      if (segmentNameOf(file)?.thread !== options.thread) continue
      if (file.endsWith(logExtension)) {
        const path = join(directory, file)
        throw new Error(`${path} is left over from an earlier run: recover it before thread ${options.thread} opens its store`)
      }
      rmSync(join(directory, file), { force: true })
    }
    const { thread, threads = 1 } = options
    return new LmdbStore(options, new TableViews(options.directory, partition => partition % threads === thread % threads))
  }

  private constructor(options: LmdbStoreOptions, views: TableViews) {
    this.#views = views
    const rootOf = (): Table | undefined => (views.isDivided ? views.root : undefined)
    this.#format = options.format ?? plainFormat
    this.#records = new TableRecords(this.#format, rootOf)
    this.#summaries = new TableSummaries(summarySeedOf(options.directory), this.#format, rootOf)
    this.#thread = options.thread
    this.#tableWriter = options.tableWriter
    const folders = new PinnedFiles([options.directory, tableDirectory(options.directory), partsDirectory(options.directory)])
    options.tableWriter.onOrder?.(order => this.#obey(order, folders))
    options.tableWriter.onHalt?.(why => {
      this.#halted = why
      if (why !== undefined) this.#moved?.()
    })
    const cache =
      options.hotCacheBytes === undefined || options.hotCacheBytes === 0 ? undefined : new HotCache(options.hotCacheBytes)
    this.#cache = cache
    this.#readCache = options.readCache
    this.prefetcher = new TablePrefetcher({
      threads: options.threads ?? 1,
      isEnabled: () => views.isMappedWhole,
      budget: options.diskBudget ?? new DiskBudget(),
      memoryBytes: options.memoryBytes ?? totalmem(),
      fileOf: partition => views.fileOf(partition),
      sweep: options.tableWriter.sweep?.bind(options.tableWriter),
      isInMemory: (partition, key) => this.#memory.get(partition, key) !== undefined || cache?.has(partition, key) === true
    })
    this.#memoryBytesMax = options.memoryTableBytesMax ?? limits.memoryTableBytesMax
    this.#logBytesMax = this.#memoryBytesMax * logToMemoryMax
    this.#segmentBytes = options.segmentBytes ?? limits.logSegmentBytes
    this.#sparesMax = options.sparesMax ?? sparesMaxDefault
    this.#room = new SegmentRoom(options.directory)
    this.#operations = new OpenOperations(options.files ?? diskOperations)
    this.#log = new CommitLog(
      {
        directory: logDirectory(options.directory),
        thread: options.thread,
        generation: options.generation,
        lastSegment: lastSegmentOf(views.root, options),
        batchBytesMax: options.batchBytesMax ?? limits.logBatchBytesMax,
        sealAfterMs: options.sealAfterMs ?? sealAfterMsDefault,
        lazyFlushMs: options.lazyFlushMs ?? lazyFlushMsDefault,
        files: checkedPaths(this.#operations.files, logFolderCheck(options.directory)),
        format: this.#format
      },
      this
    )
  }

  read(partition: number, key: Key, isLast = false): Uint8Array | undefined {
    this.#reads++
    const entry = this.#memory.get(partition, key)
    if (entry !== undefined) return entry.record
    return this.#cache?.get(partition, key) ?? this.#readTable(partition, key, isLast ? undefined : this.#cache)
  }

  isSettled(partition: number, key: Key): boolean {
    return this.#memory.get(partition, key)?.completion === undefined
  }

  #readTable(partition: number, key: Key, cache: HotCache | undefined): Uint8Array | undefined {
    const { table, view } = this.#views.viewedFileOf(partition)
    const startMs = performance.now()
    const framed = tableRecord(table, partition, key, view)
    this.prefetcher.read(performance.now() - startMs)
    if (framed === undefined) return undefined
    try {
      const allocate = (bytes: number): Buffer => (cache ?? this.#slabs).allocate(bytes)
      const record = this.#records.read(table, framed, partition, key, allocate, view)
      cache?.put(partition, key, record)
      return record
    } catch (error) {
      if (error instanceof CorruptRecord) this.#corruptRecords++
      throw error
    }
  }

  readonly #inSlab = (bytes: number): Buffer => this.#slabs.allocate(bytes)

  readonly #unframe: Unframe = (framed, partition, key) =>
    this.#records.read(this.#tableOf(partition), framed, partition, key, this.#inSlab)

  #tableOf(partition: number): Table {
    return this.#views.fileOf(partition).table
  }

  #obey(order: StoreOrder, folders: PinnedFiles): Promise<void> | undefined {
    if (order === 'empty-log') return this.#emptyLog()
    if (this.#released) return Promise.resolve()
    if (order === 'renew') return Promise.resolve(this.#views.renew())
    return this.#reopen(order === 'reopen' ? undefined : Number(order.split(' ')[1]), folders)
  }

  /** Without this, a compaction would copy the values that were deleted just before it. */
  async #emptyLog(): Promise<void> {
    const { segment } = this
    for (let waitedMs = 0; waitedMs < emptyLogMsMax && !this.#closed && !this.hasMoved(segment); waitedMs += emptyLogPollMs) {
      if (this.segment === segment) this.#log.sealPlanned()
      await wait(emptyLogPollMs)
    }
  }

  /**
   * The new file holds the same as the old one. A failure is thrown at once and ends the thread, which would read stale records.
   * @returns undefined while the folders are away, or no descriptor is free. The old file and the memory table have every record
   */
  #reopen(part: number | undefined, folders: PinnedFiles): Promise<void> | undefined {
    let old: Table | undefined
    try {
      folders.check()
      old = this.#views.reopen(part)
    } catch (error) {
      if (!lacksDescriptors(error) && failureOf(() => folders.check()) === undefined) throw error
      return undefined
    }
    if (part === undefined) this.#log.dropSpares(0)
    return this.prefetcher.settled().then(() => old?.close())
  }

  write(partition: number, key: Key, record: Uint8Array, durability: Durability, completion: Completion): boolean {
    return this.#append(new Entry(partition, key, record, durability === 'flushed', completion), completion)
  }

  erase(partition: number, key: Key, completion: Completion, recordBytes = 0): boolean {
    const entry = new Entry(partition, key, undefined, false, completion)
    if (!this.#append(entry, completion)) return false
    entry.section!.erasedBytes += recordBytes
    return true
  }

  #append(entry: Entry, completion: Completion): boolean {
    this.#writes++
    const why = this.#refusal(entry)
    if (why !== undefined) {
      this.#refused.refuse(completion, why)
      return false
    }
    if (this.#memory.newestBytes >= this.#roomCheckAt) this.#checkRoom()
    if (this.#failing !== undefined) this.#probe(entry, completion)
    if (this.#readCache?.remove(entry.key) === true) this.#republish(entry, this.#readCache)
    this.#log.append(entry)
    if (entry.previous === undefined) this.#cache?.drop(entry.partition, entry.key)
    assert(entry.section?.number === this.#memory.newest, 'a write goes to the newest section')
    if (costlyAssertions.areOn)
      assert(this.#cache?.has(entry.partition, entry.key) !== true, 'the hot cache has no key of the memory table')
    return true
  }

  #checkRoom(): void {
    const { newestBytes } = this.#memory
    this.#roomCheckAt = newestBytes + roomCheckBytes
    if (newestBytes >= Math.min(this.#room.measure(), this.#memoryBytesMax * gathered.memoryShare)) this.#log.sealPlanned()
  }

  /** Returns a key to the read cache after its write, since a key that was read is likely to be read again. */
  #republish(entry: Entry, cache: ReadCacheWriter): void {
    const { partition, key, record, completion } = entry
    const { clears } = cache
    entry.completion = {
      settled: why => {
        if (why === undefined && cache.clears === clears && this.#memory.get(partition, key) === entry) cache.publish(key, record)
        completion!.settled(why)
      }
    }
  }

  #refusal(entry: Entry): Fault | undefined {
    const size = entry.record === undefined ? 0 : entry.record.length
    if (size > recordBytesMax) {
      const detail = `a record of ${size} bytes is over the limit of ${recordBytesMax}`
      return fault('too_large', detail, { limit: recordBytesMax, size, outcome: 'refused' })
    }
    if (this.#closed) return fault('unavailable', 'the store is closed', { outcome: 'refused' })
    if (this.#halted !== undefined) return this.#halted
    if (this.#failing !== undefined && performance.now() < this.#probeAtMs) return this.#failing
    const bytes = this.#memory.bytes
    const logBytes = this.#movingBytes
    if (bytes < this.#memoryBytesMax && logBytes < this.#logBytesMax) return undefined
    if (this.#stalled !== undefined) return this.#stalled
    const [what, limit, reached] =
      bytes < this.#memoryBytesMax ? ['log', this.#logBytesMax, logBytes] : ['memory table', this.#memoryBytesMax, bytes]
    const detail = `the ${what} is full (${reached} bytes, limit ${limit}) until the table writer catches up: try again later`
    return fault('overloaded', detail, { limit, size: reached, outcome: 'refused' })
  }

  /** This write tests whether the disk works again; others are refused until its result is known. */
  #probe(entry: Entry, completion: Completion): void {
    this.#probeAtMs = performance.now() + probeMs
    entry.completion = {
      settled: why => {
        if (why === undefined) this.#failing = undefined
        completion.settled(why)
      }
    }
  }

  scan(
    partition: number,
    after: Key | undefined,
    pairsMax: number,
    end?: Key,
    bytesMax = scanPageBytesMax,
    isReverse = false
  ): StorePage {
    const newer = this.#memory.after(partition, after, end)
    const older = this.#views.fileOf(partition).pairs(tableRange(partition, after, end, isReverse))
    const page = this.prefetcher.watching(partition, () =>
      mergedPage(older, isReverse ? newer.reverse() : newer, partition, isReverse, pairsMax, bytesMax, this.#unframe)
    )
    this.#corruptRecords += page.corrupt.length
    if (page.next !== undefined && !isReverse) this.prefetcher.scanned(partition, page.next, page.pairs.length, pairsMax)
    return page
  }

  keys(partition: number, after: Key, keysMax: number, end: Key): KeyPage {
    const range = { limit: keysMax, ...tableRange(partition, after, end, false) }
    const stored = this.#views.fileOf(partition).keys(range) as Key[]
    const next = stored[keysMax - 1]
    const newer = this.#memory.after(partition, after, next === undefined ? end : (`${next}\0` as Key))
    if (newer.length === 0) return { keys: stored, next }
    const present = new Set(stored)
    for (const { key, record } of newer) {
      if (record === undefined) present.delete(key)
      else present.add(key)
    }
    const keys = [...present].sort().slice(0, keysMax)
    return { keys, next: present.size > keysMax ? keys.at(-1) : next }
  }

  /** The table may already have some entries of the memory table. They then replace themselves, which changes nothing. */
  summary(partition: number): Summary | undefined {
    const table = this.#tableOf(partition)
    const summary = this.#summaries.read(table, partition)
    if (summary === undefined) return undefined
    for (const { key, record } of this.#memory.after(partition, systemKeysEnd))
      if (!this.#summaries.change(table, summary, partition, key, record)) return undefined
    return summary
  }

  recount(partition: number, done: (outcome: Recount) => void): void {
    this.#tableWriter.recount(partition, (outcome, after) => {
      if (this.#released) return
      if (outcome !== 'more') this.#tableOf(partition).resetReadTxn()
      if (after === undefined || !this.prefetcher.areScansCold()) return done(outcome)
      this.prefetcher.fetchScan(partition, after, stepRecords, () => done(outcome), { end: undefined })
    })
  }

  /** Partitions of this thread that have records in the table. @param threads number of the host's data threads */
  partitions(threads: number): readonly number[] {
    return this.#views.partitions().filter(partition => partition % threads === this.#thread)
  }

  /**
   * Keys of the table whose records are not in the current format or under the current encryption key, starting after `after`.
   */
  outdated(partition: number, after: Key | undefined, keysMax: number): OutdatedPage {
    const page = outdatedPage(this.#tableOf(partition), partition, after, keysMax, this.#format)
    if (page.next !== undefined) this.prefetcher.scanned(partition, page.next, outdatedRecordsMax)
    return page
  }

  get isClosed(): boolean {
    return this.#closed
  }

  /** The log segment that gets new writes. */
  get segment(): number {
    return this.#memory.newest
  }

  /** Whether all writes of a log segment and of earlier ones are in the table. */
  hasMoved(segment: number): boolean {
    return this.#memory.hasMoved(segment)
  }

  makeRoom(): boolean {
    const bytesMax = Math.min(this.#memoryBytesMax * limits.bulkMemoryShare, 3 * this.#room.measure())
    // Erasures are small, but the table writer reads their records. If many gathered, those would have left the page cache.
    const { changedBytes } = this.#memory
    // One segment gathers while two are on their way to the table.
    if ((changedBytes[0] ?? 0) >= bytesMax / 3) this.#log.sealPlanned()
    return changedBytes.reduce((sum, bytes) => sum + bytes, 0) < bytesMax
  }

  figures(): StoreFigures {
    return {
      memoryTableBytes: this.#memory.bytes,
      memoryTablePairs: this.#memory.pairs,
      logBytes: this.#movingBytes + this.#log.bytes,
      writes: this.#writes,
      flushes: this.#log.flushes,
      reads: this.#reads,
      corruptRecords: this.#corruptRecords,
      openOperation: this.#operations.oldest,
      backlogShare: Math.max(this.#memory.bytes / this.#memoryBytesMax, this.#movingBytes / this.#logBytesMax),
      isDiskTight: this.#room.isTight
    }
  }

  cacheFigures(): HotCacheFigures {
    return this.#cache?.figures() ?? noCache
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    const left = await new Promise<readonly SealedSegment[]>(resolve => this.#log.close(resolve))
    // A stuck table writer must not delay the shutdown: the next start recovers the rest.
    if (this.#moving.size > 0 && (this.#stalled ?? this.#halted) === undefined)
      await new Promise<void>(resolve => (this.#moved = resolve))
    for (const segment of this.#moving) this.#tableWriter.putBack?.(segment, true)
    for (const segment of left) this.#tableWriter.putBack?.(segment, false)
    this.#released = true
    this.#views.renew()
    await this.prefetcher.close()
    await this.#views.close()
  }

  // ---- the log's owner

  get segmentBytes(): number {
    return this.#arePartsBusy ? this.#memoryBytesMax * gathered.memoryShare : this.#segmentBytes
  }

  postponesSeal(): boolean {
    return this.#arePartsBusy || (this.#memory.pairs < gathered.partPairs * this.#views.parts && !this.#room.isTight)
  }

  get #arePartsBusy(): boolean {
    return this.#moving.size > 0 && this.#views.isDivided && this.#stalled === undefined
  }

  begun(number: number): Section {
    this.#roomCheckAt = 0
    return this.#memory.begin(number)
  }

  failed(why: Fault): void {
    this.failures++
    // New writes are refused before any other host hears of them, so they have no effect anywhere.
    this.#failing = { ...why, outcome: 'refused' }
  }

  abandoned(number: number): void {
    this.#memory.abandon(number)
  }

  sealed(segment: SealedSegment): void {
    assert(segment.number < this.#memory.newest, 'a sealed segment gets no more writes')
    const lacksSpares = this.#log.spares + this.#recycling < this.#sparesMax
    const recycle = lacksSpares && segment.bytes <= limits.logSegmentBytes && !this.#closed && !this.#room.isTight
    if (recycle) this.#recycling++
    this.#moving.add(segment)
    this.#movingBytes += segment.bytes
    this.#tableWriter.seal(segment, recycle, (why, spare) => {
      if (this.#released) return
      this.#stalled = why
      if (why === undefined) this.#inTable(segment, recycle, spare)
      if (this.#moving.size === 0 || why !== undefined) this.#moved?.()
    })
  }

  #inTable(segment: SealedSegment, recycled: boolean, spare: string | undefined): void {
    if (recycled) this.#recycling--
    this.#moving.delete(segment)
    this.#movingBytes -= segment.bytes
    assert(this.#recycling >= 0 && this.#recycling <= this.#moving.size, 'the table writer confirms each segment once')
    assert(this.#moving.size > 0 || this.#movingBytes === 0, 'only segments on their way to the table count as moving')
    assert(recycled || spare === undefined, 'the table writer returns a file only on request')
    if (spare !== undefined) this.#log.recycle(spare)
    this.#views.renew()
    this.#memory.drop(segment.number)
    // No writes since: keep one file for the next, since reuse is quicker than appending, and free the others.
    if (this.#moving.size === 0 && this.#memory.pairs === 0) this.#log.dropSpares(sparesIdle)
  }
}

type Unframe = (framed: Buffer, partition: number, key: Key) => Uint8Array

/**
 * Reads one page of a partition, in which entries of the memory table override those of the table.
 * @param newer the memory table's entries in the same range and order as `older`
 */
function mergedPage(
  older: TablePairs,
  newer: readonly Entry[],
  partition: number,
  isReverse: boolean,
  pairsMax: number,
  bytesMax: number,
  unframe: Unframe
): StorePage {
  const pairs: StoredPair[] = []
  const corrupt: Key[] = []
  let last: Key | undefined
  let bytes = 0
  let at = 0
  let stored = older.next()
  try {
    for (;;) {
      const newest = newer[at]
      const storedKey = stored.done === true ? undefined : (stored.value.key as Key)
      if (newest === undefined && storedKey === undefined) return { pairs, corrupt, next: undefined }
      if (pairs.length + corrupt.length >= pairsMax || bytes >= bytesMax) return { pairs, corrupt, next: last }
      const fromMemory =
        newest !== undefined && (storedKey === undefined || (isReverse ? newest.key >= storedKey : newest.key <= storedKey))
      if (fromMemory) {
        at++
        last = newest.key
        if (newest.record !== undefined) {
          bytes += newest.record.length
          pairs.push({ key: newest.key, record: newest.record })
        }
      } else if (stored.done !== true) {
        last = storedKey!
        const framed = stored.value.value
        const record = verified(framed, partition, last, corrupt, unframe)
        bytes += (record ?? framed).length
        if (record !== undefined) pairs.push({ key: last, record })
      }
      if (storedKey === last && stored.done !== true) stored = older.next()
    }
  } finally {
    older.return?.()
  }
}

function verified(framed: Buffer, partition: number, key: Key, corrupt: Key[], unframe: Unframe): Uint8Array | undefined {
  try {
    return unframe(framed, partition, key)
  } catch (error) {
    if (!(error instanceof CorruptRecord)) throw error
    corrupt.push(key)
    return undefined
  }
}
