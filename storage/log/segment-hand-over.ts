import type { FileOperations } from '../file-operations.ts'
import type { LogFile } from './log-file.ts'

/**
 * Passes sealed segments to the table writer in order, each once the files that it replaces are deleted. Recovery applies every
 * file that it finds. A file that outlived its replacement would overwrite newer records with old ones.
 */
export class SegmentHandOver {
  readonly #files: FileOperations
  readonly #retryMs: number
  readonly #sealed: (segment: LogFile) => void
  /** Oldest first. Their records are in the memory table, whose limit also bounds this list. */
  readonly #waiting: LogFile[] = []
  #isRemoving = false
  #timer: NodeJS.Timeout | undefined

  /** @param retryMs delay after a failed deletion */
  constructor(files: FileOperations, retryMs: number, sealed: (segment: LogFile) => void) {
    this.#files = files
    this.#retryMs = retryMs
    this.#sealed = sealed
  }

  /** Size of the waiting segments, in bytes. */
  get bytes(): number {
    return this.#waiting.reduce((sum, segment) => sum + segment.bytes, 0)
  }

  add(segment: LogFile): void {
    this.#waiting.push(segment)
    this.#advance()
  }

  /** Stops. @returns the waiting segments. They are left to the next start, which applies them in order. */
  stop(): LogFile[] {
    clearTimeout(this.#timer)
    return this.#waiting.splice(0)
  }

  readonly #advance = (): void => {
    if (this.#isRemoving) return
    for (let segment = this.#waiting[0]; segment !== undefined; segment = this.#waiting[0]) {
      if (segment.replaces.length > 0) return this.#remove(segment)
      this.#waiting.shift()
      this.#sealed(segment)
    }
  }

  #remove(segment: LogFile): void {
    this.#isRemoving = true
    segment.removeReplaced(this.#files, () => {
      this.#isRemoving = false
      if (segment.replaces.length === 0) return this.#advance()
      this.#timer = setTimeout(this.#advance, this.#retryMs)
      this.#timer.unref()
    })
  }
}
