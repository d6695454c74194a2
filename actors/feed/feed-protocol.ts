import type { Refused } from '../coordinator/coordinator-protocol.ts'
import { type Address, addressOf, type Ref, type ThreadAddress } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'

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
  /** Where to resume after each of the changes. If one is '' or missing, the one before it applies, or `positionWithin`. */
  readonly positions?: readonly string[] | undefined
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
