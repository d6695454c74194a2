import { copyFileSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { emptyContext } from '../../model/causal-context.ts'
import { groupedBy } from '../../model/grouping.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { emptySiblings, write } from '../../model/versions/siblings.ts'
import { encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { flushFile } from '../../storage/directory/durable-file.ts'
import { plainFormat } from '../../storage/records/record.ts'
import { Spacers, tableRange } from '../../storage/table/spacers.ts'
import {
  logDirectory,
  openTableForReading,
  openTableForWriting,
  type Table,
  rootFile,
  type TableKey,
  tablePrefix
} from '../../storage/table/table.ts'
import { ensureSummarySeed, isSeedFile, SummaryWriter } from '../../storage/table/table-summaries.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'

export const partitions = 8
export const bucketName = 'bench'
/** The pairs seem to be written by a host that has left. */
const writerId = 2 ** 40

export function partitionOfName(name: string): number {
  return partitionOf(positionOf(keyOfText(bucketName, name)), partitions)
}

export function tableKeyOf(name: string): TableKey {
  return tablePrefix(partitionOfName(name)) + keyOfText(bucketName, name)
}

/** Moves what is left in the logs of stopped hosts to their tables. */
export async function applyLogs(directories: readonly string[]): Promise<void> {
  for (const directory of directories) await (await startTableWriter({ directory })).writer.close()
}

/** Gives stopped, empty hosts the same pairs, far faster than requests could. @param names in ascending order */
export async function fillTables(
  directories: readonly string[],
  names: readonly string[],
  value: () => Uint8Array
): Promise<void> {
  const first = directories[0]!
  const table = openTableForWriting(first)
  const spacers = new Spacers(table)
  const summaries = new SummaryWriter(ensureSummarySeed(first), plainFormat)
  let counter = 0
  for (const [partition, ofPartition] of groupedBy(names, partitionOfName)) {
    const keys = ofPartition.map(name => keyOfText(bucketName, name))
    const summary = summaries.begin(table, partition, keys)
    table.transactionSync(() => {
      for (const [key, bytes] of spacers.missing(partition)) table.putSync(key, bytes)
      for (const key of keys) {
        const packed = packedRecord(partition, key, ++counter, value())
        summary.count(key, packed)
        table.putSync(tablePrefix(partition) + key, packed)
      }
      for (const [key, bytes] of summary.changes()) {
        if (bytes === undefined) table.removeSync(key)
        else table.putSync(key, bytes)
      }
    })
  }
  await table.close()
  for (const other of directories.slice(1)) await copyTable(first, other)
}

function packedRecord(partition: number, key: Key, counter: number, value: Uint8Array): Buffer {
  const contentType = 'application/octet-stream'
  const version = { vnode: writerId, counter, value, contentType, modifiedMs: Date.now(), expiresMs: 0, tombstone: false }
  const record = encodeSiblings(write(emptySiblings, emptyContext, version))
  const packed = Buffer.allocUnsafe(plainFormat.sizeOf(record))
  plainFormat.write(packed, 0, partition, key, record)
  return packed
}

/** The seed file goes with the table, so that its summaries stay valid. */
async function copyTable(from: string, to: string): Promise<void> {
  copyFileSync(rootFile(from).data, rootFile(to).data)
  await flushFile(rootFile(to).data)
  const [source, target] = [logDirectory(from), logDirectory(to)]
  for (const file of readdirSync(target).filter(isSeedFile)) rmSync(join(target, file))
  for (const file of readdirSync(source).filter(isSeedFile)) copyFileSync(join(source, file), join(target, file))
}

export async function withTables<T>(directories: readonly string[], read: (tables: Table[]) => T | Promise<T>): Promise<T> {
  const tables = directories.map(directory => openTableForReading(directory, 'walk'))
  try {
    return await read(tables)
  } finally {
    for (const table of tables) await table.close()
  }
}

/** How many of these keys have records that differ between the tables. */
export function differingAmong(tables: readonly Table[], names: readonly string[]): number {
  return names.map(tableKeyOf).filter(key => !areEqual(tables.map(table => table.getBinary(key)))).length
}

/** Compares all records of the bucket byte by byte, without trees or summaries. `pairs` counts the keys that any table has. */
export function compareTables(tables: readonly Table[]): { pairs: number; differing: number } {
  const found = { pairs: 0, differing: 0 }
  const start = keyOfText(bucketName, '')
  for (let partition = 0; partition < partitions; partition++) {
    const cursors = tables.map(table => table.getRange(tableRange(partition, start, undefined, false))[Symbol.iterator]())
    const heads: ({ key: TableKey; value: Buffer } | undefined)[] = cursors.map(cursor => cursor.next().value)
    for (;;) {
      const lowest = heads.reduce((low, head) => (low === undefined || (head !== undefined && head.key < low.key) ? head : low))
      if (lowest === undefined) break
      const records = heads.map(head => (head?.key === lowest.key ? head.value : undefined))
      found.pairs++
      if (!areEqual(records)) found.differing++
      for (const [at, record] of records.entries()) if (record !== undefined) heads[at] = cursors[at]!.next().value
    }
  }
  return found
}

function areEqual([first, ...others]: readonly (Buffer | undefined)[]): boolean {
  return first !== undefined && others.every(other => other?.equals(first))
}
