import { constants, fstat, read, stat } from 'node:fs'
import { dirname, join } from 'node:path'
import { assert } from '../../model/assertion.ts'
import { directFlag, syncDirectory, type FileOperations, writeWhole } from '../file-operations.ts'
import {
  batchHeaderBytes,
  endMark,
  entryBytes,
  sealBatch,
  segmentFile,
  segmentHeader,
  segmentHeaderBytes,
  segmentSeed,
  type SegmentName,
  writeEntry
} from './log-segment.ts'
import type { Section } from '../memory-table.ts'
import type { RecordFormat } from '../records/record.ts'

const openFlags = constants.O_RDWR | constants.O_CREAT

/** Whether a file can be opened so that each write returns only once it is durable. */
export const canWriteDirectly = directFlag !== 0

type Done = (error: NodeJS.ErrnoException | null) => void

/** A log segment that is being written, or will be. */
export class LogFile {
  readonly name: SegmentName
  readonly path: string
  readonly seed: number
  /** The section of the memory table with the same entries. */
  readonly memory: Section
  fd = -1
  /** The same file, opened with O_DSYNC: one call instead of write and fdatasync. */
  directFd = -1
  /** Bytes written so far. */
  bytes = 0
  /** How many of them are durable. */
  flushedBytes = 0
  /** `bytes`, plus the batches that are still gathering. */
  plannedBytes = segmentHeaderBytes
  /** Something has been written but not flushed. */
  dirty = false
  /** Files that this segment replaces and that still exist. They are deleted once it is flushed. */
  readonly replaces: string[] = []
  /** Unflushed batches that contain the entries of the files in `replaces`. */
  carrying = 0
  readonly #header: Buffer
  /** Of the open file, once it has been checked. */
  #inode: bigint | undefined

  constructor(directory: string, name: SegmentName, memory: Section) {
    this.name = name
    this.path = join(directory, segmentFile(name))
    this.seed = segmentSeed(name)
    this.memory = memory
    this.#header = segmentHeader(name)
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
      this.#writeDurably(files, this.#header, 0, durable)
    })
  }

  #reopen(files: FileOperations, done: Done): void {
    files.open(this.path, openFlags, (error, fd) => {
      if (error) return done(error)
      this.fd = fd
      syncDirectory(files, dirname(this.path), syncError => {
        if (syncError === null) this.bytes = this.flushedBytes = segmentHeaderBytes
        done(syncError)
      })
    })
  }

  /**
   * Finds whether the path still leads to the open file, and that has its header. Log rotation replaces a file, or empties it.
   * The calls run side by side, so that one wake-up of the thread usually takes all results.
   */
  checkInPlace(done: (isInPlace: boolean) => void): void {
    let named: bigint | undefined
    let hasHeader = false
    let open = this.#inode === undefined ? 3 : 2
    const ended = (): void => {
      if (--open === 0) done(hasHeader && named !== undefined && named === this.#inode)
    }
    if (this.#inode === undefined)
      fstat(this.fd, { bigint: true }, (error, stats) => {
        if (error === null) this.#inode = stats.ino
        ended()
      })
    stat(this.path, { bigint: true }, (error, stats) => {
      if (error === null) named = stats.ino
      ended()
    })
    read(this.fd, Buffer.allocUnsafe(segmentHeaderBytes), 0, segmentHeaderBytes, 0, (error, bytes, header) => {
      hasHeader = error === null && bytes === segmentHeaderBytes && header.equals(this.#header)
      ended()
    })
  }

  /** Puts a durable end mark after the batches. */
  markEnd(files: FileOperations, done: Done): void {
    assert(this.flushedBytes === this.bytes, 'an end mark follows only durable batches')
    this.#writeDurably(files, endMark(this.seed, this.flushedBytes), this.bytes, done)
  }

  #writeDurably(files: FileOperations, bytes: Buffer, position: number, done: Done): void {
    writeWhole(files, this.directFd, bytes, position, error =>
      error || canWriteDirectly ? done(error) : files.fdatasync(this.directFd, done)
    )
  }

  /** A segment with the same effect, as one batch with two end marks. Call it once all entries are settled. */
  copy(format: RecordFormat): Buffer {
    const entries = this.memory.partitions.flatMap(pairs => [...(pairs?.values() ?? [])])
    const batch = Buffer.alloc(entries.reduce((sum, { key, record }) => sum + entryBytes(key, record, format), batchHeaderBytes))
    let end = batchHeaderBytes
    for (const { partition, key, record } of entries) end = writeEntry(batch, end, partition, key, record, format)
    sealBatch(batch, end, this.seed, segmentHeaderBytes)
    const mark = endMark(this.seed, segmentHeaderBytes + end)
    return Buffer.concat([this.#header, batch, mark, mark])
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
