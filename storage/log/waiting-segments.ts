import { closeSync, existsSync, mkdirSync, openSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { flushFolderNow, replaceUnheldFile } from '../directory/durable-file.ts'
import { failureOf, lockInode, PinnedFiles } from '../directory/pinned-files.ts'
import type { TableWriterRequest } from '../table/table-writer-protocol.ts'
import { logDirectory } from '../table/table.ts'
import { segmentNameOf } from './log-segment.ts'
import { substitute } from './sealed-segments.ts'
import { readSealedSegment } from './segment-reader.ts'

interface WaitingSegment {
  readonly path: string
  /** Size of the sealed file. */
  readonly bytes: number
  /** A copy from memory, left by a store that has closed. The limit of its memory table bounds these. */
  readonly segment?: Uint8Array
}

/** The sealed segments that are not in the table yet. If they are left to recovery, this makes sure that it finds their files. */
export class WaitingSegments {
  readonly #byPath = new Map<string, WaitingSegment>()
  readonly #directory: string
  readonly #pinned: PinnedFiles
  readonly #lock: string | undefined
  /** The open data directory. On Linux, it can be reached through this even after it was renamed. */
  #fd: number | undefined

  constructor(directory: string) {
    this.#directory = directory
    this.#pinned = new PinnedFiles([directory])
    this.#lock = lockInode(directory)
    if (existsSync('/proc/self/fd')) this.#fd = openSync(directory, 'r')
  }

  get bytes(): number {
    return [...this.#byPath.values()].reduce((sum, { bytes }) => sum + bytes, 0)
  }

  add(segment: WaitingSegment): void {
    this.#byPath.set(segment.path, segment)
  }

  /** Ignores a segment that has reached the table meanwhile. */
  keepCopy(request: TableWriterRequest & { readonly kind: 'put-back' }): void {
    if (!request.isHandedOver || this.#byPath.has(request.path)) this.add(request)
  }

  delete(path: string): void {
    this.#byPath.delete(path)
  }

  /**
   * Writes the missing and damaged files of a thread that has ended, and forgets its segments.
   * @param thread undefined: all threads
   * @returns a text for each segment that could not be saved
   */
  async putBack(thread: number | undefined): Promise<string[]> {
    const failures: string[] = []
    for (const [path, waiting] of this.#byPath) {
      if (thread !== undefined && segmentNameOf(basename(path))?.thread !== thread) continue
      this.delete(path)
      await this.#repair(waiting).catch((error: Error) => failures.push(`${path}: ${error.message}`))
    }
    return failures
  }

  async #repair({ path, bytes, segment }: WaitingSegment): Promise<void> {
    if (this.#fd === undefined) this.#pinned.check()
    const directory = this.#fd === undefined ? this.#directory : `/proc/self/fd/${this.#fd}`
    const file = join(logDirectory(directory), basename(path))
    const { damage, isMissing } = await readSealedSegment(file, segmentNameOf(basename(path))!, bytes)
    if (damage.length === 0) return
    if ((lockInode(directory) ?? this.#lock) !== this.#lock) throw new Error('another process has locked the directory')
    if (!existsSync(dirname(file))) {
      mkdirSync(dirname(file))
      flushFolderNow(directory)
    }
    const failure = segment === undefined ? new Error('its thread has died') : failureOf(() => replaceUnheldFile(file, segment))
    if (failure === undefined) return
    // Recovery would not notice that the file is missing or empty.
    if (isMissing === true || statSync(file).size === 0) replaceUnheldFile(file, substitute)
    throw failure
  }

  /** Idempotent. */
  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd)
    this.#fd = undefined
  }
}
