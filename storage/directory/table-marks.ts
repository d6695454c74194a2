import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { flushFolder, replaceFile } from './durable-file.ts'
import { HeldDirectory } from './held-directory.ts'

/**
 * Empty files beside the table, which move and vanish with it.
 * - `packs`: the table writer may pack records
 * - `packed`: the table may have packed records, so releases up to 0.4.0 must refuse the directory
 * - `divides`: the table may be divided without a command
 * - `accept-loss`: a start may replace parts that it cannot use by empty ones; it goes once the log is recovered
 */
export type TableMark = 'packs' | 'packed' | 'divides' | 'accept-loss'

export function markFile(directory: string, mark: TableMark): string {
  return join(directory, 'table', mark)
}

export function hasMark(directory: string, mark: TableMark): boolean {
  return existsSync(markFile(directory, mark))
}

/** The mark is durable on return. */
export function setMark(directory: string, mark: TableMark): void {
  replaceFile(markFile(directory, mark), '')
}

export async function removeMark(directory: string, mark: TableMark): Promise<void> {
  HeldDirectory.checkAround(directory)
  rmSync(markFile(directory, mark), { force: true })
  HeldDirectory.wrote(markFile(directory, mark), undefined)
  await flushFolder(join(directory, 'table'))
}
