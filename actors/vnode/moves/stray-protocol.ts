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

export type ForgetStrays = Extract<StrayMessage, { kind: 'forget-strays' }>

/** From the stray agent of the same host: lists the next records of these buckets, in key order. The reply is `strays`. */
export interface ListStrays {
  readonly kind: 'list-strays'
  readonly buckets: BucketChoice
  readonly after: Key | undefined
  readonly pairsMax: number
  readonly replyTo: Ref<StrayReply | Settlement>
}

/** From the stray agent of the same host: reads records that an owner lacks. The reply is `strays-read`. */
export interface ReadStrays {
  readonly kind: 'read-strays'
  readonly keys: readonly Key[]
  readonly replyTo: Ref<StrayReply | Settlement>
}

/** A user's record, as it was read here. */
export interface Stray {
  readonly key: Key
  readonly digest: number
}

/** Replies of a vnode about strays, handled by the stray agent. */
export type StrayReply =
  | {
      readonly kind: 'strays'
      readonly strays: readonly Stray[]
      /** Undefined at the end. */
      readonly next: Key | undefined
      /** Counts the damaged records, which are not listed. */
      readonly corrupt: number
      /** Whether a floor still applies to these buckets. Missing in earlier releases. */
      readonly hasFloor?: boolean
    }
  | {
      readonly kind: 'strays-read'
      /** Without the records that are missing or damaged. */
      readonly pairs: readonly { readonly key: Key; readonly siblings: Uint8Array }[]
      /** How many of the keys were read. Large records end the reply early. */
      readonly read: number
    }
  /** `token` is valid until the vnode receives a message that only an owner should get. */
  | { readonly kind: 'eviction'; readonly partition: number; readonly token: string }
  | {
      readonly kind: 'strays-forgotten'
      readonly partition: number
      readonly erased: number
      /** Number of listed records that were kept, because they have changed or are damaged. */
      readonly kept: number
    }

/** How long an eviction waits for a page to be listed or compared. A part of the table may have to be read first. */
export const strayPageMs = 15_000
