import { constants } from 'node:fs'
import { dirname, join } from 'node:path'
import { directFlag, syncDirectory, type FileOperations, writeWhole } from '../file-operations.ts'
import { endMark, segmentFile, segmentHeader, segmentHeaderBytes, segmentSeed, type SegmentName } from './log-segment.ts'
import type { Generation } from '../memory-table.ts'

const openFlags = constants.O_RDWR | constants.O_CREAT

/** Whether a file can be opened so that each write returns only once it is durable. */
export const canWriteDirectly = directFlag !== 0

type Done = (error: NodeJS.ErrnoException | null) => void

/** A log segment that is being written, or will be. */
export class LogFile {
  readonly name: SegmentName
  readonly path: string
  readonly seed: number
  /** The generation of the memory table with the same entries. */
  readonly memory: Generation
  fd = -1
  /** The same file, opened with O_DSYNC: one call instead of write and fdatasync. */
  directFd = -1
  /** Number of the next batch. */
  sequence = 0
  /** Bytes written so far. */
  bytes = 0
  /** `bytes`, plus the batches that are still gathering. */
  plannedBytes = segmentHeaderBytes
  /** Something has been written but not flushed. */
  dirty = false
  /** Files that this segment replaces and that still exist. They are deleted once it is flushed. */
  readonly replaces: string[] = []
  /** Unflushed batches that contain the entries of the files in `replaces`. */
  carrying = 0

  constructor(directory: string, name: SegmentName, memory: Generation) {
    this.name = name
    this.path = join(directory, segmentFile(name))
    this.seed = segmentSeed(name)
    this.memory = memory
  }

  /**
   * Creates the file. It is durable with its header when `done` is called.
   * @param spare a file to reuse. Its new header is durable before it gets its new name, because an old header under a new name
   * would bring old records back
   */
  open(files: FileOperations, spare: string | undefined, done: Done): void {
    files.open(spare ?? this.path, openFlags | directFlag, (error, directFd) => {
      if (error) return done(error)
      this.directFd = directFd
      const durable: Done = writeError => {
        if (writeError) return done(writeError)
        if (spare === undefined) return this.#reopen(files, done)
        files.rename(spare, this.path, renameError => (renameError ? done(renameError) : this.#reopen(files, done)))
      }
      writeWhole(files, directFd, segmentHeader(this.name), 0, writeError =>
        writeError || canWriteDirectly ? durable(writeError) : files.fdatasync(directFd, durable)
      )
    })
  }

  #reopen(files: FileOperations, done: Done): void {
    files.open(this.path, openFlags, (error, fd) => {
      if (error) return done(error)
      this.fd = fd
      syncDirectory(files, dirname(this.path), syncError => {
        if (syncError === null) this.bytes = segmentHeaderBytes
        done(syncError)
      })
    })
  }

  /**
   * Marks the segment as complete, flushes and closes it, so that it is durable before the next one begins. If that fails, the
   * segment merely looks incomplete to recovery.
   */
  seal(files: FileOperations, done: () => void): void {
    const mark = endMark(this.seed, this.sequence)
    const sealed = (): void => {
      this.close(files)
      done()
    }
    const flushApart = this.dirty || !canWriteDirectly
    writeWhole(files, flushApart ? this.fd : this.directFd, mark, this.bytes, () => {
      if (flushApart) files.fdatasync(this.fd, sealed)
      else sealed()
    })
  }

  /** @param done called after each deletion was tried; files that could not be deleted stay in `replaces` */
  removeReplaced(files: FileOperations, done: () => void = ignore): void {
    const paths = [...this.replaces]
    let left = paths.length
    if (left === 0) return done()
    for (const path of paths) {
      files.unlink(path, error => {
        const at = this.replaces.indexOf(path)
        if (at >= 0 && (error === null || error.code === 'ENOENT')) this.replaces.splice(at, 1)
        if (--left === 0) done()
      })
    }
  }

  close(files: FileOperations): void {
    if (this.fd >= 0) files.close(this.fd, ignore)
    if (this.directFd >= 0) files.close(this.directFd, ignore)
    this.fd = this.directFd = -1
  }
}

function ignore(): void {}
