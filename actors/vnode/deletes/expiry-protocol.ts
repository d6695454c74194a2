import type { Ref } from '../../../bus/bus.ts'
import type { LentExpiries, Loan, ReturnedExpiries } from '../shared/erasure-lists.ts'
import type { Settlement } from './floor-protocol.ts'

/**
 * Handled by the vnode, and sent only by the eraser of its thread. From a loan until its return, the vnode's list counts as
 * incomplete. So if a message is lost or either actor crashes, the eraser scans the partition again.
 */
export type ExpiryMessage =
  /** Takes the keys that are due out of the partition's list. */
  | ({ readonly kind: 'lend-expiries'; readonly replyTo: Ref<ExpiriesLent | Settlement> } & Loan)
  /** Puts back those that still expire, with those that a scan has found. */
  | ({ readonly kind: 'return-expiries' } & ReturnedExpiries)
  /** The vnode keeps no list, until the next loan. */
  | { readonly kind: 'drop-expiries' }

/** Handled by the eraser. */
export interface ExpiriesLent extends LentExpiries {
  readonly kind: 'expiries-lent'
}
