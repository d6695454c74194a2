import { accessSync, constants, mkdirSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { types } from 'node:util'
import { fillableBytes } from '../../storage/directory/disk-space.ts'
import { releaseReserve } from '../../storage/directory/reserve.ts'
import { HostStartError } from '../host-start-error.ts'

/** With less free space, a start would fail half-way. */
const startBytesMin = 1024 * 1024

const usable = constants.W_OK | constants.X_OK

/**
 * Creates the data directory, private to its owner, and checks that a host can start in it.
 * @param option option for choosing another directory, as the user would write it
 * @returns whether the disk was so full that the reserve was freed
 * @throws {HostStartError} one sentence with the path and the cause
 */
export function prepareData(directory: string, option = '--data'): boolean {
  try {
    // Checked first, because on a read-only file system mkdir reports a missing directory.
    accessSync(nearestOf(directory), usable)
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    accessSync(directory, usable)
  } catch (error) {
    throw failureOf(error, directory, option) ?? new HostStartError('data_unusable', (error as Error).message, { cause: error })
  }
  const isReleased = releaseReserve(directory)
  const free = fillableBytes(directory)
  if (free < startBytesMin)
    throw new HostStartError(
      'disk_full',
      `the disk of ${directory} is full: ${free} bytes are free, but the host needs ${startBytesMin} to start; free some space`
    )
  return isReleased
}

/**
 * Explains a system error, or an error of LMDB with the same code: where it occurred and what to do.
 * @returns undefined for any other error, and for files outside the directory
 */
export function dataFailure(error: unknown, directory: string, option = '--data'): HostStartError | undefined {
  if (!types.isNativeError(error) || !('code' in error)) return undefined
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
  if (is('EDQUOT', 122)) return full(`the disk quota for ${path} is used up: free some space, or raise the quota`)
  if (is('EROFS', 30)) return unusable(`${path} is on a read-only file system: mount it read-write`)
  if (is('EACCES', 'EPERM', 13, 1))
    return unusable(
      `the current user has no permission to write to ${path}: change its owner to user ${process.getuid?.() ?? ''}`
    )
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
