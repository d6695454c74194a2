import { isToken } from '../../bus/bus.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { bucketFault, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { type FeedShare, lentChangesMax, type PullChanges } from './feed-protocol.ts'
import type { GroupOrder } from './groups/group-protocol.ts'

const malformed = fault(
  'bad_request',
  'the request for changes is malformed: send a bucket, a prefix, a position and a time to wait'
)
const badGroupName = fault('bad_request', 'group and member names must have 1 to 64 characters from A-Z a-z 0-9 _ -')
const badKeys = fault(
  'bad_request',
  `a group member may list at most ${lentChangesMax} keys, all with the group's prefix: send the keys from its last reply`
)
/** Matches a binary string, which has one character per byte. */
const binary = /^[\0-\xff]*$/

export function orderFault(order: GroupOrder): Fault | undefined {
  if (order.kind === 'list-groups') return undefined
  if (order.kind === 'skip-group-key' && typeof order.key !== 'string') return malformed
  return isToken(order.group) ? keysFault(order) : badGroupName
}

/** Validates a request, since it may come from any client. */
export function requestFault({ bucket, prefix, since, waitMs, share }: PullChanges): Fault | undefined {
  if (share !== undefined && !(isToken(share.group) && isToken(share.member) && Number.isInteger(share.seen))) return badGroupName
  if (typeof since !== 'string' || !Number.isInteger(waitMs) || waitMs < 0) return malformed
  if (!Number.isInteger(share?.leavesAfter ?? 0)) return malformed
  return keysFault({ bucket, prefix }) ?? reportFault(`${bucket}\0${prefix}`, share)
}

/** A consumer has the right to read only the keys of its group. */
function reportFault(start: string, share: FeedShare | undefined): Fault | undefined {
  const keys = share?.report?.keys
  if (keys === undefined) return undefined
  const isOfGroup = (key: Key): boolean => key.startsWith(start) && key.length - start.indexOf('\0') - 1 <= limits.keyBytesMax
  const isValid =
    keys.handled.length + keys.begun.length <= lentChangesMax && keys.handled.every(isOfGroup) && keys.begun.every(isOfGroup)
  return isValid ? undefined : badKeys
}

function keysFault({ bucket, prefix }: Pick<PullChanges, 'bucket' | 'prefix'>): Fault | undefined {
  if (typeof prefix !== 'string' || prefix.length > limits.keyBytesMax || !binary.test(prefix)) return malformed
  return typeof bucket === 'string' ? bucketFault(bucket) : malformed
}
