import type { MessagePort } from 'node:worker_threads'
import type { ActorDescription } from '../../runtime/actor.ts'
import type { Undivided } from '../../model/machine-facts.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { addressSpaceLeft, spareAddressSpace } from '../../storage/table/address-space.ts'
import type { DamageListener } from '../../storage/log/sealed-segments.ts'
import { errorOf } from '../../runtime/supervision/crash.ts'
import type { PackingHost } from '../../storage/packing/table-packing.ts'
import type { RecordCipher } from '../../storage/records/record-cipher.ts'
import { tableMapOf } from '../../storage/table/table.ts'
import type { Halt, RecoveryReport, StoreOrder, TableWriterRequest } from '../../storage/table/table-writer-protocol.ts'
import { startTableWriter, type TableWriter } from '../../storage/table/table-writer.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { PartLosses } from '../../storage/table/table-opening.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { usableMemory } from '../machine/usable-memory.ts'
import { ownersBeside } from './cluster-file.ts'
import { TableUpkeep, type UpkeepParts } from './table-upkeep.ts'
import { TableSpace } from './table-space.ts'
import type { Fault } from '../../model/fault.ts'

export interface TableTerms {
  readonly settings: Pick<HostSettings, 'data' | 'storageCompression' | 'storageDivideBytes' | 'storageHighWater'>
  readonly generation: number
  /** undefined: records are not encrypted. */
  readonly cipher: RecordCipher | undefined
  readonly log: Log
  readonly metrics: Metrics
  readonly onDamage: DamageListener
  readonly partLosses: PartLosses
  restateVersion(this: void): Promise<void>
}

/**
 * The host's table and its only writer. It runs on the main thread, because a terminated writer would leave LMDB locked, and only
 * the main thread lives as long as the process. It works in short slices, and native threads do the writing.
 */
export class HostTable {
  readonly #writer: TableWriter
  readonly #log: Log
  /** The data threads, each with what to call when it has obeyed the last order. */
  readonly #ports = new Map<MessagePort, (() => void) | undefined>()
  readonly space: TableSpace
  readonly #upkeepParts: UpkeepParts
  #upkeep: TableUpkeep | undefined
  /** Called after each attempt to move a segment to the table. */
  onAttempt: (() => void) | undefined

  private constructor(terms: TableTerms, writer: TableWriter, log: Log) {
    const { settings, metrics, restateVersion } = terms
    const { data: directory, storageDivideBytes: divideBytes } = settings
    this.#writer = writer
    this.#log = log
    metrics.observe('table_failures_total', 'Failed attempts to write to the table', () => writer.figures().failures)
    this.space = new TableSpace({ directory, writer, log, metrics, restateVersion, tellStores: order => this.#tellStores(order) })
    const postponed = 'Parts of the table whose compaction is postponed because memory is low'
    metrics.observe('part_compactions_postponed', postponed, () => this.#upkeep?.postponedParts ?? 0)
    const peerBytes = (): number[] => ownersBeside(directory).flatMap(({ healing }) => healing?.disk?.dataBytes ?? [])
    const sizes = { divideBytes, highWater: settings.storageHighWater, memoryBytes: writer.memoryBytes, peerBytes }
    this.#upkeepParts = { directory, space: this.space, clock: systemClock, log, ...sizes }
  }

  /**
   * Opens the table, and moves the logs of earlier runs into it.
   * @throws {Error} the table's files are damaged, or do not belong to the log
   */
  static async open(terms: TableTerms): Promise<HostTable> {
    const { settings, generation, cipher: format, metrics, onDamage, partLosses, restateVersion } = terms
    const { data: directory, storageCompression: compression } = settings
    const log = logOf(terms.log, 'storage')
    spareAddressSpace()
    const map = tableMapOf(directory)
    if (map.inPieces)
      log.warn(
        { left: addressSpaceLeft() },
        'address space is limited, so the table is mapped in pieces and reads are slow: raise the limit (ulimit -v)'
      )
    const packing = { restateVersion, ...packingReports(log, metrics) }
    const { writer, report } = await startTableWriter({
      directory,
      generation,
      compression,
      format,
      memoryBytes: usableMemory().bytes,
      onDamage,
      packing,
      partLosses
    })
    if (report.segments > 0) log.info({ ...report }, 'the commit log of the previous run was replayed into the table')
    reportCompression(writer, metrics)
    reportBudget(writer, metrics)
    return new HostTable(terms, writer, log)
  }

  /** For the data threads: see `DiskBudget`. */
  get diskBudget(): SharedArrayBuffer {
    return this.#writer.diskBudget.memory
  }

  /** From now on, the table divides and compacts itself. Call it once the threads run. */
  beginUpkeep(): void {
    this.#upkeep = new TableUpkeep(this.#upkeepParts)
  }

  /** See `TableUpkeep.undivided`. */
  get undivided(): Undivided | undefined {
    return this.#upkeep?.undivided
  }

  /** @param port its other end belongs to a data thread */
  connect(port: MessagePort): void {
    this.#ports.set(port, undefined)
    port.on('close', () => {
      this.#ports.get(port)?.()
      this.#ports.delete(port)
    })
    port.on('message', (request: TableWriterRequest | StoreOrder) => {
      if (typeof request === 'string') this.#ports.get(port)?.()
      else
        this.#writer.handle(request, reply => {
          port.postMessage(reply)
          if (reply.kind === 'stalled' || reply.kind === 'applied') this.onAttempt?.()
        })
    })
  }

  /** See `TableWriter.failure`. */
  get failure(): Fault | undefined {
    return this.#writer.failure
  }

  /** See `TableWriter.progress`. */
  get progress(): number | undefined {
    return this.#writer.progress
  }

  /** See `TableWriter.check`. */
  check(): void {
    this.#writer.check()
  }

  /** See `Halt`. No data thread starts meanwhile, since `HostThreads` checks the files first. */
  halt(fault: Fault | undefined): void {
    for (const port of this.#ports.keys()) port.postMessage({ kind: 'halt', fault } satisfies Halt)
  }

  #tellStores(order: StoreOrder): Promise<unknown> {
    const tell = (port: MessagePort): Promise<void> =>
      new Promise(resolve => {
        this.#ports.set(port, resolve)
        port.postMessage(order)
      })
    return Promise.all([...this.#ports.keys()].map(tell))
  }

  /** Moves the log of a data thread that has ended into the table. Call it before its replacement opens its store. */
  recover(thread: number): Promise<RecoveryReport> {
    return new Promise(resolve => {
      this.#writer.handle({ kind: 'recover', id: 0, thread }, reply => {
        if (reply.kind === 'recovered') resolve(reply.report)
        else if (reply.kind === 'stalled')
          this.#log.error({ thread, code: reply.fault.code }, `recovery is delayed: ${reply.fault.detail}`)
      })
    })
  }

  /** See `TableWriter.renewDictionaries`. */
  renewDictionaries(): boolean {
    return this.#writer.renewDictionaries()
  }

  async close(): Promise<void> {
    this.#upkeep?.close()
    for (const port of this.#ports.keys()) port.close()
    await this.#writer.close()
  }

  describe(host: string): ActorDescription {
    const figures = this.#writer.figures()
    return {
      name: 'table-writer',
      kind: 'table-writer',
      thread: `${host}.main`,
      state: 'running',
      incarnation: 0,
      restarts: 0,
      mailbox: { length: figures.queued, limit: 0, handled: figures.segments, refused: 0 },
      last_crash: null,
      summary: { ...figures },
      children: []
    }
  }
}

function packingReports(log: Log, metrics: Metrics): Pick<PackingHost, 'repaired' | 'postponed'> {
  const repairs = metrics.counter('dictionary_repairs_total', 'Damaged copies of dictionaries that were written again')
  const failures = metrics.counter('dictionary_failures_total', 'Failed attempts to add or rewrite a dictionary')
  let hasWarned = false
  return {
    repaired(bucket) {
      repairs.add()
      log.warn({ bucket }, 'a copy of a dictionary was damaged and has been repaired: check the disk')
    },
    postponed(error) {
      failures.add()
      if (!hasWarned) log.warn({ error: errorOf(error).message }, 'a dictionary could not be written: retrying later')
      hasWarned = true
    }
  }
}

function reportBudget(writer: TableWriter, metrics: Metrics): void {
  const figure = (name: string, help: string, read: (figures: TableWriter['diskBudget']['figures']) => number): void =>
    metrics.observe(name, help, () => read(writer.diskBudget.figures))
  figure('disk_budget_rate', 'Requests per second that background work may send to the disk', ({ rate }) => Math.round(rate))
  figure('disk_budget_spent_total', 'Requests that background work has sent to the disk', ({ spent }) => Math.round(spent))
  figure(
    'disk_budget_held_seconds_total',
    'Time that background work has waited for the disk’s budget',
    ({ heldMs }) => heldMs / 1_000
  )
  metrics.observe('table_sweeps_total', 'Parts of the table that were read in order for a scan', () => writer.sweeps)
}

function reportCompression(writer: TableWriter, metrics: Metrics): void {
  const records = 'Records of 512 bytes or more that no dictionary compressed well enough, by whether they were deflated'
  const outcomes = ['smaller', 'left', 'skipped'] as const
  for (const outcome of outcomes)
    metrics.observe('table_records_compressed_total', records, () => writer.compressionFigures()[outcome], { outcome })
  const bytes = 'Bytes of the records that were deflated on their way to the table, before and after'
  metrics.observe('table_compressed_bytes_total', bytes, () => writer.compressionFigures().plainBytes, { form: 'plain' })
  metrics.observe('table_compressed_bytes_total', bytes, () => writer.compressionFigures().storedBytes, { form: 'stored' })
  const seconds = 'Time spent deflating records on their way to the table'
  metrics.observe('table_compression_seconds_total', seconds, () => writer.compressionFigures().spentMs / 1000)
}
