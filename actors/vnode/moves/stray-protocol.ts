import type { Ref } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import type { BucketChoice } from '../../ring/key-classes.ts'
import type { Settlement } from '../deletes/floor-protocol.ts'

/**
 * Messages about strays, handled by the vnode. They come from the stray agent of the same host, which no longer owns the
 * partition's keys of some or all buckets.
 */
export type StrayMessage =
  /**
   * Prepares to forget records of these buckets. Their floors go first, because they would be wrong once records are missing. The reply is
   * `eviction` once that is flushed, or `failed` if a floor is being written.
   */
  | { readonly kind: 'begin-eviction'; readonly buckets: BucketChoice; readonly replyTo: Ref<StrayReply | Settlement> }
  /**
   * Forgets these records unless they have changed, because all owners now hold them. The reply is `strays-forgotten`. It is
   * `failed` if the token is no longer valid or the store refused.
   */
  | {
      readonly kind: 'forget-strays'
      readonly token: string
      readonly strays: readonly Stray[]
      readonly replyTo: Ref<StrayReply | Settlement>
    }

/** A user's record, as it was read here. */
export interface Stray {
  readonly key: Key
  readonly digest: number
}

/** Replies of a vnode about strays, handled by the stray agent. */
export type StrayReply =
  /** `token` is valid until the vnode receives a message that only an owner should get. */
  | { readonly kind: 'eviction'; readonly partition: number; readonly token: string }
  | {
      readonly kind: 'strays-forgotten'
      readonly partition: number
      readonly erased: number
      /** Number of listed records that were kept, because they have changed or are damaged. */
      readonly kept: number
    }
