import type { PullChanges } from '../../actors/feed/feed-protocol.ts'
import type { GroupCaller } from '../../actors/feed/groups/group-owner.ts'
import type { Access } from '../../model/access/access.ts'
import { needRefusal } from '../../model/access/need.ts'

/** The caller of a member's request whose sender is known for certain. */
export function provenCaller(access: Access, group: Pick<PullChanges, 'bucket' | 'prefix'>): GroupCaller {
  return { user: access.user ?? '', isProven: true, mayReset: needRefusal(access, 'group', group) === undefined }
}
