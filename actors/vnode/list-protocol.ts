import type { Ref, UndeliveredReason } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import type { Durability } from '../../storage/record-store.ts'
import type { Resolver, VnodeReply } from './vnode-protocol.ts'

export const listServerName = 'list-server'

/** Bits of a mask, and so an upper bound for `limits.listRequestsMax`. */
export const placesMax = 32

/** The sender of a list tells its replies apart by slot: one for each place, for its own vnodes, and from here on one for each peer. */
export const firstPeerSlot = placesMax

/** One request of a list. Replies name requests in a mask: bit `place` stands for this one. */
interface Item {
  readonly place: number
  readonly partition: number
  readonly key: Key
}

export interface Compared extends Item {
  /** Digest of the coordinator's record; 0 if it has none. */
  readonly digest: number
}

export interface Replicated extends Item {
  readonly siblings: Uint8Array
}

/** Handled by the list server: compares records with those of this thread. The reply is one `list-done`. */
export interface CompareList {
  readonly kind: 'compare-list'
  readonly items: readonly Compared[]
  readonly replyTo: Ref<ListReply>
}

/** Handled by the list server: a `replicate` for each item. Each item is named in one reply, usually all in the same. */
export interface ReplicateList {
  readonly kind: 'replicate-list'
  readonly items: readonly Replicated[]
  readonly resolver: Resolver
  readonly durability: Durability
  /** As in `replicate`. */
  readonly work?: string
  readonly replyTo: Ref<ListReply>
}

/** Handled by the coordinator. */
export type ListReply =
  /** The records in the mask `done` are the same here, or are stored as durably as requested. */
  | { readonly kind: 'list-done'; readonly done: number }
  /** Any other outcome of one write: the reply of its vnode, or why that was not reached. */
  | { readonly kind: 'list-trouble'; readonly place: number; readonly outcome: VnodeReply | UndeliveredReason }
