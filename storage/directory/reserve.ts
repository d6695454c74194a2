import { randomBytes } from 'node:crypto'
import { appendFileSync, statSync, truncateSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fillableBytes } from './disk-space.ts'
import { failureOf } from './pinned-files.ts'

/** What each borrower has to leave in the reserve. The table leaves room for the host's small files, and those for a start. */
const keptBytes = Object.freeze({ table: 2 * 1024 * 1024, file: 1.25 * 1024 * 1024 })

/** A file that holds disk space back, for what must not fail on a full disk. Each borrower has an object of its own. */
export class Reserve {
  readonly path: string
  #lentBytes = 0
  #lastTurn: Promise<unknown> = Promise.resolve()

  constructor(directory: string) {
    this.path = join(directory, 'reserve')
  }

  get bytes(): number {
    return statSync(this.path, { throwIfNoEntry: false })?.size ?? 0
  }

  /** Runs `work` once all earlier work has ended, so that none of it takes the space that was lent to another. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#lastTurn.then(work)
    this.#lastTurn = done.catch(() => {})
    return done
  }

  /** Frees space, which the borrower should take at once, before the logs do. @returns false if it has too little */
  lend(bytes: number, borrower: keyof typeof keptBytes): boolean {
    const leftBytes = this.bytes - bytes
    if (leftBytes < keptBytes[borrower]) return false
    truncateSync(this.path, leftBytes)
    this.#lentBytes += bytes
    return true
  }

  /** Takes back as much of the lent space as the disk has. Call it as soon as some is freed. */
  reclaim(): void {
    if (this.#lentBytes > 0) this.#lentBytes -= this.grow(Math.min(this.#lentBytes, fillableBytes(dirname(this.path))))
  }

  /** @returns the bytes that did fit */
  grow(bytes: number): number {
    const before = this.bytes
    // Random, since zeros take no space on a file system that compresses.
    failureOf(() => appendFileSync(this.path, randomBytes(bytes), { mode: 0o600 }))
    return this.bytes - before
  }
}
