import { spawn } from 'node:child_process'
import { closeSync, existsSync, fstatSync, openSync, readSync, statSync, truncateSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { ownLaunch } from '../../model/node-launch.ts'
import { patience } from '../../model/patience.ts'
import { diskSpace, fillableBytes } from '../directory/disk-space.ts'
import { isOnBtrfs } from './lock-files.ts'
import { PageSet, runPagesMax } from './page-set.ts'
import { bytesIn } from './table-map.ts'
import { TablePage } from './table-page.ts'
import { overwritesInPlace } from './table-room.ts'
import { partPathsIn, rootFile } from './table.ts'

export const refillOrRestore = 'empty the data directory and let the host fetch its data from the replicas, or restore a backup'
const metaBytes = 4096
/** LMDB takes the page size of the machine that creates the file. */
const pageSizes = [4096, 8192, 16_384, 32_768, 65_536]
const metaMagic = 0xbeefc0de
const metaVersion = 2
/** The root of an empty tree. */
const noPage = 2 ** 48 - 1
/** More levels than a tree of LMDB can have. */
const levelsMax = 64
/** Time limit of the walk. An intact file needs far less. */
const walkMsMin = patience.startMs
const walkBytesPerMs = 1_000
/** With less space left, a file system may refuse a page. */
const roomBytesMin = 1024 * 1024
/** The walk exits with this status if it has found damage. Node itself never does. */
export const damagedStatus = 65

export interface Meta {
  readonly pageBytes: number
  readonly lastPage: number
  readonly transaction: number
  /** The tree of records: its levels, numbers of pages and entries, and the page of its root. */
  readonly depth: number
  readonly leaves: number
  readonly overflowPages: number
  readonly entries: number
  readonly root: number
  /** The root of the tree of free pages. */
  readonly freeRoot: number
}

interface TableFile {
  readonly path: string
  readonly size: number
  readonly first: Meta | undefined
  readonly second: Meta | undefined
}

/**
 * Checks the table before it is mapped. LMDB maps its file unchecked, so a truncated file kills the process (SIGBUS), and so does
 * a zeroed meta page (SIGSEGV).
 *
 * An intact file may end before the last page counted in its meta page, since LMDB does not write pages that a transaction took
 * and returned. So a short file is walked in a child process. If that finds everything, the file is extended to its nominal size.
 * @throws {Error} if the table is damaged; the message says how, and what to do
 * @see LMDB, mdb.c, mdb_page_flush: P_LOOSE
 */
export async function checkTable(directory: string): Promise<void> {
  const [damage] = (await checkFiles([rootFile(directory).data])).values()
  if (damage !== undefined) throw new Error(`${damage}: ${refillOrRestore}`)
}

/** As `checkTable`, for the parts of a divided one. @returns what is wrong with those that cannot be used, by index */
export async function checkParts(paths: readonly string[]): Promise<Map<number, string>> {
  const faults = await checkFiles(paths)
  for (const [part, path] of paths.entries())
    if (!statSync(path, { throwIfNoEntry: false })?.size) faults.set(part, `${path} is missing or empty`)
  return faults
}

async function checkFiles(paths: readonly string[]): Promise<Map<number, string>> {
  const faults = new Map<number, string>()
  const short: { readonly index: number; readonly file: TableFile; readonly needed: number }[] = []
  for (const [index, path] of paths.entries()) {
    const file = tableFile(path)
    if (file === undefined) continue
    const [damage, newest] = [metaDamage(file), newestOf(file)]
    const needed = newest === undefined ? 0 : (newest.lastPage + 1) * newest.pageBytes
    if (damage !== undefined) faults.set(index, damage)
    else if (file.size < needed) short.push({ index, file, needed })
  }
  // Most short files are intact, and one process walks them all.
  const areIntact = short.length > 1 && (await walkFiles(short.map(({ file }) => file.path))) === undefined
  for (const { index, file, needed } of short) {
    const broken = areIntact ? undefined : await walkFiles([file.path])
    // If a page of the free list is missing, its reader now gets an error instead of running past the end of the file.
    if (broken === undefined) truncateSync(file.path, needed)
    // A damaged part is replaced, so that needs a proof.
    else if (!broken.isProof)
      throw new Error(`${file.path} may be truncated, but ${broken.why}: restart the host, or ${refillOrRestore}`)
    else
      faults.set(
        index,
        `${file.path} is truncated: it has ${file.size} bytes, its meta page expects ${needed}, and ${broken.why}`
      )
  }
  return faults
}

/**
 * Checks a table that may have been copied while it was written. A copy reads the meta pages first. Later transactions reuse the
 * pages that those lead to, and each page names the transaction that wrote it.
 *
 * It reads one level of the tree at a time, in the order of the file. So its speed is the disk's throughput, not its latency.
 * @param onProgress called after each read, with the bytes of the pages that were checked so far, and those of all files
 * @throws {Error} if the pages come from different times
 */
export async function checkCopiedTable(
  directory: string,
  onProgress?: (bytes: number, fileBytes: number) => void
): Promise<void> {
  const files = [rootFile(directory).data, ...partPathsIn(directory)].flatMap(path => tableFile(path) ?? [])
  const fileBytes = files.reduce((sum, { size }) => sum + size, 0)
  let bytes = 0
  for (const file of files) await checkCopiedFile(file, more => onProgress?.((bytes += more), fileBytes))
}

async function checkCopiedFile(file: TableFile, onChecked: (bytes: number) => void): Promise<void> {
  const meta = newestOf(file)
  if (meta === undefined) return
  const { pageBytes } = meta
  const pages = Math.min(meta.lastPage + 1, Math.floor(file.size / pageBytes))
  const changed = (number: number): Error =>
    new Error(
      `${file.path} changed while it was copied, so its pages come from different times (page ${number}): ${refillOrRestore}. See docs/recovery.md`
    )
  let below = new PageSet(pages)
  const follow = (number: number | undefined): void => {
    if (number === undefined) return
    if (number >= pages) throw changed(number)
    below.add(number)
  }
  for (const root of [meta.root, meta.freeRoot]) if (root !== noPage) follow(root)
  const bytes = Buffer.alloc(runPagesMax * pageBytes)
  const handle = await open(file.path, 'r')
  try {
    for (let depth = 0; !below.isEmpty; depth++) {
      const level = below
      below = new PageSet(pages)
      for (const run of level.runs()) {
        const first = run[0]!
        await handle.read(bytes, 0, (run.at(-1)! + 1 - first) * pageBytes, first * pageBytes)
        for (const number of run) {
          const page = new TablePage(bytes.subarray((number - first) * pageBytes, (number + 1 - first) * pageBytes))
          if (depth > levelsMax || page.number !== number || page.transaction > meta.transaction) throw changed(number)
          for (let index = page.nodes - 1; index >= 0; index--) follow(page.childOf(index))
        }
        onChecked(run.length * pageBytes)
      }
    }
  } finally {
    await handle.close()
  }
}

/** @returns what is wrong with the table's meta pages; undefined if they are intact */
export function tableDamage(directory: string): string | undefined {
  const file = tableFile(rootFile(directory).data)
  return file && metaDamage(file)
}

function metaDamage({ path, first, second }: TableFile): string | undefined {
  if (first === undefined && second === undefined) return `${path} has no intact meta page`
  return first === undefined || second === undefined ? `${path} has lost one of its two meta pages` : undefined
}

/** @returns undefined if there is no table, or nothing was ever stored in it */
function tableFile(path: string): TableFile | undefined {
  if (!existsSync(path)) return undefined
  const fd = openSync(path, 'r')
  try {
    const { size } = fstatSync(fd)
    if (size === 0) return undefined
    const first = metaAt(fd, 0)
    return { path, size, first, second: secondOf(secondPositions(first).map(position => metaAt(fd, position))) }
  } finally {
    closeSync(fd)
  }
}

/** @throws {Error} if the file has no intact meta page */
export async function newestMeta(file: FileHandle): Promise<Meta> {
  const read = async (position: number) => metaIn((await file.read(Buffer.alloc(metaBytes), 0, metaBytes, position)).buffer)
  const first = await read(0)
  const newest = newestOf({ first, second: secondOf(await Promise.all(secondPositions(first).map(read))) })
  if (newest === undefined) throw new Error('the table has no intact meta page')
  return newest
}

/** Where the second meta page may begin. Without the first, the page size is unknown. */
function secondPositions(first: Meta | undefined): readonly number[] {
  return first === undefined ? pageSizes : [first.pageBytes]
}

function secondOf(found: readonly (Meta | undefined)[]): Meta | undefined {
  return found.find(meta => meta !== undefined)
}

function newestOf({ first, second }: Pick<TableFile, 'first' | 'second'>): Meta | undefined {
  return first === undefined || (second !== undefined && second.transaction > first.transaction) ? second : first
}

function metaAt(fd: number, position: number): Meta | undefined {
  const page = Buffer.alloc(metaBytes)
  return readSync(fd, page, 0, metaBytes, position) < 160 ? undefined : metaIn(page)
}

function metaIn(page: Buffer): Meta | undefined {
  if (page.readUInt32LE(24) !== metaMagic || (page.readUInt32LE(28) & 0xffff) !== metaVersion) return undefined
  return {
    pageBytes: page.readUInt32LE(48),
    lastPage: Number(page.readBigUInt64LE(144)),
    transaction: Number(page.readBigUInt64LE(152)),
    depth: page.readUInt16LE(102),
    leaves: page.readUIntLE(112, 6),
    overflowPages: page.readUIntLE(120, 6),
    entries: page.readUIntLE(128, 6),
    root: page.readUIntLE(136, 6),
    freeRoot: page.readUIntLE(88, 6)
  }
}

/**
 * Reads all keys of the table in a child process, so that a crash caused by damage does not affect the host.
 * @returns what is wrong; undefined if nothing is
 */
export async function walkTable(directory: string): Promise<string | undefined> {
  return (await walkFiles([rootFile(directory).data, ...partPathsIn(directory)]))?.why
}

function walkFiles(paths: readonly string[]): Promise<{ readonly why: string; readonly isProof: boolean } | undefined> {
  return new Promise(resolve => {
    const program = fileURLToPath(
      new URL(import.meta.url.endsWith('.ts') ? './table-walk.ts' : './table-walk.js', import.meta.url)
    )
    const { execArgv, env } = ownLaunch(process)
    const wasFull = lacksRoomToOverwrite(paths[0]!)
    const child = spawn(process.execPath, [...execArgv, program, ...paths], { env, stdio: ['ignore', 'pipe', 'pipe'] })
    const size = bytesIn([], paths)
    const timer = setTimeout(() => child.kill('SIGKILL'), Math.max(walkMsMin, size / walkBytesPerMs))
    let [errorText, output] = ['', '']
    const announcedStatus = (): string | undefined => /^status (\d+)\n/m.exec(output)?.[1]
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk.toString()
      if (announcedStatus() !== undefined) child.kill('SIGKILL')
    })
    child.stderr.on('data', (chunk: Buffer) => {
      if (errorText.length < 2000) errorText += chunk.toString()
    })
    child.on('error', error => resolve({ why: `the check of the table could not be started: ${error.message}`, isProof: false }))
    child.on('close', (exitCode, exitSignal) => {
      clearTimeout(timer)
      const announced = announcedStatus()
      const [code, signal] = announced === undefined ? [exitCode, exitSignal] : [Number(announced), null]
      const hasOpened = output.includes('opened')
      const why = [signal === null ? `status ${code}` : `signal ${signal}`, errorText.trim().slice(0, 500)]
        .filter(Boolean)
        .join(': ')
      // A read changes the mapped lock file, for which a full disk may have no page.
      if (signal === 'SIGBUS' && (wasFull || lacksRoomToOverwrite(paths[0]!)))
        return resolve({ why: `the integrity check ended with ${why} because the disk is full`, isProof: false })
      // Otherwise, a lack of disk or address space causes the same signals as damage only while LMDB opens the file.
      const isProof = code === damagedStatus || (hasOpened && (signal === 'SIGBUS' || signal === 'SIGSEGV'))
      resolve(code === 0 ? undefined : { why: `the integrity check ended with ${why}`, isProof })
    })
  })
}

/** Whether the file system may copy a changed page, and has no room for it. @returns false if it does not tell */
function lacksRoomToOverwrite(path: string): boolean {
  try {
    const { bytes, availableBytes } = diskSpace(path)
    if (bytes === 0 || overwritesInPlace(path)) return false
    // What Btrfs counts as free but not as available is for its metadata, not for root.
    return (isOnBtrfs(path) ? availableBytes : fillableBytes(path)) < roomBytesMin
  } catch {
    return false
  }
}
