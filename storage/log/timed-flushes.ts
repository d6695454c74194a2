import { directFlag, type FileOperations } from '../file-operations.ts'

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

/** A flush that takes longer has probably waited behind other reads or writes. */
const flushMsMax = 10
/** The disk is then considered slow for a multiple of that time, up to a limit. */
const slowFactor = 4
const slowMsMax = 1_000

/** Tells from the flushes of a commit log whether bulk work should leave the disk to requests. */
export class FlushWatch {
  readonly #now: () => number
  #slowUntilMs = Number.NEGATIVE_INFINITY

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now
  }

  flushed(tookMs: number): void {
    if (tookMs > flushMsMax)
      this.#slowUntilMs = Math.max(this.#slowUntilMs, this.#now() + Math.min(slowMsMax, tookMs * slowFactor))
  }

  readonly isDiskSlow = (): boolean => this.#now() < this.#slowUntilMs
}
