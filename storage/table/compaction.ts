import { existsSync, rmSync, statfsSync, statSync } from 'node:fs'
import { chmod, type FileHandle, open, rename, rm } from 'node:fs/promises'
import { performance } from 'node:perf_hooks'
import { setTimeout as wait } from 'node:timers/promises'
import { assert } from '../../model/assertion.ts'
import type { Fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { flushFile, flushFolder } from '../directory/durable-file.ts'
import { spacersBetween } from './spacers.ts'
import { openTableCopy, type Table, tableDirectory, tableFiles, type TableKey, tablePrefixCharacters } from './table.ts'
import { changeBytes, TableCommits } from './table-commits.ts'
import { TablePrefetcher } from './table-prefetcher.ts'
import type { TableChange } from './table-summaries.ts'
import type { StoreOrder } from './table-writer-protocol.ts'
import { Turn } from './turn.ts'
import { failureOf, PinnedFiles } from '../directory/pinned-files.ts'

/** Bytes that one round copies, apart from changed records. Higher: more memory. Lower: more flushes. */
const roundBytesDefault = 4 * 1024 * 1024
/** Memory for the keys that changed during one round. Beyond it, the copy cannot keep up with the writes. */
const changedBytesMax = 128 * 1024 * 1024
/** Memory that a changed key takes apart from its characters. */
const changedKeyBytes = 80
/** The copy leaves this much of the disk, or a tenth of a small one, to the commit log and the table. */
const keptBytesMax = 256 * 1024 * 1024

/** What a compaction needs from the table writer. */
export interface CompactedTable {
  readonly directory: string
  readonly table: Table
  /** Runs `work` between two segments. All earlier writes are committed, and later ones wait. */
  inOrder(work: () => Promise<void>): Promise<void>
  /** Repeats `work` until it succeeds or the writer is closed. */
  retry(work: () => Promise<void>, stalled: (why: Fault) => void): Promise<void>
  /** See `TableWriter.check`. */
  check(this: void): void
  /** From now on, the writer uses this table. */
  replace(table: Table): void
}

export interface CompactionOptions {
  /** Sends the order to every store at once. Resolves when all have obeyed or ended. */
  tellStores(order: StoreOrder): Promise<unknown>
  /** The replacement of the table has begun, and an attempt to complete it failed. It is retried. */
  stalled(this: void, why: Fault): void
  readonly roundBytes?: number
  /** For tests: called and awaited at each point after which a crash finds other files. */
  readonly reached?: (point: 'round' | 'copied' | 'renamed' | 'replaced') => unknown
}

/** Bytes of the table's disk that a copy may still take, and those that it must leave free. */
export function roomForCopy(directory: string): { readonly freeBytes: number; readonly keptBytes: number } {
  const { bavail, blocks, bsize } = statfsSync(tableDirectory(directory))
  return { freeBytes: bavail * bsize, keptBytes: Math.ceil(Math.min(keptBytesMax, (blocks * bsize) / 10)) }
}

/** Deletes what a crash during a compaction left. If that had just replaced the table, this makes the replacement durable. */
export async function clearCompaction(directory: string): Promise<void> {
  const { data, copy, copyLock } = tableFiles(directory)
  for (const path of [copy, copyLock]) rmSync(path, { force: true })
  if (existsSync(data)) await flushFolder(tableDirectory(directory))
}

/**
 * Copies the table to a new file with full pages, which then replaces it. Entries are copied as they are stored, whatever they
 * mean. The table writer continues meanwhile. Each round first copies the entries that it has changed, and then the next ones in
 * key order. Only the last round holds the writer up.
 *
 * Until one rename replaces the table, the copy counts for nothing, and a start deletes it.
 * @see docs/internals/storage.md#compaction
 */
export class Compaction {
  readonly #source: CompactedTable
  readonly #options: CompactionOptions
  readonly #prefetcher: TablePrefetcher
  readonly #turn = new Turn(1)
  /** Entries that were read in this turn, and are not yet passed to the copy. */
  readonly #unwritten: TableChange[] = []
  #isWriterHeld = false
  /** Keys written since the round began. Some may not be committed yet. */
  #changed = new Set<TableKey>()
  #changedBytes = 0
  /** The last key that was copied in key order. */
  #last: TableKey = ''
  #abandoned: Error | undefined
  #interrupt: ((why: Error) => void) | undefined
  /** The size of the old file, from its replacement until it is freed. */
  #replacedBytes: number | undefined
  /** Entries copied in key order. */
  #copied = 0
  /** Resolves once the old file is freed. If it rejects, the copy is deleted. */
  readonly done: Promise<void>

  constructor(source: CompactedTable, options: CompactionOptions) {
    this.#source = source
    this.#options = options
    const { directory, table } = source
    this.#prefetcher = new TablePrefetcher({
      directory,
      threads: 2,
      isEnabled: true,
      table: () => table,
      isInMemory: () => false
    })
    this.done = this.#run()
  }

  /** Progress, from 0 to just under 1. */
  get doneShare(): number {
    // The replaced table may be closed.
    return Math.min(0.99, this.#replacedBytes === undefined ? this.#copied / (entriesOf(this.#source.table) || 1) : 1)
  }

  /** Size of the file that will be deleted: first the copy, then the old table. */
  get spareBytes(): number {
    return this.#replacedBytes ?? statSync(tableFiles(this.#source.directory).copy, { throwIfNoEntry: false })?.size ?? 0
  }

  /** Whether the table's paths may already lead to the copy. */
  get isReplacing(): boolean {
    return this.#isWriterHeld && this.#replacedBytes !== undefined
  }

  /** Ends the compaction soon, unless it is already replacing the table. */
  abandon(why: string): void {
    this.#abandoned ??= new Error(why)
    this.#interrupt?.(this.#abandoned)
  }

  async #run(): Promise<void> {
    const { directory, table } = this.#source
    const files = tableFiles(directory)
    await this.#options.tellStores('empty-log')
    // Freeing a large file takes seconds. With this handle, that happens in Node's pool instead of the thread that closes LMDB.
    const old = await open(files.data, 'r')
    const unwatch = watchWrites(table, key => this.#noteChange(key))
    let copy: Table | undefined
    let commits: TableCommits | undefined
    let reopened: Promise<unknown> | undefined
    try {
      // LMDB writes its lock file through a map, which kills the process on a full disk.
      this.#checkRoom()
      const target = (copy = openTableCopy(directory))
      const writes = (commits = new TableCommits(target, files.copy))
      const pinned = new PinnedFiles([files.copy, files.copyLock])
      await chmod(files.copy, (await old.stat()).mode)
      while (await this.#round(writes)) await this.#options.reached?.('round')
      await this.#holdingWriter(async () => {
        await this.#complete(target, writes)
        const { size } = await old.stat()
        this.#source.check()
        pinned.check()
        this.#replacedBytes = size
        assert(this.#changed.size === 0 && writes.isIdle, 'the copy has every write before it replaces the table')
        await this.#rename()
        this.#source.replace(target)
        reopened = this.#options.tellStores('reopen')
        await this.#options.reached?.('replaced')
      })
    } finally {
      unwatch()
      await reopened
      await commits?.ended()
      await this.#free(reopened === undefined ? copy : table, old)
    }
  }

  #noteChange(key: TableKey): void {
    if (this.#abandoned !== undefined || this.#changed.has(key)) return
    this.#changed.add(key)
    this.#changedBytes += key.length + changedKeyBytes
    if (this.#changedBytes > changedBytesMax) this.abandon('the copy cannot keep up with the writes: try again under less load')
  }

  /** Keys after the last copied one are left out, since their turn is still to come. */
  #takeChanged(isAll: boolean): TableKey[] {
    assert(this.#isWriterHeld, 'changed keys are taken only while all of them are committed')
    const keys = [...this.#changed].filter(key => isAll || key <= this.#last)
    this.#changed = new Set()
    this.#changedBytes = 0
    this.#source.table.resetReadTxn()
    return keys
  }

  #checkRoom(): void {
    this.#source.check()
    const { freeBytes, keptBytes } = roomForCopy(this.#source.directory)
    if (freeBytes < keptBytes) throw new Error(`only ${freeBytes} bytes of the disk were left: free some space, and try again`)
  }

  /** @returns whether entries are left */
  async #round(copy: TableCommits): Promise<boolean> {
    this.#checkRoom()
    await this.#copyKeys(copy, await this.#holdingWriter(async () => this.#takeChanged(false)))
    const [began, copiedBefore] = [performance.now(), this.#copied]
    const hasMore = await this.#copyNext(copy)
    // Resting as long as it has worked leaves the CPU and the disk to requests for half of the time.
    if (hasMore) await Promise.all([wait(performance.now() - began), this.#prefetch(this.#copied - copiedBefore)])
    return hasMore
  }

  /** Reads the pages of the next round in Node's pool, so that the table writer's thread seldom waits for the disk. */
  async #prefetch(entries: number): Promise<void> {
    const partition = (this.#last.charCodeAt(0) << 8) | this.#last.charCodeAt(1)
    const after = this.#last.slice(tablePrefixCharacters) as Key
    if (this.#prefetcher.areScansCold())
      await new Promise<void>(done => this.#prefetcher.fetchScan(partition, after, entries, done))
  }

  async #copyKeys(copy: TableCommits, keys: TableKey[]): Promise<void> {
    let bytes = 0
    for (const key of keys.sort()) {
      bytes += this.#put(key, this.#source.table.getBinary(key))
      if (bytes > roundBytesDefault || this.#turn.isOver) {
        await this.#write(copy)
        await this.#turn.next()
      }
      if (bytes > roundBytesDefault) {
        bytes = 0
        await copy.committed()
      }
      if (this.#abandoned !== undefined) throw this.#abandoned
    }
    await this.#write(copy)
    await copy.committed()
  }

  /** Each slice reads a new snapshot, since an open one would keep the writer from reusing pages. @returns as `#round` */
  async #copyNext(copy: TableCommits): Promise<boolean> {
    const { table } = this.#source
    let bytesLeft = this.#options.roundBytes ?? roundBytesDefault
    let hasMore = true
    while (hasMore && bytesLeft > 0) {
      await this.#turn.next()
      hasMore = false
      for (const { key, value } of table.getRange({ start: `${this.#last}\0` })) {
        // Spacers get a page of their own only if they are written before their partition's pairs.
        for (const spacer of spacersBetween(this.#last, key)) this.#put(spacer, table.getBinary(spacer))
        bytesLeft -= this.#put(key, value)
        this.#last = key
        this.#copied++
        hasMore = bytesLeft <= 0 || this.#turn.isOver
        if (hasMore) break
      }
      await this.#write(copy)
    }
    await copy.committed()
    return hasMore
  }

  /** @param value undefined: the table has no such entry @returns the size of the entry */
  #put(key: TableKey, value: Buffer | undefined): number {
    const change: TableChange = [key, value]
    this.#unwritten.push(change)
    return changeBytes(change)
  }

  async #write(copy: TableCommits): Promise<void> {
    for (const changes of copy.slices(this.#unwritten.splice(0), changeBytes)) await copy.write(changes)
  }

  /** The last round. After it, the copy equals the table and is durable. */
  async #complete(copy: Table, writes: TableCommits): Promise<void> {
    const { directory, table } = this.#source
    await this.#copyKeys(writes, this.#takeChanged(true))
    copy.resetReadTxn()
    // LMDB silently skips the entries of a damaged page.
    if (entriesOf(copy) !== entriesOf(table))
      throw new Error(
        `the table counts ${entriesOf(table)} entries, but has ${entriesOf(copy)}, so it is damaged: replace this host`
      )
    await flushFile(tableFiles(directory).copy)
    await this.#options.reached?.('copied')
  }

  /**
   * Threads share an open environment by the inode of its lock file, and both are open. So a thread that starts now gets the old
   * or the new one, never a mixture. After a crash, LMDB fills either lock file anew.
   */
  async #rename(): Promise<void> {
    const { data, lock, copy, copyLock } = tableFiles(this.#source.directory)
    assert(this.#isWriterHeld, 'the table is replaced only while its writer waits')
    await rename(copy, data)
    await this.#options.reached?.('renamed')
    // There is no way back. The writer must not delete another segment until the new file is durably in place.
    await this.#source.retry(() => rename(copyLock, lock), this.#options.stalled)
    await this.#source.retry(() => flushFolder(tableDirectory(this.#source.directory)), this.#options.stalled)
  }

  /** Waiting for the writer can be interrupted, since the writer may itself be waiting for the space that the copy takes. */
  async #holdingWriter<T>(work: () => Promise<T>): Promise<T> {
    if (this.#abandoned !== undefined) throw this.#abandoned
    let release = (): void => {}
    const released = new Promise<void>(resolve => (release = resolve))
    try {
      await new Promise<void>((held, reject) => {
        this.#interrupt = reject
        void this.#source.inOrder(() => (held(), released))
      })
      this.#isWriterHeld = true
      return await work()
    } finally {
      this.#isWriterHeld = false
      release()
    }
  }

  async #free(unused: Table | undefined, old: FileHandle): Promise<void> {
    const { copy, copyLock } = tableFiles(this.#source.directory)
    await this.#prefetcher.close()
    await unused?.close()
    // If the directory has moved, its next start deletes the copy.
    const paths = failureOf(this.#source.check) === undefined ? [copy, copyLock] : []
    await Promise.all([old.close(), ...paths.map(path => rm(path, { force: true }))])
  }
}

function entriesOf(table: Table): number {
  return (table.getStats() as { readonly entryCount: number }).entryCount
}

/** Reports each key that is written or removed through this object, whatever code does it. @returns a function that stops it */
function watchWrites(table: Table, changed: (key: TableKey) => void): () => void {
  const methods = ['put', 'remove'] as const
  for (const name of methods) {
    const write = table[name].bind(table) as (key: TableKey, ...rest: unknown[]) => unknown
    Reflect.set(table, name, (key: TableKey, ...rest: unknown[]) => {
      changed(key)
      return write(key, ...rest)
    })
  }
  return () => methods.forEach(name => Reflect.deleteProperty(table, name))
}
