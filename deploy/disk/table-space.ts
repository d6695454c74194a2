import { join } from 'node:path'
import type { CompactionState, CompactionTerms, Packing } from '../../actors/membership/host-protocol.ts'
import { bytesText } from '../../api/wording.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { DataBytes } from '../../model/machine-facts.ts'
import { partsFor, partsMemoryBytes } from '../../model/table-parts.ts'
import { hasDescriptors } from '../../runtime/descriptors.ts'
import { errorOf } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { type Compaction, type CompactionOptions, roomForCopy } from '../../storage/table/compaction.ts'
import { partDescriptors } from '../../storage/table/table-layout.ts'
import { bytesIn } from '../../storage/table/table-map.ts'
import type { TableWriter } from '../../storage/table/table-writer.ts'
import type { StoreOrder } from '../../storage/table/table-writer-protocol.ts'
import { logDirectory, newPartsDirectory, partMapOf, tableDirectory, tableMapOf } from '../../storage/table/table.ts'
import type { FileSizes } from '../../storage/table/written-table.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'
import { clusterFileIn } from './cluster-file.ts'

const refused = { outcome: 'refused' } as const
/** A division leaves this many to connections. */
const keptDescriptors = 512
/** What an empty part takes, with its lock file. */
const emptyPartBytes = 64 * 1024

export interface TableSpaceParts {
  readonly directory: string
  readonly writer: TableWriter
  readonly log: Log
  readonly metrics: Metrics
  tellStores(this: void, order: StoreOrder): Promise<unknown>
  /** Resolves once the directory's version is the one that the table needs. */
  restateVersion(this: void): Promise<void>
}

/** The disk space that a host's files take, and the compactions that give some of it back. */
export class TableSpace {
  readonly #parts: TableSpaceParts
  readonly #ended: Readonly<Record<'done' | 'failed', Counter>>
  readonly #partsEnded: Readonly<Record<'done' | 'failed', Counter>>
  #dataBytes = 0
  /** The copy of one file, and the share of the whole work that it is. */
  #running: { readonly compaction: Compaction; readonly share: number } | undefined
  /** Resolves when the work that has begun so far has ended. */
  #idle: Promise<unknown> = Promise.resolve()
  #last: CompactionState | undefined
  #hasPartFailed = false

  constructor(parts: TableSpaceParts) {
    this.#parts = parts
    const { metrics, writer } = parts
    metrics.observe('data_bytes', 'Bytes of the host’s own files', () => this.bytes().data_bytes)
    metrics.observe('data_free_bytes', 'Bytes that are free inside those files', () => writer.reusableBytes)
    metrics.observe('data_saved_bytes', 'Bytes by which compression has shrunk the stored records', () => writer.savedBytes)
    metrics.observe('table_parts', 'Files into which the table is divided; 0 if it is one', () => writer.parts.length)
    metrics.observe('table_parts_memory_bytes', 'Maximum memory that the parts of the table use', () =>
      partsMemoryBytes(writer.parts.length)
    )
    const counters = (name: string, help: string) => ({
      done: metrics.counter(name, help, { outcome: 'done' }),
      failed: metrics.counter(name, help, { outcome: 'failed' })
    })
    this.#ended = counters('compactions_total', 'Compactions that have ended')
    this.#partsEnded = counters('part_compactions_total', 'Automatic compactions of parts of the table')
  }

  /** Reads only the sizes of a few files, and the table's counts. If the folders cannot be read, the last sizes count. */
  bytes(): DataBytes {
    const { directory, writer } = this.#parts
    const folders = [
      directory,
      tableDirectory(directory),
      newPartsDirectory(directory),
      logDirectory(directory),
      join(directory, 'audit')
    ]
    const partBytes = this.partSizes.reduce((sum, { usedBytes, reusableBytes }) => sum + usedBytes + reusableBytes, 0)
    failureOf(() => (this.#dataBytes = bytesIn(folders) + partBytes))
    const isDividing = this.isBusy && this.#last?.divide === true && writer.parts.length === 0
    return {
      data_bytes: this.#dataBytes,
      data_free_bytes: writer.reusableBytes,
      data_saved_bytes: writer.savedBytes,
      ...(writer.parts.length > 0 && { table_parts: writer.parts.length }),
      ...(isDividing && { dividing_share: this.#doneShare })
    }
  }

  /** What the records take. */
  get tableBytes(): number {
    return this.#parts.writer.usedBytes
  }

  /** Empty if the table is one file. */
  get partSizes(): readonly FileSizes[] {
    return this.#parts.writer.parts.map(({ sizes }) => sizes)
  }

  /**
   * Bytes that count as free for the high-water mark; negative if fewer are than the disk reports. A compaction gives up its copy
   * before the disk is full. The table needs room for the log that waits, and the files of that log may be kept for reuse.
   */
  get reclaimableBytes(): number {
    const { directory, writer } = this.#parts
    let freeBytes = 0
    failureOf(() => ({ freeBytes } = roomForCopy(directory)))
    return writer.evenlyReusableBytes(freeBytes) + (this.#running?.compaction.spareBytes ?? 0) - writer.waitingBytes
  }

  /** Whether a compaction of the whole table is running. */
  get isBusy(): boolean {
    return this.#last?.state === 'running'
  }

  /** Starts a compaction of the whole table, or joins the one that is running. */
  compact({ packing, divide }: CompactionTerms = {}): CompactionState | Fault {
    const { log, writer } = this.#parts
    if (this.isBusy) {
      const isSame =
        (packing ?? this.#last!.packing) === this.#last!.packing && (divide ?? this.#last!.divide) === this.#last!.divide
      return isSame ? this.state() : fault('bad_request', 'another kind of compaction is running: wait for it to finish', refused)
    }
    const moved = failureOf(() => writer.check())
    if (moved !== undefined) return fault('storage_failed', `${moved.message}: move it back first`, refused)
    const divides = divide === true && writer.parts.length === 0
    const refusal = this.#packingRefusal(packing) ?? (packing === undefined || divides ? this.#refusal(divides) : undefined)
    if (refusal !== undefined) return refusal
    const before = this.bytes()
    const begun: CompactionState = {
      state: 'running',
      began_ms: systemClock.wallMs(),
      done_share: 0,
      bytes_before: before.data_bytes,
      bytes_after: null,
      error: '',
      ...(packing && { packing }),
      ...(divide && { divide })
    }
    this.#last = begun
    log.info({ packing, ...before }, divides ? 'the table is being divided into parts' : 'a compaction has started')
    this.#idle = this.#idle
      .then(() => this.#run(begun, divides))
      .then(
        () => this.#end({ ...begun, state: 'done', done_share: 1, bytes_after: this.bytes().data_bytes }),
        (error: unknown) => this.#end({ ...begun, state: 'failed', error: errorOf(error).message })
      )
    return begun
  }

  /** The compaction of the whole table that was begun last, once it has ended. */
  async outcome(): Promise<CompactionState> {
    await this.#idle
    return this.#last!
  }

  /** Compacts one part, after the work that has begun. @returns false if it has failed */
  async compactPart(part: number): Promise<boolean> {
    const work = async (): Promise<void> => {
      const refusal = this.#roomRefusal(this.partSizes[part]?.usedBytes ?? 0, 'a part of the table')
      if (refusal !== undefined) throw new Error(refusal.detail)
      await this.#copy({ part }, 0)
    }
    const ended = this.#idle.then(work).then(() => undefined, errorOf)
    this.#idle = ended
    const failure = await ended
    this.#partsEnded[failure === undefined ? 'done' : 'failed'].add()
    if (failure !== undefined && !this.#hasPartFailed)
      this.#parts.log.warn({ part, error: failure.message }, 'a part of the table could not be compacted: retrying later')
    this.#hasPartFailed = failure !== undefined
    return failure === undefined
  }

  async #run(begun: CompactionState, divides: boolean): Promise<void> {
    const { writer, log, restateVersion } = this.#parts
    if (begun.packing !== undefined) {
      await this.#repack(begun)
      // Repacking needs no copy, so that the way back to an earlier release is open on every system.
      const refusal = this.#refusal(divides)
      if (refusal !== undefined && divides) throw new Error(refusal.detail)
      if (refusal !== undefined)
        return log.warn({}, `packing is ${begun.packing}, but the table file cannot be shrunk: ${refusal.detail}`)
    }
    const left = 1 - this.#last!.done_share
    if (divides)
      return await this.#copy(
        { division: { partitions: this.#partitions!, parts: this.#partsFor(this.#partitions!), restateVersion } },
        left
      )
    const { length } = writer.parts
    await this.#copy({}, length === 0 ? left : 0)
    for (let part = 0; part < length; part++) await this.#copy({ part }, left / length)
  }

  async #repack(begun: CompactionState): Promise<void> {
    const { directory, writer, tellStores } = this.#parts
    await tellStores('empty-log')
    const progress = (share: number): void => {
      const { freeBytes, keptBytes } = roomForCopy(directory)
      if (freeBytes + writer.evenlyReusableBytes(freeBytes) < keptBytes)
        throw new Error(`only ${bytesText(freeBytes)} of disk space was left: free some space, and try again`)
      this.#last = { ...begun, done_share: share / 2 }
    }
    await writer.repack(begun.packing === 'on', progress, tellStores)
  }

  /** @param share of the compaction of the whole table */
  async #copy(what: Pick<CompactionOptions, 'part' | 'division'>, share: number): Promise<void> {
    const { writer, log, tellStores } = this.#parts
    const stalled = ({ code, detail }: Fault): void => log.error({ code }, `the compaction cannot finish yet: ${detail}`)
    const compaction = writer.compact({ tellStores, stalled, ...what })
    this.#running = { compaction, share }
    await compaction.done.finally(() => (this.#running = undefined))
    if (share > 0) this.#last = { ...this.#last!, done_share: Math.min(0.99, this.#last!.done_share + share) }
  }

  get #doneShare(): number {
    return this.#last!.done_share + (this.#running === undefined ? 0 : this.#running.share * this.#running.compaction.doneShare)
  }

  /** undefined until the host has saved what it knows of its cluster. */
  get #partitions(): number | undefined {
    return clusterFileIn(this.#parts.directory).load()?.cluster.partitions
  }

  #partsFor(partitions: number): number {
    const { directory, writer } = this.#parts
    return partsFor(partitions, writer.usedBytes + writer.reusableBytes + roomForCopy(directory).freeBytes, writer.memoryBytes)
  }

  /** The compaction that is running, or the last one. */
  state(): CompactionState | Fault {
    if (this.#last === undefined) return fault('not_found', 'no compaction has run since this host started')
    return this.isBusy ? { ...this.#last, done_share: this.#doneShare } : this.#last
  }

  #end(last: CompactionState & { readonly state: 'done' | 'failed' }): void {
    this.#last = last
    this.#ended[last.state].add()
    const { log } = this.#parts
    if (last.state === 'done') log.info({ before: last.bytes_before, after: last.bytes_after }, 'the compaction is done')
    else log.warn({ error: last.error }, 'the compaction failed, and its copy was deleted')
  }

  #packingRefusal(packing: Packing | undefined): Fault | undefined {
    if (packing !== 'on' || this.#parts.writer.canPack) return undefined
    return fault(
      'bad_request',
      'storage.compression is none, so the host does not pack records: set it to deflate first',
      refused
    )
  }

  #refusal(divides: boolean): Fault | undefined {
    if (process.platform === 'win32') {
      const detail = 'Windows cannot replace the table while it is open: restore a backup into a new directory instead'
      return fault('bad_request', detail, refused)
    }
    const { directory, writer } = this.#parts
    if (writer.parts.length > 0)
      return this.#roomRefusal(Math.max(...this.partSizes.map(({ usedBytes }) => usedBytes)), 'a part of the table')
    const partitions = divides ? this.#partitions : 0
    if (partitions === undefined) return fault('unavailable', 'the host has not joined its cluster yet: try again later', refused)
    const parts = this.#partsFor(partitions)
    const short = this.#roomRefusal(writer.usedBytes + parts * emptyPartBytes, 'the table')
    if (short !== undefined) return short
    if (tableMapOf(directory).inPieces || (divides && partMapOf(directory, parts).inPieces)) {
      const detail =
        'too little address space is left to map a copy of the table: raise the limit (ulimit -v), and restart the host'
      return fault('storage_full', detail, refused)
    }
    const descriptors = parts * partDescriptors + keptDescriptors
    if (!divides || hasDescriptors(descriptors)) return undefined
    const detail = `${parts} parts need ${descriptors} free file descriptors: raise the limit (ulimit -n), and restart the host`
    return fault('storage_full', detail, refused)
  }

  #roomRefusal(copyBytes: number, what: string): Fault | undefined {
    const { freeBytes, keptBytes } = roomForCopy(this.#parts.directory, copyBytes)
    const size = copyBytes + keptBytes
    if (size <= freeBytes) return undefined
    const needs = `a compaction needs ${bytesText(copyBytes)} for a copy of ${what} and ${bytesText(keptBytes)} for concurrent writes`
    // Deletes make the copy smaller, but free nothing outside the table's files.
    const wouldEmptyFit = roomForCopy(this.#parts.directory, 0).keptBytes < freeBytes
    const others = wouldEmptyFit ? ', enlarge the disk, or delete keys first' : ' by deleting other files, or enlarge the disk'
    const remedy = `free ${bytesText(size - freeBytes)}${others}`
    const detail = `${needs}, but the disk has only ${bytesText(freeBytes)} free: ${remedy}`
    return fault('storage_full', detail, { size, limit: freeBytes, outcome: 'refused' })
  }
}
