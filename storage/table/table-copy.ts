import { mkdirSync } from 'node:fs'
import { chmod, open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { assert } from '../../model/assertion.ts'
import { groupedBy } from '../../model/grouping.ts'
import { flushFile, flushFolder } from '../directory/durable-file.ts'
import { PinnedFiles } from '../directory/pinned-files.ts'
import { addressSpaceLeft } from './address-space.ts'
import { prepareLockFiles } from './lock-files.ts'
import { commitLanes, inLanes } from './pool-lanes.ts'
import { freeRemovedFile } from './removed-file.ts'
import { baseSpacer } from './spacers.ts'
import { changeBytes, TableCommits } from './table-commits.ts'
import { type Layout, layoutEntries, partitionOfEntry, labelEntry } from './table-layout.ts'
import { bytesIn, rootMapFor, type TableFigures, type TableMap } from './table-map.ts'
import type { TableChange } from './table-summaries.ts'
import {
  copyFile,
  entriesOf,
  newPartsDirectory,
  openFile,
  partFile,
  partMapOf,
  partsDirectory,
  type Table,
  tableDirectory,
  type TableFile,
  tableMapOf
} from './table.ts'
import { WrittenFile } from './written-table.ts'

/** One of the new files. */
interface Target {
  readonly paths: TableFile
  readonly map: TableMap
  /** undefined once the file is complete. Until then, `table` is open without flushes. */
  commits: TableCommits | undefined
  table: Table
}

/** What is copied, and to which form. */
export interface CopyTerms {
  readonly directory: string
  readonly source: WrittenFile
  /** Number of parts that the table has or gets. */
  readonly parts: number
  /** Set if the source is divided. */
  readonly layout: Layout | undefined
}

/**
 * The files that replace one file of the table: its copy, or a root and its parts. They count for nothing until `takePlace`, and a
 * start deletes them. So their commits need no flush.
 */
export class TableCopy {
  readonly #terms: CopyTerms
  /** The copy or the root, and then the parts. */
  readonly #targets: Target[] = []
  #pinned = new PinnedFiles([])
  /** Entries that the source lacks. */
  #added = 0
  readonly #unflushed = new Set<Target>()

  constructor(terms: CopyTerms) {
    this.#terms = terms
  }

  get bytes(): number {
    const { directory } = this.#terms
    return bytesIn([newPartsDirectory(directory)], [copyFile(directory).data])
  }

  /** Number of the source's entries that the files hold. */
  get entries(): number {
    for (const { table } of this.#targets) table.resetReadTxn()
    return this.#targets.reduce((sum, { table }) => sum + entriesOf(table), 0) - this.#added
  }

  /** @param mode the permissions of the source */
  async create(mode: number): Promise<void> {
    const { directory, source, parts, layout } = this.#terms
    const isPart = source.part !== undefined
    await prepareLockFiles([copyFile(directory)])
    const root = this.#add(copyFile(directory), this.#firstMap(), isPart)
    if (layout !== undefined) {
      mkdirSync(newPartsDirectory(directory))
      const files = layout.steps.map((_, part) => partFile(directory, part, newPartsDirectory))
      await prepareLockFiles(files)
      const map = partMapOf(directory, parts)
      // LMDB allocates 2 MiB of zeros for each. Opened in one turn, most get fresh memory, which then stays untouched.
      const targets = files.map(file => this.#add(file, map, true))
      await this.#addEntries(root, layoutEntries(root.table, layout))
      for (const [part, target] of targets.entries()) await this.#addEntries(target, [baseSpacer, labelEntry(layout, part, 0)])
    }
    for (const { paths } of this.#targets) await chmod(paths.data, mode)
    this.#pinned = new PinnedFiles(this.#targets.flatMap(({ paths }) => [paths.data, paths.lock]))
  }

  #firstMap(): TableMap {
    const { directory, source, parts, layout } = this.#terms
    if (source.part === undefined) return layout === undefined ? tableMapOf(directory) : rootMapFor(addressSpaceLeft())
    // Less address space is left than when the parts were opened, but the source is about to return its own.
    const { bytes, inPieces } = partMapOf(directory, parts)
    return { bytes: Math.max(bytes, (source.table.getStats() as unknown as TableFigures).mapSize), inPieces }
  }

  /** Resolves when they are committed. @param changes in key order */
  async write(changes: readonly TableChange[]): Promise<void> {
    const targetOf = ([key]: TableChange): Target => {
      const partition = this.#terms.layout && partitionOfEntry(key)
      return this.#targets[partition === undefined ? 0 : 1 + (partition % this.#terms.parts)]!
    }
    for (const [target, own] of groupedBy(changes, targetOf)) await this.#commit(target, own)
  }

  /** Makes what is committed durable. */
  async flush(): Promise<void> {
    this.#pinned.check()
    await inLanes([...this.#unflushed], commitLanes.calm, ({ paths }) => flushFile(paths.data))
    this.#unflushed.clear()
  }

  /** Makes the files and their names durable, and opens them again, so that each further commit is flushed. */
  async complete(): Promise<void> {
    const { directory, layout } = this.#terms
    await this.flush()
    // LMDB keeps its flags for as long as any handle is open, and these are the only ones.
    for (const { table } of this.#targets) await table.close()
    this.#pinned.check()
    for (const target of this.#targets) {
      target.table = openFile(target.paths, target.map, 'write')
      target.commits = undefined
    }
    if (layout === undefined) return
    for (const folder of [newPartsDirectory(directory), tableDirectory(directory)]) await flushFolder(folder)
  }

  /** The one step after which the copy counts. If it fails, nothing has changed. */
  async takePlace(): Promise<void> {
    assert(
      this.#targets.every(({ commits }) => commits === undefined),
      'a copy takes its place only once it flushes its commits'
    )
    this.#pinned.check()
    await rename(copyFile(this.#terms.directory).data, this.#terms.source.paths.data)
  }

  /**
   * Completes the replacement, and makes it durable. Threads share an open environment by the inode of its data file. So a thread
   * that starts now gets the old or the new table, never a mixture. After a crash, LMDB resets whichever lock file it finds.
   * @param retry repeats a step until it succeeds
   */
  async install(retry: (step: () => Promise<void>) => Promise<void>): Promise<WrittenFile[]> {
    const { directory, source, layout } = this.#terms
    const flush = (): Promise<void> => flushFolder(dirname(source.paths.data))
    if (layout !== undefined) {
      await retry(flush)
      await retry(() => rename(newPartsDirectory(directory), partsDirectory(directory)))
    }
    await retry(() => rename(copyFile(directory).lock, source.paths.lock))
    await retry(flush)
    const [first, ...parts] = this.#targets.splice(0)
    return [
      new WrittenFile(first!.table, source.paths, source.part),
      ...parts.map(({ table }, part) => new WrittenFile(table, partFile(directory, part), part))
    ]
  }

  /** Closes the files that were not installed. @param deletes also deletes them */
  async discard(deletes: boolean): Promise<void> {
    const { directory } = this.#terms
    for (const { commits, table, paths } of this.#targets.splice(0)) {
      await commits?.ended()
      await table.close()
      const file = deletes ? await open(paths.data, 'r+').catch(() => undefined) : undefined
      if (file === undefined) continue
      try {
        await rm(paths.data)
        await freeRemovedFile(file, paths.data)
      } finally {
        await file.close()
      }
    }
    if (!deletes) return
    for (const path of [...Object.values(copyFile(directory)), newPartsDirectory(directory)])
      await rm(path, { recursive: true, force: true })
  }

  #add(paths: TableFile, map: TableMap, isPart: boolean): Target {
    const table = openFile(paths, map, 'fill')
    const terms = { parts: isPart ? this.#terms.parts : undefined, checkPath: () => this.#pinned.check() }
    const target = { paths, map, table, commits: new TableCommits(table, paths.data, terms) }
    this.#targets.push(target)
    this.#unflushed.add(target)
    return target
  }

  async #addEntries(target: Target, entries: readonly TableChange[]): Promise<void> {
    this.#added += entries.length
    await this.#commit(target, entries)
  }

  async #commit(target: Target, changes: readonly TableChange[]): Promise<void> {
    const { commits } = target
    assert(commits !== undefined, 'a complete copy gets no more entries')
    this.#unflushed.add(target)
    for (const slice of commits.slices(changes, changeBytes, ([key]) => key)) await commits.write(slice)
    await commits.finished()
  }
}
