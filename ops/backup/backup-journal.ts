import { type FileHandle, open, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { parseJson } from '../../api/json-value.ts'
import { WorkFailure } from '../work-failure.ts'
import { type BackupDirectory, fileMode } from './backup-directory.ts'
import { isPart, type PartCut } from './manifest.ts'

/** Parameters of a cut. A resumed cut has to have the same ones. */
export interface JournalHead {
  readonly id: string
  readonly began: string
  readonly cluster_id: string
  readonly partitions: number
  readonly bucket: string | null
  readonly parent: string | null
  /** `classesHash`: identifies the classes of keys on which the roots are based. */
  readonly classes: number
}

/** Progress of a backup, with one line for each partition, so that it can be resumed after an interruption. */
export class BackupJournal {
  readonly head: JournalHead
  /** By partition. */
  readonly parts: Map<number, PartCut>
  readonly #path: string
  #file: FileHandle | undefined

  private constructor(head: JournalHead, parts: Map<number, PartCut>, path: string, file: FileHandle) {
    this.head = head
    this.parts = parts
    this.#path = path
    this.#file = file
  }

  static async begin(directory: BackupDirectory, head: JournalHead): Promise<BackupJournal> {
    const path = join(directory.unfinished, `${head.id}.ndjson`)
    const file = await open(path, 'wx', fileMode)
    await file.appendFile(`${JSON.stringify(head)}\n`)
    await file.sync()
    return new BackupJournal(head, new Map(), path, file)
  }

  /** Opens the latest interrupted backup. @throws {WorkFailure} there is none, or it cannot be resumed */
  static async resume(directory: BackupDirectory): Promise<BackupJournal> {
    const path = (await directory.journals()).at(-1)
    if (path === undefined) throw new WorkFailure(`${directory.path} contains no interrupted backup: run it without --resume`)
    const [first, ...lines] = (await readFile(path, 'utf8')).split('\n')
    const head = parseJson(first ?? '') as JournalHead | undefined
    if (typeof head?.id !== 'string' || typeof head.cluster_id !== 'string')
      throw new WorkFailure(`${path} is damaged: delete it, and run the backup without --resume`)
    const parts = new Map<number, PartCut>()
    for (const line of lines) {
      const part = parseJson(line)
      // The last line may be incomplete.
      if (isPart(part) && (await directory.has(part.segments))) parts.set(part.partition, part)
    }
    const file = await open(path, 'a')
    // End an incomplete line.
    await file.appendFile('\n')
    return new BackupJournal(head, parts, path, file)
  }

  async add(part: PartCut): Promise<void> {
    this.parts.set(part.partition, part)
    await this.#file!.appendFile(`${JSON.stringify(part)}\n`)
    await this.#file!.datasync()
  }

  async close(): Promise<void> {
    const file = this.#file
    this.#file = undefined
    await file?.close()
  }

  /** Call after the manifest is written, when the journal is no longer needed. */
  async remove(): Promise<void> {
    await this.close()
    await rm(this.#path, { force: true })
  }
}
