import { existsSync, readdirSync, statSync } from 'node:fs'
import { constants } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { type GetOptions, open, type RootDatabase } from 'lmdb'
import { isShortage } from '../../model/descriptor-shortage.ts'
import type { Key } from '../../model/key.ts'
import { diskSpace } from '../directory/disk-space.ts'
import { addressSpaceLeft } from './address-space.ts'
import { lz4 } from '../packing/packed-payload.ts'
import { writeKey } from '../records/record.ts'
import { bytesIn, partMapFor, rootMapFor, tableMapFor, type TableMap } from './table-map.ts'

/** Subfolders of the data directory for the LMDB environment and the log segments. */
export function tableDirectory(directory: string): string {
  return join(directory, 'table')
}

export function logDirectory(directory: string): string {
  return join(directory, 'log')
}

export function partsDirectory(directory: string): string {
  return join(tableDirectory(directory), 'parts')
}

/** Holds the parts until their division is complete. */
export function newPartsDirectory(directory: string): string {
  return `${partsDirectory(directory)}.new`
}

/** Whether the table is divided, or is being divided. Releases up to 0.6.0 must then refuse the directory. */
export function hasParts(directory: string): boolean {
  return existsSync(newPartsDirectory(directory)) || existsSync(partsDirectory(directory))
}

/** The two files of an LMDB environment. */
export interface TableFile {
  readonly data: string
  readonly lock: string
}

/** The only file of the table, or the root of a divided one. */
export function rootFile(directory: string): TableFile {
  return { data: join(tableDirectory(directory), 'data.mdb'), lock: join(tableDirectory(directory), 'lock.mdb') }
}

/** The file that a compaction writes. */
export function copyFile(directory: string): TableFile {
  return fileAt(join(tableDirectory(directory), 'copy.mdb'))
}

export function partFile(directory: string, part: number, folderOf = partsDirectory): TableFile {
  return fileAt(join(folderOf(directory), `${String(part).padStart(3, '0')}.mdb`))
}

/** Any file but the root. */
export function fileAt(data: string): TableFile {
  return { data, lock: `${data}-lock` }
}

/** The paths of the parts that are there. */
export function partPathsIn(directory: string): string[] {
  const folder = partsDirectory(directory)
  return (existsSync(folder) ? readdirSync(folder) : []).filter(name => name.endsWith('.mdb')).map(name => join(folder, name))
}

/** A key of the table: two characters of partition, big endian, then the key. So the table is sorted by partition, then key. */
export type TableKey = string

const prefixes: string[] = []

/** @param partition 0 ≤ partition < 65,536 */
export function tablePrefix(partition: number): TableKey {
  return (prefixes[partition] ??= String.fromCharCode(partition >>> 8, partition & 0xff))
}

export const tablePrefixCharacters = 2

export type Table = RootDatabase<Buffer, TableKey>

/** Maximum number of read transactions, including those of external tools. */
const readersMax = 1024
/** The same for a part, which few threads read. */
const partReadersMax = 256
const readerBytes = 64

function readersMaxOf(data: string): number {
  return /^\d/.test(basename(data)) ? partReadersMax : readersMax
}

/** The space that all readers take in the lock file. */
export function lockBytesOf({ data }: TableFile): number {
  return readersMaxOf(data) * readerBytes
}

/** Partition of the key being looked up, kept here to avoid concatenating prefix and key. -1: the key includes its prefix. */
let lookedUp = -1

const keyEncoder = {
  writeKey(key: TableKey, target: Buffer, start: number): number {
    if (lookedUp < 0) return writeKey(target, start, key)
    target[start] = lookedUp >>> 8
    target[start + 1] = lookedUp
    return writeKey(target, start + tablePrefixCharacters, key)
  },
  readKey(target: Buffer, start: number, end: number): TableKey {
    return target.latin1Slice(start, end)
  }
}

/** Opens the table for the only thread that writes. */
export function openTableForWriting(directory: string): Table {
  return openFile(rootFile(directory), tableMapOf(directory), 'write')
}

/** Opens the table for threads that read. It uses no write transaction, so a thread that dies leaves no lock behind. */
export function openTableForReading(directory: string, use: 'read' | 'walk' = 'read'): Table {
  return openFile(rootFile(directory), tableMapOf(directory), use)
}

export function entriesOf(table: Table): number {
  return (table.getStats() as { readonly entryCount: number }).entryCount
}

/** The map that would be chosen now for each of this many parts. */
export function partMapOf(directory: string, parts: number): TableMap {
  const sizes = partPathsIn(directory).map(path => statSync(path, { throwIfNoEntry: false })?.size ?? 0)
  return partMapFor(
    addressSpaceLeft(),
    Math.max(bytesIn([tableDirectory(directory)]) / parts, ...sizes),
    parts,
    diskBytesOf(directory)
  )
}

/** The map that would be chosen now for the only file, or the root. */
export function tableMapOf(directory: string): TableMap {
  if (existsSync(partsDirectory(directory))) return rootMapFor(addressSpaceLeft())
  return tableMapFor(addressSpaceLeft(), bytesIn([tableDirectory(directory), logDirectory(directory)]), diskBytesOf(directory))
}

/** @returns 0 if the directory does not exist yet, or its file system reports no size */
function diskBytesOf(directory: string): number {
  try {
    return diskSpace(directory).bytes
  } catch {
    return 0
  }
}

/** As `isShortage`, also for errors of LMDB, whose code is a number. */
export function lacksDescriptors(error: unknown): boolean {
  const { code } = error as { readonly code?: unknown }
  return isShortage(error) || code === constants.errno.EMFILE || code === constants.errno.ENFILE
}

/**
 * @param use `walk` reads everything, and so gains from the kernel's read-ahead. `fill` never flushes, and neither does any other
 * handle that is opened before this one is closed
 * @throws {Error} if a file that is only read is missing
 */
export function openFile({ data }: TableFile, map: TableMap, use: 'read' | 'walk' | 'write' | 'fill'): Table {
  const readOnly = use === 'read' || use === 'walk'
  if (readOnly && !existsSync(data))
    throw new Error(`there is no table in ${data}: the table writer must be started before the stores are opened`)
  // Later, no file descriptor may be free.
  lz4()
  const isRoot = basename(data) === 'data.mdb'
  const options = {
    path: isRoot ? dirname(data) : data,
    encoding: 'binary' as const,
    keyEncoder,
    readOnly,
    noSubdir: !isRoot,
    // A commit ends when its pages, and then the meta page, are durable. Without sync, a power failure could make the table
    // unreadable. With a writable map, a full disk would kill the process.
    overlappingSync: false,
    noSync: use === 'fill',
    // Threads of one process share the map of the first one, whatever the others request.
    mapSize: map.bytes,
    remapChunks: map.inPieces,
    // The kernel would read up to 512 KB around each missing page. Scans have a prefetch of their own, except in pieces.
    noReadAhead: !map.inPieces && use !== 'walk',
    maxReaders: readersMaxOf(data)
  }
  return open<Buffer, TableKey>(options)
}

/**
 * The pair's framed record in LMDB's reused buffer, valid until the next call. The buffer may be larger than its `length` says.
 */
export function tableRecord(table: Table, partition: number, key: Key, view?: GetOptions): Buffer | undefined {
  // The library's types leave out the second parameter.
  const reader: { getBinaryFast(key: Key, view?: GetOptions): Buffer | undefined } = table
  lookedUp = partition
  try {
    return reader.getBinaryFast(key, view)
  } finally {
    lookedUp = -1
  }
}
