import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { assert } from '../../model/assertion.ts'
import { PinnedFiles } from '../directory/pinned-files.ts'
import { partitionsIn } from '../records/outdated-records.ts'
import { Spacers } from './spacers.ts'
import type { Layout } from './table-layout.ts'
import { reusableBytes } from './table-map.ts'
import { bytesAfter } from './table-room.ts'
import { savedInAll } from './table-savings.ts'
import type { TableChange } from './table-summaries.ts'
import type { Table, TableFile } from './table.ts'

/** Two changes of a folder that are closer than this may leave the same time on it. */
const fileTimeStepMs = 2_000

export interface FileSizes {
  /** What the entries take. */
  readonly usedBytes: number
  /** See `reusableBytes`. This includes the room after the last page: see `secureRoom`. */
  readonly reusableBytes: number
}

/** One file of the table, as the table writer holds it. */
export class WrittenFile {
  readonly table: Table
  readonly paths: TableFile
  /** undefined: the root, or the only file. */
  readonly part: number | undefined
  readonly spacers: Spacers
  readonly pinned: PinnedFiles
  /** Both are known until `changed`. */
  #sizes: FileSizes | undefined
  #savedBytes: number | undefined
  #watcher: ((change: TableChange) => void) | undefined

  constructor(table: Table, paths: TableFile, part?: number) {
    this.table = table
    this.paths = paths
    this.part = part
    this.spacers = new Spacers(table)
    this.pinned = new PinnedFiles([paths.data, paths.lock])
  }

  get sizes(): FileSizes {
    if (this.#sizes !== undefined && this.part !== undefined) return this.#sizes
    const figures = this.table.getStats() as unknown as Parameters<typeof reusableBytes>[0]
    const [pagesBytes, freeBytes] = [(figures.lastPageNumber + 1) * figures.pageSize, reusableBytes(figures)]
    const reusable = freeBytes + bytesAfter(this.paths.data, pagesBytes)
    return (this.#sizes = { usedBytes: pagesBytes - freeBytes, reusableBytes: reusable })
  }

  /** Bytes by which compression has shrunk its records. */
  get savedBytes(): number {
    return (this.#savedBytes ??= savedInAll(this.table))
  }

  /** Reports each entry that is written or removed. @returns a function that stops it */
  watch(watcher: (change: TableChange) => void): () => void {
    assert(this.#watcher === undefined, 'a file has one compaction at a time')
    this.#watcher = watcher
    return () => (this.#watcher = undefined)
  }

  /** See `CommitTerms.passed`. */
  readonly passed = (changes: readonly TableChange[]): void => {
    if (this.#watcher !== undefined) changes.forEach(this.#watcher)
  }

  /** Call it after commits. */
  changed(): void {
    this.#sizes = undefined
    this.#savedBytes = undefined
  }
}

/** All files of the table, as the table writer holds them. */
export class WrittenTable {
  root: WrittenFile
  /** Empty if the table is one file. */
  readonly parts: WrittenFile[]
  /** As the root has it. */
  layout: Layout | undefined
  /** The state of the parts' folder in which all of them were in place. */
  #checkedFolder: string | undefined

  constructor(root: WrittenFile, parts: readonly WrittenFile[] = [], layout?: Layout) {
    this.root = root
    this.parts = [...parts]
    this.layout = layout
  }

  get files(): readonly WrittenFile[] {
    return [this.root, ...this.parts]
  }

  /** The files that have records. */
  get recordFiles(): readonly WrittenFile[] {
    return this.layout === undefined ? [this.root] : this.parts
  }

  fileOf(partition: number): WrittenFile {
    return this.layout === undefined ? this.root : this.parts[partition % this.parts.length]!
  }

  /** Partitions that have records. */
  *partitions(): Generator<number> {
    for (const { table } of this.recordFiles) yield* partitionsIn(table)
  }

  sum(figure: (file: WrittenFile) => number): number {
    return this.files.reduce((sum, file) => sum + figure(file), 0)
  }

  /**
   * What new records will reuse before the disk is full. Free pages serve only their own file, and keys spread evenly over the
   * parts that are in use. So each counts with no more than the fullest one can take: its free pages, and its share of the disk.
   * @param freeBytes what the disk has left
   */
  evenlyReusableBytes(freeBytes: number): number {
    const sizes = this.recordFiles.map(file => file.sizes)
    const meanBytes = sizes.reduce((sum, { usedBytes }) => sum + usedBytes, 0) / sizes.length
    const inUse = sizes.filter(({ usedBytes }) => usedBytes >= meanBytes / 2)
    const eachBytes = Math.min(...inUse.map(each => each.reusableBytes)) + Math.floor(freeBytes / inUse.length)
    return inUse.reduce((sum, each) => sum + Math.min(each.reusableBytes, eachBytes), 0)
  }

  /** Takes the files that a compaction has written. @param layout set after a division */
  replace(files: readonly WrittenFile[], layout: Layout | undefined): void {
    for (const file of files) {
      if (file.part === undefined) this.root = file
      else this.parts[file.part] = file
    }
    this.layout = layout ?? this.layout
  }

  /** See `PinnedFiles.check`. It runs several times a second, so it looks at each part only after their folder has changed. */
  check(): void {
    this.root.pinned.check()
    if (this.layout === undefined) return
    const folder = statSync(dirname(this.parts[0]!.paths.data), { bigint: true, throwIfNoEntry: false })
    const state = folder && `${folder.dev} ${folder.ino} ${folder.ctimeNs}`
    if (state !== undefined && state === this.#checkedFolder) return
    for (const { pinned } of this.parts) pinned.check()
    this.#checkedFolder = folder !== undefined && Date.now() - Number(folder.ctimeMs) > fileTimeStepMs ? state : undefined
  }

  async close(): Promise<void> {
    await Promise.all(this.files.map(({ table }) => table.close()))
  }
}
