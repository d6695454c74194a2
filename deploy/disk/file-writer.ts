import { replaceFileLater } from '../../storage/directory/durable-file.ts'
import { borrowReserve } from '../../storage/directory/reserve.ts'

/** Like `replaceWithReserve`, but does not block the thread. */
export type ReplaceFile = (path: string, content: string, mode?: number) => Promise<void>

/**
 * Writes the small files of the system thread without blocking it. Jobs run one at a time and in order, since they share the
 * reserve. Each caller waits for its job before it adds the next, which limits their number.
 */
export class FileWriter {
  #last: Promise<unknown> = Promise.resolve()
  #jobs = 0

  get isBusy(): boolean {
    return this.#jobs > 0
  }

  run<T>(job: (replace: ReplaceFile) => Promise<T>): Promise<T> {
    this.#jobs++
    const result = this.#last.then(() => job(replace)).finally(() => this.#jobs--)
    this.#last = result.catch(() => {})
    return result
  }

  /** Resolves when the jobs added so far have ended. */
  async idle(): Promise<void> {
    await this.#last
  }
}

async function replace(path: string, content: string, mode?: number): Promise<void> {
  try {
    await replaceFileLater(path, content, mode)
  } catch (error) {
    const giveBack = borrowReserve(path, content, error)
    await replaceFileLater(path, content, mode).finally(giveBack)
  }
}
