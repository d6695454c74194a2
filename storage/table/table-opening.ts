import { appendFileSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { flushFolder } from '../directory/durable-file.ts'
import { hasTableFlag, tableFlagFile, setTableFlag } from '../directory/table-flags.ts'
import { LogPosition } from '../log/log-position.ts'
import { damagedExtension } from '../log/log-segment.ts'
import { prepareLockFiles } from './lock-files.ts'
import { checkParts, checkTable, refillOrRestore } from './table-check.ts'
import { TableCommits } from './table-commits.ts'
import {
  type Layout,
  layoutEntries,
  layoutIn,
  layoutOver,
  newerFault,
  partDescriptors,
  labelEntry,
  labelFault
} from './table-layout.ts'
import type { TableMap } from './table-map.ts'
import type { TableChange } from './table-summaries.ts'
import {
  copyFile,
  lacksDescriptors,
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
  /** Whether every key has a replica on another host. */
  readonly hasCopies: boolean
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
  await prepareLockFiles([paths])
  await checkTable(directory)
  const root = new WrittenFile(openTableForWriting(directory), paths)
  try {
    const layout = await settledLayout(directory, root.table)
    return layout === undefined ? new WrittenTable(root) : await withParts(directory, root, layout, losses)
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
    throw new Error(`${data} does not belong to the files in ${parts}: put the matching file back, or ${refillOrRestore}`)
  if (!existsSync(unfinished)) return layout
  if (layout !== undefined && !existsSync(parts)) renameSync(unfinished, parts)
  else rmSync(unfinished, { recursive: true })
  await flushFolder(tableDirectory(directory))
  return layout
}

async function withParts(
  directory: string,
  root: WrittenFile,
  saved: Layout,
  losses: PartLosses | undefined
): Promise<WrittenTable> {
  const files = saved.steps.map((_, part) => partFile(directory, part))
  await prepareLockFiles(files)
  const faults = await checkParts(files.map(({ data }) => data))
  const map = partMapOf(directory, files.length)
  const tables = new Map<number, Table>()
  let layout: Layout
  try {
    for (const [part, file] of files.entries()) {
      if (faults.has(part)) continue
      const table = openFile(file, map, 'write')
      const fault = labelFault(table, saved, part)
      if (fault !== undefined) faults.set(part, `${file.data} ${fault}`)
      if (fault === undefined || fault === newerFault) tables.set(part, table)
      else await table.close()
    }
    layout = layoutOver(saved, tables)
    if (faults.size > 0) {
      // Nothing may change in a directory that is refused after all.
      await new LogPosition(directory, root.table, () => Promise.resolve()).check()
      const isRootSuspect = tables.size === 0 || [...faults.keys()].some(part => tables.has(part))
      acceptLoss(directory, [...faults.values()], isRootSuspect, losses)
      layout = { ...layout, step: Math.max(layout.step, ...layout.steps) }
      await commit(new TableCommits(root.table, root.paths.data), layoutEntries(root.table, layout))
    }
    for (const part of faults.keys()) if (!tables.has(part)) tables.set(part, await emptyPart(directory, layout, part, map))
  } catch (error) {
    await Promise.all([...tables.values()].map(table => table.close()))
    if (!lacksDescriptors(error)) throw error
    const needs = `the table’s ${files.length} parts need ${files.length * partDescriptors} file descriptors`
    throw new Error(`too many files are open, and ${needs}: raise the limit (ulimit -n)`, { cause: error })
  }
  return new WrittenTable(
    root,
    files.map((file, part) => new WrittenFile(tables.get(part)!, file, part)),
    layout
  )
}

/**
 * The flag stays until the log is recovered: see `LogPosition.readLeftover`.
 * @param isRootSuspect the right root may still make the table whole, so only the operator decides
 */
function acceptLoss(directory: string, faults: readonly string[], isRootSuspect: boolean, losses: PartLosses | undefined): void {
  if (losses === undefined || !((losses.hasCopies && !isRootSuspect) || hasTableFlag(directory, 'accept-loss'))) {
    const others = faults.length === 1 ? '' : `, and ${faults.length - 1} other parts of the table cannot be used either`
    const ways = isRootSuspect
      ? `put back the files from the same copy as ${rootFile(directory).data}, or ${refillOrRestore}`
      : 'put the right files back, or restore a backup'
    const consent = `To continue with the keys that can be read, create the empty file ${tableFlagFile(directory, 'accept-loss')}`
    throw new Error(`${faults[0]}${others}: ${ways}. ${consent}`)
  }
  losses.lost(faults)
  setTableFlag(directory, 'accept-loss')
}

async function commit(commits: TableCommits, changes: readonly TableChange[]): Promise<void> {
  await commits.write(changes)
  await commits.finished()
}

/** A file that an earlier start has kept may be the only one with its records. */
function unusedName(path: string): string {
  let name = path + damagedExtension
  for (let number = 2; existsSync(name); number++) name = `${path}.${number}${damagedExtension}`
  return name
}

/** Keeps what is there as evidence, or an empty file. After a crash in between, the part is still unusable. */
async function emptyPart(directory: string, layout: Layout, part: number, map: TableMap): Promise<Table> {
  const file = partFile(directory, part)
  mkdirSync(partsDirectory(directory), { recursive: true })
  if (existsSync(file.data)) renameSync(file.data, unusedName(file.data))
  else appendFileSync(file.data + damagedExtension, '')
  rmSync(file.lock, { force: true })
  await prepareLockFiles([file])
  const table = openFile(file, map, 'write')
  await commit(new TableCommits(table, file.data, { parts: layout.steps.length }), [
    labelEntry(layout, part, layout.steps[part]!)
  ])
  for (const folder of [partsDirectory(directory), tableDirectory(directory)]) await flushFolder(folder)
  return table
}
