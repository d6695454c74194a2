import { mkdirSync } from 'node:fs'
import { chmod, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { assert } from '../../model/assertion.ts'
import { flushFile, flushFolder } from '../directory/durable-file.ts'
import { PinnedFiles } from '../directory/pinned-files.ts'
import { baseSpacer } from './spacers.ts'
import { changeBytes, TableCommits } from './table-commits.ts'
import { type Layout, layoutEntries, partitionOfEntry, stampEntry } from './table-layout.ts'
import { bytesIn, type TableMap } from './table-map.ts'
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
  readonly commits: TableCommits
  readonly table: Table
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
 * start deletes them.
 */
export class TableCopy {
  readonly #terms: CopyTerms
  /** The copy or the root, and then the parts. */
  readonly #targets: Target[] = []
  #pinned = new PinnedFiles([])
  /** Entries that the source lacks. */
  #added = 0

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
    const root = this.#add(copyFile(directory), isPart ? partMapOf(directory, parts) : tableMapOf(directory), isPart)
    if (layout !== undefined) {
      mkdirSync(newPartsDirectory(directory))
      const map = partMapOf(directory, parts)
      // LMDB allocates 2 MiB of zeros for each. Opened in one turn, most get fresh memory, which then stays untouched.
      const targets = layout.steps.map((_, part) => this.#add(partFile(directory, part, newPartsDirectory), map, true))
      await this.#addEntries(root, layoutEntries(root.table, layout))
      for (const [part, target] of targets.entries()) await this.#addEntries(target, [baseSpacer, stampEntry(layout, part, 0)])
    }
    for (const { paths } of this.#targets) await chmod(paths.data, mode)
    this.#pinned = new PinnedFiles(this.#targets.flatMap(({ paths }) => [paths.data, paths.lock]))
  }

  /** Resolves when they are committed. @param changes in key order */
  async write(changes: readonly TableChange[]): Promise<void> {
    const byTarget = new Map<Target, TableChange[]>()
    for (const change of changes) {
      const partition = this.#terms.layout && partitionOfEntry(change[0])
      const target = this.#targets[partition === undefined ? 0 : 1 + (partition % this.#terms.parts)]!
      if (!byTarget.has(target)) byTarget.set(target, [])
      byTarget.get(target)!.push(change)
    }
    for (const [target, own] of byTarget) {
      for (const slice of target.commits.slices(own, changeBytes, ([key]) => key)) await target.commits.write(slice)
      // Each commit takes a thread of the pool that also flushes the logs.
      await target.commits.committed()
    }
  }

  /** Makes the files and their names durable. */
  async complete(): Promise<void> {
    const { directory, layout } = this.#terms
    this.#pinned.check()
    for (const { paths } of this.#targets) await flushFile(paths.data)
    if (layout === undefined) return
    for (const folder of [newPartsDirectory(directory), tableDirectory(directory)]) await flushFolder(folder)
  }

  /** The one step after which the copy counts. If it fails, nothing has changed. */
  async takePlace(): Promise<void> {
    assert(
      this.#targets.every(({ commits }) => commits.isIdle),
      'a copy takes its place only after its commits'
    )
    this.#pinned.check()
    await rename(copyFile(this.#terms.directory).data, this.#terms.source.paths.data)
  }

  /**
   * Completes the replacement, and makes it durable. Threads share an open environment by the inode of its lock file, which moves
   * last. So a thread that starts now gets the old or the new table, never a mixture. After a crash, LMDB resets whichever lock
   * file it finds.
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
    for (const { commits, table } of this.#targets.splice(0)) {
      await commits.ended()
      await table.close()
    }
    if (!deletes) return
    for (const path of [...Object.values(copyFile(directory)), newPartsDirectory(directory)])
      await rm(path, { recursive: true, force: true })
  }

  #add(paths: TableFile, map: TableMap, isPart: boolean): Target {
    const table = openFile(paths, map, 'write')
    const target = { paths, table, commits: new TableCommits(table, paths.data, { isPart }) }
    this.#targets.push(target)
    return target
  }

  async #addEntries({ commits }: Target, entries: readonly TableChange[]): Promise<void> {
    this.#added += entries.length
    await commits.write(entries)
    await commits.committed()
  }
}
