import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { rename, rm, unlink } from 'node:fs/promises'
import { totalmem } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { assert } from '../../model/assertion.ts'
import { backoffMs } from '../../model/backoff.ts'
import type { Key } from '../../model/key.ts'
import { sweptMemoryShare } from '../../model/table-parts.ts'
import type { Compression } from '../../model/versions/value-coding.ts'
import { AttemptCommits } from './attempt-commits.ts'
import { Compaction, type CompactionOptions } from './compaction.ts'
import { diskSpaceLater } from '../directory/disk-space.ts'
import { Reserve } from '../directory/reserve.ts'
import { flushFile, flushFolder } from '../directory/durable-file.ts'
import { hasTableFlag, removeTableFlag, setTableFlag } from '../directory/table-flags.ts'
import { repack } from '../packing/repacking.ts'
import { type NewRecord, type PackingHost, TablePacking } from '../packing/table-packing.ts'
import { TableRecords } from '../packing/table-records.ts'
import { DiskBudget } from './disk-budget.ts'
import { PartSweeper } from './part-sweeper.ts'
import { RecordWrites } from './record-writes.ts'
import { isStepFile, LogPosition, segmentsIn } from '../log/log-position.ts'
import {
  damagedExtension,
  logExtension,
  segmentFile,
  type SegmentName,
  segmentNameOf,
  spareExtension
} from '../log/log-segment.ts'
import { plainFormat, type RecordFormat } from '../records/record.ts'
import type { SegmentContent } from '../log/segment-reader.ts'
import { type DamageListener, SealedSegments } from '../log/sealed-segments.ts'
import { storageFault } from '../storage-fault.ts'
import { TableCompression, type TableCompressionFigures } from './table-compression.ts'
import { openWrittenTable, type PartLosses } from './table-opening.ts'
import { ensureSummarySeed, isSeedFile, SummaryWriter, type TableChange } from './table-summaries.ts'
import type { RecoveryReport, TableWriterReply, TableWriterRequest } from './table-writer-protocol.ts'
import { logDirectory, rootFile, type Table } from './table.ts'
import type { WrittenFile, WrittenTable } from './written-table.ts'
import { logFolderCheck } from '../log/log-folder.ts'
import { WaitingSegments } from '../log/waiting-segments.ts'
import { segmentVerdict } from '../log/segment-verdict.ts'
import type { Fault } from '../../model/fault.ts'

export interface TableWriterOptions {
  /** The host's data directory. */
  readonly directory: string
  /** The generation that all stores of this run have. The next start refuses segments of any other. */
  readonly generation?: number
  /** Delay before the first retry of a failed attempt. */
  readonly retryMs?: number
  /** `deflate`: compress records on the way to the table, within a time budget. Default 'none': store them unchanged. */
  readonly compression?: Compression
  /** How records are written; compressed ones are written again. Default: not encrypted. */
  readonly format?: RecordFormat | undefined
  /** Monotonic clock in ms, for the time budget of compression. */
  readonly now?: () => number
  /** What the process may use; default: the machine's memory. */
  readonly memoryBytes?: number
  readonly onDamage?: DamageListener
  /** Default: no record is packed. */
  readonly packing?: PackingHost
  /** Default: a table that lacks a part is refused. */
  readonly partLosses?: PartLosses
}

export interface TableWriterFigures {
  readonly segments: number
  readonly pairs: number
  readonly failures: number
  /** Number of waiting requests. */
  readonly queued: number
}

const uncompressed: TableCompressionFigures = Object.freeze({
  smaller: 0,
  left: 0,
  skipped: 0,
  plainBytes: 0,
  storedBytes: 0,
  spentMs: 0
})

const retryMsDefault = 1_000
/** Pauses between attempts grow to this multiple of the first, since each attempt reads its whole segment. */
const retryGrowthMax = 4
/** A larger segment is moved without pauses. */
const spreadBytesMax = 4 * 1024 * 1024

/** If a write fails with less free space than this, the disk is considered full. */
const fullBelowBytes = 8 * 1024 * 1024

type Reply = (reply: TableWriterReply) => void

/**
 * The only writer of a host's table. It moves sealed log segments to LMDB one after another, each in key order. Its thread must
 * never be terminated while it works, because LMDB would then stay locked for ever.
 */
export class TableWriter {
  readonly #directory: string
  readonly #retryMs: number
  readonly #table: WrittenTable
  readonly diskBudget = new DiskBudget()
  readonly memoryBytes: number
  readonly #sweeper: PartSweeper
  readonly #reserve: Reserve
  readonly #checkFolder: () => void
  /** The writes of the attempt that is running. Between attempts, no commit is in flight. */
  #running: AttemptCommits | undefined
  #compaction: Compaction | undefined
  readonly #generation: number | undefined
  readonly #isTableNew: boolean
  readonly #position: LogPosition
  readonly #sealed = new SealedSegments()
  readonly #waiting: WaitingSegments
  readonly #onDamage: DamageListener | undefined
  readonly #summaries: SummaryWriter
  readonly #compression: TableCompression | undefined
  readonly #packing: TablePacking
  #isRepairQueued = false
  #tail: Promise<unknown> = Promise.resolve()
  #closed = false
  #wakeRetry: (() => void) | undefined
  /** The last sealed segment that was moved to the table. If deleting its file failed, only the deletion is retried. */
  #applied: string | undefined
  #queued = 0
  /** Of the queued requests, the segments that may be spread. */
  #unhurried = 0
  #segments = 0
  #pairs = 0
  #failures = 0
  #attempts = 0
  #failure: Fault | undefined

  /** Use `startTableWriter`. */
  constructor(options: TableWriterOptions, table: WrittenTable, isTableNew: boolean) {
    this.#directory = options.directory
    this.#retryMs = options.retryMs ?? retryMsDefault
    this.memoryBytes = options.memoryBytes ?? totalmem()
    this.#sweeper = new PartSweeper(this.diskBudget, this.memoryBytes * sweptMemoryShare)
    this.#reserve = new Reserve(options.directory)
    mkdirSync(logDirectory(options.directory), { recursive: true })
    this.#generation = options.generation
    this.#onDamage = options.onDamage
    this.#isTableNew = isTableNew
    this.#table = table
    this.#checkFolder = logFolderCheck(options.directory)
    const commit = async (changes: readonly TableChange[]): Promise<void> => {
      await this.#commits.of(table.root).write(changes)
      await this.#commits.durable()
    }
    this.#position = new LogPosition(options.directory, table.root.table, change => commit([change]))
    const rootOf = (): Table | undefined => table.layout && table.root.table
    const records = new TableRecords(options.format ?? plainFormat, rootOf)
    this.#summaries = new SummaryWriter(ensureSummarySeed(options.directory), records.format, rootOf)
    this.#compression = options.compression === 'deflate' ? new TableCompression(options.now, options.format) : undefined
    this.#packing = new TablePacking(options.directory, { table, commit }, records, this.#compression, options.packing)
    this.#waiting = new WaitingSegments(options.directory)
  }

  /** Handles a request of a thread. `reply` may be called several times, in later turns. */
  handle(request: TableWriterRequest, reply: Reply): void {
    if (request.kind === 'copy') return this.#sealed.takeCopy(request.segment)
    if (request.kind === 'put-back') return this.#waiting.keepCopy(request)
    if (request.kind === 'sweep')
      return void this.#sweep(request.part).then(isCached => reply({ kind: 'swept', id: request.id, isCached }))
    if (request.kind === 'seal') this.#waiting.add(request)
    if (request.kind === 'recover') this.#sealed.threadEnded(request.thread)
    // A store that closes or has fallen behind does not ask for its file back.
    const isUnhurried = request.kind === 'seal' && request.recycle && request.bytes <= spreadBytesMax
    if (isUnhurried) this.#unhurried++
    void this.#inOrder(() =>
      this.#retryUntilDone(request.id, reply, async () => {
        const answer = await this.#attempt(() => this.#serve(request, reply))
        this.#failure = undefined
        if (answer !== undefined) reply(answer)
      }).finally(() => {
        if (isUnhurried) this.#unhurried--
      })
    )
  }

  /** Moves all segments of earlier runs to the table. Call it before the first store is opened. */
  recover(): Promise<RecoveryReport> {
    return this.#inOrder(async () => {
      if (!this.#isTableNew) await this.#position.check()
      const report = await this.#attempt(() => this.#recover(undefined))
      if (hasTableFlag(this.#directory, 'accept-loss')) await removeTableFlag(this.#directory, 'accept-loss')
      await this.#attempt(() => this.#packing.repair())
      return report
    })
  }

  figures(): TableWriterFigures {
    return { segments: this.#segments, pairs: this.#pairs, failures: this.#failures, queued: this.#queued }
  }

  /** Rises for as long as the writer gets work done; undefined while it has none. */
  get progress(): number | undefined {
    return this.#queued === 0 ? undefined : this.#attempts + this.#pairs
  }

  /** Why the work that is being retried has failed, if there is any. */
  get failure(): Fault | undefined {
    return this.#failure
  }

  /** @throws {Error} if the paths of the directory or the table no longer lead to the files that are open */
  check(): void {
    this.#checkFolder()
    if (this.#compaction?.isReplacing !== true) this.#table.check()
  }

  /** Starts a compaction, unless one is running. @returns the one that runs */
  compact(options: CompactionOptions): Compaction {
    if (this.#closed) throw new Error('the host is stopping')
    if (this.#compaction !== undefined) return this.#compaction
    const compaction = new Compaction(
      {
        directory: this.#directory,
        table: this.#table,
        budget: this.diskBudget,
        memoryBytes: this.memoryBytes,
        sweep: part => this.#sweep(part),
        restate: () => this.#step(() => this.#position.restate()),
        inOrder: work => this.#inOrder(work),
        retry: (work, stalled) => this.#retryUntilDone(0, reply => reply.kind === 'stalled' && stalled(reply.fault), work),
        check: () => this.check(),
        replace: (files, layout) => {
          assert(this.#running === undefined, 'the table is replaced only between attempts')
          this.#table.replace(files, layout)
        }
      },
      options
    )
    const forget = (): undefined => (this.#compaction = undefined)
    compaction.done.then(forget, forget)
    return (this.#compaction = compaction)
  }

  /** Size of the sealed segments that are not in the table yet. */
  get waitingBytes(): number {
    return this.#waiting.bytes
  }

  /** See `FileSizes`. */
  get usedBytes(): number {
    return this.#sum(file => file.sizes.usedBytes)
  }

  get reusableBytes(): number {
    return this.#sum(file => file.sizes.reusableBytes)
  }

  /** See `WrittenTable.evenlyReusableBytes`. */
  evenlyReusableBytes(freeBytes: number): number {
    return this.#closed ? 0 : this.#table.evenlyReusableBytes(freeBytes)
  }

  /** Bytes by which compression has shrunk the records that the table holds. */
  get savedBytes(): number {
    return this.#sum(file => file.savedBytes)
  }

  /** Empty if the table is one file. */
  get parts(): readonly Pick<WrittenFile, 'sizes'>[] {
    return this.#closed ? [] : this.#table.parts
  }

  /** Number of parts that were read in order for a scan. */
  get sweeps(): number {
    return this.#sweeper.sweeps
  }

  #sum(figure: (file: WrittenFile) => number): number {
    return this.#closed ? 0 : this.#table.sum(figure)
  }

  #sweep(part: number): Promise<boolean> {
    return this.#sweeper.sweep(this.#table.parts[part]?.paths.data ?? '')
  }

  get canPack(): boolean {
    return this.#packing.isPossible
  }

  /** See `repack`. Run one at a time. */
  async repack(isOn: boolean, progress: (share: number) => void, tellStores?: CompactionOptions['tellStores']): Promise<void> {
    const write = (partition: number, records: ReadonlyMap<Key, NewRecord>): Promise<void> =>
      this.#writes().rewrite(partition, records)
    const renewReaders = async (): Promise<unknown> => await tellStores?.('renew')
    const source = { packing: this.#packing, table: this.#table, write, renewReaders }
    await repack({ ...source, step: work => this.#step(work) }, isOn, progress)
    await this.#step(() => this.#position.restate())
  }

  /** Has the dictionaries encrypted under the current key, in the background. @returns whether they all are */
  renewDictionaries(): boolean {
    if (this.#closed || this.#isRepairQueued) return false
    if (this.#packing.dictionaries.areCurrent) return true
    this.#isRepairQueued = true
    const end = (): boolean => (this.#isRepairQueued = false)
    this.#step(() => this.#packing.repair()).then(end, end)
    return false
  }

  compressionFigures(): TableCompressionFigures {
    return this.#compression?.figures() ?? uncompressed
  }

  /** Finishes the current segment, leaves the others to the next start, and closes the table. */
  async close(): Promise<void> {
    this.#closed = true
    this.#sealed.close()
    this.#wakeRetry?.()
    this.#compaction?.abandon('the host is stopping')
    await this.#sweeper.close()
    await this.#compaction?.done.catch(() => {})
    await this.#tail
    assert(this.#running === undefined, 'the table is closed only between attempts')
    await this.#putBack(undefined)
    this.#waiting.close()
    await this.#position.repairStepFiles().catch(() => {})
    await this.#table.close()
  }

  async #putBack(thread: number | undefined): Promise<void> {
    const failures = await this.#waiting.putBack(thread)
    if (failures.length > 0) this.#onDamage?.unsaved?.(failures)
  }

  #inOrder<T>(work: () => Promise<T>): Promise<T> {
    this.#queued++
    const done = this.#tail.then(work)
    this.#tail = done.then(
      () => this.#queued--,
      () => this.#queued--
    )
    return done
  }

  /** @returns undefined if a segment is left to recovery */
  async #serve(
    request: Exclude<TableWriterRequest, { kind: 'copy' | 'put-back' | 'sweep' }>,
    reply: Reply
  ): Promise<TableWriterReply | undefined> {
    const { id } = request
    if (request.kind === 'seal') return await this.#seal(request, reply)
    if (request.kind === 'recount') return await this.#recount(id, request.partition)
    return { kind: 'recovered', id, report: await this.#recover(request.thread) }
  }

  /** Runs work that writes to the table. Even if it fails, its commits end before the next attempt reads the summaries. */
  async #attempt<T>(work: () => Promise<T>): Promise<T> {
    assert(this.#running === undefined, 'the table writer makes one attempt at a time')
    const commits = (this.#running = new AttemptCommits(this.#table.parts.length, this.#reserve))
    try {
      return await work()
    } finally {
      await commits.ended()
      this.#running = undefined
      this.#attempts++
    }
  }

  /** One attempt between two segments. It is not retried, because segments would wait behind it. */
  #step<T>(work: () => Promise<T>): Promise<T> {
    return this.#inOrder(async () => {
      if (this.#closed) throw new Error('the host is stopping')
      try {
        this.check()
        return await this.#attempt(work)
      } catch (error) {
        this.#failures++
        this.#summaries.forget()
        throw await this.#explained(error)
      }
    })
  }

  get #commits(): AttemptCommits {
    assert(this.#running !== undefined, 'the table is written only within an attempt')
    return this.#running
  }

  /** Retries the work until it succeeds or the writer is closed, and reports each failure. */
  async #retryUntilDone(id: number, reply: Reply, work: () => Promise<void>): Promise<void> {
    for (let pauses = 0; !this.#closed; pauses++) {
      try {
        this.check()
        await work()
        this.#failure = undefined
        return
      } catch (error) {
        this.#failures++
        this.#compaction?.abandon('a write to the table failed: see the log of the host')
        this.#summaries.forget()
        for (const { spacers } of this.#table.files) spacers.forget()
        this.#failure = storageFault(await this.#explained(error), 'moving the commit log to the table', false)
        reply({ kind: 'stalled', id, fault: this.#failure })
        await this.#pause(backoffMs(pauses, this.#retryMs, retryGrowthMax * this.#retryMs))
      }
    }
  }

  /** LMDB reports a full disk as 'Input/output error', so the free space is checked. */
  async #explained(error: unknown): Promise<unknown> {
    // If this threw, the retries would end, and later segments would be applied before this one.
    const freeBytes = await diskSpaceLater(this.#directory).then(
      ({ availableBytes }) => availableBytes,
      () => Number.POSITIVE_INFINITY
    )
    if (freeBytes > fullBelowBytes) return error
    const text = error instanceof Error ? error.message : String(error)
    return Object.assign(new Error(`${freeBytes} bytes are free; ${text}`, { cause: error }), { code: 'ENOSPC' })
  }

  async #seal(request: TableWriterRequest & { readonly kind: 'seal' }, reply: Reply): Promise<TableWriterReply | undefined> {
    const name = segmentNameOf(basename(request.path))
    if (name === undefined) throw new TypeError(`${request.path} is not the name of a log segment`)
    let isReused = request.recycle
    if (this.#applied !== request.path) {
      const sealed = await this.#sealed.read(request.path, name, request.bytes, () => reply({ kind: 'damaged', id: request.id }))
      if (sealed === undefined) return undefined
      const { content, faults, verdict } = sealed
      await this.#position.advance(name, content, () => this.#apply(content, true))
      this.#applied = request.path
      if (verdict.report !== undefined) this.#onDamage?.[verdict.report](faults)
      isReused &&= verdict.file === 'reuse'
    }
    const spare = isReused ? request.path.slice(0, -logExtension.length) + spareExtension : undefined
    await this.#remove(request.path, spare)
    return { kind: 'applied', id: request.id, spare }
  }

  /** @param thread undefined: all threads */
  async #recover(thread: number | undefined): Promise<RecoveryReport> {
    // If the position could not be saved, the next thread numbers its segments from 1 again.
    this.#applied = undefined
    const total = { segments: 0, batches: 0, entries: 0, tornTails: 0, damage: [] as string[] }
    for (const file of readdirSync(logDirectory(this.#directory))) {
      const name = segmentNameOf(file)
      if (name === undefined || isSeedFile(file) || isStepFile(file) || (thread !== undefined && name.thread !== thread)) continue
      if (file.endsWith(spareExtension)) await rm(join(logDirectory(this.#directory), file), { force: true })
    }
    await this.#putBack(thread)
    await this.#position.repairStepFiles()
    // A file of an earlier run may have come back since the start.
    const isOwn = (name: SegmentName): boolean => name.thread === thread && name.generation >= (this.#generation ?? 0)
    const inOrder = segmentsIn(this.#directory).filter(name => thread === undefined || isOwn(name))
    for (const [at, name] of inOrder.entries()) {
      const path = join(logDirectory(this.#directory), segmentFile(name))
      if (this.#position.holds(name)) {
        await this.#remove(path, undefined)
        continue
      }
      // Its writer may have died before the flush. After a power loss, the table must not hold more of it than the file does.
      await flushFile(path)
      const content = await this.#position.readLeftover(name, inOrder[at + 1])
      const { damage, flaws } = content
      const verdict = segmentVerdict(content, 'recovering')
      if (verdict.report !== undefined) this.#onDamage?.[verdict.report](damage.length > 0 ? damage : flaws)
      // A thread waits for this before it can serve requests, so records are stored without compression.
      await this.#position.advance(name, content, () => this.#apply(content, false))
      await this.#remove(path, verdict.file === 'keep' ? path + damagedExtension : undefined)
      total.segments++
      total.batches += content.batches
      total.entries += content.entries
      if (content.tornTail) total.tornTails++
      total.damage.push(...damage)
    }
    await this.#position.restart(this.#generation, thread)
    if (thread !== undefined) this.#sealed.threadRecovered(thread)
    this.#onDamage?.recovered()
    return total
  }

  async #apply(content: SegmentContent, compresses: boolean): Promise<void> {
    await this.#writes().segment(content, compresses)
    this.#segments++
  }

  #writes(): RecordWrites {
    return new RecordWrites({
      table: this.#table,
      commits: this.#commits,
      summaries: this.#summaries,
      packing: this.#packing,
      budget: this.diskBudget,
      counted: () => void this.#pairs++,
      isAwaited: () => this.#queued > 1,
      unhurried: () => (this.#unhurried < this.#queued || this.#closed ? 0 : this.#queued)
    })
  }

  /** A failure is not retried here, because segments would wait behind it. */
  async #recount(id: number, partition: number): Promise<TableWriterReply> {
    try {
      const file = this.#table.fileOf(partition)
      const [outcome, changes] = this.#summaries.recount(file.table, partition)
      await this.#commits.of(file).write(changes)
      await this.#commits.of(file).committed()
      // The scrub has each partition counted, and so checks the dictionaries too.
      if (outcome !== 'more') await this.#packing.repair()
      return { kind: 'recounted', id, outcome, after: this.#summaries.positionOf(partition) }
    } catch {
      this.#failures++
      return { kind: 'recounted', id, outcome: 'failed', after: undefined }
    }
  }

  /** Makes the removal durable before the next segment starts, so that an older segment never outlives a newer one. */
  async #remove(path: string, keptAs: string | undefined): Promise<void> {
    assert(this.#commits.isIdle, 'a segment is removed only after its commits')
    this.#waiting.delete(path)
    this.check()
    await (keptAs === undefined ? unlink(path) : rename(path, keptAs)).catch((error: NodeJS.ErrnoException) => {
      // An earlier attempt already removed the file, but did not flush the directory.
      if (error.code !== 'ENOENT') throw error
    })
    this.#reserve.reclaim()
    await flushFolder(dirname(path))
  }

  #pause(ms: number): Promise<void> {
    if (this.#closed) return Promise.resolve()
    return new Promise(resolve => {
      const timer = setTimeout(resolve, ms)
      this.#wakeRetry = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}

export interface StartedTableWriter {
  readonly writer: TableWriter
  readonly report: RecoveryReport
}

/** Opens the table and recovers remaining segments. Run it on the main thread before any data thread opens its store. */
export async function startTableWriter(options: TableWriterOptions): Promise<StartedTableWriter> {
  const { directory } = options
  const isTableNew = !existsSync(rootFile(directory).data)
  const table = await openWrittenTable(directory, options.partLosses)
  if (isTableNew && options.packing !== undefined) for (const flag of ['packs', 'divides'] as const) setTableFlag(directory, flag)
  const writer = new TableWriter(options, table, isTableNew)
  try {
    return { writer, report: await writer.recover() }
  } catch (error) {
    await writer.close()
    throw error
  }
}
