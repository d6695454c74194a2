import { statSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Remembers which files some paths lead to. Locks and maps follow a file that is renamed or removed, but its path may then lead to
 * the files of another store. The process must keep each file open, or one inside each folder, so that no inode is used again.
 */
export class PinnedFiles {
  readonly #inodes: (readonly [path: string, inode: string | undefined])[]

  /** Paths that lead nowhere are left out. */
  constructor(paths: readonly string[]) {
    this.#inodes = paths.map(path => [path, inodeAt(path)] as const).filter(([, inode]) => inode !== undefined)
  }

  /**
   * @throws {Error} if a path no longer leads to its file. The error has no `code`, so it never passes for a completed deletion.
   * A file system that cannot tell throws its own error, which has one: see `isDiskError`.
   */
  check(): void {
    for (const [path, inode] of this.#inodes) {
      const found = inodeAt(path)
      if (found !== inode) throw new Error(`${path} was ${found === undefined ? 'moved or removed' : 'replaced'} while in use`)
    }
  }
}

/** Without its locked file, a data directory is open to another process. */
export function pinDirectory(directory: string): PinnedFiles {
  return new PinnedFiles([directory, join(directory, 'lock.held')])
}

/** Identifies the locked file of a data directory, if there is one. */
export function lockInode(directory: string): string | undefined {
  return inodeAt(join(directory, 'lock.held'))
}

/** @returns what `check` throws, if anything */
export function failureOf(check: () => void): Error | undefined {
  try {
    check()
    return undefined
  } catch (error) {
    return error as Error
  }
}

/** Whether `check` has failed because of the disk. XFS, for one, answers every call with EIO once it has shut down. */
export function isDiskError({ code }: NodeJS.ErrnoException): boolean {
  // These say that the path has changed: a folder on the way is now a file or a link, or is closed to this user.
  return code !== undefined && !['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'].includes(code)
}

function inodeAt(path: string): string | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false })
  return stats && `${stats.dev}:${stats.ino}`
}
