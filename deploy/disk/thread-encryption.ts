import type { LmdbStore } from '../../storage/lmdb-store.ts'
import { RecordCipher } from '../../storage/records/record-cipher.ts'
import { type Background, RecordRenewal } from '../../storage/records/record-renewal.ts'

/** Encrypts the records of a data thread. */
export class ThreadEncryption {
  readonly cipher: RecordCipher
  #keys: string
  #renewal: RecordRenewal | undefined

  /** @returns undefined if there are no keys */
  static of(keys: readonly Uint8Array[]): ThreadEncryption | undefined {
    return keys.length === 0 ? undefined : new ThreadEncryption(keys)
  }

  private constructor(keys: readonly Uint8Array[]) {
    this.cipher = new RecordCipher(keys)
    this.#keys = textOf(keys)
  }

  /**
   * Switches to the first of these keys, and re-encrypts existing records in the background. Idempotent.
   * @param threads number of the host's data threads
   * @returns whether all records are encrypted under the first key
   */
  use(keys: readonly Uint8Array[], store: LmdbStore, threads: number, background: Background): boolean {
    const text = textOf(keys)
    if (text !== this.#keys) {
      this.cipher.renew(keys)
      this.#keys = text
      this.#renewal?.begin()
    }
    if (this.#renewal === undefined) {
      this.#renewal = new RecordRenewal(store, threads, background)
      this.#renewal.begin()
    }
    return this.#renewal.isDone
  }
}

function textOf(keys: readonly Uint8Array[]): string {
  return keys.map(key => Buffer.from(key).toString('base64')).join()
}
