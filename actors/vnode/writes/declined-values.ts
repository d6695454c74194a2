import { type Fault, fault } from '../../../model/fault.ts'
import { bucketOf, isPointerBucket, type Key } from '../../../model/key.ts'
import { isInternalKey } from '../../../model/probe-key.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { decodeSiblings, outlineOf } from '../../../model/versions/siblings-codec.ts'
import { defaultsIn, propertiesOf } from '../../ring/bucket-table.ts'
import { hostNamed, ownersOf, storesPromptly } from '../../ring/ring-view.ts'
import type { VnodeContext } from '../shared/store-resources.ts'

/* A disk that is nearly full takes no further values, but all that removes some. See docs/decisions/0063-room.md. */

interface RecordChange {
  readonly key: Key
  readonly before: Uint8Array | undefined
  readonly after: Uint8Array
  /** Whether a client may be waiting for it. */
  readonly isAwaited: boolean
}

/** Call it only if the disk is beyond the limit for this kind of record. @returns undefined if it is to be stored all the same */
export function declineGrowth({ key, before, after, isAwaited }: RecordChange, context: VnodeContext): Fault | undefined {
  if (isInternalKey(key)) return undefined
  // A delete may bring a sibling that it has not seen, and jobs need their pointers to finish.
  if (isAwaited && (outlineOf(after).hasTombstone || isPointerBucket(bucketOf(key)))) return undefined
  const size = valueBytesOf(after) - (before === undefined ? 0 : valueBytesOf(before))
  return size > 0 ? decline(size, context) : undefined
}

/**
 * As `declineGrowth`, for a vote that takes `size` more bytes. Deletes and jobs need votes too, so it is declined only if the other
 * owners can decide alone. Otherwise their coordinators refuse new values.
 */
export function declineVote(partition: number, key: Key, size: number, context: VnodeContext): Fault | undefined {
  const { news } = context.resources.shared.ring
  if (size <= 0 || news === undefined || hostNamed(news.view, context.host)?.isBypassed !== true) return undefined
  const { n } = propertiesOf(news.table, bucketOf(key), defaultsIn(news.view.replicas, context.resources.settings.defaults))
  const owners = ownersOf(news.view, partition, n)
  return owners.filter(storesPromptly).length >= quorumOf(owners.length) ? decline(size, context) : undefined
}

function decline(size: number, context: VnodeContext): Fault {
  context.metrics
    .counter('values_declined_total', 'Copies, votes and hints that were not stored, to reserve disk space for deletes')
    .add()
  const detail = `the disk of ${context.host} is too full for more values: run carillon doctor to see how to free space`
  return fault('storage_full', detail, { size, limit: 0, outcome: 'refused' })
}

/** Whether the fault is from `declineGrowth`. Unlike a disk that is completely full, that replica still takes other records. */
export function isDeclined({ code, limit }: Fault): boolean {
  return code === 'storage_full' && limit === 0
}

/** An empty value counts too. */
function valueBytesOf(record: Uint8Array): number {
  return decodeSiblings(record).versions.reduce((sum, { tombstone, value }) => sum + (tombstone ? 0 : 1 + value.length), 0)
}
