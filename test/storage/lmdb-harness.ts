import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { costlyAssertions } from '../../model/assertion.ts'
import type { Key } from '../../model/key.ts'
import { LmdbStore, type LmdbStoreOptions } from '../../storage/lmdb-store.ts'
import type { RecordStore } from '../../storage/record-store.ts'
import {
  connectTableWriter,
  type RecoveryReport,
  type StoreOrder,
  type TableWriterClient,
  type TableWriterReply,
  type TableWriterRequest
} from '../../storage/table/table-writer-protocol.ts'
import { startTableWriter, type TableWriter, type TableWriterOptions } from '../../storage/table/table-writer.ts'
import type { CompactionOptions } from '../../storage/table/compaction.ts'
import { partitionOfEntry } from '../../storage/table/table-layout.ts'
import { openFile, partFile, rootFile, type Table, tableMapOf, tablePrefix } from '../../storage/table/table.ts'
import type { StoreHarness } from '../contract/store-harness.ts'
import { FaultyFiles } from './faulty-files.ts'

/** A client of a table writer in the same thread. Replies arrive in a later turn, as over a port. */
export function tableWriterOf(writer: TableWriter): TableWriterClient {
  let listener: (reply: TableWriterReply) => void = () => {}
  return connectTableWriter({
    postMessage: message => writer.handle(message as TableWriterRequest, reply => setImmediate(() => listener(reply))),
    on: (_event, added) => (listener = added)
  })
}

/** A host's storage in one thread, in a temporary directory. */
export class LmdbHarness implements StoreHarness {
  readonly directory: string
  readonly #options: Partial<LmdbStoreOptions>
  readonly #tableOptions: Omit<TableWriterOptions, 'directory'>
  files = new FaultyFiles()
  writer: TableWriter | undefined
  report: RecoveryReport | undefined
  /** Gives a compaction's order to the store. */
  tell: (order: StoreOrder) => Promise<void> = () => Promise.resolve()
  /** If set, `open` first divides the table for this many partitions. */
  dividesFor: number | undefined
  #store: LmdbStore | undefined
  #generation = 0

  /** @param directory default: a temporary one. `end` deletes it in any case */
  constructor(
    options: Partial<LmdbStoreOptions> = {},
    directory?: string,
    tableOptions: Omit<TableWriterOptions, 'directory'> = {}
  ) {
    costlyAssertions.areOn = true
    this.#options = options
    this.#tableOptions = tableOptions
    this.directory = directory ?? mkdtempSync(join(tmpdir(), 'carillon-store-'))
  }

  async open(): Promise<LmdbStore> {
    await this.writer?.close()
    const started = await startTableWriter({
      directory: this.directory,
      generation: this.#generation + 1,
      retryMs: 20,
      ...this.#tableOptions
    })
    this.writer = started.writer
    this.report = started.report
    this.#generation++
    this.tell = () => Promise.resolve()
    if (this.dividesFor !== undefined && this.writer.parts.length === 0) await this.divide(this.dividesFor)
    return this.#openStore(this.writer)
  }

  compact(options: Partial<CompactionOptions> = {}): Promise<void> {
    return this.writer!.compact({ tellStores: order => this.tell(order), stalled: console.error, ...options }).done
  }

  divide(partitions: number, options: Partial<CompactionOptions> = {}, parts = partitions): Promise<void> {
    return this.compact({ division: { partitions, parts, restateVersion: () => Promise.resolve() }, ...options })
  }

  /** Opens the file that holds an entry. @param partition undefined: the root */
  openFileOf(partition: number | undefined, use: 'read' | 'write'): Table {
    const parts = this.writer?.parts.length ?? 0
    const file = partition === undefined || parts === 0 ? rootFile(this.directory) : partFile(this.directory, partition % parts)
    return openFile(file, tableMapOf(this.directory), use)
  }

  /** The data thread dies, and the host starts another in its place. */
  async replaceThread(): Promise<LmdbStore> {
    if (this.writer === undefined) throw new Error('open the storage first')
    await this.#endFiles()
    this.report = await tableWriterOf(this.writer).recover(0)
    return this.#openStore(this.writer)
  }

  #openStore(writer: TableWriter): LmdbStore {
    this.#store = LmdbStore.open({
      directory: this.directory,
      thread: 0,
      generation: this.#generation,
      tableWriter: { ...tableWriterOf(writer), onOrder: obey => void (this.tell = async order => obey(order)) },
      files: this.files,
      ...this.#options
    })
    return this.#store
  }

  async #endFiles(): Promise<void> {
    this.files.dead = true
    await this.files.drained()
    this.files = new FaultyFiles()
    this.#store = undefined
  }

  async kill(): Promise<void> {
    await this.#endFiles()
    await this.writer?.close()
    this.writer = undefined
  }

  setFull(full: boolean): void {
    this.files.full = full
  }

  async settled(store: RecordStore): Promise<void> {
    const until = Date.now() + 10_000
    while (store.figures().memoryTablePairs > 0) {
      if (Date.now() > until) throw new Error(`the memory table still holds ${store.figures().memoryTablePairs} pairs`)
      await new Promise(resolve => setTimeout(resolve, 2))
    }
  }

  async corrupt(partition: number, key: Key): Promise<void> {
    const table = this.openFileOf(partitionOfEntry(tablePrefix(partition) + key), 'write')
    const packed = Buffer.from(table.getBinary(tablePrefix(partition) + key)!)
    packed[packed.length - 1]! ^= 1
    await table.put(tablePrefix(partition) + key, packed)
    await table.close()
  }

  async end(): Promise<void> {
    this.files.full = false
    await this.#store?.close()
    await this.writer?.close()
    rmSync(this.directory, { recursive: true, force: true })
  }
}
