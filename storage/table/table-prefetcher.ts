import { type FileHandle, open } from 'node:fs/promises'
import { performance } from 'node:perf_hooks'
import { setTimeout as wait } from 'node:timers/promises'
import type { KeyRange } from '../../model/key-range.ts'
import { type Key, keyBefore } from '../../model/key.ts'
import { partPartitionsMax, sweptMemoryShare } from '../../model/table-parts.ts'
import { endOfPairs, tableRange } from './spacers.ts'
import type { BulkScan, Prefetcher } from '../record-store.ts'
import type { DiskBudget } from './disk-budget.ts'
import { sweepPiece, sweepPieceBytes } from './part-sweeper.ts'
import { prefetchLanes } from './pool-lanes.ts'
import { type Meta, newestMeta } from './table-check.ts'
import { TablePage } from './table-page.ts'
import { type Table, type TableKey, tablePrefix } from './table.ts'

/** One file of the table. */
interface FetchedFile {
  readonly table: Table
  readonly path: string
  readonly part: number | undefined
}

export interface PrefetcherParts {
  /** Number of the host's data threads. */
  readonly threads: number
  /** False if the table is mapped in pieces: a prefetch would map them, and then drop them. */
  readonly isEnabled: () => boolean
  readonly budget: DiskBudget
  /** What the process may use. */
  readonly memoryBytes: number
  readonly fileOf: (partition: number) => FetchedFile
  /** See `PartSweeper.sweep`. */
  readonly sweep?: ((part: number) => Promise<boolean>) | undefined
  readonly isInMemory: (partition: number, key: Key) => boolean
  /** Number of times that the process has waited for a mapped page. */
  readonly faults?: () => number
}

/** How the page of a background scan is fetched. */
interface Pace {
  readonly bytesMax: number | undefined
  /** From then on, the page no longer waits for the budget. */
  readonly dueMs: number
}

/** Whether a background scan is worth a sweep. */
interface Verdict {
  readonly end: Key | undefined
  readonly isLong: boolean
  /** When its last page was fetched. */
  atMs: number
  /** Set once a page has waited for the disk all the same, since the kernel has not kept the part. */
  isEvicted: boolean
}

/** Keys of one file that are fetched one after another, by one thread of the pool. */
interface Batch {
  /** Any partition of that file. */
  readonly partition: number
  readonly keys: TableKey[]
  readonly done: (() => void)[]
  isBegun?: boolean
}

/** A prefetch costs about as much as a wait of this length. */
const stallMsMin = 0.25
/** Direct reads cost the least CPU, so the thread may spend this part of its time in stalls, and so much more in a burst. */
const stalledShareMax = 1 / 4
const stalledMsMax = 10
/** Then this many reads are prefetched for each millisecond of the last stall. The next one tests the disk again. */
const prefetchesPerMs = 256
const prefetchesMax = 1_024
const requestKeysMax = 4
const scanKeysMax = 16
const cachedKeysMax = 256
/** Batches that may wait before scans are no longer fetched ahead. */
const scanBatchesMax = 256
/** Scans are prefetched for this long after a page fault. */
const scansColdMs = 2_000
/** Counting faults costs more than a seek, so scans do it at most this often. */
const faultsCheckMs = 4
/** How much of the file is read in order for each page that a scan had to wait for. */
const sweepBytesPerFault = 512 * 1024
/** A background scan has its part swept if it asks for this many pairs at once, and for this share of the part in all. */
const sweptPairsMin = 64
const sweptShareMin = 1 / (2 * partPartitionsMax)
/** That share is estimated again after such a pause of the scan. */
const scanPauseMs = 10_000
/** So many faults during one page are not those of other threads. */
const evictedFaultsMin = 16
/** The page of a background scan waits this long for a sweep, and this long in all. Its request would expire otherwise. */
const sweepWaitMsMax = 2_000
const pageWaitMsMax = 3_000
/** How often a page with `BulkScan.patienceMs` asks whether the sweeper has room. */
const sweepRetryMs = 100

/**
 * Reads pages of the table on Node's thread pool, so that the data thread then finds them in the page cache. Node cannot ask the
 * kernel whether a page is cached. So reads are direct until they hold the thread up, and then they are prefetched for a while.
 * @see docs/internals/storage.md#cold-pages
 */
export class TablePrefetcher implements Prefetcher {
  readonly #parts: PrefetcherParts
  readonly #faults: () => number
  readonly #requests: Batch[] = []
  /** By part: the latest of those batches. */
  readonly #gathering = new Map<number | undefined, Batch>()
  readonly #scans: Batch[] = []
  readonly #inFlight = new Set<Promise<unknown>>()
  /** For each partition, the page after the one that was scanned last. */
  readonly #ahead = new Map<number, { readonly after: Key; readonly pairsMax: number; readonly fetched: Promise<void> }>()
  /** For each partition, the terms of its last scan if that is background work. */
  readonly #bulk = new Map<number, BulkScan | undefined>()
  /** For each partition, that of its last background scan. */
  readonly #verdicts = new Map<number, Verdict>()
  #busyLanes = 0
  #scanLanes = 0
  #left = 0
  #faultsAtStall: number
  /** Time in stalls beyond their share, at the end of the last one. */
  #stalledMs = 0
  #stalledAtMs = 0
  #faultsAtScan = -1
  #checksFaultsAtMs = Number.NEGATIVE_INFINITY
  #rangesColdUntilMs = 0
  #scansColdUntilMs = 0
  #sweptTo: number | undefined
  #isSweeping = false
  #isClosed = false
  prefetches = 0
  stalls = 0

  constructor(parts: PrefetcherParts) {
    this.#parts = parts
    this.#faults = parts.faults ?? (() => process.resourceUsage().majorPageFault)
    this.#faultsAtStall = this.#faults()
  }

  get #lanes(): number {
    return prefetchLanes(this.#parts.threads, this.#parts.budget.writerLanes)
  }

  /** The data thread has read a record from the table. A slow read without a page fault was only interrupted. */
  read(tookMs: number, nowMs = performance.now()): void {
    if (tookMs < stallMsMin) return
    const faults = this.#faults()
    if (faults === this.#faultsAtStall) return
    this.#faultsAtStall = faults
    this.stalls++
    this.#parts.budget.felt('read', tookMs)
    const paidMs = (nowMs - tookMs - this.#stalledAtMs) * stalledShareMax
    this.#stalledMs = Math.max(0, this.#stalledMs - paidMs) + tookMs * (1 - stalledShareMax)
    this.#stalledAtMs = nowMs
    if (this.#stalledMs < stalledMsMax) return
    if (this.#parts.isEnabled() && !this.#isClosed) this.#left = Math.min(prefetchesMax, this.#left + tookMs * prefetchesPerMs)
  }

  get isOn(): boolean {
    return this.#left > 0
  }

  isCold(partition: number, key: Key): boolean {
    return this.#left > 0 && !this.#parts.isInMemory(partition, key)
  }

  fetch(partition: number, key: Key, done: () => void): void {
    this.#left--
    this.prefetches++
    const { part } = this.#parts.fileOf(partition)
    let batch = this.#gathering.get(part)
    if (batch === undefined || batch.isBegun === true || batch.keys.length >= requestKeysMax) {
      this.#gathering.set(part, (batch = { partition, keys: [], done: [] }))
      this.#requests.push(batch)
    }
    batch.keys.push(tablePrefix(partition) + key)
    batch.done.push(done)
    this.#advance()
  }

  areScansCold(): boolean {
    if (!this.#parts.isEnabled() || this.#isClosed || this.#scans.length >= scanBatchesMax) return false
    const nowMs = performance.now()
    if (nowMs >= this.#checksFaultsAtMs) {
      const faults = this.#faults()
      if (faults !== this.#faultsAtScan) {
        this.#scansColdUntilMs = nowMs + scansColdMs
        // The fault may be as old as the last check.
        this.#rangesColdUntilMs = this.#checksFaultsAtMs + scansColdMs
      }
      this.#faultsAtScan = faults
      this.#checksFaultsAtMs = nowMs + faultsCheckMs
    }
    return nowMs < this.#scansColdUntilMs
  }

  fetchScan(partition: number, after: Key | undefined, pairsMax: number, fetched: () => void, bulk?: BulkScan): void {
    this.#bulk.set(partition, bulk)
    const ahead = this.#ahead.get(partition)
    this.#ahead.delete(partition)
    const isAhead = ahead !== undefined && ahead.after === after && 2 * ahead.pairsMax >= pairsMax
    void (isAhead ? ahead.fetched : this.#fetchPage(partition, after, pairsMax)).then(fetched)
  }

  areRangesCold(): boolean {
    return this.areScansCold() && performance.now() < this.#rangesColdUntilMs
  }

  fetchRanges(partitions: readonly number[], range: KeyRange, pairsMax: number, fetched: () => void): void {
    const faults = this.#faults()
    void this.#track(this.#fetchRanges(partitions, range, pairsMax)).then(() => {
      // Any thread of the process may have caused the earlier fault, and a prefetch costs ten times as much as the read.
      if (this.#faults() === faults) this.#rangesColdUntilMs = 0
      fetched()
    })
  }

  /**
   * A scan has read a page, and will probably continue after its last key.
   * @param pairsMax what it asked for; a page with fewer pairs has reached its limit of bytes, and the next probably will too
   */
  scanned(partition: number, after: Key, pairs: number, pairsMax = pairs): void {
    if (pairs >= scanKeysMax && this.areScansCold())
      this.#ahead.set(partition, { after, pairsMax, fetched: this.#fetchPage(partition, after, pairs) })
  }

  /** Reads a page of a scan, and notes if a swept part had to come from the disk. */
  watching<T>(partition: number, read: () => T): T {
    const verdict = this.#bulk.get(partition) && this.#verdicts.get(partition)
    if (verdict?.isLong !== true || verdict.isEvicted || performance.now() - verdict.atMs > scanPauseMs) return read()
    const faults = this.#faults()
    const page = read()
    verdict.isEvicted = this.#faults() - faults >= evictedFaultsMin
    return page
  }

  async #fetchPage(partition: number, after: Key | undefined, pairsMax: number): Promise<void> {
    const bulk = this.#bulk.get(partition)
    const pace = bulk && { bytesMax: bulk.bytesMax, dueMs: performance.now() + pageWaitMsMax }
    const fetch = async (): Promise<void> => {
      if (bulk !== undefined && pairsMax >= sweptPairsMin && (await this.#sweepPart(partition, after, bulk))) return
      await this.#fetchRanges([partition], after === undefined ? {} : { after }, pairsMax, pace)
    }
    await this.#track(fetch())
  }

  /** @returns whether the whole part is in the page cache, so that no leaf has to be fetched */
  async #sweepPart(partition: number, after: Key | undefined, { end, patienceMs }: BulkScan): Promise<boolean> {
    const { path, part } = this.#parts.fileOf(partition)
    if (part === undefined || this.#parts.sweep === undefined) return false
    let verdict = this.#verdicts.get(partition)
    if (verdict === undefined || verdict.end !== end || performance.now() - verdict.atMs > scanPauseMs) {
      const range = tableRange(partition, after, end, false)
      const isLong = await withFile(path, async file => {
        if ((await file.stat()).size > this.#parts.memoryBytes * sweptMemoryShare) return false
        const meta = await newestMeta(file)
        const leaves = Math.ceil(meta.leaves * sweptShareMin)
        return (await leafKeys(file, meta, range.start, range.end as TableKey, leaves)).length >= leaves
      })
      this.#verdicts.set(partition, (verdict = { end, isLong, atMs: 0, isEvicted: false }))
    }
    verdict.atMs = performance.now()
    if (!verdict.isLong) return false
    // A page that gives up fetches its leaves. That takes the disk from the sweeps, so that further pages give up too.
    const dueMs = verdict.atMs + (patienceMs ?? sweepWaitMsMax)
    while (!(await within(Math.max(1, dueMs - performance.now()), this.#parts.sweep(part)))) {
      if (patienceMs === undefined || this.#isClosed || performance.now() >= dueMs) return false
      await wait(sweepRetryMs)
    }
    return !verdict.isEvicted
  }

  /** Resolves when nothing that has started so far uses the table any more. */
  async settled(): Promise<void> {
    await Promise.all(this.#inFlight)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#left = 0
    while (this.#inFlight.size > 0) await this.settled()
  }

  /** A failure is ignored: the read that follows meets it too, and reports it. */
  #track(work: Promise<unknown>): Promise<unknown> {
    const ended = (): boolean => this.#inFlight.delete(tracked)
    const tracked: Promise<unknown> = work.then(ended, ended)
    this.#inFlight.add(tracked)
    return tracked
  }

  /** Requests go first, and scans leave a lane free for them if there are several. */
  #advance(): void {
    while (this.#busyLanes < this.#lanes) {
      const isScan = this.#requests.length === 0
      if (isScan && this.#scanLanes >= Math.max(1, this.#lanes - 1)) return
      const batch = (isScan ? this.#scans : this.#requests).shift()
      if (batch === undefined) return
      batch.isBegun = true
      this.#busyLanes++
      if (isScan) this.#scanLanes++
      const startMs = performance.now()
      void this.#track(this.#prefetch(batch)).then(() => {
        if (!isScan) this.#parts.budget.felt('read', (performance.now() - startMs) / batch.keys.length)
        this.#busyLanes--
        if (isScan) this.#scanLanes--
        for (const fetched of batch.done.splice(0)) fetched()
        this.#advance()
      })
    }
  }

  async #prefetch({ partition, keys }: Batch): Promise<void> {
    if (!this.#isClosed) await this.#parts.fileOf(partition).table.prefetch(keys)
  }

  /** @param keys by partition */
  async #fetchKeys(keys: ReadonlyMap<number, readonly TableKey[]>, pace: Pace | undefined): Promise<void> {
    const { budget } = this.#parts
    const left = [...keys].map(([partition, own]) => ({ partition, keys: [...own] })).filter(each => each.keys.length > 0)
    const batchesMax = pace === undefined ? Number.POSITIVE_INFINITY : Math.max(1, this.#lanes - 1)
    // Cached pages cost the disk nothing, so larger batches follow them.
    for (let width = scanKeysMax; left.length > 0; ) {
      if (pace !== undefined) await budget.turn(() => this.#isClosed || performance.now() >= pace.dueMs)
      const [fetched, faults] = [[] as Promise<void>[], this.#faults()]
      let asked = 0
      while (left.length > 0 && fetched.length < batchesMax) {
        const batch = { partition: left[0]!.partition, keys: left[0]!.keys.splice(0, width) }
        if (left[0]!.keys.length === 0) left.shift()
        asked += batch.keys.length
        fetched.push(new Promise(done => this.#scans.push({ ...batch, done: [done] })))
      }
      this.#advance()
      await Promise.all(fetched)
      const reads = Math.min(this.#faults() - faults, asked)
      if (pace !== undefined) budget.spend(reads)
      width = reads < fetched.length ? Math.min(cachedKeysMax, 4 * width) : scanKeysMax
    }
  }

  async #fetchRanges(
    partitions: readonly number[],
    { after, end, isReverse = false }: Partial<KeyRange>,
    pairsMax: number,
    pace?: Pace
  ): Promise<void> {
    const { fileOf } = this.#parts
    const rangeIn = (partition: number) => tableRange(partition, after, end, isReverse)
    const faults = this.#faults()
    const [leaves, withOverflow] = [new Map<number, TableKey[]>(), new Map<number, number>()]
    let root: { readonly path: string; readonly meta: Meta } | undefined
    for (const path of new Set(partitions.map(partition => fileOf(partition).path)))
      await withFile(path, async file => {
        const meta = await newestMeta(file)
        const pairs = Math.min(pairsMax, pairsIn(pace?.bytesMax, meta))
        const count = Math.ceil((1.25 * pairs * meta.leaves) / meta.entries) + 1
        const branches = new Map<number, TablePage>()
        for (const partition of partitions.filter(each => fileOf(each).path === path)) {
          // A scan also reads the first key beyond its range.
          const edge = isReverse ? tablePrefix(partition) : endOfPairs(partition)
          leaves.set(partition, await leafKeys(file, meta, rangeIn(partition).start, edge, count, branches))
          if (meta.overflowPages > meta.leaves / 8) withOverflow.set(partition, pairs)
          if (fileOf(partition).part === undefined) root = { path, meta }
        }
      })
    await this.#fetchKeys(leaves, pace)
    if (this.#isClosed) return
    // Large values have pages of their own. Their keys can be listed now without a wait.
    const keysIn = (partition: number, limit: number) => [...fileOf(partition).table.getKeys({ limit, ...rangeIn(partition) })]
    await this.#fetchKeys(new Map([...withOverflow].map(([partition, limit]) => [partition, keysIn(partition, limit)])), pace)
    const bytes = Math.min(this.#faults() - faults, [...leaves.values()].flat().length) * sweepBytesPerFault
    if (root !== undefined && bytes >= sweepPieceBytes && !this.#isSweeping)
      void this.#track(this.#sweep(root.path, root.meta, bytes))
  }

  /**
   * The pages of a range are scattered over a single file, and a disk reads in order many times faster. So if the whole table
   * fits the page cache, cold scans also read it from end to end.
   */
  async #sweep(path: string, { lastPage, pageBytes }: Meta, bytes: number): Promise<void> {
    const pieces = Math.ceil((lastPage * pageBytes) / sweepPieceBytes)
    if (pieces * sweepPieceBytes > this.#parts.memoryBytes / 2) return
    this.#isSweeping = true
    const { budget } = this.#parts
    const piece = Buffer.allocUnsafeSlow(sweepPieceBytes)
    await withFile(path, async file => {
      for (let read = 0; read < Math.min(bytes, lastPage * pageBytes) && !this.#isClosed; read += sweepPieceBytes) {
        // Each data thread starts at a place of its own.
        this.#sweptTo = ((this.#sweptTo ?? Math.floor(Math.random() * pieces)) + 1) % pieces
        await sweepPiece(file, piece, this.#sweptTo * sweepPieceBytes, budget)
        await budget.turn(() => this.#isClosed)
      }
    }).finally(() => (this.#isSweeping = false))
  }
}

/** About how many pairs a page with this limit of bytes has at most. A file takes up to twice as much for them. */
function pairsIn(bytesMax: number | undefined, { leaves, overflowPages, pageBytes, entries }: Meta): number {
  return bytesMax === undefined
    ? Number.POSITIVE_INFINITY
    : Math.ceil((2 * bytesMax * entries) / ((leaves + overflowPages) * pageBytes))
}

async function withFile<T>(path: string, use: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await open(path, 'r')
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

/** Resolves with the work, or with false after a time. */
function within(ms: number, work: Promise<boolean>): Promise<boolean> {
  return new Promise(resolve => {
    const timer = setTimeout(resolve, ms, false)
    void work.then(resolve).finally(() => clearTimeout(timer))
  })
}

/**
 * One key in each of the first `count` leaves of a range, from the branch pages in the file: LMDB can prefetch only keys that are
 * known. No transaction protects the pages. If the writer reuses one meanwhile, the keys are merely useless.
 * @param end if it is below `start`, the range is read in reverse
 * @param branches pages that were read already, by number
 */
export async function leafKeys(
  file: FileHandle,
  meta: Meta,
  start: TableKey,
  end: TableKey,
  count: number,
  branches = new Map<number, TablePage>()
): Promise<TableKey[]> {
  const step = end < start ? -1 : 1
  const keys = [start]
  const visit = async (number: number, depth: number): Promise<void> => {
    if (!branches.has(number)) {
      const { buffer } = await file.read(Buffer.alloc(meta.pageBytes), 0, meta.pageBytes, number * meta.pageBytes)
      branches.set(number, new TablePage(buffer))
    }
    const page = branches.get(number)!
    if (!page.isBranch) return
    const { nodes } = page
    // The first node has no key: its child begins where this page does.
    let first = 0
    while (first + 1 < nodes && page.keyOf(first + 1) <= start) first++
    for (let index = first; index >= 0 && index < nodes && keys.length < count; index += step) {
      if (index !== first) {
        const border = page.keyOf(step > 0 ? index : index + 1)
        if (step > 0 ? border >= end : border <= end) return
        keys.push(step > 0 ? border : keyBefore(border as Key))
      }
      if (depth > 2) await visit(page.childOf(index)!, depth - 1)
    }
  }
  if (meta.depth > 1) await visit(meta.root, meta.depth)
  return keys
}
