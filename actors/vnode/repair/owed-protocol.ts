import type { Ref } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import type { Fault } from '../../../model/fault.ts'

/** Messages about writes owed to other datacenters, handled by the vnode. For `tag` see `owedTagOf`. */
export type OwedMessage =
  /**
   * The datacenter has the write with this `digest`: erases the note, unless a newer version was minted since. `isDropped`: the
   * write was not delivered, because the datacenter was removed.
   */
  | {
      readonly kind: 'owed-delivered'
      readonly tag: number
      readonly key: Key
      readonly digest: number
      readonly isDropped?: true
    }
  /** Timer of the vnode: count all notes again, because one could not be written or erased. */
  | { readonly kind: 'owed-recount' }
  /** Timer of the vnode: continue to count the notes. */
  | { readonly kind: 'owed-slice' }
  /** Asks for a page of owed writes, in key order. The reply is `owed`. */
  | {
      readonly kind: 'owed-page'
      /** As in `replicate`. */
      readonly work?: string
      readonly tag: number
      /** The last key of the previous page. */
      readonly after: Key | undefined
      readonly pairsMax: number
      /** Buckets to leave out. The page ends at the first key of one, and the next begins after that bucket. */
      readonly skips?: readonly string[]
      /** Whether to leave out the records, for a listing. */
      readonly keysOnly: boolean
      readonly replyTo: Ref<OwedReply | OwedFailed>
    }

/** The vnode could not read the page. */
export interface OwedFailed {
  readonly kind: 'failed'
  readonly fault: Fault
}

/** A write that is owed to another datacenter. */
export interface OwedPair {
  readonly key: Key
  readonly sinceMs: number
  /** Digest of the owed write, to be returned with `owed-delivered`. */
  readonly digest: number
  /** The record to deliver; empty if only keys were requested. */
  readonly siblings: Uint8Array
}

/** Reply to `owed-page`, handled by the coordinator's senders. */
export type OwedReply = {
  readonly kind: 'owed'
  readonly pairs: readonly OwedPair[]
  /** Number of notes that are kept because their record is damaged. */
  readonly damaged: number
  /** Where to continue; undefined at the end. */
  readonly next: Key | undefined
}
