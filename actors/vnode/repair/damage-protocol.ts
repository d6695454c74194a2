import type { Ref } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import type { Settlement } from '../deletes/floor-protocol.ts'

/** How far the scrub of a data thread has come. It is stored in the thread's first partition, so it survives a restart. */
export interface ScrubCheckpoint {
  /** When the next pass begins, in milliseconds since 1970; 0 during a pass. */
  readonly dueMs: number
  /** The partition that is being read, and the last key that was read there. */
  readonly partition: number
  readonly after?: Key | undefined
  /** That of the host during the pass. Earlier releases leave it out. */
  readonly incarnation?: number | undefined
}

/** Messages about damaged records, handled by the vnode. They come from the same host only. */
export type RepairMessage =
  /** Verifies the checksums of a page of records, including the system's own. The reply is `scrubbed`. */
  | { readonly kind: 'scrub'; readonly after: Key | undefined; readonly replyTo: Ref<RepairReply | Settlement> }
  /** Stores the scrub's checkpoint. There is no reply: if it is lost, some records are read twice. */
  | { readonly kind: 'mark-scrub'; readonly mark: ScrubCheckpoint }
  /** The reply is `scrub-mark`. */
  | { readonly kind: 'read-scrub-mark'; readonly replyTo: Ref<RepairReply | Settlement> }
  /**
   * Repairs a damaged record with `siblings`: everything that the other owners know of the key, or empty if they know nothing. A
   * record that is no longer damaged is merged instead. The reply is `stored` or `failed`.
   */
  | {
      readonly kind: 'repair-record'
      readonly key: Key
      readonly siblings: Uint8Array
      readonly replyTo: Ref<RepairReply | Settlement>
    }
  /** Timer of the vnode: report records that are still damaged to the repairer again. */
  | { readonly kind: 'remind' }

/** Replies that the scrub agent handles. */
export type RepairReply = Scrubbed | { readonly kind: 'scrub-mark'; readonly mark: ScrubCheckpoint | undefined }

interface Scrubbed {
  readonly kind: 'scrubbed'
  readonly partition: number
  readonly keys: number
  readonly bytes: number
  /** How many of `keys` have a damaged record. The vnode has them repaired. */
  readonly corrupt: number
  readonly next: Key | undefined
}

/**
 * Outcome of repairing a record that only this vnode keeps, so that no other owner can help. `no-note`: the key is not such a
 * record.
 */
export type NoteRepair = 'repaired' | 'lost' | 'no-note'
