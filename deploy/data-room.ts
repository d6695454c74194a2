import { randomBytes } from 'node:crypto'
import { accessSync, constants, existsSync, mkdirSync, rmSync, statfsSync, statSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { HostStartError } from './host-start-error.ts'

/**
 * Reserved disk space, freed when a host starts on a full disk. A start needs space, because it moves the log of the last run to
 * the table before anything can be read. Higher: more of a small disk is unused. Lower: a start after many writes may run out of
 * space.
 */
const reserveBytes = 8 * 1024 * 1024
/** The reserve is only created if this much space remains free. */
const freeBesidesReserveMin = 4 * reserveBytes
/** With less free space, a start would fail half-way. */
const startBytesMin = 1024 * 1024

const reserveName = 'reserve'
const usable = constants.W_OK | constants.X_OK

/**
 * Creates the data directory, and checks that a host can start in it.
 * @param option option for choosing another directory, as the user would write it
 * @returns whether the disk was so full that the reserve was freed
 * @throws {HostStartError} one sentence with the path and the cause
 */
export function prepareData(directory: string, option = '--data'): boolean {
  try {
    // Checked first, because on a read-only file system mkdir reports a missing directory.
    accessSync(nearestOf(directory), usable)
    mkdirSync(directory, { recursive: true })
    accessSync(directory, usable)
  } catch (error) {
    throw failureOf(error, directory, option) ?? new HostStartError('data_unusable', (error as Error).message, { cause: error })
  }
  const reserve = join(directory, reserveName)
  const isReleased = freeBytes(directory) < reserveBytes && existsSync(reserve)
  if (isReleased) rmSync(reserve, { force: true })
  const free = freeBytes(directory)
  if (free < startBytesMin)
    throw new HostStartError(
      'disk_full',
      `the disk of ${directory} is full: ${free} bytes are free, but a start needs ${startBytesMin}; free some space`
    )
  return isReleased
}

/** Reserves space for the next start, if there is enough. The host also runs without it. */
export async function keepReserve(directory: string): Promise<void> {
  const path = join(directory, reserveName)
  if (existsSync(path) || freeBytes(directory) < reserveBytes + freeBesidesReserveMin) return
  // Random, since zeros take no space on a file system that compresses.
  await writeFile(path, randomBytes(reserveBytes), { mode: 0o600 }).catch(() => rm(path, { force: true }))
}

/**
 * Explains a system error, or an error of LMDB with the same code: where it occurred and what to do.
 * @returns undefined for any other error, and for files outside the directory
 */
export function dataFailure(error: unknown, directory: string, option = '--data'): HostStartError | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined
  const path = 'path' in error && typeof error.path === 'string' ? resolve(error.path) : resolve(directory)
  return path.startsWith(resolve(directory)) ? failureOf(error, path, option) : undefined
}

function failureOf(error: unknown, path: string, option: string): HostStartError | undefined {
  const { code } = error as { readonly code?: unknown }
  const is = (...codes: readonly unknown[]): boolean => codes.includes(code)
  const full = (text: string): HostStartError => new HostStartError('disk_full', text, { cause: error })
  const unusable = (text: string): HostStartError =>
    new HostStartError('data_unusable', `${text}, or choose another directory with ${option}`, { cause: error })
  if (is('ENOSPC', 28)) return full(`the disk of ${path} is full: free some space`)
  if (is('EDQUOT', 122)) return full(`the disk quota for ${path} is used up: free some space, or raise it`)
  if (is('EROFS', 30)) return unusable(`${path} is on a read-only file system: mount it for writing`)
  if (is('EACCES', 'EPERM', 13, 1))
    return unusable(`this user may not write to ${path}: change its owner to user ${process.getuid?.() ?? ''}`)
  if (is('ENOTDIR', 'EEXIST'))
    return new HostStartError('data_unusable', `${path} is not a directory: choose another one with ${option}`, { cause: error })
  return undefined
}

/** The directory itself, or its nearest existing parent. If a file is in the way, the directory of that file. */
function nearestOf(directory: string): string {
  let path = resolve(directory)
  while (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true && dirname(path) !== path) path = dirname(path)
  return path
}

function freeBytes(directory: string): number {
  const { bavail, bfree, bsize } = statfsSync(directory)
  // Only root can use the reserved blocks of a file system.
  return (process.getuid?.() === 0 ? bfree : bavail) * bsize
}
