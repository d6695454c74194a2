import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { CompactionState, Packing } from '../../actors/membership/host-protocol.ts'
import { bytesText } from '../../api/wording.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { DataBytes } from '../../model/machine-facts.ts'
import { errorOf } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { type Compaction, roomForCopy } from '../../storage/table/compaction.ts'
import { bytesIn } from '../../storage/table/table-map.ts'
import type { TableWriter } from '../../storage/table/table-writer.ts'
import type { StoreOrder } from '../../storage/table/table-writer-protocol.ts'
import { logDirectory, tableDirectory, tableFiles, tableMapOf } from '../../storage/table/table.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'

export interface TableSpaceParts {
  readonly directory: string
  readonly writer: TableWriter
  readonly log: Log
  readonly metrics: Metrics
  tellStores(this: void, order: StoreOrder): Promise<unknown>
}

/** The disk space that a host's files take, and the compactions that give some of it back. */
export class TableSpace {
  readonly #parts: TableSpaceParts
  readonly #ended: Readonly<Record<'done' | 'failed', Counter>>
  #dataBytes = 0
  #tableFileBytes = 0
  #running: Compaction | undefined
  #last: CompactionState | undefined

  constructor(parts: TableSpaceParts) {
    this.#parts = parts
    const { metrics } = parts
    metrics.observe('data_bytes', 'Bytes of the host’s own files', () => this.bytes().data_bytes)
    metrics.observe('data_free_bytes', 'Bytes that are free inside those files', () => parts.writer.reusableBytes)
    metrics.observe('data_saved_bytes', 'Bytes by which compression has shrunk the stored records', () => parts.writer.savedBytes)
    const ended = (outcome: string): Counter => metrics.counter('compactions_total', 'Compactions that have ended', { outcome })
    this.#ended = { done: ended('done'), failed: ended('failed') }
  }

  /** Reads only the sizes of a few files, and the table's counts. If the folders cannot be read, the last sizes count. */
  bytes(): DataBytes {
    const { directory, writer } = this.#parts
    const folders = [directory, tableDirectory(directory), logDirectory(directory), join(directory, 'audit')]
    failureOf(() => (this.#dataBytes = bytesIn(folders)))
    return { data_bytes: this.#dataBytes, data_free_bytes: writer.reusableBytes, data_saved_bytes: writer.savedBytes }
  }

  /** What the records take. If the file cannot be read, its last size counts. */
  get tableBytes(): number {
    const { directory, writer } = this.#parts
    failureOf(() => (this.#tableFileBytes = statSync(tableFiles(directory).data).size))
    return Math.max(0, this.#tableFileBytes - writer.reusableBytes)
  }

  /**
   * Bytes that count as free for the high-water mark; negative if fewer are than the disk reports. A compaction gives up its copy
   * before the disk is full. The table needs room for the log that waits, and the files of that log may be kept for reuse.
   */
  get reclaimableBytes(): number {
    const { reusableBytes, waitingBytes } = this.#parts.writer
    return reusableBytes + (this.#running?.spareBytes ?? 0) - waitingBytes
  }

  /** Starts a compaction, or joins the one that is running. */
  compact(packing?: Packing): CompactionState | Fault {
    if (this.#last?.state === 'running') {
      if (packing === undefined || packing === this.#last.packing) return this.state()
      return fault('bad_request', `a compaction without packing=${packing} is running: wait for its end`, { outcome: 'refused' })
    }
    const moved = failureOf(() => this.#parts.writer.check())
    if (moved !== undefined) return fault('storage_failed', `${moved.message}: move it back first`, { outcome: 'refused' })
    const refusal = packing === undefined ? this.#refusal() : this.#packingRefusal(packing)
    if (refusal !== undefined) return refusal
    const { log } = this.#parts
    const before = this.bytes()
    const begun: CompactionState = {
      state: 'running',
      began_ms: systemClock.wallMs(),
      done_share: 0,
      bytes_before: before.data_bytes,
      bytes_after: null,
      error: '',
      ...(packing && { packing })
    }
    this.#last = begun
    log.info({ packing, ...before }, 'a compaction begins')
    this.#run(begun).then(
      () => this.#end({ ...begun, state: 'done', done_share: 1, bytes_after: this.bytes().data_bytes }),
      (error: unknown) => this.#end({ ...begun, state: 'failed', error: errorOf(error).message })
    )
    return begun
  }

  async #run(begun: CompactionState): Promise<void> {
    const { directory, writer, log, tellStores } = this.#parts
    if (begun.packing !== undefined) {
      await tellStores('empty-log')
      await writer.repack(begun.packing === 'on', share => {
        const { freeBytes, keptBytes } = roomForCopy(directory)
        if (freeBytes + writer.reusableBytes < keptBytes)
          throw new Error(`only ${bytesText(freeBytes)} of the disk were left: free some space, and try again`)
        this.#last = { ...begun, done_share: share / 2 }
      })
      // Repacking needs no copy, so that the way back to an earlier release is open on every system.
      const refusal = this.#refusal()
      if (refusal !== undefined)
        return log.warn({}, `packing is ${begun.packing}, but the file keeps its size: ${refusal.detail}`)
    }
    const stalled = ({ code, detail }: Fault): void => log.error({ code }, `the end of the compaction is delayed: ${detail}`)
    this.#running = writer.compact({ tellStores, stalled })
    await this.#running.done
  }

  /** The compaction that is running, or the last one. */
  state(): CompactionState | Fault {
    if (this.#last === undefined) return fault('not_found', 'there was no compaction since this host started')
    if (this.#running === undefined) return this.#last
    const { done_share: repacked } = this.#last
    return { ...this.#last, done_share: repacked + (1 - repacked) * this.#running.doneShare }
  }

  #end(last: CompactionState & { readonly state: 'done' | 'failed' }): void {
    this.#running = undefined
    this.#last = last
    this.#ended[last.state].add()
    const { log } = this.#parts
    if (last.state === 'done') log.info({ before: last.bytes_before, after: last.bytes_after }, 'the compaction is done')
    else log.warn({ error: last.error }, 'the compaction failed, and its copy was deleted')
  }

  #packingRefusal(packing: Packing): Fault | undefined {
    if (packing === 'off' || this.#parts.writer.canPack) return undefined
    const detail = 'storage.compression is none, so the host packs nothing: set it to deflate first'
    return fault('bad_request', detail, { outcome: 'refused' })
  }

  #refusal(): Fault | undefined {
    if (process.platform === 'win32') {
      const detail = 'Windows cannot replace the table while it is open: restore a backup into a new directory instead'
      return fault('bad_request', detail, { outcome: 'refused' })
    }
    const { directory, writer } = this.#parts
    const { freeBytes, keptBytes } = roomForCopy(directory)
    const copyBytes = Math.max(0, statSync(tableFiles(directory).data).size - writer.reusableBytes)
    const size = copyBytes + keptBytes
    if (size > freeBytes) {
      const needs = `a compaction needs ${bytesText(copyBytes)} for a copy of the table and ${bytesText(keptBytes)} for writes meanwhile`
      const remedy = `free ${bytesText(size - freeBytes)}, enlarge the disk, or delete keys first`
      const detail = `${needs}, but the disk has only ${bytesText(freeBytes)} free: ${remedy}`
      return fault('storage_full', detail, { size, limit: freeBytes, outcome: 'refused' })
    }
    if (!tableMapOf(directory).inPieces) return undefined
    const detail =
      'too little address space is left to map a copy of the table: raise the limit (ulimit -v), and restart the host'
    return fault('storage_full', detail, { outcome: 'refused' })
  }
}
