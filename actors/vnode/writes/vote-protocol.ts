import type { Ref } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import type { FloorReply, Settlement } from '../deletes/floor-protocol.ts'

/**
 * Messages about keys of consistent buckets, handled by the vnodes of the owners. A vnode answers only if it serves the same ring
 * as the sender, see `ServedRing.voting`.
 * @see docs/decisions/0030-consistent-buckets.md
 */
export type VoteMessage =
  /**
   * Asks for a vote on the newest version of the record: a value, a delete or an intent. A replica that has seen no higher ballot
   * merges the record. The reply is `voted` once that is flushed, otherwise `outvoted`.
   */
  | {
      readonly kind: 'vote'
      readonly key: Key
      readonly siblings: Uint8Array
      /**
       * Set by a sole owner that has sent no intent: the record from which it worked the value out, empty if there was none. The
       * reply is `outvoted` if the record has changed. Such a vote never leaves its thread, so the wire format lacks this.
       */
      readonly basis?: Uint8Array | undefined
      readonly ring: string
      readonly replyTo: Ref<VoteReply | FloorReply | Settlement>
    }
  /**
   * Asks whether the value with this ballot is still the newest version here. With round 0, asks whether there is no record. The
   * reply is `voted` or `outvoted`.
   */
  | {
      readonly kind: 'confirm'
      readonly key: Key
      readonly round: number
      readonly vnode: number
      readonly counter: number
      readonly ring: string
      readonly replyTo: Ref<VoteReply | FloorReply | Settlement>
    }

export type VoteReply =
  /** `siblings`: the record here after an intent was merged, if it differs from the one that was sent. */
  | { readonly kind: 'voted'; readonly siblings?: Uint8Array | undefined }
  /** `round`: the highest round that this replica has seen. */
  | { readonly kind: 'outvoted'; readonly round: number }
  /** This host serves another ring. */
  | { readonly kind: 'abstained' }
