import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { propertiesOf } from '../../actors/ring/bucket-table.ts'
import { preferenceOf, type RingView } from '../../actors/ring/ring-view.ts'
import type { Fault } from '../../model/fault.ts'
import { writableBytesOf } from '../../model/load/high-water.ts'
import { type DiskOutlook, whyNoRoom } from '../../model/moves/room.ts'
import type { BucketSizes } from './bucket-sizes.ts'

type DatacenterRing = Pick<RingView, 'hosts' | 'owners'>

/** Records take at most this many times their bytes on a disk. The rest of a small table is what every table has. */
const overheadMax = 4

/**
 * Checks whether the new owners of a bucket's keys have room for them, in every datacenter.
 * @param count counts the buckets; only called if room is scarce
 */
export async function whyNoRoomForN(
  cluster: RingKeeperReply,
  bucket: string,
  n: number,
  count: () => Promise<BucketSizes>
): Promise<Fault | undefined> {
  const { view, table, defaults } = cluster
  const before = propertiesOf(table, bucket, defaults).n
  const rings = [view, ...(view.others ?? [])]
  const disks = rings.flatMap(({ hosts }) => hosts.flatMap(({ disk }) => disk ?? []))
  const allBytes = Math.max(...rings.map(dataBytesOf))
  if (n <= before || disks.every(disk => writableBytesOf(disk) >= allBytes)) return undefined
  const { sizes } = await count()
  const copiesOf = (name: string): number => preferenceOf(view.owners, 0, propertiesOf(table, name, defaults).n).length
  const counted = sizes.reduce((sum, size) => sum + size.bytes * copiesOf(size.bucket), 0)
  const bytes = sizes.find(size => size.bucket === bucket)?.bytes ?? 0
  // Scaled to what the disks hold, which also makes up for partitions that were not counted.
  const partitionBytes = (bytes * Math.min(overheadMax, allBytes / Math.max(1, counted))) / view.partitions
  const outlooks = rings.flatMap(ring => outlooksOf(ring, before, n, partitionBytes))
  const remedy = 'Add hosts, enlarge the disks, or delete keys. To proceed anyway, add --ignore-room'
  return whyNoRoom(outlooks, `n = ${n} in the bucket ${bucket}`, remedy)
}

function dataBytesOf({ hosts }: DatacenterRing): number {
  return hosts.reduce((sum, { disk, standing }) => sum + (standing === 'joining' ? 0 : (disk?.dataBytes ?? 0)), 0)
}

function outlooksOf({ hosts, owners }: DatacenterRing, before: number, n: number, partitionBytes: number): DiskOutlook[] {
  const gainers = [...owners.keys()].flatMap(partition => preferenceOf(owners, partition, n).slice(before))
  return hosts.flatMap(({ name, disk }, index) => {
    const bytes = Math.round(partitionBytes * gainers.filter(gainer => gainer === index).length)
    return disk === undefined ? [] : { host: name, disk, peakBytes: bytes, netBytes: bytes }
  })
}
