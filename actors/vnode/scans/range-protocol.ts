import type { Ref } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { RangeTerms } from './range-scan.ts'

export const rangeServerName = 'range-server'

/** Handled by the range server: lists the first keys of a range in partitions of its thread. Needs wire version 13. */
export interface ReadRange extends RangeTerms {
  readonly kind: 'read-range'
  readonly bucket: string
  /** In ascending order. */
  readonly partitions: readonly number[]
  /** Lists only the keys that have a value, without their records. Otherwise tombstones are listed too. */
  readonly keysOnly: boolean
  /** The ring and the properties by which the caller chose this thread: see `versionOf`. */
  readonly epoch: string
  readonly version: number
  readonly replyTo: Ref<RangeReply>
}

export interface RangeRead {
  readonly kind: 'range-read'
  /** The pairs up to and including `next`, in order: see `encodeParcel`. */
  readonly frame: Uint8Array
  /** Undefined at the end of the range. */
  readonly next: Key | undefined
  /** Partitions of which a damaged record was left out. */
  readonly damaged: readonly number[]
  /** Partitions that this host does not own, or whose data it does not have yet. */
  readonly unowned: readonly number[]
  /** Whether a get would find the same records here: ring and properties are the caller's, and no hints add to them. */
  readonly isSettled: boolean
}

/** Handled by the door that lists. */
export type RangeReply = RangeRead | { readonly kind: 'failed'; readonly fault: Fault }
