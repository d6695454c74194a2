import type { Refused } from '../coordinator/coordinator-protocol.ts'
import { type Address, addressOf, type Ref, type ThreadAddress } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import type { GroupCaller } from './groups/group-owner.ts'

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
  /** Without a group: the consumer's name for its feed. A host before `wireOfStoredLists` must not get this, nor `ends`. */
  readonly reader?: string | undefined
  /** Without a group: ends the feed of this reader, or else the client's feed at `since`. The reply has no changes. */
  readonly ends?: boolean | undefined
  readonly replyTo: Ref<ChangesPulled | Refused>
}

/** A host before `wireOfStoredLists` must not get the members after `leavesAfter`. */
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
  /** Whether the group begins with all existing keys if it is new. */
  readonly startsFirst?: boolean | undefined
  /** Without it, the member has handled the whole reply; or, if it leaves after no change, it has failed at the first. */
  readonly report?: MemberReport | undefined
  /** How long the member may renew without handling a change. If missing, the member enforces a limit itself. */
  readonly handlerTimeoutMs?: number | undefined
  /** How much work the member wants in one reply, in milliseconds. */
  readonly workMs?: number | undefined
  /** Set by a host that passes the request on to the one that serves the group. */
  readonly isRelayed?: boolean | undefined
  /** Set by the door, whatever the client has sent. */
  readonly caller?: GroupCaller | undefined
}

/** What a member has done with the changes of its last reply. It gives back those that it neither has handled nor keeps. */
export interface MemberReport {
  /** How many it has handled, from the first one on. */
  readonly handled: number
  /** Whether the next one has failed. */
  readonly hasFailed: boolean
  /** Makes the request a renewal, whose reply comes at once and has no changes: how many further ones the member keeps. */
  readonly keeps?: number | undefined
  readonly keys?: ReportedKeys | undefined
}

/** The keys of a report, for a host that has not sent the reply. */
export interface ReportedKeys {
  /** Those of the last handled changes, which no host is known to have confirmed. */
  readonly handled: readonly Key[]
  /** Those of the changes that are kept, or of the one that has failed. */
  readonly begun: readonly Key[]
  /** Whether the member's lease may have ended meanwhile. */
  readonly isLate: boolean
}

/** A member holds its changes for this long after it has sent a request. Then they go to other members. */
export const leaseMs = 10_000
export const handlerTimeoutMsDefault = 300_000
export const handlerTimeoutMsMax = 30 * 86_400_000
/** Most changes in a reply to a member. */
export const lentChangesMax = 100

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
  /** How often the group has begun this change, including this time; 1 if missing. */
  readonly attempt?: number | undefined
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
  /** Number of this reply to a member of a group. It rises by exactly one only if no other member has had changes meanwhile. */
  readonly number?: number | undefined
  /** In the reply to a renewal: whether the member still holds what it keeps. */
  readonly isHeld?: boolean | undefined
  /** In a relayed reply: the host that serves the group. */
  readonly servedBy?: string | undefined
}

/** For each change of a reply, where to resume after handling it. The end of a snapshot still follows the last. */
export function positionsOf({ changes, positions, position, positionWithin, isCurrent }: ChangesPulled): string[] {
  let last = positionWithin
  return changes.map((_, at) => (at === changes.length - 1 && !isCurrent ? position : (last = positions?.[at] || last)))
}

/** A reply that leaves a consumer where it is. */
export function noChanges(position: string, number?: number, isHeld?: boolean): ChangesPulled {
  return {
    kind: 'changes-pulled',
    gap: undefined,
    changes: [],
    isCurrent: false,
    position,
    positionWithin: position,
    number,
    isHeld
  }
}

export const changeListerName = 'change-lister'
export const feedServerName = 'feed-server'

export function changeListerOf(thread: ThreadAddress): Address {
  return addressOf(thread, changeListerName)
}

export function feedServerOf(thread: ThreadAddress): Address {
  return addressOf(thread, feedServerName)
}
