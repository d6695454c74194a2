import { bucketOf, type Key } from '../../model/key.ts'
import { decodeSeen } from '../../model/moves/ring-change.ts'
import { type BucketTable, keyClassesOf, propertiesOf, type ServedProperties } from './bucket-table.ts'
import { type BucketChoice, bucketsOfClasses } from './key-classes.ts'
import { takesPart } from './participants.ts'
import { type HostView, isReachableDirectly, ownersOf, preferenceOf, type RingView } from './ring-view.ts'

/** The current ring and the bucket properties, which together determine the owners of a key. */
export interface Placement {
  readonly view: RingView
  readonly table: BucketTable
  readonly defaults: ServedProperties
}

/** Whether no host is joining or leaving, and all members are up and write to this ring only. */
export function isSettled({ epoch, future, hosts }: RingView): boolean {
  if (future.length > 0) return false
  const members = hosts.filter(takesPart)
  return members.every(
    host => host.state === 'up' && host.standing === 'up' && !host.isReplaced && decodeSeen(host, epoch) === 'current'
  )
}

/** The buckets whose keys in this partition the host at index `self` does not own; undefined if it owns those of all buckets. */
export function straysIn({ view, table, defaults }: Placement, partition: number, self: number): BucketChoice | undefined {
  const isStray = (n: number): boolean =>
    [view.owners, view.future].every(ring => !preferenceOf(ring, partition, n).includes(self))
  return bucketsOfClasses(keyClassesOf(table, defaults.n), isStray)
}

/** All owners of the key. Empty if one of them cannot be reached from here. */
export function reachedOwnersOf({ view, table, defaults }: Placement, partition: number, key: Key): HostView[] {
  const owners = ownersOf(view, partition, propertiesOf(table, bucketOf(key), defaults).n)
  return owners.every(isReachableDirectly) ? owners : []
}
