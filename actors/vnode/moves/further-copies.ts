import { fault } from '../../../model/fault.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { chosenProperties, defaultsIn, entryOf, filledOwnersOf, propertiesOf } from '../../ring/bucket-table.ts'
import { preferenceOf } from '../../ring/ring-view.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeReply } from '../vnode-protocol.ts'

/**
 * While a bucket's n changes, exchanges copy its keys to the owners that only the higher n has. That stops at the high-water mark.
 * If n rises, the change then waits. If it falls, as when an operator takes the rise back, these owners are about to delete their
 * copies, and the change goes on without further ones.
 * @param key a key of which this vnode has no record
 * @returns the reply to the exchange; undefined if the record is to be stored
 */
export function declinedCopy(partition: number, key: Key, { host, resources }: VnodeContext): VnodeReply | undefined {
  const { room, ring } = resources.shared
  if (room.fullShare === 0 || ring.news === undefined) return undefined
  const { view, table } = ring.news
  const bucket = bucketOf(key)
  const entry = entryOf(table, bucket)
  if (entry?.resize === undefined) return undefined
  const defaults = defaultsIn(view.replicas, resources.settings.defaults)
  const self = view.hosts.findIndex(({ name }) => name === host)
  const isOwnerFor = (n: number): boolean =>
    [view.owners, view.future].some(owners => preferenceOf(owners, partition, n).includes(self))
  const served = propertiesOf(table, bucket, defaults)
  // What a host gains by a change of the ring is left to its transfer.
  if (isOwnerFor(filledOwnersOf(served)) || !preferenceOf(view.owners, partition, served.n).includes(self)) return undefined
  if (!isOwnerFor(chosenProperties(entry, defaults).n)) return { kind: 'surplus' }
  const detail = `${host} is above its high-water mark, and accepts no more replicas of the bucket ${bucket}: free some disk space, or lower the bucket's n again`
  return { kind: 'failed', fault: fault('storage_full', detail, { outcome: 'refused' }) }
}
