import { readFileSync, type Stats, statSync } from 'node:fs'
import { resolve, sep } from 'node:path'
import { pinDirectory } from './pinned-files.ts'

/** A small file as this thread last wrote or found it. */
interface KeptFile {
  readonly path: string
  readonly content: string | Uint8Array
  readonly stats: Stats
}

/** The directories that this thread holds. `replaceFile` looks its path up here, so that none of its callers can forget to. */
const held = new Set<HeldDirectory>()

/** One thread's use of a data directory. It knows whether the path still leads there, and what the thread's small files hold. */
export class HeldDirectory {
  readonly #prefix: string
  readonly #pins: { check(): void }[]
  /** By path; undefined while there should be no such file. */
  readonly #kept = new Map<string, KeptFile | undefined>()

  constructor(directory: string) {
    this.#prefix = resolve(directory) + sep
    this.#pins = [pinDirectory(directory)]
    held.add(this)
  }

  /** Call it before a file is made, moved or deleted. @throws {Error} if the path is in a held directory that fails its check */
  static checkAround(path: string): void {
    for (const each of held) if ((resolve(path) + sep).startsWith(each.#prefix)) each.check()
  }

  /** This thread has replaced a file. @param content undefined: it has removed the file */
  static wrote(path: string, content: KeptFile['content'] | undefined): void {
    for (const each of held) if (each.#kept.has(resolve(path))) each.#remember(path, content)
  }

  /** @throws {Error} see `PinnedFiles.check` */
  check(): void {
    for (const pin of this.#pins) pin.check()
  }

  /** Adds files without which the directory is no longer the same. */
  pin(files: { check(): void }): void {
    this.#pins.push(files)
  }

  /** Remembers these files from now on. They need not exist yet. No other thread may write them. */
  keep(paths: readonly string[]): void {
    for (const path of paths) this.#remember(path, statSync(path, { throwIfNoEntry: false }) && readFileSync(path))
  }

  /** The kept files that another program has removed or changed. */
  changedFiles(): KeptFile[] {
    return [...this.#kept.values()].flatMap(file => (file === undefined || isUnchanged(file) ? [] : file))
  }

  /** Idempotent. */
  release(): void {
    held.delete(this)
    this.#kept.clear()
  }

  #remember(path: string, content: KeptFile['content'] | undefined): void {
    this.#kept.set(resolve(path), content === undefined ? undefined : { path, content, stats: statSync(path) })
  }
}

function isUnchanged({ path, content, stats }: KeptFile): boolean {
  const found = statSync(path, { throwIfNoEntry: false })
  return found?.size === stats.size && (found.mtimeMs === stats.mtimeMs || readFileSync(path).equals(Buffer.from(content)))
}
