import type { Ref } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { VersionVector } from '../../../model/versions/version-vector.ts'

/** Name of the actor that handles `ExchangeMessage`: `HOST.system.exchange-responder`. */
export const exchangeResponderName = 'exchange-responder'

/** Nodes of one tree of a shared partition, as little-endian 32-bit numbers. In a window, keys after `last` are left out. */
export type NodesAsk = readonly [partition: number, n: number, nodes: Uint8Array, last?: Key]
export type KeysOf = readonly [partition: number, n: number, keys: readonly Key[]]
/** The reply for one tree: `encodeChildren` or `encodeListed`. Trees that are not built are left out. */
export type NodesAnswer = readonly [partition: number, n: number, bytes: Uint8Array]

/** Records of one class in a partition, and what their holder knows to be purged in it. */
export interface RecordsOf {
  readonly partition: number
  readonly n: number
  readonly floor: VersionVector | undefined
  readonly pairs: readonly (readonly [key: Key, siblings: Uint8Array])[]
}

/**
 * Handled by the exchange responders of both hosts. Each step takes one message in each direction, with many partitions in one
 * batch. Any reply may be `exchange-refused`. The leader names a `window` by a number; windows exist from wire version 18 on.
 */
export type ExchangeMessage =
  /** Compares the roots of all shared trees. The reply is `roots-same`, or `roots-differ` with the responder's roots. */
  | {
      readonly kind: 'compare-roots'
      /** Epoch of the ring. With `classes`, it ensures that both hosts mean the same partitions and classes. */
      readonly epoch: string
      /**
       * Set if the sender takes partitions over for a future ring, see `arrivalOf`; only those are compared. undefined: the
       * partitions that both own now.
       */
      readonly arrival?: string | undefined
      readonly classes: number
      readonly host: string
      /**
       * Limits the comparison to these partitions, as little-endian 32-bit numbers. Always set for a host of another datacenter,
       * which has a ring of its own.
       */
      readonly partitions?: Uint8Array | undefined
      /** `RootList.digest` of all shared trees. */
      readonly digest: number
      readonly replyTo: Ref<ExchangeReply>
    }
  /** Reads the children of nodes. The reply is `nodes-read`. */
  | {
      readonly kind: 'read-nodes'
      readonly window?: number
      readonly asks: readonly NodesAsk[]
      readonly replyTo: Ref<ExchangeReply>
    }
  /** Lists the keys below nodes. The reply is `nodes-read`. */
  | {
      readonly kind: 'list-nodes'
      readonly window?: number
      readonly asks: readonly NodesAsk[]
      /** Lists only keys among this many last writes of each thread. From wire version 11 on. */
      readonly recent?: number | undefined
      readonly replyTo: Ref<ExchangeReply>
    }
  /** Moves the window of each tree to the keys after its cursor. The reply is `windows-filled`. */
  | {
      readonly kind: 'fill-windows'
      readonly window: number
      readonly classes: number
      readonly asks: readonly (readonly [partition: number, n: number, after: Key])[]
      readonly replyTo: Ref<ExchangeReply>
    }
  /** Notes the keys that are written below nodes for a moment. The reply is `nodes-watched`. */
  | {
      readonly kind: 'watch-nodes'
      readonly window: number
      readonly asks: readonly NodesAsk[]
      readonly replyTo: Ref<ExchangeReply>
    }
  /** Reads the first level as it was when the watch began, without these keys, which go into the window. The reply is `nodes-read`. */
  | {
      readonly kind: 'leave-out-keys'
      readonly window: number
      readonly asks: readonly KeysOf[]
      readonly replyTo: Ref<ExchangeReply>
    }
  /** The reply is `windows-closed`. */
  | {
      readonly kind: 'close-windows'
      readonly window: number
      readonly asks: readonly (readonly [partition: number, n: number])[]
      readonly replyTo: Ref<ExchangeReply>
    }
  /** Fetches records by the hashes of their keys, encoded like nodes. The reply is `records`. */
  | {
      readonly kind: 'fetch-records'
      readonly window?: number
      readonly asks: readonly NodesAsk[]
      readonly replyTo: Ref<ExchangeReply>
    }
  /** Fetches a page of records in key order. The reply is `records`. */
  | {
      readonly kind: 'fetch-records-page'
      readonly partition: number
      readonly n: number
      readonly after: Key | undefined
      readonly replyTo: Ref<ExchangeReply>
    }
  /** Merges these records. The reply is `records-pushed`, once all are flushed. */
  | {
      readonly kind: 'push-records'
      readonly records: readonly RecordsOf[]
      /** Whether to return the keys for which the responder has more. */
      readonly asksBack?: boolean | undefined
      /** Whether the records come from another datacenter. Earlier releases ignore it. */
      readonly isAcross?: boolean | undefined
      readonly replyTo: Ref<ExchangeReply>
    }

/** Replies of the exchange responder, handled by the host that leads the exchange. */
export type ExchangeReply =
  /** `doubted`: partitions whose trees are being checked, encoded like nodes. */
  | { readonly kind: 'roots-same'; readonly doubted?: Uint8Array }
  /** `RootList.encode` of the trees that are built. */
  | { readonly kind: 'roots-differ'; readonly roots: Uint8Array; readonly doubted?: Uint8Array }
  /** For each window, its number of keys, and how far it has read unless that is the end of the partition. */
  | {
      readonly kind: 'windows-filled'
      readonly answers: readonly (readonly [partition: number, n: number, keys: number, reached?: Key])[]
    }
  | { readonly kind: 'nodes-watched'; readonly answers: readonly KeysOf[] }
  | { readonly kind: 'windows-closed' }
  | { readonly kind: 'nodes-read'; readonly answers: readonly NodesAnswer[] }
  | {
      readonly kind: 'records'
      readonly records: readonly RecordsOf[]
      /** For each entry of `asks`, how many of its hashes were served. Entries beyond the end of this list were not. */
      readonly taken: readonly number[]
      /** Where to continue; only set for a page. */
      readonly next: Key | undefined
    }
  | {
      readonly kind: 'records-pushed'
      readonly stored: number
      readonly failed: number
      /** Set if the responder's disk is full, and it stored none of the records. Releases up to 0.6.0 never set it. */
      readonly isFull?: true
      /** Set if the host takes only records that add no values. Earlier releases ignore it. */
      readonly hasDeclined?: true
      /** Keys that the responder has purged; the sender should purge them too. */
      readonly obsolete: readonly ObsoleteKey[]
      /**
       * Hashes of keys whose record at the responder now differs from the one sent. Only set if requested; earlier versions
       * never set it.
       */
      readonly richer?: readonly NodesAsk[] | undefined
    }
  | { readonly kind: 'exchange-refused'; readonly fault: Fault }

/** A key that was purged, with the floor that covers it. */
export type ObsoleteKey = readonly [partition: number, key: Key, floor: VersionVector]

/** Progress of an exchange. */
export interface ExchangeFigures {
  /** Trees that both hosts have. */
  trees: number
  /** How many of these differed. */
  differing: number
  /** Records that were merged here, and at the peer. */
  pulled: number
  pushed: number
  /** Keys that had been purged on one side, and are now purged on the other too. */
  purged: number
  /** Records that could not be merged, because they are damaged here or were refused. */
  failed: number
  /** Windows that a pass has left behind, because their records failed to move at each attempt. */
  abandoned: number
}
