import type { Ref } from '../../bus/bus.ts'
import type { Fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import type { strength } from '../../model/quorum.ts'

/** Quorum terms that an owner's coordinator determined, for a client that queries the owners itself. */
interface PeekTerms {
  /** Index of this request among the client's requests for the key. */
  readonly slot: number
  /** Number of owners that must agree. */
  readonly needed: number
  /** Consistency of a read that this many owners answer. */
  readonly strength: ReturnType<typeof strength>
}

/** Handled by the vnode: sends a client what this replica holds. The reply is `peeked` or `refused`. */
export interface PeekMessage extends PeekTerms {
  readonly kind: 'peek'
  readonly key: Key
  /** Whether a digest of the record is enough. */
  readonly isDigest: boolean
  readonly replyTo: Ref<PeekReply>
}

/** Handled by the client: what one owner holds. */
export interface Peeked extends PeekTerms {
  readonly kind: 'peeked'
  /** Digest of the record; 0 if there is none, or if the record itself is included. */
  readonly digest: number
  /** Canonical encoding of the siblings; empty if there is no record, or only the digest was requested. */
  readonly siblings: Uint8Array
  /** Whether this host accepts several peeks in one message. */
  readonly takesLists?: boolean | undefined
}

/** Handled by the client: replies to several peeks, each with the number that the client gave it. */
export interface PeekedList {
  readonly kind: 'peeked-list'
  readonly answers: readonly { readonly number: number; readonly peeked: Peeked }[]
}

/** Replies to `peek`, handled by the client. */
export type PeekReply = Peeked | { readonly kind: 'refused'; readonly fault: Fault; readonly epoch: string }
