import { createReadStream, existsSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { CommandFailure, type Terminal } from '../terminal.ts'

interface FileInfo {
  /** Name to show in messages. */
  readonly name: string
  /** How many bytes will be read; 0 if unknown. */
  readonly bytes: number
  /** Whether the file can be read again from the start. */
  readonly isRepeatable: boolean
  /** The metadata that `nats stream backup` writes next to its data; undefined for other files. */
  readonly backupNotes?: string | undefined
}

/** The input of `carillon import`. Counts the bytes read. */
export class ImportFile {
  readonly about: FileInfo
  bytesRead = 0
  readonly #open: () => AsyncIterable<Uint8Array>

  constructor(about: FileInfo, open: () => AsyncIterable<Uint8Array>) {
    this.about = about
    this.#open = open
  }

  /** Reads the file from the start. */
  async *open(): AsyncGenerator<Uint8Array> {
    for await (const chunk of this.#open()) {
      this.bytesRead += chunk.length
      yield chunk
    }
  }
}

const chunkBytes = 256 * 1024
/** The name for servers from 2.15 on, and for older ones. */
const backupDataNames = ['stream.arc.s2', 'stream.tar.s2']
const backupNotesName = 'backup.json'

/** @param path `-` for standard input, a file, or a directory written by `nats stream backup` */
export async function importFileOf(terminal: Terminal, path: string): Promise<ImportFile> {
  if (path === '-') return new ImportFile({ name: 'standard input', bytes: 0, isRepeatable: false }, () => terminal.input)
  const found = await stat(path)
  if (found.isDirectory()) return backupIn(path)
  return new ImportFile({ name: path, bytes: found.size, isRepeatable: found.isFile() }, () => streamOf(path))
}

async function backupIn(folder: string): Promise<ImportFile> {
  const data = backupDataNames.map(name => join(folder, name)).find(path => existsSync(path))
  if (data === undefined)
    throw new CommandFailure(`${folder} is a directory: specify a file, or a directory written by “nats stream backup”`)
  const backupNotes = await readFile(join(folder, backupNotesName), 'utf8').catch(() => undefined)
  const found = await stat(data)
  // Backups are read twice.
  return new ImportFile({ name: folder, bytes: 2 * found.size, isRepeatable: true, backupNotes }, () => streamOf(data))
}

function streamOf(path: string): AsyncIterable<Uint8Array> {
  return createReadStream(path, { highWaterMark: chunkBytes })
}
