import type { Key } from '../../../model/key.ts'
import type { RecordStore } from '../../../storage/record-store.ts'

/** Notes that are counted in the turn in which a count begins. All vnodes of a thread may start in one turn. */
export const firstNotesMax = 64
/** Notes that each later turn counts. */
export const sliceNotesMax = 256

/**
 * How far the hints or the owed notes of a partition have been counted. Writes go on meanwhile, and the ledger counts only those
 * that the cursor has passed. It also assumes one more note for each receiver, so that none seems to have all its writes.
 */
export class NoteCount {
  /** The last key that was counted; undefined at the end. */
  after: Key | undefined
  /** The hosts or datacenters for which a note is assumed. */
  readonly assumed = new Set<number>()

  constructor(after?: Key) {
    this.after = after
  }

  covers(key: Key): boolean {
    return this.after === undefined || key <= this.after
  }

  /** The receivers of the notes that are still to be counted. Costs one seek for each. */
  *receiversAhead(
    store: Pick<RecordStore, 'scan'>,
    partition: number,
    { end, receiverOf, startOf }: NoteKeys
  ): Generator<number> {
    for (let { after } = this; after !== undefined; ) {
      const { pairs, corrupt } = store.scan(partition, after, 1, end)
      const key = corrupt[0] ?? pairs[0]?.key
      if (key === undefined) return
      yield receiverOf(key)
      after = `${startOf(receiverOf(key))}\xff` as Key
    }
  }
}

/** The layout of one kind of notes, which are sorted by their receiver. */
export interface NoteKeys {
  readonly end: Key
  readonly receiverOf: (key: Key) => number
  readonly startOf: (receiver: number) => Key
}
