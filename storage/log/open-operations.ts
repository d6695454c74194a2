import type { FileOperations } from '../file-operations.ts'

/** Numbers the file operations for which a commit log waits, and knows which have not ended. */
export class OpenOperations {
  readonly files: FileOperations
  /** Oldest first. */
  readonly #open: number[] = []
  #last = 0

  constructor(files: FileOperations) {
    this.files = {
      open: (path, flags, done) => files.open(path, flags, this.#begin(done)),
      write: (fd, buffer, offset, length, position, done) => files.write(fd, buffer, offset, length, position, this.#begin(done)),
      fdatasync: (fd, done) => files.fdatasync(fd, this.#begin(done)),
      fsync: (fd, done) => files.fsync(fd, this.#begin(done)),
      ftruncate: (fd, length, done) => files.ftruncate(fd, length, this.#begin(done)),
      rename: (from, to, done) => files.rename(from, to, this.#begin(done)),
      unlink: (path, done) => files.unlink(path, done),
      close: (fd, done) => files.close(fd, done)
    }
  }

  /** 0 if none is open. */
  get oldest(): number {
    return this.#open[0] ?? 0
  }

  #begin<Results extends unknown[]>(done: (...results: Results) => void): (...results: Results) => void {
    const number = ++this.#last
    this.#open.push(number)
    return (...results) => {
      this.#open.splice(this.#open.indexOf(number), 1)
      done(...results)
    }
  }
}
