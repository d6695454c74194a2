import { directFlag, type FileOperations } from './file-operations.ts'

/**
 * Wraps file operations to report how long each flush takes. A flush is an fdatasync, or a write to a file opened with `O_DSYNC`.
 * @param now monotonic milliseconds
 */
export function timedFlushes(files: FileOperations, now: () => number, onFlushed: (ms: number) => void): FileOperations {
  const dsyncFds = new Set<number>()
  return {
    open: (path, flags, done) =>
      files.open(path, flags, (error, fd) => {
        if (!error && (flags & directFlag) !== 0) dsyncFds.add(fd)
        done(error, fd)
      }),
    write(fd, buffer, offset, length, position, done) {
      if (!dsyncFds.has(fd)) return files.write(fd, buffer, offset, length, position, done)
      const startMs = now()
      files.write(fd, buffer, offset, length, position, (error, written) => {
        onFlushed(now() - startMs)
        done(error, written)
      })
    },
    fdatasync(fd, done) {
      const startMs = now()
      files.fdatasync(fd, error => {
        onFlushed(now() - startMs)
        done(error)
      })
    },
    fsync: (fd, done) => files.fsync(fd, done),
    ftruncate: (fd, length, done) => files.ftruncate(fd, length, done),
    rename: (from, to, done) => files.rename(from, to, done),
    unlink: (path, done) => files.unlink(path, done),
    close(fd, done) {
      dsyncFds.delete(fd)
      files.close(fd, done)
    }
  }
}
