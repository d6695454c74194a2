import type { Key } from '../model/key.ts'
import type { OutdatedPage } from './outdated-records.ts'
import { type Completion, CorruptRecord, type RecordStore } from './record-store.ts'

/** The part of a data thread's store that finds records to rewrite. */
export interface RenewableStore extends Pick<RecordStore, 'read' | 'write'> {
  partitions(threads: number): readonly number[]
  outdated(partition: number, after: Key | undefined, keysMax: number): OutdatedPage
  readonly isClosed: boolean
  readonly segment: number
  hasMoved(segment: number): boolean
}

const pageKeysMax = 100
/** Pause between two pages, so that at most a few thousand records are rewritten per second. */
const pauseMs = 20
/** How often to check whether the log has been moved to the table. */
const pollMs = 500

const ignored: Completion = { settled: () => {} }

/**
 * Rewrites every record of a data thread that is not encrypted under the current key, while requests are being served. Each
 * record is read and written in one turn, so no other write can come in between.
 */
export class RecordRenewal {
  readonly #store: RenewableStore
  readonly #threads: number
  #run = 0
  #isDone = false

  /** @param threads number of the host's data threads */
  constructor(store: RenewableStore, threads: number) {
    this.#store = store
    this.#threads = threads
  }

  /** Whether every record is encrypted under the current key. */
  get isDone(): boolean {
    return this.#isDone
  }

  /** Starts over with the current key. */
  begin(): void {
    this.#isDone = false
    void this.#renew(++this.#run)
  }

  async #renew(run: number): Promise<void> {
    // The log may still hold records under earlier keys. The scan finds them only once they are in the table.
    if (!(await this.#awaitLogMoved(run))) return
    for (let found = 1; found > 0; ) {
      found = 0
      for (const partition of this.#store.partitions(this.#threads)) {
        let after: Key | undefined
        do {
          const page = this.#store.outdated(partition, after, pageKeysMax)
          for (const key of page.keys) if (this.#rewrite(partition, key)) found++
          after = page.next
          if (!(await this.#pause(page.keys.length > 0 ? pauseMs : 0, run))) return
        } while (after !== undefined)
      }
      // The table's copy of a rewritten record stays outdated until the log has been moved there.
      if (found > 0 && !(await this.#awaitLogMoved(run))) return
    }
    this.#isDone = true
  }

  /** Waits until everything that is currently in the log has reached the table. @returns whether to continue */
  async #awaitLogMoved(run: number): Promise<boolean> {
    const { segment } = this.#store
    while (!this.#store.hasMoved(segment)) if (!(await this.#pause(pollMs, run))) return false
    return true
  }

  /** @returns false if the record is damaged, in which case repair will replace it */
  #rewrite(partition: number, key: Key): boolean {
    try {
      const record = this.#store.read(partition, key)
      if (record !== undefined) this.#store.write(partition, key, record, 'committed', ignored)
      return true
    } catch (error) {
      if (error instanceof CorruptRecord) return false
      throw error
    }
  }

  /** Lets requests be served. @returns whether to continue */
  async #pause(ms: number, run: number): Promise<boolean> {
    await new Promise(resolve => setTimeout(resolve, ms).unref())
    return run === this.#run && !this.#store.isClosed
  }
}
