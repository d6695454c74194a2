import { assert } from '../../model/assertion.ts'
import { partCommitBytes } from '../../model/table-parts.ts'
import type { Reserve } from '../directory/reserve.ts'
import type { TableFigures } from './table-map.ts'
import { commitRoom, returnRoom, secureRoom, unsecuredRoom } from './table-room.ts'
import type { TableChange } from './table-summaries.ts'
import type { Table, TableKey } from './table.ts'

/** Pages that a change may need besides its bytes: its leaf and two levels above it, each with a neighbour or a split. */
const changePages = 6
/** Pages that a transaction may need for the upper levels of its trees. */
const transactionPages = 16
/** A transaction also rewrites the part of the list of free pages that LMDB has loaded, which is smaller than this. */
const freeListBytesMax = 1024 * 1024
/** Entries that are passed to LMDB in one turn. */
const sliceEntriesMax = 8_192
/**
 * A write waits while more changes than this are not committed. In a large table each change copies a page, and LMDB never returns
 * the memory or the disk space of its largest transaction. Lower: more flushes.
 */
export const inFlightChangesMax = 8_192

/** Pages that a change takes if it has a leaf to itself: the leaf, and a share of the page above it. */
const lonePages = 1.25
/** The interval, in keys, between checks of whether a key shares its leaf with the next. */
const probeEvery = 8

interface Figures extends TableFigures {
  readonly treeLeafPageCount: number
  readonly overflowPages: number
  readonly entryCount: number
  readonly free: { readonly treeLeafPageCount: number; readonly overflowPages: number }
}

export interface CommitTerms {
  /** If the file is a part: how many the table has. A part has one commit in flight, of at most `partCommitBytes`. */
  readonly parts?: number | undefined
  /** See `WantedRoom`. */
  readonly reserve?: Reserve
  /** @throws {Error} if the path no longer leads to the file */
  readonly checkPath?: () => void
  /** Called in the turn in which LMDB gets these changes. */
  readonly passed?: (changes: readonly TableChange[]) => void
}

/**
 * A series of writes to a table, and the only way to write to one. LMDB gets no commit that may not fit on the disk: it would
 * fail at each retry, where smaller ones succeed and free the log. After a failure the series passes nothing more
 * to LMDB, so each attempt needs a new one.
 */
export class TableCommits {
  readonly #table: Table
  readonly #path: string
  readonly #terms: CommitTerms
  readonly #isPart: boolean
  #figures: Figures
  /** Resolves when all writes so far are passed to LMDB or refused. */
  #passed: Promise<void> = Promise.resolve()
  /** Commits, with the number of their changes. */
  readonly #inFlight = new Map<Promise<unknown>, number>()
  /** The most that the commits in flight can take of the disk. */
  #inFlightBytes = 0
  /** What is left of the last `secureRoom`, if each write since has taken the most that it can. */
  #securedBytes = 0
  #hasSecured = false
  /** The first failure. */
  #failure: unknown

  /** @param path the table's file */
  constructor(table: Table, path: string, terms: CommitTerms = {}) {
    expectCommitFailures()
    this.#terms = terms
    this.#isPart = terms.parts !== undefined
    this.#table = table
    this.#path = path
    this.#figures = table.getStats() as unknown as Figures
  }

  get isIdle(): boolean {
    return this.#inFlight.size === 0
  }

  /** Splits entries, which are in key order, for one `write` each. The fuller the disk is, the smaller the slices are. */
  *slices<T>(entries: readonly T[], bytesOf: (entry: T) => number, keyOf: (entry: T) => TableKey): Generator<T[]> {
    const { pageSize, treeLeafPageCount: leaves, overflowPages, entryCount } = this.#figures
    const { parts } = this.#terms
    const pagesMax =
      parts === undefined ? Number.POSITIVE_INFINITY : partCommitBytes(parts, (leaves + overflowPages) * pageSize) / pageSize
    const mayExceed = entries.length * lonePages > pagesMax
    const sharedPages = leaves / (entryCount || 1)
    const areShared = (from: T, to: T): boolean => leaves < pagesMax / 2 || this.#areNeighbours(keyOf(from), keyOf(to))
    // A transfer's keys are all in one gap, which one check shows.
    const isOneRun = mayExceed && areShared(entries[0]!, entries.at(-1)!)
    let leafPages = isOneRun ? sharedPages : lonePages
    for (let from = 0, to = 0; from < entries.length; from = to) {
      const end = Math.min(entries.length, from + sliceEntriesMax)
      let pages = pagesMax
      for (let room = commitRoom(this.#path, parts); room > 0 && pages > 0 && to < end; to++) {
        const [entry, next] = [entries[to]!, entries[to + 1]]
        if (mayExceed && !isOneRun && to % probeEvery === 0 && next !== undefined)
          leafPages = areShared(entry, next) ? sharedPages : lonePages
        const bytes = bytesOf(entry)
        room -= this.#roomFor(bytes)
        // A page that splits is left half empty. A long value has pages of its own, which LMDB keeps only if it is a single one.
        pages -= bytes > pageSize / 2 ? leafPages + 1 : Math.max(leafPages, (2 * bytes) / pageSize)
      }
      yield entries.slice(from, to)
    }
  }

  /** Whether the table has no key between these. */
  #areNeighbours(start: TableKey, end: TableKey): boolean {
    const [between] = this.#table.getKeys({ start, end, exclusiveStart: true, limit: 1 })
    return between === undefined
  }

  /**
   * Passes changes to LMDB after all earlier ones. They are committed together or not at all; `committed` waits for that.
   * @throws {Error} the cause of the first failure
   */
  async write(changes: readonly TableChange[]): Promise<void> {
    if (changes.length === 0) return
    this.#passed = this.#passed.then(() => this.#pass(changes)).catch(this.#fail)
    await this.#passed
    if (this.#failure !== undefined) await this.committed()
  }

  /** Waits until all writes so far have ended, in whatever way. */
  async ended(): Promise<void> {
    await this.#passed
    await Promise.allSettled(this.#inFlight.keys())
  }

  /** As `ended`. @throws {Error} the cause of the first failure */
  async committed(): Promise<void> {
    await this.ended()
    if (this.#failure === undefined) return
    const cause = isCommitFailure(this.#failure) ? await causeOf(this.#failure.commitError) : this.#failure
    throw cause instanceof Error ? cause : new Error(String(cause))
  }

  /** As `committed`, after the last write. Even after a failure, a part returns the room that it has secured. */
  async finished(): Promise<void> {
    await this.ended()
    // After a failed commit, the meta page on the disk may count more pages than LMDB does.
    if (this.#isPart && this.#hasSecured && !isCommitFailure(this.#failure)) {
      assert(this.isIdle, 'a part is trimmed only between commits')
      this.#terms.checkPath?.()
      this.#securedBytes = 0
      returnRoom(this.#path, this.#measure())
      this.#terms.reserve?.reclaim()
    }
    await this.committed()
  }

  /** @returns where LMDB's last page ends */
  #measure(): number {
    this.#figures = this.#table.getStats() as unknown as Figures
    return (this.#figures.lastPageNumber + 1) * this.#figures.pageSize
  }

  async #pass(changes: readonly TableChange[]): Promise<void> {
    const { pageSize, free } = this.#figures
    let bytes = transactionPages * pageSize + Math.min(freeListBytesMax, (free.treeLeafPageCount + free.overflowPages) * pageSize)
    for (const change of changes) bytes += this.#roomFor(changeBytes(change))
    const changesMax = this.#isPart ? 0 : inFlightChangesMax
    while (this.#inFlightChanges > changesMax) await Promise.race(this.#inFlight.keys()).catch(this.#fail)
    if (!this.#hasRoom(bytes)) await this.#makeRoom(bytes)
    if (this.#failure !== undefined) return
    this.#securedBytes -= bytes
    this.#inFlightBytes += bytes
    this.#terms.passed?.(changes)
    // LMDB gets the writes of one turn in one transaction.
    for (const [key, value] of changes) this.#track(value === undefined ? this.#table.remove(key) : this.#table.put(key, value))
  }

  get #inFlightChanges(): number {
    return [...this.#inFlight.values()].reduce((sum, changes) => sum + changes, 0)
  }

  #roomFor(entryBytes: number): number {
    return entryBytes + changePages * this.#figures.pageSize
  }

  #hasRoom(bytes: number): boolean {
    return bytes <= this.#securedBytes || this.#inFlightBytes + bytes <= unsecuredRoom(this.#path)
  }

  async #makeRoom(bytes: number): Promise<void> {
    // Commits usually take far less than they may.
    await Promise.allSettled(this.#inFlight.keys())
    if (this.#hasRoom(bytes)) return
    assert(this.isIdle, 'the table is extended only between commits')
    this.#hasSecured = true
    const wanted = { usedBytes: this.#measure(), neededBytes: bytes, isPart: this.#isPart, reserve: this.#terms.reserve }
    this.#securedBytes = await secureRoom(this.#path, wanted)
  }

  #track(commit: Promise<unknown>): void {
    const changes = this.#inFlight.get(commit) ?? 0
    this.#inFlight.set(commit, changes + 1)
    if (changes > 0) return
    const end = (): void => {
      this.#inFlight.delete(commit)
      if (this.isIdle) this.#inFlightBytes = 0
    }
    commit.catch(this.#fail)
    commit.then(end, end)
  }

  readonly #fail = (error: unknown): void => {
    markHandled(error)
    this.#failure ??= error
  }
}

export function changeBytes([key, value]: TableChange): number {
  return key.length + (value?.length ?? 0)
}

/** lmdb-js rejects a put without the reason, and also rejects a second promise that has no handler yet. */
function markHandled(error: unknown): void {
  if (isCommitFailure(error)) Promise.resolve(error.commitError).catch(markHandled)
}

function isCommitFailure(error: unknown): error is Error & { readonly commitError: unknown } {
  return error instanceof Error && 'commitError' in error
}

let expecting = false

/**
 * When a commit fails, lmdb-js also rejects an internal promise that no caller can handle. Without this, a failing disk would end
 * the process. All other unhandled rejections behave as before.
 */
function expectCommitFailures(): void {
  if (expecting) return
  expecting = true
  const onUnhandled = (reason: unknown): void => {
    if (isCommitFailure(reason)) return markHandled(reason)
    if (process.listenerCount('unhandledRejection') === 1) throw reason
  }
  process.on('unhandledRejection', onUnhandled)
}

/** Waits for lmdb-js's second rejection, which contains the reason. Limited in time, since it may not come. */
async function causeOf(commitError: unknown): Promise<unknown> {
  const unknownCause = new Error('LMDB did not commit, and reported no reason')
  return await Promise.race([
    Promise.resolve(commitError).then(
      () => unknownCause,
      (error: unknown) => error
    ),
    new Promise(resolve => setTimeout(resolve, 1_000, unknownCause).unref())
  ])
}
