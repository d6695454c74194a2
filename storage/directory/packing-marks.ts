import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { flushFolder, replaceFile } from './durable-file.ts'

/**
 * Empty files beside the table, which move and vanish with it.
 * - `packs`: the table writer may pack records
 * - `packed`: the table may have packed records, so releases up to 0.4.0 must refuse the directory
 */
export type PackingMark = 'packs' | 'packed'

export function hasMark(directory: string, mark: PackingMark): boolean {
  return existsSync(join(directory, 'table', mark))
}

/** The mark is durable on return. */
export function setMark(directory: string, mark: PackingMark): void {
  replaceFile(join(directory, 'table', mark), '')
}

export async function removeMark(directory: string, mark: PackingMark): Promise<void> {
  rmSync(join(directory, 'table', mark), { force: true })
  await flushFolder(join(directory, 'table'))
}
