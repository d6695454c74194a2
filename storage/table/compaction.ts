import { type FileHandle, open } from 'node:fs/promises'
import { performance } from 'node:perf_hooks'
import { setTimeout as wait } from 'node:timers/promises'
import { assert } from '../../model/assertion.ts'
import type { Fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { diskSpace } from '../directory/disk-space.ts'
import { failureOf } from '../directory/pinned-files.ts'
import { type DiskBudget, requestBytes } from './disk-budget.ts'
import { freeRemovedFile } from './removed-file.ts'
import { spacersBetween } from './spacers.ts'
import { changeBytes } from './table-commits.ts'
import { TableCopy } from './table-copy.ts'
import { type Layout, newLayout, partitionOfEntry } from './table-layout.ts'
import { TablePrefetcher } from './table-prefetcher.ts'
import type { TableChange } from './table-summaries.ts'
import type { StoreOrder } from './table-writer-protocol.ts'
import { entriesOf, tableDirectory, type TableKey, tablePrefix, tablePrefixCharacters } from './table.ts'
import { Turn } from './turn.ts'
import type { WrittenFile, WrittenTable } from './written-table.ts'

/** Bytes that one round copies, apart from changed records. Higher: more memory. Lower: more commits. */
const roundBytesDefault = 4 * 1024 * 1024
/** Rounds between two flushes of the copy. One large flush at its end would delay the logs. */
const flushRounds = 8
/** Changed keys are copied at most this often, since each may have a page and a file to itself. */
const catchUpMs = 10_000
/** The writer is held for the last changes once they take this much, or no longer become fewer. Each also counts as a page. */
const lastChanges = Object.freeze({ bytesMax: 32 * 1024 * 1024, pageBytes: 4_096 })
/** Memory for the keys that have changed since they were last copied. Beyond it, the copy cannot keep up with the writes. */
const changedBytesMax = 128 * 1024 * 1024
/** Memory that a changed key takes apart from its characters. */
const changedKeyBytes = 80
/** The copy leaves this much of the disk, or a tenth of a small one, to the commit log and the table. */
const keptBytesMax = 256 * 1024 * 1024
/** A small copy ends soon, so it leaves only its own size, and at least this much. */
const keptBytesMin = 2 * 1024 * 1024

type Stage = 'preparing' | 'copying' | 'following' | 'holding' | 'replacing' | 'freeing' | 'discarding'

const nextStages: Readonly<Record<Stage, readonly Stage[]>> = {
  preparing: ['copying', 'discarding'],
  copying: ['following', 'discarding'],
  following: ['holding', 'discarding'],
  holding: ['replacing', 'discarding'],
  replacing: ['freeing', 'discarding'],
  freeing: [],
  discarding: []
}

/** What a compaction needs from the table writer. */
export interface CompactedTable {
  readonly directory: string
  readonly table: WrittenTable
  readonly budget: DiskBudget
  readonly memoryBytes: number
  /** See `PartSweeper.sweep`. */
  sweep(this: void, part: number): Promise<boolean>
  /** See `LogPosition.restate`. */
  restate(): Promise<void>
  /** Runs `work` between two segments. All earlier writes are committed, and later ones wait. */
  inOrder(work: () => Promise<void>): Promise<void>
  /** Repeats `work` until it succeeds or the writer is closed. */
  retry(work: () => Promise<void>, stalled: (why: Fault) => void): Promise<void>
  /** See `TableWriter.check`. */
  check(this: void): void
  /** See `WrittenTable.replace`. */
  replace(files: readonly WrittenFile[], layout: Layout | undefined): void
}

export interface CompactionOptions {
  /** The part to compact; default: the root, or the only file. */
  readonly part?: number | undefined
  /** Divides a table that is one file. */
  readonly division?: {
    /** The cluster's number. */
    readonly partitions: number
    /** See `partsFor`; default: one for each partition. */
    readonly parts?: number
    /** Resolves once the directory's version durably follows `hasParts`. */
    restateVersion(): Promise<void>
  }
  /** Sends the order to every store at once. Resolves when all have obeyed or ended. */
  tellStores(this: void, order: StoreOrder): Promise<unknown>
  /** The replacement of the table has begun, and an attempt to complete it failed. It is retried. */
  stalled(this: void, why: Fault): void
  readonly roundBytes?: number
  readonly catchUpMs?: number
  /** For tests: called and awaited at each point after which a crash finds other files. */
  readonly reached?: (point: 'begun' | 'round' | 'copied' | 'renamed' | 'replaced') => unknown
}

/** Bytes of the table's disk that a copy may still take, those that it must leave free, and all of them. */
export function roomForCopy(
  directory: string,
  copyBytes = Number.POSITIVE_INFINITY
): Readonly<Record<'freeBytes' | 'keptBytes' | 'diskBytes', number>> {
  const { bytes: diskBytes, availableBytes: freeBytes } = diskSpace(tableDirectory(directory))
  return { freeBytes, keptBytes: Math.ceil(Math.min(keptBytesMax, diskBytes / 10, Math.max(keptBytesMin, copyBytes))), diskBytes }
}

/**
 * Copies one file of the table to a new one with full pages, which then replaces it. A division copies it to a root and parts
 * instead. Entries are copied as they are stored, whatever they mean. The stages are:
 *
 * 1. `preparing`: the logs move to the table, and the new files are created.
 * 2. `copying`: all entries are copied, in rounds and in key order. The table writer continues, and its keys are noted.
 * 3. `following`: the keys that it has changed are copied again, until few are left.
 * 4. `holding`: the writer waits, the last keys are copied, and the copy becomes durable.
 * 5. `replacing`: one rename decides. Until then the copy counts for nothing, and a start deletes it.
 * 6. `freeing`: the writer continues in the new file. The old one is freed once all threads have left it.
 *
 * A failure up to that rename leads to `discarding`, which deletes the copy.
 * @see docs/internals/storage.md#compaction
 */
export class Compaction {
  readonly #source: CompactedTable
  readonly #options: CompactionOptions
  readonly #file: WrittenFile
  /** Set for a division. */
  readonly #layout: Layout | undefined
  readonly #copy: TableCopy
  readonly #prefetcher: TablePrefetcher
  readonly #turn = new Turn(1)
  /** Entries that were read, and are not yet passed to the copy. */
  readonly #unwritten: TableChange[] = []
  #stage: Stage = 'preparing'
  /** True throughout `holding` and `replacing`, and before them while changed keys are taken. */
  #isWriterHeld = false
  /** Keys written since the last ones were taken. Some may not be committed yet. */
  #changed = new Set<TableKey>()
  /** Their memory, and what it takes to copy them: see `lastChanges`. */
  #changedBytes = 0
  #behindBytes = 0
  /** The last key that was copied in key order. */
  #last: TableKey = ''
  #abandoned: Error | undefined
  #interrupt: ((why: Error) => void) | undefined
  /** The size of the old file, from `replacing` on. */
  #replacedBytes = 0
  /** Entries copied in key order. */
  #copied = 0
  #leftAtRest = Number.POSITIVE_INFINITY
  /** Resolves once the old file is freed. If it rejects, the copy is deleted. */
  readonly done: Promise<void>

  constructor(source: CompactedTable, options: CompactionOptions) {
    this.#source = source
    this.#options = options
    const { directory, table, budget, memoryBytes, sweep } = source
    const { part, division } = options
    assert(division === undefined || (table.layout === undefined && part === undefined), 'a table is divided only once')
    this.#file = part === undefined ? table.root : table.parts[part]!
    const layout = (this.#layout = division && newLayout(division.partitions, division.parts ?? division.partitions))
    this.#copy = new TableCopy({ directory, source: this.#file, parts: layout?.steps.length ?? table.parts.length, layout })
    const fetched = { table: this.#file.table, path: this.#file.paths.data, part }
    const terms = { threads: 2, isEnabled: () => true, isInMemory: () => false, budget, memoryBytes, sweep }
    this.#prefetcher = new TablePrefetcher({ fileOf: () => fetched, ...terms })
    this.done = this.#run()
  }

  /** Progress, from 0 to just under 1. */
  get doneShare(): number {
    // The replaced table may be closed.
    return Math.min(0.99, this.#stage === 'freeing' ? 1 : this.#copied / (entriesOf(this.#file.table) || 1))
  }

  /** Size of the file that will be deleted: first the copy, then the old table. */
  get spareBytes(): number {
    let bytes = this.#replacedBytes
    if (this.#stage !== 'replacing' && this.#stage !== 'freeing') failureOf(() => (bytes = this.#copy.bytes))
    return bytes
  }

  /** Whether the table's paths may already lead to the copy. */
  get isReplacing(): boolean {
    return this.#stage === 'replacing'
  }

  /** Ends the compaction soon, unless it is already replacing the table. */
  abandon(why: string): void {
    this.#abandoned ??= new Error(why)
    this.#interrupt?.(this.#abandoned)
  }

  #enter(stage: Stage): void {
    assert(nextStages[this.#stage].includes(stage), 'a compaction takes its stages in order')
    this.#stage = stage
  }

  async #run(): Promise<void> {
    const { part, division, tellStores, reached } = this.#options
    if (part === undefined) await tellStores('empty-log')
    // Freeing a large file takes seconds. With this handle, that happens in Node's pool instead of the thread that closes LMDB.
    const old = await open(this.#file.paths.data, 'r+')
    const unwatch = this.#file.watch(change => this.#noteChange(change))
    let reopened: Promise<unknown> | undefined
    try {
      // LMDB writes its lock file through a map, which kills the process on a full disk.
      this.#checkRoom()
      await this.#copy.create((await old.stat()).mode)
      await reached?.('begun')
      await this.#copyAll()
      // Earlier releases have to refuse the directory before the new root counts.
      if (division !== undefined) await this.#restate()
      await this.#follow(async () => {
        await this.#complete()
        await this.#replace((await old.stat()).size)
        reopened = tellStores(part === undefined ? 'reopen' : `reopen ${part}`)
        await reached?.('replaced')
      })
    } finally {
      unwatch()
      if (this.#stage !== 'freeing') this.#enter('discarding')
      await reopened
      await this.#release(old)
    }
  }

  async #copyAll(): Promise<void> {
    this.#enter('copying')
    // Writes that began before the watch were not noted, so they have to be committed before the first read.
    await this.#holdingWriter(async () => this.#takeChanged())
    for (let caughtUpMs = performance.now(), rounds = 0; await this.#round(); await this.#options.reached?.('round')) {
      if (++rounds % flushRounds === 0) await this.#copy.flush()
      const isDue = performance.now() - caughtUpMs >= (this.#options.catchUpMs ?? catchUpMs)
      if (!isDue && this.#changedBytes < changedBytesMax / 4) continue
      await this.#copyKeys(await this.#holdingWriter(async () => this.#takeChanged()))
      caughtUpMs = performance.now()
    }
  }

  /** How much has changed is known only once the writer is held, since segments may wait ahead. @param finish runs in that hold */
  async #follow(finish: () => Promise<void>): Promise<void> {
    this.#enter('following')
    let beforeBytes = Number.POSITIVE_INFINITY
    for (let keys: TableKey[] | undefined = []; keys !== undefined; ) {
      await this.#copyKeys(keys)
      await this.#copy.flush()
      keys = await this.#holdingWriter(async () => {
        if (this.#behindBytes <= lastChanges.bytesMax || this.#behindBytes >= 0.9 * beforeBytes) {
          await finish()
          return undefined
        }
        beforeBytes = this.#behindBytes
        this.#checkRoom()
        return this.#takeChanged()
      })
    }
  }

  /** Copies the last changes. The copy then equals the file, and is durable. */
  async #complete(): Promise<void> {
    this.#enter('holding')
    await this.#copyKeys(this.#takeChanged())
    const [counted, found] = [entriesOf(this.#file.table), this.#copy.entries]
    // LMDB silently skips the entries of a damaged page.
    if (found !== counted)
      throw new Error(`the table should have ${counted} entries, but has ${found}, so it is damaged: replace this host`)
    await this.#copy.complete()
    await this.#options.reached?.('copied')
  }

  async #replace(replacedBytes: number): Promise<void> {
    this.#source.check()
    assert(this.#isWriterHeld, 'the table is replaced only while its writer waits')
    assert(this.#changed.size === 0 && this.#unwritten.length === 0, 'the copy has every write before it replaces the table')
    this.#enter('replacing')
    this.#replacedBytes = replacedBytes
    await this.#copy.takePlace()
    await this.#options.reached?.('renamed')
    // There is no way back. The writer must not delete another segment until the new file is durably in place.
    this.#source.replace(await this.#copy.install(step => this.#source.retry(step, this.#options.stalled)), this.#layout)
    this.#enter('freeing')
  }

  async #release(old: FileHandle): Promise<void> {
    const isReplaced = this.#stage === 'freeing'
    try {
      await this.#prefetcher.close()
      await (isReplaced ? this.#file.table.close() : this.#discard())
      if (isReplaced) await freeRemovedFile(old, this.#file.paths.data)
    } finally {
      await old.close()
    }
  }

  async #discard(): Promise<void> {
    // If the directory has moved, its next start deletes the copy.
    await this.#copy.discard(failureOf(this.#source.check) === undefined)
    // If this fails, the next start opens the way back to earlier releases.
    if (this.#layout !== undefined) void this.#restate().catch(() => {})
  }

  #noteChange(change: TableChange): void {
    const [key] = change
    assert(!this.#isWriterHeld && this.#stage !== 'freeing', 'a file is not written while or after it is replaced')
    if (this.#abandoned !== undefined || this.#changed.has(key)) return
    this.#changed.add(key)
    this.#behindBytes += changeBytes(change) + lastChanges.pageBytes
    this.#changedBytes += key.length + changedKeyBytes
    if (this.#changedBytes > changedBytesMax) this.abandon('the copy cannot keep up with the writes: try again under less load')
  }

  /** While copying, keys after the last copied one are left out, since their turn is still to come. */
  #takeChanged(): TableKey[] {
    assert(this.#isWriterHeld, 'changed keys are taken only while all of them are committed')
    const keys = [...this.#changed].filter(key => this.#stage !== 'copying' || key <= this.#last)
    this.#changed = new Set()
    this.#changedBytes = this.#behindBytes = 0
    this.#file.table.resetReadTxn()
    return keys
  }

  #checkRoom(): void {
    this.#source.check()
    const { freeBytes, keptBytes } = roomForCopy(this.#source.directory, this.#file.sizes.usedBytes)
    if (freeBytes < keptBytes) throw new Error(`only ${freeBytes} bytes were left on the disk: free some space, and try again`)
  }

  /** @returns whether entries are left */
  async #round(): Promise<boolean> {
    const { budget } = this.#source
    const bytes = this.#options.roundBytes ?? roundBytesDefault
    await this.#prefetch(bytes)
    await budget.turn(() => this.#abandoned !== undefined)
    if (this.#abandoned !== undefined) throw this.#abandoned
    this.#checkRoom()
    const [beganMs, leftBefore] = [performance.now(), this.#left]
    const hasMore = await this.#copyNext(bytes)
    if (!hasMore) return false
    budget.spend(bytes / requestBytes)
    // Resting as long as it has worked leaves the CPU to requests for half of the time, unless the table would outrun the copy.
    const [copied, gained] = [leftBefore - this.#left, this.#leftAtRest - this.#left]
    this.#leftAtRest = this.#left
    if (2 * gained >= copied) await wait(performance.now() - beganMs)
    return true
  }

  /** About how many entries are still to be copied in key order. */
  get #left(): number {
    return entriesOf(this.#file.table) - this.#copied
  }

  /** Reads the pages of the next round in Node's pool, so that the table writer's thread seldom waits for the disk. */
  async #prefetch(bytesMax: number): Promise<void> {
    const { table } = this.#file
    const [next = ''] = table.getKeys({ start: this.#last === '' ? tablePrefix(0) : `${this.#last}\0`, limit: 1 })
    const partition = partitionOfEntry(next)
    if (partition === undefined || !this.#prefetcher.areScansCold()) return
    const after = next.slice(tablePrefixCharacters) as Key
    await new Promise<void>(done =>
      this.#prefetcher.fetchScan(partition, after, entriesOf(table), done, { end: undefined, bytesMax })
    )
  }

  async #copyKeys(keys: TableKey[]): Promise<void> {
    let bytes = 0
    for (const key of keys.sort()) {
      bytes += this.#put(key, this.#file.table.getBinary(key))
      if (this.#turn.isOver) await this.#turn.next()
      if (bytes > roundBytesDefault) {
        bytes = 0
        await this.#write()
      }
      if (this.#abandoned !== undefined) throw this.#abandoned
    }
    await this.#write()
  }

  /** Each slice reads a new snapshot, since an open one would keep the writer from reusing pages. @returns as `#round` */
  async #copyNext(bytes: number): Promise<boolean> {
    const { table } = this.#file
    let bytesLeft = bytes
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
    }
    await this.#write()
    return hasMore
  }

  /** @param value undefined: the table has no such entry @returns the size of the entry */
  #put(key: TableKey, value: Buffer | undefined): number {
    const change: TableChange = [key, value]
    this.#unwritten.push(change)
    return changeBytes(change)
  }

  #write(): Promise<void> {
    return this.#copy.write(this.#unwritten.splice(0))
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

  /** Has both the directory and the table say which releases may open them. */
  async #restate(): Promise<void> {
    await this.#options.division!.restateVersion()
    await this.#source.restate()
  }
}
