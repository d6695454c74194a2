import type { Ref } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { BucketType } from '../../../model/mergeable/bucket-type.ts'

export const clearerName = 'clearer'

/**
 * The passes of a clear, in order. Each begins when all threads have completed the one before.
 * - `hints`: gives the values in hints to the owners, where the next passes find them
 * - `first`: deletes the keys of the partitions whose first reachable owner is this host
 * - `rest`: deletes what is left in all partitions that this host owns, then sends other datacenters the keys that they are owed
 */
export const clearPasses = Object.freeze(['hints', 'first', 'rest'] as const)

/**
 * Handled by the clearer: deletes the records that it had found when it issued `ticket`, and looks for the next ones. An order
 * that arrives late therefore deletes nothing that was written later. Idempotent. Handled by hosts of wire version 10.
 */
export interface ClearOrder {
  readonly kind: 'clear-step'
  /** What the keys begin with, bucket included. */
  readonly keys: Key
  readonly pass: (typeof clearPasses)[number]
  /** The order is refused unless the thread has the same properties and ring: see `versionOf` and `epochOfAll`. */
  readonly type: BucketType
  readonly version: number
  readonly epoch: string
  /** Whether some hosts take no part. They may hold a value whose delete only this replica knows, so deletes are sent again. */
  readonly isShortOfHosts: boolean
  /** Uids of those hosts. A thread may think otherwise of who is away. Releases up to 0.8.0 do not send them. */
  readonly away?: readonly number[]
  /** Uids of the bypassed hosts that take part, since the clear cannot do without them. Releases up to 0.5.0 bypass no host. */
  readonly slowHosts?: readonly number[]
  /** From the last reply. If it is 0 or unknown, the pass begins. */
  readonly ticket: number
  readonly replyTo: Ref<ClearReply>
}

export interface ClearReply {
  readonly kind: 'clear-stepped'
  /** For the next order; undefined if the pass is complete. */
  readonly ticket?: number | undefined
  /** Number of keys with a value that this step has deleted. */
  readonly deleted: number
  /** Why some records could not be deleted. The next order tries them again. */
  readonly fault?: Fault | undefined
}

/** How long a clearer may take to reply. */
export const clearStepMsMax = 4_000
