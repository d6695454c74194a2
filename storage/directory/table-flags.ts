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
export type TableFlag = 'packs' | 'packed' | 'divides' | 'accept-loss'

export function tableFlagFile(directory: string, flag: TableFlag): string {
  return join(directory, 'table', flag)
}

export function hasTableFlag(directory: string, flag: TableFlag): boolean {
  return existsSync(tableFlagFile(directory, flag))
}

/** The flag is durable on return. */
export function setTableFlag(directory: string, flag: TableFlag): void {
  replaceFile(tableFlagFile(directory, flag), '')
}

export async function removeTableFlag(directory: string, flag: TableFlag): Promise<void> {
  HeldDirectory.checkAround(directory)
  rmSync(tableFlagFile(directory, flag), { force: true })
  HeldDirectory.wrote(tableFlagFile(directory, flag), undefined)
  await flushFolder(join(directory, 'table'))
}
