import { existsSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { type GetOptions, open, type RootDatabase } from 'lmdb'
import type { Key } from '../../model/key.ts'
import { addressSpaceLeft } from './address-space.ts'
import { lz4 } from '../packing/packed-payload.ts'
import { writeKey } from '../records/record.ts'
import { bytesIn, tableMapFor, type TableMap } from './table-map.ts'

/** Subfolders of the data directory for the LMDB environment and the log segments. */
export function tableDirectory(directory: string): string {
  return join(directory, 'table')
}

export function logDirectory(directory: string): string {
  return join(directory, 'log')
}

/** LMDB's two files, and those of the copy that a compaction writes. */
export function tableFiles(directory: string): Readonly<Record<'data' | 'lock' | 'copy' | 'copyLock', string>> {
  const path = (name: string): string => join(tableDirectory(directory), name)
  return { data: path('data.mdb'), lock: path('lock.mdb'), copy: path('copy.mdb'), copyLock: path('copy.mdb-lock') }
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
  return openTable(directory, false)
}

/** Creates the file that will replace the table. */
export function openTableCopy(directory: string): Table {
  return openTable(directory, false, tableFiles(directory).copy)
}

/**
 * Opens the table for threads that read. It uses no write transaction, so a thread that dies leaves no lock behind.
 * @param readsAll for a process that walks the whole table, and so gains from the kernel's read-ahead
 */
export function openTableForReading(directory: string, readsAll = false): Table {
  if (!existsSync(join(tableDirectory(directory), 'data.mdb'))) {
    throw new Error(`there is no table in ${directory}: the table writer must be started before the stores are opened`)
  }
  return openTable(directory, true, undefined, readsAll)
}

/** The map that would be chosen now. */
export function tableMapOf(directory: string): TableMap {
  return tableMapFor(addressSpaceLeft(), bytesIn([tableDirectory(directory), logDirectory(directory)]), diskBytesOf(directory))
}

/** @returns 0 if the directory does not exist yet, or its file system reports no size */
function diskBytesOf(directory: string): number {
  try {
    const { blocks, bsize } = statfsSync(directory)
    return blocks * bsize
  } catch {
    return 0
  }
}

function openTable(directory: string, readOnly: boolean, file?: string, readsAll = false): Table {
  // Later, no file descriptor may be free.
  lz4()
  const map = tableMapOf(directory)
  const options = {
    path: file ?? tableDirectory(directory),
    encoding: 'binary' as const,
    keyEncoder,
    readOnly,
    noSubdir: file !== undefined,
    // A commit ends when its pages, and then the meta page, are durable. Without sync, a power failure could make the table
    // unreadable. With a writable map, a full disk would kill the process.
    overlappingSync: false,
    // Threads of one process share the map of the first one, whatever the others request.
    mapSize: map.bytes,
    remapChunks: map.inPieces,
    // The kernel would read up to 512 KB around each missing page. Scans have a prefetch of their own, except in pieces.
    noReadAhead: !map.inPieces && !readsAll,
    maxReaders: readersMax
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
