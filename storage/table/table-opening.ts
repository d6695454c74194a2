import { appendFileSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { flushFolder } from '../directory/durable-file.ts'
import { hasMark, markFile, setMark } from '../directory/table-marks.ts'
import { damagedExtension } from '../log/log-segment.ts'
import { checkParts, checkTable, refillOrRestore } from './table-check.ts'
import { TableCommits } from './table-commits.ts'
import { type Layout, layoutIn, stampEntry, stampFault } from './table-layout.ts'
import type { TableMap } from './table-map.ts'
import {
  copyFile,
  newPartsDirectory,
  openFile,
  openTableForWriting,
  partFile,
  partMapOf,
  partsDirectory,
  rootFile,
  type Table,
  tableDirectory
} from './table.ts'
import { WrittenFile, WrittenTable } from './written-table.ts'

/** What a host does about parts that it cannot use. */
export interface PartLosses {
  /** Whether other hosts can fill it again. */
  readonly hasPeers: boolean
  /** Gives the host a new identity, which is durable on return. The files are not changed yet. */
  lost(faults: readonly string[]): void
}

/**
 * Opens the table for its writer, or creates it. It completes or undoes what a crash has left of a compaction.
 * @param losses undefined: a table that lacks a part is refused
 * @throws {Error} if the table cannot be used; the message says why, and what to do
 */
export async function openWrittenTable(directory: string, losses: PartLosses | undefined): Promise<WrittenTable> {
  const paths = rootFile(directory)
  checkRootIsThere(directory)
  mkdirSync(tableDirectory(directory), { recursive: true })
  for (const path of Object.values(copyFile(directory))) rmSync(path, { force: true })
  // A compaction may just have replaced a file.
  for (const folder of [tableDirectory(directory), partsDirectory(directory)]) if (existsSync(folder)) await flushFolder(folder)
  await checkTable(directory)
  const root = new WrittenFile(openTableForWriting(directory), paths)
  try {
    const layout = await settledLayout(directory, root.table)
    return new WrittenTable(root, layout && (await openParts(directory, layout, losses)), layout)
  } catch (error) {
    await root.table.close()
    throw error
  }
}

/** A new root would take the table for empty. @throws {Error} if there are parts without a root */
export function checkRootIsThere(directory: string): void {
  const { data } = rootFile(directory)
  if (existsSync(partsDirectory(directory)) && !existsSync(data))
    throw new Error(`${data} is missing, and the table’s parts cannot be read without it: put it back, or ${refillOrRestore}`)
}

/** A division counts once its root is in place. Its folder gets its name afterwards. */
async function settledLayout(directory: string, root: Table): Promise<Layout | undefined> {
  const [parts, unfinished, { data }] = [partsDirectory(directory), newPartsDirectory(directory), rootFile(directory)]
  let layout: Layout | undefined
  try {
    layout = layoutIn(root)
  } catch (error) {
    throw new Error(`in ${data}, ${(error as Error).message}: ${refillOrRestore}`, { cause: error })
  }
  if (layout === undefined && existsSync(parts))
    throw new Error(`${data} does not belong to the files in ${parts}: put the right one back, or ${refillOrRestore}`)
  if (!existsSync(unfinished)) return layout
  if (layout !== undefined && !existsSync(parts)) renameSync(unfinished, parts)
  else rmSync(unfinished, { recursive: true })
  await flushFolder(tableDirectory(directory))
  return layout
}

async function openParts(directory: string, layout: Layout, losses: PartLosses | undefined): Promise<WrittenFile[]> {
  const files = layout.steps.map((_, part) => partFile(directory, part))
  const faults = await checkParts(files.map(({ data }) => data))
  const map = partMapOf(directory, files.length)
  const tables = new Map<number, Table>()
  try {
    for (const [part, file] of files.entries()) {
      if (faults.has(part)) continue
      const table = openFile(file, map, 'write')
      const fault = stampFault(table, layout, part)
      if (fault === undefined) tables.set(part, table)
      else {
        faults.set(part, `${file.data} ${fault}`)
        await table.close()
      }
    }
    if (faults.size > 0) acceptLoss(directory, [...faults.values()], losses)
    for (const part of faults.keys()) tables.set(part, await emptyPart(directory, layout, part, map))
  } catch (error) {
    await Promise.all([...tables.values()].map(table => table.close()))
    throw error
  }
  return files.map((file, part) => new WrittenFile(tables.get(part)!, file, part))
}

/** The mark stays until the log is recovered: see `LogPosition.readLeftover`. */
function acceptLoss(directory: string, faults: readonly string[], losses: PartLosses | undefined): void {
  if (losses === undefined || !(losses.hasPeers || hasMark(directory, 'accept-loss'))) {
    const others = faults.length === 1 ? '' : `, and ${faults.length - 1} other parts of the table cannot be used either`
    const ways = `put the right files back, or restore a backup. To go on without their keys, create the empty file`
    throw new Error(`${faults[0]}${others}: ${ways} ${markFile(directory, 'accept-loss')}`)
  }
  losses.lost(faults)
  setMark(directory, 'accept-loss')
}

/** Keeps what is there as evidence, or an empty file. After a crash in between, the part is still unusable. */
async function emptyPart(directory: string, layout: Layout, part: number, map: TableMap): Promise<Table> {
  const file = partFile(directory, part)
  mkdirSync(partsDirectory(directory), { recursive: true })
  if (existsSync(file.data)) renameSync(file.data, file.data + damagedExtension)
  else appendFileSync(file.data + damagedExtension, '')
  rmSync(file.lock, { force: true })
  const table = openFile(file, map, 'write')
  const commits = new TableCommits(table, file.data, true)
  await commits.write([stampEntry(layout, part, layout.steps[part]!)])
  await commits.committed()
  for (const folder of [partsDirectory(directory), tableDirectory(directory)]) await flushFolder(folder)
  return table
}
