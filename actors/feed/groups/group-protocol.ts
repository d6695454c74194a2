import type { Ref } from '../../../bus/bus.ts'
import type { Refused } from '../../coordinator/coordinator-protocol.ts'

/** What identifies a group in its datacenter. Consumers with another prefix form another group. */
export interface GroupName {
  readonly bucket: string
  /** Prefix of the keys, one character per byte. */
  readonly prefix: string
  readonly group: string
}

/** Handled by any feed server. The caller checks the user's rights. A refusal is `unavailable` unless a kind names others. */
export type GroupOrder =
  /** Lists the groups of this datacenter. With `namesOnly`, it lists those of all datacenters, and measures nothing. */
  | { readonly kind: 'list-groups'; readonly namesOnly?: boolean; readonly replyTo: Ref<GroupsListed | Refused> }
  /** Moves a group to `now`, `first`, `gap` or a position. Refused with `not_found`, or `bad_request` for an invalid position. */
  | (GroupName & { readonly kind: 'reset-group'; readonly to: string; readonly replyTo: Ref<GroupChanged | Refused> })
  /** Forgets a group. Refused with `not_found`, or `bad_request` while it has consumers, or had one that failed a moment ago. */
  | (GroupName & { readonly kind: 'remove-group'; readonly replyTo: Ref<GroupChanged | Refused> })
  /** Gives up on the failing change of a key, which is given as in `FailingKey`. Refused with `not_found` if there is none. */
  | (GroupName & { readonly kind: 'skip-group-key'; readonly key: string; readonly replyTo: Ref<GroupChanged | Refused> })
  /** Adds a group of a backup, unless a datacenter has it. It begins with a gap. Refused with `overloaded` at the limit. */
  | (GroupName & { readonly kind: 'restore-group'; readonly replyTo: Ref<GroupChanged | Refused> })

export interface GroupsListed {
  readonly kind: 'groups-listed'
  /** Sorted by bucket, group and prefix. */
  readonly groups: readonly GroupStatus[]
}

export interface GroupStatus extends GroupName {
  /** All changes before it are confirmed. Until a consumer asks, it is `first` after such a reset, and `gap` after a restore. */
  readonly position: string
  /** When the position was stored, in milliseconds since 1970. */
  readonly savedMs: number
  /** Consumers that have asked in the last 10 s, and the host that serves them; '' if there are none. */
  readonly members: number
  readonly host: string
  /** About how many writes are not confirmed, and the age of the oldest; 0 if there is none. */
  readonly behind: number
  readonly behindMs: number
  /** Whether the group is getting all existing keys, or will after a gap. `behind` does not count those. */
  readonly startsOver: boolean
  /** The keys that have been failing for longest, at most `failingListedMax`, and the number of all. `behind` includes them. */
  readonly failing: readonly FailingKey[]
  readonly failingCount: number
}

export const failingListedMax = 10

/** A key whose change a consumer began and did not confirm. */
export interface FailingKey {
  /** Without the bucket, one character per byte. */
  readonly key: string
  /** Attempts that have failed. */
  readonly attempts: number
  /** Time since the first of them failed. */
  readonly ageMs: number
}

export interface GroupChanged {
  readonly kind: 'group-changed'
}

/** Handled by the feed server of a data thread: asks how many consumers of a group it serves. */
export interface DescribeGroup extends GroupName {
  readonly kind: 'describe-group'
  readonly replyTo: Ref<GroupDescribed>
}

export interface GroupDescribed {
  readonly kind: 'group-described'
  readonly members: number
}

/** Handled by the feed server that has last stored the group's record: see `skip-group-key`. */
export interface SkipFailingKey extends GroupName {
  readonly kind: 'skip-failing-key'
  readonly key: string
  /** The reset id of the record. */
  readonly generation: number
  readonly replyTo: Ref<FailingKeySkipped | Refused>
}

export interface FailingKeySkipped {
  readonly kind: 'failing-key-skipped'
  /** After `not-served`, the caller changes the record itself. */
  readonly outcome: 'skipped' | 'not-failing' | 'not-served'
}
