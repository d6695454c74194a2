import { createHash, randomUUID } from 'node:crypto'
import { type FileHandle, mkdir, open, unlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type BackupDirectory, directoryMode, fileMode, moveInto } from './backup-directory.ts'
import {
  encodeEnd,
  encodeEntry,
  encodeHeader,
  type SegmentEntry,
  type SegmentHeader,
  type WrittenSegment
} from './segment-format.ts'

const bufferedBytesMax = 256 * 1024

/** Writes one segment to a temporary file, which gets its name once it is complete and on disk. */
export class SegmentWriter {
  readonly #directory: BackupDirectory
  readonly #header: SegmentHeader
  readonly #hash = createHash('sha256')
  readonly #path: string
  #file: FileHandle | undefined
  #buffered: Buffer[] = []
  #bufferedBytes = 0
  #bytes = 0
  #entries = 0
  #added: string | undefined

  constructor(directory: BackupDirectory, header: SegmentHeader) {
    this.#directory = directory
    this.#header = header
    this.#path = join(directory.segments, `unfinished-${randomUUID()}`)
    this.#buffer(encodeHeader(header))
  }

  get entries(): number {
    return this.#entries
  }

  /** The hash of the finished segment, unless the directory had that file already. */
  get added(): string | undefined {
    return this.#added
  }

  /** Call in ascending order of keys. Resolves once there is room for more. */
  async add(entry: SegmentEntry): Promise<void> {
    this.#buffer(encodeEntry(entry, this.#header.partition))
    this.#entries++
    if (this.#bufferedBytes >= bufferedBytesMax) await this.#write()
  }

  async finish(): Promise<WrittenSegment> {
    this.#buffer(encodeEnd(this.#entries))
    await this.#write()
    await this.#file!.sync()
    await this.#close()
    const hash = this.#hash.digest('hex')
    const path = this.#directory.segmentPath(hash)
    await mkdir(dirname(path), { recursive: true, mode: directoryMode })
    const segment = { hash, bytes: this.#bytes, entries: this.#entries }
    if (!(await this.#directory.has([segment]))) this.#added = hash
    await moveInto(this.#path, path)
    return segment
  }

  /** Removes the incomplete file. */
  async abandon(): Promise<void> {
    const isOpen = this.#file !== undefined
    await this.#close()
    if (isOpen) await unlink(this.#path)
  }

  #buffer(bytes: Buffer): void {
    this.#buffered.push(bytes)
    this.#bufferedBytes += bytes.length
  }

  async #write(): Promise<void> {
    this.#file ??= await open(this.#path, 'wx', fileMode)
    const bytes = Buffer.concat(this.#buffered)
    this.#buffered = []
    this.#bufferedBytes = 0
    this.#hash.update(bytes)
    for (let at = 0; at < bytes.length; ) at += (await this.#file.write(bytes, at)).bytesWritten
    this.#bytes += bytes.length
  }

  async #close(): Promise<void> {
    const file = this.#file
    this.#file = undefined
    await file?.close()
  }
}
