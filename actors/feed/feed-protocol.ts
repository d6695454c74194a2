import type { Refused } from '../coordinator/coordinator-protocol.ts'
import { type Address, addressOf, type Ref, type ThreadAddress } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'

/**
 * Handled by the change lister of a data thread: asks for that thread's changes in a bucket. The reply is `changes-listed`, sent
 * as soon as there is something to report, or after `waitMs`.
 */
export interface ListChanges {
  readonly kind: 'list-changes'
  /** Selects the keys that start with this: the bucket, then a key prefix. */
  readonly prefix: Key
  /** Vnode id in the thread's last reply. 0 in the first request, which lists changes from now on. */
  readonly vnode: number
  /** Where the last reply ended, for versions that the thread minted and for those that it merged from other replicas. */
  readonly minted: number
  readonly merged: number
  /** Whether to list merged versions, too. */
  readonly isMerging: boolean
  /**
   * Flat list `[vnode, from, recent, to, …]`: what the feed has from each thread, so that no replica has to repeat it. The feed
   * has all versions above `from` and up to `to`, and still remembers those above `recent`. The first request carries the marks
   * of a position instead: `[vnode, from, to, …]`.
   */
  readonly known: readonly number[]
  /** How long ago the feed began, and (`rememberedMs`) how far back it remembers what it has delivered. */
  readonly begunMs: number
  readonly rememberedMs: number
  readonly waitMs: number
  /** Whether the feed understands `movedFrom` and `carriedTo`. For earlier releases, a restart breaks the list. */
  readonly followsMoves?: boolean | undefined
  readonly replyTo: Ref<ChangesListed>
}

export interface ChangesListed {
  readonly kind: 'changes-listed'
  readonly vnode: number
  readonly minted: number
  readonly merged: number
  /** The list contains every change with a number above this one. */
  readonly from: number
  /** How long ago the list began or was interrupted, if that was after the last reply. Undefined if nothing is missing. */
  readonly brokenMs: number | undefined
  /** Set if the feed's place under this vnode id has new numbers since an orderly restart. The reply gives them, and no changes. */
  readonly movedFrom?: number | undefined
  /** Numbers up to this one are changes from before a restart. They say nothing about versions with these counters. */
  readonly carriedTo?: number | undefined
  /** Whether more changes can be listed right away. */
  readonly isMore: boolean
  /** Records that were minted within the time that the feed remembers, and their keys. */
  readonly keys: readonly Key[]
  readonly records: readonly Uint8Array[]
  /** How long ago the oldest of these records was minted. */
  readonly oldestMs: number
  /** Keys whose records the feed has to read, and how long ago each changed. */
  readonly others: readonly Key[]
  readonly agesMs: readonly number[]
  /** Those of `others` whose last value had a time to live. If they have no record any more, they have expired. */
  readonly expiring?: readonly Key[] | undefined
  /** The thread's wall clock, in milliseconds since 1970. The thread uses it to decide which values have expired. */
  readonly wallMs: number
}

/** The `vnode` in the first request of a feed that resumes from a position. The thread then looks for its mark in `known`. */
export const resumed = -1

/**
 * Handled by the feed server of a data thread: asks for the next changes of a bucket. The reply is `changes-pulled` or `refused`.
 * It comes at once if there are changes, otherwise after `waitMs` at the latest.
 */
export interface PullChanges {
  readonly kind: 'pull-changes'
  readonly bucket: string
  /** Prefix of the keys, one character per byte. */
  readonly prefix: string
  /** The position of the last reply. Use '' to start now, or `first` for a snapshot of all keys followed by their changes. */
  readonly since: string
  readonly waitMs: number
  /** Set if several consumers share the changes. */
  readonly share?: FeedShare | undefined
  /** Name of the client, for the limit on open feeds. Set by doors that do not count feeds; earlier releases ignore it. */
  readonly client?: string | undefined
  readonly replyTo: Ref<ChangesPulled | Refused>
}

export interface FeedShare {
  readonly group: string
  readonly member: string
  /** Number of the last reply that the member received, or 0. The request confirms the changes in that reply. */
  readonly seen: number
  /**
   * Set if the member leaves: how many changes of that reply it has handled, or `wholeReply`. The rest goes to the other members
   * at once. A host before `wireOfGroupsAndRanges` would confirm them all, so it must not get this.
   */
  readonly leavesAfter?: number | undefined
}

/** More than the changes of any reply: the member has also handled the end of a snapshot. */
export const wholeReply = 0xffff

export const sinceFirst = 'first'

export type ChangeKind = 'put' | 'delete' | 'expire'

export interface Change {
  readonly key: Key
  readonly op: ChangeKind
  /** Encoded siblings of the key after the change; empty if it was deleted long ago. */
  readonly siblings: Uint8Array
  /** Whether the consumer may have received this change before. */
  readonly isRepeated: boolean
}

export interface ChangesPulled {
  readonly kind: 'changes-pulled'
  /**
   * Set if earlier changes cannot be replayed. A snapshot of all keys follows, ending with `isCurrent`. A key that is not in the
   * snapshot no longer exists.
   */
  readonly gap: string | undefined
  readonly changes: readonly Change[]
  /** Whether these changes complete a snapshot. */
  readonly isCurrent: boolean
  /** Where to resume after handling all of these changes, and (`positionWithin`) after handling only some of them. */
  readonly position: string
  readonly positionWithin: string
  /** Sequence number of this reply, if it goes to a member of a group. */
  readonly number?: number | undefined
}

export const changeListerName = 'change-lister'
export const feedServerName = 'feed-server'

export function changeListerOf(thread: ThreadAddress): Address {
  return addressOf(thread, changeListerName)
}

export function feedServerOf(thread: ThreadAddress): Address {
  return addressOf(thread, feedServerName)
}
