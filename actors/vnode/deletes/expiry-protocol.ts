import type { Ref } from '../../../bus/bus.ts'
import type { BucketChoice } from '../../ring/key-classes.ts'
import type { ExpiringKey } from '../shared/expiries.ts'
import type { Settlement } from './floor-protocol.ts'

/**
 * Handled by the vnode in `vnode-expiries.ts`, and sent only by the eraser of its thread. If a message of a scan is lost, or the
 * eraser crashes, the list stays incomplete, and the partition is scanned again.
 */
export type ExpiryMessage =
  | BeginExpiries
  | ({ readonly kind: 'update-expiries' } & ExpiryUpdate)
  /** The scan has ended. The list is complete if it has had this many updates. */
  | { readonly kind: 'complete-expiries'; readonly updates: number }
  /** The vnode keeps no list, until the next one begins. */
  | { readonly kind: 'drop-expiries' }

/** Replaces the partition's list by an empty one. */
export interface BeginExpiries {
  readonly kind: 'begin-expiries'
  /** A scan is needed only if a value may have expired by this time, in milliseconds since 1970. */
  readonly byMs: number
  /** Number of lists that share the thread's budget. */
  readonly lists: number
  readonly replyTo: Ref<ExpiriesBegun | Settlement>
}

/** At most one page of keys. */
export interface ExpiryUpdate {
  /** Keys that a scan has found, and that are not due yet. */
  readonly found?: readonly ExpiringKey[]
  /** Due keys that the eraser is done with. Each stays listed only if its record still has a value that expires. */
  readonly checked?: readonly ExpiringKey[]
}

/** Handled by the eraser. */
export interface ExpiriesBegun {
  readonly kind: 'expiries-begun'
  /** The buckets to scan; undefined if no value is due yet. */
  readonly buckets: BucketChoice | undefined
}
