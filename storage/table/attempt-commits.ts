import { open } from 'node:fs/promises'
import type { Reserve } from '../directory/reserve.ts'
import { directFlag } from '../file-operations.ts'
import { TableCommits } from './table-commits.ts'
import type { WrittenFile } from './written-table.ts'

/** The writes of one attempt of the table writer, to any of the table's files. */
export class AttemptCommits {
  readonly #byFile = new Map<WrittenFile, TableCommits>()
  readonly #parts: number
  readonly #reserve: Reserve

  constructor(parts: number, reserve: Reserve) {
    this.#parts = parts
    this.#reserve = reserve
  }

  of(file: WrittenFile): TableCommits {
    const commits =
      this.#byFile.get(file) ??
      new TableCommits(file.table, file.paths.data, {
        parts: file.part === undefined ? undefined : this.#parts,
        reserve: this.#reserve,
        checkPath: () => file.pinned.check(),
        passed: file.passed
      })
    this.#byFile.set(file, commits)
    return commits
  }

  get isIdle(): boolean {
    return [...this.#byFile.values()].every(commits => commits.isIdle)
  }

  /** Waits until the writes so far to these files are committed and durable. @throws {Error} the cause of a failure */
  async durable(files: readonly WrittenFile[] = [...this.#byFile.keys()]): Promise<void> {
    for (const file of files) await this.#byFile.get(file)?.committed()
    // LMDB writes its meta page with O_DSYNC, which is not enough on every system.
    if (directFlag === 0) for (const { paths } of files) await flushData(paths.data)
  }

  /** Waits until all writes have ended, in whatever way. */
  async ended(): Promise<void> {
    for (const [file, commits] of this.#byFile) {
      await commits.ended()
      file.changed()
    }
  }
}

async function flushData(path: string): Promise<void> {
  const file = await open(path, 'r+')
  try {
    await file.datasync()
  } finally {
    await file.close()
  }
}
