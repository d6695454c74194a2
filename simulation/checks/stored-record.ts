import type { Key } from '../../model/key.ts'
import { relation } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { VirtualDisk } from '../../storage/simulated/virtual-disk.ts'

export function recordOn(disk: VirtualDisk, key: Key): Uint8Array | undefined {
  return disk.partitions().flatMap(partition => disk.pairs(partition)?.get(key) ?? [])[0]
}

/** Whether a record has seen all of another. */
export function includes(record: Uint8Array | undefined, other: Uint8Array): boolean {
  return record !== undefined && ['after', 'equal'].includes(relation(decodeSiblings(record), decodeSiblings(other)))
}
