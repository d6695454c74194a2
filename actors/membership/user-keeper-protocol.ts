import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { UserChange } from '../../model/access/user-change.ts'
import type { UserTable } from '../../model/access/user-table.ts'
import type { Fault } from '../../model/fault.ts'
import type { Refused } from '../coordinator/coordinator-protocol.ts'
import type { RingNews } from '../ring/ring-news.ts'

/** Handled by the user keeper of a host: `HOST.system.user-keeper`. */
export type UserKeeperMessage =
  /** Changes a user, and tells the other hosts at once. The reply is `users` or `refused`. */
  | { readonly kind: 'change-user'; readonly name: string; readonly change: UserChange; readonly replyTo: Ref<UserKeeperReply> }
  /**
   * Returns all users; with `isInUse`, as the doors of this host know them, which is a moment later, and none while
   * they are not saved. Earlier releases ignore that. The reply is `users`.
   */
  | { readonly kind: 'describe-users'; readonly isInUse?: boolean; readonly replyTo: Ref<UserKeeperReply> }
  /** From another host, in each round: the digest of its users. If it differs, the reply is `user-rows`. */
  | { readonly kind: 'user-digest'; readonly from: string; readonly digest: number }
  /** From another host: all its users, or only changed ones. `wantsReply` asks for the receiver's users in return. */
  | { readonly kind: 'user-rows'; readonly from: string; readonly rows: UserTable; readonly wantsReply: boolean }
  /** From the ring keeper of this host. */
  | RingNews
  /** From the keeper itself: its save has ended. */
  | { readonly kind: 'users-saved'; readonly failure: Fault | undefined }
  /** Timer. */
  | { readonly kind: 'round' }

export type UserKeeperReply = { readonly kind: 'users'; readonly table: UserTable } | Refused

export const userKeeperName = 'user-keeper'

export function userKeeperOf(host: string): Ref<UserKeeperMessage> {
  return refTo(addressOf(threadAddressOf(host, 'system'), userKeeperName))
}
