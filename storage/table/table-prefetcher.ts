import { type FileHandle, open } from 'node:fs/promises'
import { totalmem } from 'node:os'
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import { setTimeout as wait } from 'node:timers/promises'
import type { KeyRange } from '../../model/key-range.ts'
import { type Key, keyBefore } from '../../model/key.ts'
import { endOfPairs, tableRange } from './spacers.ts'
import type { Prefetcher } from '../record-store.ts'
import { type Meta, newestMeta } from './table-check.ts'
import { TablePage } from './table-page.ts'
import { type Table, tableDirectory, type TableKey, tablePrefix } from './table.ts'

export interface PrefetcherParts {
  readonly directory: string
  /** Number of the host's data threads. */
  readonly threads: number
  /** False if the table is mapped in pieces: a prefetch would map them, and then drop them. */
  readonly isEnabled: boolean
  /** Whether writes wait for the disk. */
  readonly isDiskSlow?: (() => boolean) | undefined
  readonly table: () => Table
  readonly isInMemory: (partition: number, key: Key) => boolean
  /** Number of times that the process has waited for a mapped page. */
  readonly faults?: () => number
}

/** Keys that are fetched one after another, by one thread of the pool. */
interface Batch {
  readonly keys: TableKey[]
  readonly done: (() => void)[]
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
/** Batches that may wait before scans are no longer fetched ahead. */
const scanBatchesMax = 256
/** Scans are prefetched for this long after a page fault. */
const scansColdMs = 2_000
/** Counting faults costs more than a seek, so scans do it at most this often. */
const faultsCheckMs = 4
/** Node's thread pool also writes the logs and the table, so prefetches leave two of its threads alone. */
const poolThreads = (Number(process.env['UV_THREADPOOL_SIZE']) || 4) - 2
/** How much of the file is read in order for each page that a scan had to wait for, and in which pieces. */
const sweepBytesPerFault = 512 * 1024
const sweepPieceBytes = 256 * 1024
/** Pause after each piece while writes wait for the disk. */
const sweepPauseMs = 8

/**
 * Reads pages of the table on Node's thread pool, so that the data thread then finds them in the page cache. Node cannot ask the
 * kernel whether a page is cached. So reads are direct until they hold the thread up, and then they are prefetched for a while.
 * @see docs/internals/storage.md#cold-pages
 */
export class TablePrefetcher implements Prefetcher {
  readonly #parts: PrefetcherParts
  readonly #faults: () => number
  readonly #lanes: number
  readonly #requests: Batch[] = []
  readonly #scans: Batch[] = []
  readonly #inFlight = new Set<Promise<unknown>>()
  /** For each partition, the page after the one that was scanned last. */
  readonly #ahead = new Map<number, { readonly after: Key; readonly pairsMax: number; readonly fetched: Promise<void> }>()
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
    this.#lanes = Math.max(1, Math.floor(poolThreads / parts.threads))
  }

  /** The data thread has read a record from the table. A slow read without a page fault was only interrupted. */
  read(tookMs: number, nowMs = performance.now()): void {
    if (tookMs < stallMsMin) return
    const faults = this.#faults()
    if (faults === this.#faultsAtStall) return
    this.#faultsAtStall = faults
    this.stalls++
    const paidMs = (nowMs - tookMs - this.#stalledAtMs) * stalledShareMax
    this.#stalledMs = Math.max(0, this.#stalledMs - paidMs) + tookMs * (1 - stalledShareMax)
    this.#stalledAtMs = nowMs
    if (this.#stalledMs < stalledMsMax) return
    if (this.#parts.isEnabled && !this.#isClosed) this.#left = Math.min(prefetchesMax, this.#left + tookMs * prefetchesPerMs)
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
    const last = this.#requests.at(-1)
    if (last === undefined || last.keys.length >= requestKeysMax) this.#requests.push({ keys: [], done: [] })
    const batch = this.#requests.at(-1)!
    batch.keys.push(tablePrefix(partition) + key)
    batch.done.push(done)
    this.#advance()
  }

  areScansCold(): boolean {
    if (!this.#parts.isEnabled || this.#isClosed || this.#scans.length >= scanBatchesMax) return false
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

  fetchScan(partition: number, after: Key | undefined, pairsMax: number, fetched: () => void): void {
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

  async #fetchPage(partition: number, after: Key | undefined, pairsMax: number): Promise<void> {
    await this.#track(this.#fetchRanges([partition], after === undefined ? {} : { after }, pairsMax))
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
      this.#busyLanes++
      if (isScan) this.#scanLanes++
      void this.#track(this.#prefetch(batch.keys)).then(() => {
        this.#busyLanes--
        if (isScan) this.#scanLanes--
        for (const fetched of batch.done) fetched()
        this.#advance()
      })
    }
  }

  async #prefetch(keys: TableKey[]): Promise<void> {
    if (!this.#isClosed) await this.#parts.table().prefetch(keys)
  }

  async #fetchKeys(keys: readonly TableKey[]): Promise<void> {
    const batches: Promise<void>[] = []
    for (let at = 0; at < keys.length; at += scanKeysMax)
      batches.push(new Promise(done => this.#scans.push({ keys: keys.slice(at, at + scanKeysMax), done: [done] })))
    this.#advance()
    await Promise.all(batches)
  }

  async #fetchRanges(
    partitions: readonly number[],
    { after, end, isReverse = false }: Partial<KeyRange>,
    pairsMax: number
  ): Promise<void> {
    const rangeIn = (partition: number) => tableRange(partition, after, end, isReverse)
    const faults = this.#faults()
    const { meta, keys } = await this.#withFile(async file => {
      const meta = await newestMeta(file)
      const count = Math.ceil((1.25 * pairsMax * meta.leaves) / meta.entries) + 1
      const branches = new Map<number, TablePage>()
      const keys: TableKey[] = []
      for (const partition of partitions) {
        // A scan also reads the first key beyond its range.
        const edge = isReverse ? tablePrefix(partition) : endOfPairs(partition)
        keys.push(...(await leafKeys(file, meta, rangeIn(partition).start, edge, count, branches)))
      }
      return { meta, keys }
    })
    await this.#fetchKeys(keys)
    // Large values have pages of their own. Their keys can be listed now without a wait.
    if (meta.overflowPages > meta.leaves / 8 && !this.#isClosed)
      await this.#fetchKeys(partitions.flatMap(each => [...this.#parts.table().getKeys({ limit: pairsMax, ...rangeIn(each) })]))
    const bytes = Math.min(this.#faults() - faults, keys.length) * sweepBytesPerFault
    if (bytes >= sweepPieceBytes && !this.#isSweeping) void this.#track(this.#sweep(meta, bytes))
  }

  /**
   * The pages of a range are scattered over the file, and a disk reads in order many times faster. So if the whole table fits
   * the page cache, cold scans also read it from end to end.
   */
  async #sweep({ lastPage, pageBytes }: Meta, bytes: number): Promise<void> {
    const pieces = Math.ceil((lastPage * pageBytes) / sweepPieceBytes)
    if (pieces * sweepPieceBytes > Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY) / 2) return
    this.#isSweeping = true
    const piece = Buffer.allocUnsafeSlow(sweepPieceBytes)
    await this.#withFile(async file => {
      for (let read = 0; read < Math.min(bytes, lastPage * pageBytes) && !this.#isClosed; read += sweepPieceBytes) {
        // Each data thread starts at a place of its own.
        this.#sweptTo = ((this.#sweptTo ?? Math.floor(Math.random() * pieces)) + 1) % pieces
        await file.read(piece, 0, sweepPieceBytes, this.#sweptTo * sweepPieceBytes)
        if (this.#parts.isDiskSlow?.() === true) await wait(sweepPauseMs)
      }
    }).finally(() => (this.#isSweeping = false))
  }

  async #withFile<T>(use: (file: FileHandle) => Promise<T>): Promise<T> {
    const file = await open(join(tableDirectory(this.#parts.directory), 'data.mdb'), 'r')
    try {
      return await use(file)
    } finally {
      await file.close()
    }
  }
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
