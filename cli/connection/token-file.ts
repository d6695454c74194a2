import { randomUUID } from 'node:crypto'
import { type FileHandle, open, realpath, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { syncDirectory } from '../../ops/backup/backup-directory.ts'
import { UsageError } from '../terminal.ts'

/**
 * The file of `--out`. It is prepared before the cluster is asked, so that a wrong path costs no token. The token replaces the
 * old content in one step, so that a refusal changes nothing.
 */
export class TokenFile {
  readonly #path: string
  readonly #temporary: string
  readonly #file: FileHandle

  private constructor(path: string, temporary: string, file: FileHandle) {
    this.#path = path
    this.#temporary = temporary
    this.#file = file
  }

  /** @throws {UsageError} the file cannot be written, or has content although `mayReplace` is false */
  static async prepare(given: string, mayReplace: boolean): Promise<TokenFile> {
    const path = await realpath(given).catch(() => given)
    const old = await stat(path).catch(() => undefined)
    if (/(?:^|\/)$/.test(given) || old?.isFile() === false)
      throw new UsageError(`--out names "${given}", which is not a file: specify a file`)
    if (!mayReplace && old !== undefined && old.size > 0)
      throw new UsageError(
        `--out names ${given}, which is not empty and may contain another token: delete the file, or choose another one`
      )
    const temporary = `${path}.${randomUUID()}`
    let prepared: TokenFile | undefined
    try {
      const file = await open(temporary, 'wx', 0o600)
      prepared = new TokenFile(path, temporary, file)
      // The program that reads the old file must be able to read the new one: as its owner, or by a group that alone may read it.
      const isForGroup = old !== undefined && (old.mode & 0o077) === 0o040
      if (old !== undefined) await file.chown(old.uid, isForGroup ? old.gid : -1)
      if (isForGroup) await file.chmod(0o640)
      return prepared
    } catch (error) {
      await prepared?.close()
      throw new UsageError(
        `--out names ${given}, which cannot be written (${(error as NodeJS.ErrnoException).code}): choose another file`
      )
    }
  }

  async write(token: string): Promise<void> {
    await this.#file.writeFile(`${token}\n`)
    await this.#file.sync()
    await rename(this.#temporary, this.#path)
    await syncDirectory(dirname(this.#path))
  }

  async close(): Promise<void> {
    await this.#file.close()
    await rm(this.#temporary, { force: true })
  }
}
