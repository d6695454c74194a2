import { existsSync, mkdirSync } from 'node:fs'
import { flushFolderNow } from '../directory/durable-file.ts'
import { failureOf, pinDirectory } from '../directory/pinned-files.ts'
import type { FileOperations } from '../file-operations.ts'
import { logDirectory } from '../table/table.ts'

/**
 * Pins a data directory.
 * @returns a check to call before a path in the log's folder is used. If only that folder is gone, the check creates it again, since
 * the records of its segments are still in memory.
 */
export function logFolderCheck(directory: string): () => void {
  const pinned = pinDirectory(directory)
  return () => {
    pinned.check()
    if (existsSync(logDirectory(directory))) return
    mkdirSync(logDirectory(directory), { recursive: true })
    flushFolderNow(directory)
  }
}

/** Makes the operations that take a path fail if `check` throws. */
export function checkedPaths(files: FileOperations, check: () => void): FileOperations {
  const checked = (fail: (error: Error, fd: number) => void, work: () => void): void => {
    const failure = failureOf(check)
    if (failure === undefined) work()
    else setImmediate(fail, failure, -1)
  }
  return {
    open: (path, flags, done) => checked(done, () => files.open(path, flags, done)),
    rename: (from, to, done) => checked(done, () => files.rename(from, to, done)),
    unlink: (path, done) => checked(done, () => files.unlink(path, done)),
    write: (fd, buffer, offset, length, position, done) => files.write(fd, buffer, offset, length, position, done),
    fdatasync: (fd, done) => files.fdatasync(fd, done),
    fsync: (fd, done) => files.fsync(fd, done),
    ftruncate: (fd, length, done) => files.ftruncate(fd, length, done),
    close: (fd, done) => files.close(fd, done)
  }
}
