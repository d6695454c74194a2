import type { Ref } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { VersionVector } from '../../../model/versions/version-vector.ts'
import type { KeyClasses } from '../../ring/key-classes.ts'

export type TreeRequest<K extends TreeMessage['kind']> = Extract<TreeMessage, { kind: K }>

/** The keys that a request means: those of a window, up to `last` or else all. Without a window, those of the whole partition. */
interface Scope {
  readonly window?: number | undefined
  readonly last?: Key | undefined
}

/**
 * Messages about Merkle trees, handled by the vnode. They come from the same host only. Nodes are numbered as in
 * `model/repair/merkle-tree.ts`.
 */
export type TreeMessage =
  /**
   * Asks for the roots of all classes. The reply is `roots`, once the trees are built for `classes`. It is `failed`
   * (`overloaded`) if too many requests are waiting. A large tree takes time, so the caller sets a time limit and retries.
   */
  | { readonly kind: 'roots'; readonly classes: KeyClasses; readonly replyTo: Ref<TreeReply | TreeFailure> }
  /** Asks for the children of inner nodes. The reply is `nodes`, or `failed` (`unavailable`) if the tree or window is missing. */
  | (Scope & {
      readonly kind: 'nodes'
      readonly n: number
      readonly nodes: readonly number[]
      readonly replyTo: Ref<TreeReply | TreeFailure>
    })
  /**
   * Asks for the keys below these nodes. The reply is `listed`, or `failed`: `unavailable` as above, `overloaded` if there are
   * too many keys.
   */
  | (Scope & {
      readonly kind: 'list'
      readonly n: number
      /** If set, the window is opened with the keys among this many last writes of the thread. */
      readonly recent?: number | undefined
      readonly nodes: readonly number[]
      readonly replyTo: Ref<TreeReply | TreeFailure>
    })
  /** Asks for the records of listed keys, by hash. The reply is `fetched`, or `failed` if the window is missing. */
  | {
      readonly kind: 'fetch'
      readonly window?: number | undefined
      readonly n: number
      readonly hashes: readonly number[]
      readonly bytesMax: number
      readonly replyTo: Ref<TreeReply | TreeFailure>
    }
  /** Asks for a page of a class's records, in key order. The reply is `fetched`. */
  | {
      readonly kind: 'fetch-page'
      readonly n: number
      readonly classes: KeyClasses
      readonly after: Key | undefined
      readonly replyTo: Ref<TreeReply | TreeFailure>
    }
  /**
   * Takes a snapshot of a class's tree. The reply is `changed` after a moment, or `failed`. Sent by the floor agent of any host,
   * from wire version 9 on.
   */
  | {
      readonly kind: 'snapshot'
      readonly n: number
      readonly classes: KeyClasses
      readonly replyTo: Ref<TreeReply | TreeFailure>
    }
  /** Asks for these keys as they were in the snapshot, and ends it. The reply is `snapshot-read`, or `failed`. */
  | {
      readonly kind: 'read-snapshot'
      readonly n: number
      readonly keys: readonly Key[]
      readonly replyTo: Ref<TreeReply | TreeFailure>
    }
  /** Moves a window to the keys after `after`, and reads them. The reply is `window-filled`, once it is full or after a short time. */
  | {
      readonly kind: 'fill-window'
      readonly window: number
      readonly n: number
      readonly classes: KeyClasses
      readonly after: Key
      readonly replyTo: Ref<TreeReply | TreeFailure>
    }
  /** Copies the tree, and notes the keys that are then written below these nodes. The reply is `changed`, after `Periods.settleMs`. */
  | {
      readonly kind: 'watch-writes'
      readonly window: number
      readonly n: number
      readonly nodes: readonly number[]
      readonly replyTo: Ref<TreeReply | TreeFailure>
    }
  /** Ends a watch, and puts these keys into its window. The reply is `nodes`: the first level of the copy without them. */
  | {
      readonly kind: 'leave-out'
      readonly window: number
      readonly n: number
      readonly keys: readonly Key[]
      readonly replyTo: Ref<TreeReply | TreeFailure>
    }
  | { readonly kind: 'close-window'; readonly window: number; readonly n: number }
  /** Makes the next `roots` begin a scan that checks the trees, unless one is running. */
  | { readonly kind: 'doubt' }
  /** From the recounter: the summary has been counted from the records. */
  | { readonly kind: 'recounted' }
  /** Timers of the vnode, which reply to `snapshot`, `watch-writes` and `fill-window`. */
  | { readonly kind: 'tell-changed'; readonly to: Ref<TreeReply | TreeFailure> }
  | { readonly kind: 'tell-written'; readonly window: number; readonly n: number; readonly to: Ref<TreeReply | TreeFailure> }
  | { readonly kind: 'tell-filled'; readonly window: number; readonly n: number; readonly after: Key }
  /** Steps of its scans: for the trees, for a window, and for `WholeTrees`. */
  | { readonly kind: 'slice' }
  | { readonly kind: 'window-slice'; readonly window: number; readonly n: number }
  | { readonly kind: 'whole-slice' }
  /** Timers that drop what is no longer used. */
  | { readonly kind: 'expire-windows' }
  | { readonly kind: 'forget-listed' }

/** A failure, in the form common to all replies of a vnode. */
export type TreeFailure = { readonly kind: 'failed'; readonly fault: Fault }

/** Replies of a vnode about its Merkle trees. */
export type TreeReply =
  | {
      readonly kind: 'roots'
      readonly partition: number
      /** `classesHash` of the classes that the trees are built for. Another request may have changed them. */
      readonly classes: number
      readonly trees: readonly TreeRoot[]
      /** Number of keys left out of the trees because their record is damaged, as of the last scan. */
      readonly corrupt: number
      /** Set while a scan checks the trees. */
      readonly isDoubted?: true
    }
  /** The window has this many keys, and has read up to `reached`; undefined at the end of the partition. */
  | {
      readonly kind: 'window-filled'
      readonly partition: number
      readonly n: number
      readonly keys: number
      readonly reached: Key | undefined
    }
  /** The keys that were written since the snapshot or watch began. */
  | { readonly kind: 'changed'; readonly keys: readonly Key[] }
  /** The root of the snapshot, and its records without their values, in the order of the request. A missing record is empty. */
  | { readonly kind: 'snapshot-read'; readonly root: TreeRoot; readonly records: readonly Uint8Array[] }
  /** In the order of the request. */
  | { readonly kind: 'nodes'; readonly partition: number; readonly n: number; readonly children: Uint8Array }
  /** Encoded with `encodeListed`. */
  | { readonly kind: 'listed'; readonly partition: number; readonly n: number; readonly entries: Uint8Array }
  | {
      readonly kind: 'fetched'
      readonly partition: number
      readonly n: number
      readonly pairs: readonly FetchedPair[]
      /** What this replica knows to be purged in the class; undefined if nothing is. */
      readonly floor: VersionVector | undefined
      /** Number of hashes that were served, from the first one on. The others did not fit. */
      readonly taken: number
      /** Where to continue; only set for a page. */
      readonly next: Key | undefined
    }

/** A key and its record. */
export interface FetchedPair {
  readonly key: Key
  readonly siblings: Uint8Array
}

/** The root of one class's tree. */
export interface TreeRoot {
  /** The class: its number of replicas. */
  readonly n: number
  readonly depth: number
  readonly keys: number
  /** The two 32-bit halves of the root's hash; both are 0 if there are no keys. */
  readonly high: number
  readonly low: number
  /** Highest counter of each vnode id in the contexts of the class's records. */
  readonly seen: VersionVector
}
