import { bucketOf, type Key } from '../../model/key.ts'
import { type BucketProperties, type BucketTable, propertiesOf } from './bucket-table.ts'
import { type HostView, isReachable, preferenceOf, type RingView } from './ring-view.ts'

/** The current ring and the bucket properties, which together determine the owners of a key. */
export interface Placement {
  readonly view: RingView
  readonly table: BucketTable
  readonly defaults: BucketProperties
}

/** Whether no host is joining or leaving, and all members are up and write to this ring only. */
export function isSettled({ epoch, future, hosts }: RingView): boolean {
  if (future.length > 0) return false
  const members = hosts.filter(host => host.isWaiting !== true)
  return members.every(host => host.state === 'up' && host.standing === 'up' && !host.isReplaced && host.seen === epoch)
}

/** Partitions that the host at index `self` does not own for any bucket. */
export function straysOf(placement: Placement, self: number): number[] {
  const strays: number[] = []
  for (let partition = 0; partition < placement.view.partitions; partition++) {
    if (isStray(placement, partition, self)) strays.push(partition)
  }
  return strays
}

export function isStray({ view, table, defaults }: Placement, partition: number, self: number): boolean {
  // A longer preference list starts with the shorter one, so the highest n is enough.
  const counts = Object.values(table).map(({ properties }) => properties.n ?? 0)
  const n = Math.max(view.replicas, defaults.n, ...counts)
  return !preferenceOf(view.owners, partition, n).includes(self) && !preferenceOf(view.future, partition, n).includes(self)
}

/** All owners of the key. Empty if one of them cannot be reached from here, or is unknown. */
export function ownersOf({ view, table, defaults }: Placement, partition: number, key: Key): HostView[] {
  const { n } = propertiesOf(table, bucketOf(key), defaults)
  const owners: HostView[] = []
  for (const index of preferenceOf(view.owners, partition, n)) {
    const host = view.hosts[index]
    if (host === undefined || !isReachable(host) || !host.isDirect) return []
    owners.push(host)
  }
  return owners
}
