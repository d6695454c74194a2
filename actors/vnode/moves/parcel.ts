import { crc32 } from 'node:zlib'
import { MalformedFrame, Reader, Writer } from '../../../bus/codec.ts'
import { fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { RecordStore } from '../../../storage/record-store.ts'

/** A record as a store holds it, after its checksum was verified and without encryption. */
export interface ParcelPair {
  readonly key: Key
  /** Empty if `digest` is set, which means that the receiver already has the record. */
  readonly siblings: Uint8Array
  readonly digest?: number | undefined
}

export const damagedParcel = fault('unavailable', 'a batch of records failed its checksum: send it again', { outcome: 'refused' })

const checksumBytes = 4
/** Two lengths and a digest. */
const overheadBytesMax = 16

/** The number of users' records in a partition, and the two halves of their Merkle root, over all buckets. */
export type PartitionRoot = readonly [records: number, high: number, low: number]

/** @returns undefined if the partition has damaged records, or is not counted yet */
export function rootOf(store: RecordStore, partition: number): PartitionRoot | undefined {
  const summary = store.summary(partition)
  if (summary === undefined || summary.damaged > 0) return undefined
  const trees = [...summary.buckets.values()].map(({ tree }) => tree)
  const half = (name: 'high' | 'low'): number => trees.reduce((hash, tree) => hash ^ tree[name](0), 0)
  return [summary.total('records'), half('high'), half('low')]
}

export function hasRoot(store: RecordStore, partition: number, root: PartitionRoot): boolean {
  return rootOf(store, partition)?.join() === root.join()
}

/**
 * Packs records into one message, without decoding them: a CRC-32 of the rest, then each key and record with its length. An empty
 * record is followed by its digest. On the wire, the member that holds a parcel is called `frame`.
 */
export function encodeParcel(pairs: readonly ParcelPair[]): Uint8Array {
  let bytes = checksumBytes
  for (const { key, siblings } of pairs) bytes += overheadBytesMax + key.length + siblings.length
  const writer = new Writer(bytes)
  writer.reserve(checksumBytes)
  for (const { key, siblings, digest = 0 } of pairs) {
    writer.latin1(key)
    writer.bytes(siblings)
    if (siblings.length === 0) writer.f64(digest)
  }
  const parcel = writer.view()
  parcel.writeUInt32LE(crc32(parcel.subarray(checksumBytes)))
  return parcel
}

/** @returns records that are views of `parcel`; undefined if it is damaged */
export function decodeParcel(parcel: Uint8Array): ParcelPair[] | undefined {
  const reader = new Reader().open(parcel)
  const pairs: ParcelPair[] = []
  try {
    if (reader.u32() !== crc32(parcel.subarray(checksumBytes))) return undefined
    while (reader.remaining > 0) {
      const key = reader.latin1() as Key
      const siblings = reader.bytes()
      pairs.push({ key, siblings, digest: siblings.length === 0 ? reader.f64() : undefined })
    }
  } catch (error) {
    if (error instanceof MalformedFrame) return undefined
    throw error
  }
  return pairs
}
