import { readFile, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { parseJson } from '../../api/json-value.ts'
import { WorkFailure } from '../work-failure.ts'
import { type BackupDirectory, writeOnce } from './backup-directory.ts'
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

/**
 * Progress of a backup, so that it can be resumed after an interruption. The head and each partition have a file of their own,
 * since object stores cannot append. Earlier releases appended the partitions to the head, one line each.
 */
export class BackupJournal {
  readonly head: JournalHead
  /** By partition. */
  readonly parts = new Map<number, PartCut>()
  readonly #directory: BackupDirectory

  private constructor(directory: BackupDirectory, head: JournalHead) {
    this.head = head
    this.#directory = directory
  }

  static async begin(directory: BackupDirectory, head: JournalHead): Promise<BackupJournal> {
    await writeOnce(join(directory.unfinished, `${head.id}.ndjson`), `${JSON.stringify(head)}\n`)
    return new BackupJournal(directory, head)
  }

  /** Opens the latest interrupted backup. @throws {WorkFailure} there is none, or it cannot be resumed */
  static async resume(directory: BackupDirectory): Promise<BackupJournal> {
    const path = (await directory.journals()).findLast(each => !/\.\d+\.ndjson$/.test(each))
    if (path === undefined)
      throw new WorkFailure(`${directory.path} contains no interrupted backup: run the backup without --resume`)
    const [head] = (await linesOf(path)) as (JournalHead | undefined)[]
    if (head?.id !== basename(path, '.ndjson') || typeof head.cluster_id !== 'string')
      throw new WorkFailure(`${path} is damaged: delete it, and run the backup without --resume`)
    const journal = new BackupJournal(directory, head)
    for (const file of await journal.#files())
      for (const part of await linesOf(file))
        if (isPart(part) && (await directory.has(part.segments))) journal.parts.set(part.partition, part)
    return journal
  }

  async add(part: PartCut): Promise<void> {
    this.parts.set(part.partition, part)
    const path = join(this.#directory.unfinished, `${this.head.id}.${part.partition}.ndjson`)
    // An interrupted run may have left a torn file, or one whose segments are gone.
    await rm(path, { force: true })
    await writeOnce(path, `${JSON.stringify(part)}\n`)
  }

  /** Call after the manifest is written. The head goes first, so that a complete cut is not resumed with half its journal. */
  async remove(): Promise<void> {
    for (const path of await this.#files()) await rm(path, { force: true })
  }

  /** The head first. */
  async #files(): Promise<readonly string[]> {
    return (await this.#directory.journals()).filter(path => basename(path).startsWith(`${this.head.id}.`)).reverse()
  }
}

/** A torn line is undefined. */
async function linesOf(path: string): Promise<unknown[]> {
  return (await readFile(path, 'utf8')).split('\n').map(line => parseJson(line))
}
