import { mkdir, open, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { chainBegin, chainedLine, entryOf } from '../../model/audit/audit-chain.ts'
import type { AuditCheck } from '../../model/audit/audit-note.ts'
import { limits } from '../../model/limits.ts'
import { digestOfText } from '../../model/text-digest.ts'
import { HeldDirectory } from './held-directory.ts'

/** End of the chain, as this process has written it. */
interface Head {
  readonly file: string
  readonly bytes: number
  readonly hash: string
}

/**
 * An append-only list of entries on disk, one per line, in files named `<name>-<number>.ndjson`. Each line holds the hash of the
 * previous line, even across files. The oldest file is deleted when there are more than `auditFilesMax`. Nothing is created
 * before the first entry. `<name>.last` holds the hash of the last line, so that removing that line is detected even if the host
 * was stopped at the time.
 *
 * Calls must not overlap.
 */
export class AuditFiles {
  readonly #directory: string
  readonly #name: string
  #head: Head | undefined

  constructor(directory: string, name: string) {
    this.#directory = directory
    this.#name = name
  }

  /** Resolves when the entries are on the disk. After a failure, the same entries can be appended again. */
  async append(entries: readonly object[]): Promise<void> {
    HeldDirectory.checkAround(this.#directory)
    let head = this.#head ?? (await this.#open())
    this.#head = undefined
    if (head.bytes >= limits.auditFileBytesMax) head = { file: this.#fileAfter(head.file), bytes: 0, hash: head.hash }
    let { hash } = head
    const lines = entries.map(entry => {
      const line = chainedLine(hash, entry)
      hash = digestOfText(line)
      return `${line}\n`
    })
    const text = Buffer.from(lines.join(''))
    const file = await open(join(this.#directory, head.file), 'a', 0o600)
    try {
      await file.appendFile(text)
      await file.datasync()
    } finally {
      await file.close()
    }
    this.#head = { file: head.file, bytes: head.bytes + text.length, hash }
    // After a crash, this file may hold the hash of an earlier line.
    await writeFile(this.#lastPath, `${hash}\n`, { mode: 0o600 })
    await this.#deleteOldest()
  }

  /** Yields the entries without their hashes, newest first. Lines that are not entries are skipped. */
  async *newestFirst(): AsyncGenerator<Readonly<Record<string, unknown>>> {
    for (const file of (await this.#files()).toReversed())
      for (const line of (await this.#linesOf(file)).toReversed()) {
        const read = entryOf(line)
        if (read !== undefined) yield read.entry
      }
  }

  /** Reads everything again, and compares the hashes. */
  async check(): Promise<AuditCheck> {
    const faults: string[] = []
    let entries = 0
    let hash: string | undefined
    const last = await this.#lastHash()
    let hasLast = last === ''
    for (const file of await this.#files()) {
      for (const [index, line] of (await this.#linesOf(file)).entries()) {
        const read = entryOf(line)
        const place = `${file}, line ${index + 1}`
        if (read === undefined) faults.push(`${place} is not a valid entry: it was changed or damaged`)
        // The first line has no hash to compare with, since earlier files may have been deleted.
        else if (hash !== undefined && read.previous !== hash)
          faults.push(`${place} does not follow the entry before it: an entry was changed, added or removed`)
        hash = digestOfText(line)
        hasLast ||= hash === last
        entries++
        if (faults.length >= faultsMax) return { entries, faults }
      }
    }
    if (!hasLast || (this.#head !== undefined && (hash ?? chainBegin) !== this.#head.hash))
      faults.push('the last entry is not the one that this host wrote: it was changed, or entries after it were removed')
    return { entries, faults }
  }

  get #lastPath(): string {
    return join(this.#directory, `${this.#name}.last`)
  }

  /** The hash in `<name>.last`; '' if none was written. */
  async #lastHash(): Promise<string> {
    return (await readFile(this.#lastPath, 'utf8').catch(() => '')).trim()
  }

  /** Finds the end of the chain. Removes a partial last line, which is left if the process died while writing. */
  async #open(): Promise<Head> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 })
    const file = (await this.#files()).at(-1)
    if (file === undefined) return { file: this.#fileAfter(undefined), bytes: 0, hash: (await this.#lastHash()) || chainBegin }
    const path = join(this.#directory, file)
    const text = await readFile(path)
    const end = text.lastIndexOf('\n') + 1
    if (end < text.length) await truncate(path, end)
    const hashes = text.subarray(0, end).toString().split('\n').slice(0, -1).map(digestOfText)
    const hash = hashes.at(-1) ?? (await this.#hashBefore(file))
    const last = await this.#lastHash()
    // If lines are missing, the chain continues from the last missing one, so that every later check finds the gap.
    return { file, bytes: end, hash: last === '' || last === hash || hashes.includes(last) ? hash : last }
  }

  /** The hash at which a file without a complete line continues the chain. */
  async #hashBefore(file: string): Promise<string> {
    const files = await this.#files()
    const before = files[files.indexOf(file) - 1]
    const last = before === undefined ? undefined : (await this.#linesOf(before)).at(-1)
    return last === undefined ? chainBegin : digestOfText(last)
  }

  async #linesOf(file: string): Promise<readonly string[]> {
    return (await readFile(join(this.#directory, file), 'utf8')).split('\n').filter(line => line !== '')
  }

  /** Names of the audit files, oldest first. */
  async #files(): Promise<readonly string[]> {
    const names = await readdir(this.#directory).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return []
      throw error
    })
    return names.filter(name => this.#numberOf(name) !== undefined).sort()
  }

  #numberOf(file: string): number | undefined {
    const digits = file.startsWith(`${this.#name}-`) ? /^-(\d{8})\.ndjson$/.exec(file.slice(this.#name.length))?.[1] : undefined
    return digits === undefined ? undefined : Number(digits)
  }

  #fileAfter(file: string | undefined): string {
    const number = file === undefined ? 1 : (this.#numberOf(file) ?? 0) + 1
    return `${this.#name}-${String(number).padStart(8, '0')}.ndjson`
  }

  async #deleteOldest(): Promise<void> {
    const files = await this.#files()
    for (const file of files.slice(0, -limits.auditFilesMax)) await rm(join(this.#directory, file))
  }
}

const faultsMax = 16
