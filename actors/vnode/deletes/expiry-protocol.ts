import type { Ref } from '../../../bus/bus.ts'
import type { ErasureList } from '../shared/erasure-lists.ts'

/**
 * Handled by the vnode, and sent only by the eraser of its thread. A list in a message changes hands: its sender keeps no
 * reference to it. If a message is lost, the vnode's list counts as incomplete, and the eraser scans the partition again.
 */
export type ExpiryMessage =
  /** Asks for the partition's list. The vnode begins a new one of up to `keysMax` keys, for the writes that follow. */
  | { readonly kind: 'lend-expiries'; readonly keysMax: number; readonly replyTo: Ref<ExpiriesLent> }
  /** Gives the list back. The vnode adds the keys that it has noted meanwhile. */
  | { readonly kind: 'return-expiries'; readonly list: ErasureList }
  /** The vnode stops noting keys, until it is asked for its list again. */
  | { readonly kind: 'drop-expiries' }

/** Handled by the eraser. */
export interface ExpiriesLent {
  readonly kind: 'expiries-lent'
  readonly list: ErasureList
}
