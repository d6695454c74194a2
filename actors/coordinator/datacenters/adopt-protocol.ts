import type { Ref } from '../../../bus/bus.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { Durability } from '../../../storage/record-store.ts'
import type { HintFigures } from '../../vnode/shared/hint-ledger.ts'
import type { PagePiece } from './page-pieces.ts'
import type { RecordPage } from './record-page.ts'

/** How long a coordinator waits for the owners to flush a record from another datacenter. */
export const adoptMs = 2_000
/** The budget of a sender's messages. Time in transit does not count, so the deadline tells the receiver when one arrived. */
export const adoptBudgetMs = 5_000

/** Messages between datacenters, handled by the coordinator. */
export type AdoptMessage =
  /**
   * Handled by the coordinator: gives a record from another datacenter to the owners here. The reply is `adopted` once a quorum
   * of them has flushed it, otherwise `not-adopted`; the sender may then retry.
   */
  | {
      readonly kind: 'adopt'
      readonly key: Key
      readonly siblings: Uint8Array
      /** Set for a write from the backlog: it waits for the thread's budget. */
      readonly work?: string
      readonly replyTo: Ref<AdoptReply>
    }
  /** Handled by the coordinator: as `adopt`, for several records. The reply is `page-adopted`, or `not-adopted` for all. */
  | (RecordPage & { readonly kind: 'adopt-page'; readonly work?: string; readonly replyTo: Ref<AdoptReply> })
  /**
   * Handled by the coordinator, from wire version 21 on: a part of a page with one large record. The part that completes it gets the
   * reply to `adopt-page`, or that to `adopt` if `isAwaited` is set. The others get `piece-taken`, or `not-adopted`.
   */
  | (PagePiece & {
      readonly kind: 'adopt-piece'
      readonly isAwaited: boolean
      readonly work?: string
      readonly replyTo: Ref<AdoptReply>
    })
  /**
   * Handled by the coordinator: lists the writes that this thread still owes to other datacenters. The reply is `owed-listed`.
   */
  | { readonly kind: 'list-owed'; readonly replyTo: Ref<OwedListed> }

/**
 * Handled by the coordinator: sends a key that this thread owes to a datacenter ahead of the backlog. There is no reply if that
 * datacenter does not answer. Comes from the clearer of the same thread only.
 */
export interface Expedite {
  readonly kind: 'expedite'
  readonly dc: string
  readonly partition: number
  readonly key: Key
  /** Whether hosts of that datacenter are away. */
  readonly isShortOfHosts: boolean
  readonly replyTo: Ref<Expedited>
}

export type Expedited =
  /** `tookMs` is set if the datacenter has confirmed a record. */
  { readonly kind: 'expedited'; readonly tookMs?: number } | { readonly kind: 'not-expedited'; readonly fault: Fault }

export function unconfirmedDeletes(dc: string, why: string): Fault {
  return fault('quorum_unavailable', `datacenter ${dc} has not confirmed the deletes (${why})`)
}

/** Timers of a coordinator's senders. */
export type SenderTimer = { readonly kind: 'send-owed' } | { readonly kind: 'look-for-owed' }

/** Handled by the sender. `heldMs` is the time since the arrival, which is no delay of the link. Releases up to 0.5.0 omit it. */
export type AdoptReply =
  | { readonly kind: 'adopted'; readonly acks: readonly AdoptAck[]; readonly heldMs?: number }
  /** A quorum has flushed each record but those at the places `refused`. The fault is that of one of them. */
  | { readonly kind: 'page-adopted'; readonly refused: readonly number[]; readonly fault?: Fault; readonly heldMs: number }
  | { readonly kind: 'piece-taken'; readonly heldMs: number }
  | { readonly kind: 'not-adopted'; readonly fault: Fault }

/** A replica in the other datacenter that stored the record. */
export interface AdoptAck {
  readonly host: string
  readonly zone: string
  readonly dc: string
  readonly role: 'primary' | 'fallback'
  readonly durability: Durability
}

/** Reply to `list-owed`. */
export interface OwedListed {
  readonly kind: 'owed-listed'
  /** Writes still owed, by partition and datacenter. `tag` identifies the datacenter, see `owedTagOf`. */
  readonly owed: readonly { readonly partition: number; readonly tag: number; readonly pending: number }[]
  /** Wall-clock time of the oldest owed write, for each datacenter. */
  readonly oldest: readonly { readonly tag: number; readonly sinceMs: number }[]
  /** Counts since the thread started: created = delivered + superseded + pending. */
  readonly figures: HintFigures
}
