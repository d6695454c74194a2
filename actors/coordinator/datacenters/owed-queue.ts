import type { Key } from '../../../model/key.ts'
import { type KeyedRecord, sizeOf } from './record-page.ts'

/** A record that a vnode of this thread has noted as owed. */
export interface OwedRecord extends KeyedRecord {
  readonly partition: number
  /** Identifies the write to that vnode. */
  readonly digest: number
}

/** Records that wait for the window, oldest first. A later record of a key takes the place of the earlier one. */
export class OwedQueue {
  readonly #records = new Map<Key, OwedRecord>()
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  has(key: Key): boolean {
    return this.#records.has(key)
  }

  add(record: OwedRecord): void {
    const before = this.#records.get(record.key)
    this.#records.set(record.key, record)
    this.#bytes += sizeOf(record) - (before === undefined ? 0 : sizeOf(before))
  }

  /** Removes records from the front; by default all. The first may exceed `bytesMax`. */
  take(keysMax = Number.POSITIVE_INFINITY, bytesMax = Number.POSITIVE_INFINITY): OwedRecord[] {
    const taken: OwedRecord[] = []
    let bytes = 0
    for (const record of this.#records.values()) {
      if (taken.length === keysMax || (bytes > 0 && bytes + sizeOf(record) > bytesMax)) break
      bytes += sizeOf(record)
      taken.push(record)
      this.#records.delete(record.key)
    }
    this.#bytes -= bytes
    return taken
  }
}
