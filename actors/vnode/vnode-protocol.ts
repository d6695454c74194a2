import type { Ref } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import type { Clearing } from '../../model/deletes/clearing.ts'
import type { Era } from '../../model/versions/era.ts'
import type { Count, StoredNumber } from '../../model/count.ts'
import type { Fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import type { KnownRange } from '../../model/repair/known-ranges.ts'
import type { ValueUpdate } from '../../model/mergeable/apply.ts'
import type { Siblings } from '../../model/versions/siblings.ts'
import type { VersionVector } from '../../model/versions/version-vector.ts'
import type { Durability } from '../../storage/record-store.ts'
import type { KeptFloor } from '../ring/floor-codec.ts'
import type { RepairMessage, RepairReply } from './repair/damage-protocol.ts'
import type { ExpiryMessage } from './deletes/expiry-protocol.ts'
import type { FloorMessage, FloorReply, RestoreMessage, SweepMessage } from './deletes/floor-protocol.ts'
import type { TreeMessage, TreeReply } from './repair/merkle-protocol.ts'
import type { OwedMessage, OwedReply } from './repair/owed-protocol.ts'
import type { PeekMessage } from './peek-protocol.ts'
import type { ParcelPair, PartitionRoot } from './moves/parcel.ts'
import type { ListStrays, ReadStrays, StrayMessage, StrayReply } from './moves/stray-protocol.ts'
import type { VoteMessage, VoteReply } from './writes/vote-protocol.ts'
import type { WriteCondition } from './writes/write-condition.ts'

/**
 * How a bucket resolves concurrent values: `siblings` keeps them all for the reader, `last-write-wins` keeps the one with the
 * latest timestamp.
 */
export type Resolver = BucketProperties['resolver']

/** The counts that share a write, in order. */
export interface Counting {
  /** What a quorum holds. */
  readonly known: Siblings
  /** Each with the deadline of its request, on the thread's clock. */
  readonly counts: readonly (Count & { readonly deadlineMs: number })[]
}

/** What one count has written, with the context and the digest of the record after it; or why it was left out. */
export type CountResult = (StoredNumber & { readonly context: CausalContext; readonly digest: number }) | Fault

/** All messages that a vnode handles. */
export type VnodeMessage =
  | TreeMessage
  | HintMessage
  | RepairMessage
  | FloorMessage
  | SweepMessage
  | TakeoverMessage
  | StrayMessage
  | ListStrays
  | ReadStrays
  | PeekMessage
  | RestoreMessage
  | OwedMessage
  | VoteMessage
  | ExpiryMessage
  /**
   * Mints a dot for a new value or tombstone, and stores it. Comes from the coordinator of the same thread only. There are two
   * replies: `minted` at once, `stored` when it is durable.
   */
  | {
      readonly kind: 'write'
      readonly key: Key
      readonly value: Uint8Array
      readonly contentType: string
      readonly tombstone: boolean
      readonly context: CausalContext | undefined
      /** If the condition does not hold, the write fails with `key_exists` or `precondition_failed`. */
      readonly condition?: WriteCondition | undefined
      /** Set if the write changes a mergeable value; `value` is then empty. */
      readonly update?: ValueUpdate | undefined
      /** Set if the write adds to a plain number; `value` is then empty. */
      readonly counting?: Counting | undefined
      /** Set by a set or a count: the write also replaces all that this replica holds. */
      readonly replacesAll?: boolean | undefined
      /** See `PutRequest`. */
      readonly isSetImplied?: boolean | undefined
      /** The era of the bucket, as far as the coordinator knows. */
      readonly era?: Era | undefined
      /** Set by a touch: what a quorum holds. Its values get the new expiry; `value` is empty. */
      readonly renews?: Siblings | undefined
      /**
       * Set if the key was full: what the owners hold, without the values that have certainly expired. It is merged first, which
       * drops those. Other expired values stay, but do not count as siblings.
       */
      readonly unexpired?: Siblings | undefined
      /** The coordinator's wall clock, or the stamp of an erasure. */
      readonly modifiedMs: number
      /** Set if the write is made again: the stamp that another owner has asked it to exceed. */
      readonly rivalMs?: number | undefined
      /** Set by a clear. It decides what the tombstone replaces, and its stamp. */
      readonly clears?: Clearing | undefined
      readonly expiresMs: number
      /**
       * False if another host is the first reachable owner. The reply is then `crowded` if the key already has many versions and
       * this write would add one, or if the write sets or touches a counted number.
       */
      readonly isFirst?: boolean | undefined
      /**
       * Set if no owner can be reached, and this host is not one. It then mints the write, and keeps it as a hint for the owner
       * with this uid.
       */
      readonly fallbackFor?: number | undefined
      /** Datacenters that must get the write too, see `owedTagOf`; undefined if there are none. */
      readonly owes?: readonly number[] | undefined
      readonly resolver: Resolver
      readonly durability: Durability
      readonly replyTo: Ref<VnodeReply>
    }
  /** Merges a record from another replica. The reply is `stored`, or `obsolete` if all of it was purged here. */
  | {
      readonly kind: 'replicate'
      readonly key: Key
      readonly siblings: Uint8Array
      readonly resolver: Resolver
      readonly durability: Durability
      /** Set by an exchange: the floor that the sending vnode keeps for the key's class. */
      readonly floor?: VersionVector | undefined
      /** Set by a restore: as in `write`. Earlier releases ignore it. */
      readonly owes?: readonly number[] | undefined
      /** Set by background work: the message waits for the thread's budget, and for room. Earlier releases ignore it. */
      readonly work?: string
      /** Set if no client waits for the write: it waits for room, see `BulkWrites`. Earlier releases ignore it. */
      readonly isBulk?: true
      readonly replyTo: Ref<VnodeReply>
    }
  /** Timer of the vnode: look whether the memory table has room for the writes that wait. */
  | { readonly kind: 'check-room' }
  /**
   * Offers many records of a backup or of a former owner at once; see `encodeParcel`. The reply is `offer-taken`, once they are
   * flushed. Handled by hosts of wire version 11.
   */
  | {
      readonly kind: 'offer'
      readonly frame: Uint8Array
      /** Whether to report the outcomes only, and write nothing. */
      readonly isDry: boolean
      /** Set by a restore: as in `write`. Earlier releases ignore it. */
      readonly owes?: readonly number[] | undefined
      readonly work: 'backup' | 'strays'
      readonly replyTo: Ref<VnodeReply>
    }
  /** Asks for the record of a key. The reply is `record`. */
  | { readonly kind: 'read'; readonly key: Key; readonly replyTo: Ref<VnodeReply> }
  /**
   * Compares the caller's digest with the record here. The reply is `same`, or `record` if they differ. Digest 0: the caller has
   * no record; −1: always send it. See also `futureDigest`.
   */
  | { readonly kind: 'compare'; readonly key: Key; readonly digest: number; readonly replyTo: Ref<VnodeReply> }
  /** Asks for a page of the partition in key order, for transfers and listings. */
  | {
      readonly kind: 'scan'
      readonly after: Key | undefined
      readonly pairsMax: number
      /** Whether to leave out the siblings. */
      readonly keysOnly: boolean
      /** The key before which the scan ends. Hosts before wire version 18 ignore it. */
      readonly end?: Key | undefined
      /** Set by a transfer: the page is wanted as a parcel. Earlier releases ignore this, and reply with `pairs`. */
      readonly framed?: ParcelWanted | undefined
      /**
       * Limits the page to keys below these nodes of the Merkle tree, numbered as in `merkle-tree.ts`; undefined: all keys. A
       * page may then be empty although more follow.
       */
      readonly below?: readonly number[] | undefined
      /**
       * Set by a backup, instead of the other filters. The page leaves out the ranges that are the same here, and ends with the last
       * range, if there is one. Hosts before wire version 18 ignore this.
       */
      readonly known?: readonly KnownRange[] | undefined
      /** As in `replicate`. */
      readonly work?: string
      readonly replyTo: Ref<VnodeReply>
    }
  /** Asks how many keys each bucket has among the next records. The reply is `counted`. Handled by hosts of wire version 5. */
  | {
      readonly kind: 'count'
      readonly after: Key | undefined
      /** Asks for `stored` instead. Hosts before wire version 11 ignore it. */
      readonly isTotal?: boolean
      readonly replyTo: Ref<VnodeReply>
    }
  /** Asks for everything known here about a key, for `explain` and for the repair of a damaged record. */
  | { readonly kind: 'inspect'; readonly key: Key; readonly replyTo: Ref<VnodeReply> }

/** All replies of a vnode. */
export type VnodeReply =
  /** To an exchange: the record was not stored, and need not be, since this host is about to delete such keys. */
  | { readonly kind: 'surplus' }
  | TreeReply
  | HintReply
  | RepairReply
  | FloorReply
  | TakeoverReply
  | StrayReply
  | OwedReply
  | VoteReply
  /** Nothing was minted: the first owner must take the write. */
  | { readonly kind: 'crowded' }
  /** `context` covers what the writer had seen and its own write. */
  | {
      readonly kind: 'minted'
      readonly siblings: Uint8Array
      readonly context: CausalContext
      /** One for each count of the write. */
      readonly counted?: readonly CountResult[]
    }
  | {
      readonly kind: 'stored'
      readonly durability: Durability
      /** Set if a part of the record was purged here and therefore not stored: the floor that covers it. */
      readonly purged?: VersionVector | undefined
      /** Set if a version here stays beside the incoming one, or has a stamp that it has to exceed. See `rivalStampOf`. */
      readonly newerMs?: number | undefined
    }
  | Failed
  /** Empty siblings: there is no record. `floor` covers what was purged here in the key's class. */
  | { readonly kind: 'record'; readonly siblings: Uint8Array; readonly floor?: VersionVector | undefined }
  | { readonly kind: 'same' }
  /** In the order of the parcel. */
  | { readonly kind: 'offer-taken'; readonly outcomes: readonly OfferOutcome[] }
  | Page
  | Counted
  | {
      readonly kind: 'inspected'
      readonly found: boolean
      /** [uid.partition.epoch, counter] of each version. */
      readonly dots: readonly (readonly [string, number])[]
      readonly siblings: number
      readonly tombstone: boolean
      /** Set if all its values have expired. Releases up to 0.6.0 never set it. */
      readonly expired?: true
      readonly digest: string
      readonly bytes: number
      /** Hints kept here for the key. */
      readonly hints: readonly HintInspected[]
    }

/** `new`: the key was unknown. `same`: the record was here already. `other`: nothing was done, so the record needs `replicate`. */
export type OfferOutcome = 'new' | 'same' | 'other'

/** Reply to any request that a vnode could not carry out. */
export interface Failed {
  readonly kind: 'failed'
  readonly fault: Fault
}

/** Counts of the live keys in one page of a partition, by bucket. */
export interface Counted {
  readonly kind: 'counted'
  /** `bytes`: keys and uncompressed values, with their versions. */
  readonly buckets: readonly { readonly bucket: string; readonly keys: number; readonly bytes: number }[]
  /** The key to continue after; undefined at the end. */
  readonly next: Key | undefined
  /** All users' records of the partition, as they are stored. Only on request, and if the partition has a summary. */
  readonly stored?: { readonly records: number; readonly bytes: number } | undefined
}

/** A page of a partition, in key order. */
export interface Page {
  readonly kind: 'page'
  readonly pairs: readonly { readonly key: Key; readonly siblings: Uint8Array }[]
  /** If set, it has the records and `pairs` is empty; see `encodeParcel`. */
  readonly frame?: Uint8Array | undefined
  /** Set if the caller's root is the same as here. This page is then empty, and the last one. */
  readonly sameRoot?: PartitionRoot | undefined
  /** Indexes of the `known` ranges that were left out. */
  readonly same?: readonly number[] | undefined
  readonly next: Key | undefined
  /** Number of damaged records in this page. They are not in `pairs`. */
  readonly corrupt?: number | undefined
  /** Floors kept here when the records were read; only set if the page has whole records. */
  readonly floors?: readonly KeptFloor[] | undefined
}

/** Messages about hints, handled by the vnode. `target` is the uid of the host that a hint is for. */
export type HintMessage =
  /** Keeps a record for `target`, merged with any earlier hint. The reply is `stored`. */
  | {
      readonly kind: 'hint'
      readonly target: number
      readonly key: Key
      readonly siblings: Uint8Array
      readonly resolver: Resolver
      readonly durability: Durability
      readonly replyTo: Ref<VnodeReply>
    }
  /** The hint was delivered: erases it, unless its digest has changed. */
  | { readonly kind: 'hint-delivered'; readonly target: number; readonly key: Key; readonly digest: number }
  /** The vnode's own: continue to count the hints. */
  | { readonly kind: 'hints-slice' }
  /** Asks for a page of the hints for `target`, in key order. The reply is `hints`. */
  | {
      readonly kind: 'hints-page'
      readonly target: number
      /** The last key of the previous page. */
      readonly after: Key | undefined
      readonly pairsMax: number
      /** As in `replicate`. */
      readonly work?: string
      readonly replyTo: Ref<VnodeReply>
    }

/** A page of the hints that a vnode keeps for a host. */
export interface HintReply {
  readonly kind: 'hints'
  readonly pairs: readonly { readonly key: Key; readonly siblings: Uint8Array }[]
  /** Where to continue; undefined at the end. */
  readonly next: Key | undefined
}

/** A hint, as `inspected` shows it. */
export interface HintInspected {
  readonly target: number
  readonly ageMs: number
}

/** What a vnode that takes a partition over has already, so that the owner need not send it. */
export interface ParcelWanted {
  /** Digests of its next records. */
  readonly known: readonly number[]
  /** For the first pages: the root of all its records. */
  readonly root?: PartitionRoot | undefined
}

/**
 * Handled by the vnode of a host that takes the partition over: pulls the page after `after` from a present owner, and stores
 * it. Comes from the transfer agent of that host. The replies are `page-pulled` and then those of `take`, or `pull-missed`, or
 * `failed`.
 */
export interface PullMessage {
  readonly kind: 'pull-page'
  readonly source: Ref<VnodeMessage>
  /** Identifies this takeover, from the first page of one owner to its last. */
  readonly intake: string
  /** Last key of the previous page; undefined for the first page. */
  readonly after: Key | undefined
  /** Whether to send records even if they are already here. */
  readonly wantsAll: boolean
  /** Set if the owner has damaged records that cannot be repaired, so that its floors are not reliable. */
  readonly isWithoutFloors: boolean
  /** Resolvers of buckets that differ from the cluster's default. */
  readonly resolvers: readonly (readonly [bucket: string, Resolver])[]
  readonly replyTo: Ref<VnodeReply>
}

/** A page has arrived. It is not stored if it has damaged records and floors were expected. */
export interface PulledPage {
  readonly kind: 'page-pulled'
  /** Number of records that are damaged at the owner. */
  readonly corrupt: number
  /** Number of records that were sent in full. */
  readonly whole: number
  /** Number of records that were already here. */
  readonly known: number
  readonly bytes: number
}

/** Messages for taking a partition over, handled by the vnode. */
export type TakeoverMessage =
  | PullMessage
  /** Timer of the vnode: the store may have room for the page now, or the budget allows a scan for it. */
  | { readonly kind: 'pull-again'; readonly order: PullMessage; readonly waitedMs: number }
  /** The owner's reply to `scan`. */
  | Page
  | Failed
  /**
   * Stores a page: everything that a present owner has after `after`, up to `upTo`. The reply is `taken` once it is flushed,
   * `intake-lost`, `intake-changed` or `failed`.
   */
  | {
      readonly kind: 'take'
      /** Identifies this takeover, from the first page of one owner to its last. */
      readonly intake: string
      /** Last key of the previous page; undefined for the first page. */
      readonly after: Key | undefined
      /** Last key of this page; undefined if it is the last page. */
      readonly upTo: Key | undefined
      /** In key order. */
      readonly pairs: readonly ParcelPair[]
      readonly sameRoot?: PartitionRoot | undefined
      readonly resolvers: PullMessage['resolvers']
      /** The owner's floors when the page was read; for the first page, before any of its records was read. */
      readonly floors: readonly KeptFloor[]
      readonly replyTo: Ref<VnodeReply>
    }

/** Replies of a vnode that takes a partition over, handled by the transfer agent. */
export type TakeoverReply =
  | PulledPage
  /** The owner could not be reached. */
  | { readonly kind: 'pull-missed' }
  /**
   * `upTo` is the last key that was compared. It is before the end of the page if there were too many keys here for one turn.
   * undefined: to the end. `grownBytes` is what the page has added to the records here.
   */
  | { readonly kind: 'taken'; readonly upTo: Key | undefined; readonly grownBytes: number }
  /** A vnode has crashed, lost a write or given up the partition, here or at the owner: start over with the first page. */
  | { readonly kind: 'intake-lost' }
  /** A record that was here when the page was requested has changed: request the page again, with whole records. */
  | { readonly kind: 'intake-changed' }

/** In `compare`: asks a future owner for whatever it has, even if it is still fetching its partitions. */
export const futureDigest = -2

export type Write = Extract<VnodeMessage, { kind: 'write' }>
export type Offer = Extract<VnodeMessage, { kind: 'offer' }>
export type Replicate = Extract<VnodeMessage, { kind: 'replicate' }>

/** How long a vnode waits for a page of a partition that it takes over. */
export const pullMs = 5_000
