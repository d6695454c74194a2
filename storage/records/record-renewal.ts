import type { Key } from '../../model/key.ts'
import type { OutdatedPage } from './outdated-records.ts'
import { type Completion, CorruptRecord, type RecordStore } from '../record-store.ts'

/** The part of a data thread's store that finds records to rewrite. */
export interface RenewableStore extends Pick<RecordStore, 'read' | 'write' | 'makeRoom'> {
  partitions(threads: number): readonly number[]
  outdated(partition: number, after: Key | undefined, keysMax: number): OutdatedPage
  readonly isClosed: boolean
  readonly segment: number
  hasMoved(segment: number): boolean
}

/** Runs a slice of background work when the thread has time for it. */
export type Background = <T>(slice: () => T) => Promise<T>

const pageKeysMax = 100
/** How often to check whether the log has been moved to the table. */
const pollMs = 100

const ignored: Completion = { settled: () => {} }

/**
 * Rewrites every record of a data thread that is not encrypted under the current key, while requests are being served. Each
 * record is read and written in one turn, so no other write can come in between.
 */
export class RecordRenewal {
  readonly #store: RenewableStore
  readonly #threads: number
  readonly #background: Background
  #run = 0
  #isDone = false

  /** @param threads number of the host's data threads */
  constructor(store: RenewableStore, threads: number, background: Background) {
    this.#background = background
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
          if (!(await this.#until(() => this.#store.makeRoom(), run))) return
          const from = after
          const page = await this.#background(() => (this.#isOver(run) ? undefined : this.#renewPage(partition, from)))
          if (page === undefined || this.#isOver(run)) return
          found += page.rewritten
          after = page.next
        } while (after !== undefined)
      }
      // The table's copy of a rewritten record stays outdated until the log has been moved there.
      if (found > 0 && !(await this.#awaitLogMoved(run))) return
    }
    this.#isDone = true
  }

  /** Waits until everything that is currently in the log has reached the table. @returns whether to continue */
  #awaitLogMoved(run: number): Promise<boolean> {
    const { segment } = this.#store
    return this.#until(() => this.#store.hasMoved(segment), run)
  }

  async #until(holds: () => boolean, run: number): Promise<boolean> {
    while (!holds()) {
      await new Promise(resolve => setTimeout(resolve, pollMs).unref())
      if (this.#isOver(run)) return false
    }
    return true
  }

  #renewPage(partition: number, after: Key | undefined): { readonly rewritten: number; readonly next: Key | undefined } {
    const { keys, next } = this.#store.outdated(partition, after, pageKeysMax)
    return { rewritten: keys.filter(key => this.#rewrite(partition, key)).length, next }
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

  #isOver(run: number): boolean {
    return run !== this.#run || this.#store.isClosed
  }
}
