import type { RangeOptions, Transaction } from 'lmdb'
import { partitionsIn } from '../records/outdated-records.ts'
import { layoutIn } from './table-layout.ts'
import type { TableMap } from './table-map.ts'
import {
  openFile,
  openTableForReading,
  partFile,
  partMapOf,
  rootFile,
  type Table,
  tableMapOf,
  tablePrefixCharacters
} from './table.ts'

/** How long reads share one transaction. While it is open, LMDB cannot reuse pages. */
const viewMs = 100

export type TablePairs = Iterator<{ readonly key: string; readonly value: Buffer }>

const forScans = {
  // A scan verifies and copies each record before it reads the next, so the library need not copy it too.
  decoder: { value: { decode: (bytes: Buffer) => bytes } },
  decoderCopies: { value: true },
  // Leaves the partition out. A key that is sliced from a longer string is slow to compare.
  readKey: { value: (bytes: Buffer, start: number, end: number) => bytes.latin1Slice(start + tablePrefixCharacters, end) }
}

/** One file of the table, as a data thread reads it. */
export class ReadFile {
  readonly table: Table
  readonly path: string
  /** undefined: the root, or the only file. */
  readonly part: number | undefined
  /** The transaction of reads. Left to itself, the library would begin one, and set a timer, in each turn. */
  view: { readonly transaction: Transaction } | undefined
  readonly #range: RangeOptions = {}
  #pairs: { [Symbol.iterator](): TablePairs } | undefined

  constructor(table: Table, path: string, part?: number) {
    this.table = table
    this.path = path
    this.part = part
  }

  /** Reads one range at a time. `getRange` costs more than a seek, so it is called once: each iteration reads its options again. */
  pairs(range: RangeOptions): TablePairs {
    this.#pairs ??= (Object.create(this.table, forScans) as Table).getRange(this.#range)
    Object.assign(this.#range, range)
    return this.#pairs[Symbol.iterator]()
  }

  /** Without the partition. */
  keys(range: RangeOptions): string[] {
    return [...(Object.create(this.table, forScans) as Table).getKeys(range)]
  }
}

/** A data thread's view of the table. It opens the parts of its own partitions at once, and others when they are first read. */
export class TableViews {
  readonly #directory: string
  readonly #isOwn: (partition: number) => boolean
  #root: ReadFile
  /** Empty if the table is one file. */
  #parts: (ReadFile | undefined)[] = []
  #partMap: TableMap | undefined
  #isMappedWhole: boolean
  readonly #viewed: ReadFile[] = []
  #timer: NodeJS.Timeout | undefined

  constructor(directory: string, isOwn: (partition: number) => boolean) {
    this.#directory = directory
    this.#isOwn = isOwn
    this.#root = this.#openRoot()
    this.#isMappedWhole = !tableMapOf(directory).inPieces
    this.#openParts(this.#root)
  }

  get root(): Table {
    return this.#root.table
  }

  /** 0 if the table is one file. */
  get parts(): number {
    return this.#parts.length
  }

  get isDivided(): boolean {
    return this.#parts.length > 0
  }

  /** If not, a transaction keeps all pieces that it has read, and a prefetch would map pieces only to drop them. */
  get isMappedWhole(): boolean {
    return this.#isMappedWhole
  }

  fileOf(partition: number): ReadFile {
    const parts = this.#parts
    if (parts.length === 0) return this.#root
    const part = partition % parts.length
    return (parts[part] ??= this.#openPart(part))
  }

  /** As `fileOf`, with a `view` if the table allows one. */
  viewedFileOf(partition: number): ReadFile {
    const file = this.fileOf(partition)
    if (file.view !== undefined || !this.#isMappedWhole) return file
    file.view = { transaction: file.table.useReadTransaction() }
    if (this.#viewed.push(file) === 1) this.#timer = setTimeout(this.#endViews, viewMs).unref()
    return file
  }

  /** The thread's partitions that have records. */
  partitions(): number[] {
    const files = this.isDivided ? this.#parts : [this.#root]
    return files.flatMap(file => (file === undefined ? [] : [...partitionsIn(file.table)])).filter(this.#isOwn)
  }

  /** From now on, reads see all that was committed so far. */
  renew(): void {
    this.#endViews()
    for (const { table } of this.#files) table.resetReadTxn()
  }

  /**
   * Opens the file that has replaced another. A new root may have parts. If it throws, the old file stays in use.
   * @param part undefined: the root
   * @returns what the caller has to close
   */
  reopen(part: number | undefined): Table | undefined {
    this.#endViews()
    const old = part === undefined ? this.#root : this.#parts[part]
    if (part === undefined) {
      const root = this.#openRoot()
      if (!this.isDivided) this.#openParts(root)
      this.#root = root
    } else if (old !== undefined) this.#parts[part] = this.#openPart(part)
    return old?.table
  }

  async close(): Promise<void> {
    this.#endViews()
    await Promise.all(this.#files.map(({ table }) => table.close()))
  }

  get #files(): ReadFile[] {
    return [this.#root, ...this.#parts.filter(file => file !== undefined)]
  }

  readonly #endViews = (): void => {
    clearTimeout(this.#timer)
    for (const file of this.#viewed.splice(0)) {
      file.view!.transaction.done()
      file.view = undefined
    }
  }

  #openRoot(): ReadFile {
    return new ReadFile(openTableForReading(this.#directory), rootFile(this.#directory).data)
  }

  /** If a part cannot be opened, the root and the others are closed. */
  #openParts(root: ReadFile): void {
    const layout = layoutIn(root.table)
    if (layout === undefined) return
    const parts: (ReadFile | undefined)[] = layout.steps.map(() => undefined)
    try {
      this.#partMap = partMapOf(this.#directory, parts.length)
      for (let partition = 0; partition < layout.partitions; partition++)
        if (this.#isOwn(partition)) parts[partition % parts.length] ??= this.#openPart(partition % parts.length)
    } catch (error) {
      for (const file of [root, ...parts]) void file?.table.close()
      throw error
    }
    this.#parts = parts
    this.#isMappedWhole &&= !this.#partMap.inPieces
  }

  #openPart(part: number): ReadFile {
    const file = partFile(this.#directory, part)
    return new ReadFile(openFile(file, this.#partMap!, 'read'), file.data, part)
  }
}
