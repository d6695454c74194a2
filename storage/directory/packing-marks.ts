import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { flushFolder, replaceFile } from './durable-file.ts'
import { HeldDirectory } from './held-directory.ts'

/**
 * Empty files beside the table, which move and vanish with it.
 * - `packs`: the table writer may pack records
 * - `packed`: the table may have packed records, so releases up to 0.4.0 must refuse the directory
 */
export type PackingMark = 'packs' | 'packed'

export function markFile(directory: string, mark: PackingMark): string {
  return join(directory, 'table', mark)
}

export function hasMark(directory: string, mark: PackingMark): boolean {
  return existsSync(markFile(directory, mark))
}

/** The mark is durable on return. */
export function setMark(directory: string, mark: PackingMark): void {
  replaceFile(markFile(directory, mark), '')
}

export async function removeMark(directory: string, mark: PackingMark): Promise<void> {
  HeldDirectory.checkAround(directory)
  rmSync(markFile(directory, mark), { force: true })
  HeldDirectory.wrote(markFile(directory, mark), undefined)
  await flushFolder(join(directory, 'table'))
}
