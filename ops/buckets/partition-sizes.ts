import { refTo } from '../../bus/bus.ts'
import { type BucketTable, keyClassesOf } from '../../actors/ring/bucket-table.ts'
import { isReachable, type RingView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import type { VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'

/** Data held by one replica of a partition. */
export interface PartitionSize {
  readonly records: number
  readonly bytes: number
  /**
   * Whether every record was counted. If not, the bytes are estimated from a sample, or from other partitions if no replica
   * answered.
   */
  readonly isExact: boolean
}

/** Limit on the records measured in each partition. The others are assumed to be similar. */
const sampleMax = 256
const asksAtOnce = 16

/**
 * Asks one owner of each partition. If it has no stored counts, the number of records comes from its Merkle tree, and their size
 * from a sample.
 * @param partitions the partitions to measure
 */
export async function sizesOf(
  core: StoreCore,
  view: RingView,
  table: BucketTable,
  partitions: ReadonlySet<number>,
  timeoutMs: number
): Promise<ReadonlyMap<number, PartitionSize>> {
  const sizes = new Map<number, PartitionSize>()
  const left = [...partitions]
  const unknown: number[] = []
  const work = async (): Promise<void> => {
    for (let partition = left.pop(); partition !== undefined; partition = left.pop()) {
      const size = await sizeOf(core, view, table, partition, timeoutMs)
      if (size === undefined) unknown.push(partition)
      else sizes.set(partition, size)
    }
  }
  await Promise.all(Array.from({ length: asksAtOnce }, work))
  const known = [...sizes.values()]
  const mean = (figureOf: (size: PartitionSize) => number) =>
    known.length === 0 ? 0 : Math.round(known.reduce((sum, size) => sum + figureOf(size), 0) / known.length)
  const otherwise = { records: mean(size => size.records), bytes: mean(size => size.bytes), isExact: false }
  for (const partition of unknown) sizes.set(partition, otherwise)
  return sizes
}

async function sizeOf(
  core: StoreCore,
  view: RingView,
  table: BucketTable,
  partition: number,
  timeoutMs: number
): Promise<PartitionSize | undefined> {
  const owner = (view.owners[partition] ?? []).flatMap(index => view.hosts[index] ?? []).find(isReachable)
  if (owner === undefined) return undefined
  const to = refTo(vnodeAddressOf(owner, partition))
  const ask = async (message: { readonly kind: string }): Promise<VnodeReply | undefined> => {
    try {
      return await core.ask<VnodeReply>(to, message, timeoutMs)
    } catch (error) {
      if (error instanceof StoreError) return undefined
      throw error
    }
  }
  const total = await ask({ kind: 'count', after: undefined, isTotal: true } as never)
  if (total === undefined) return undefined
  if (total.kind === 'counted' && total.stored !== undefined) return { ...total.stored, isExact: true }
  const page = await ask({ kind: 'scan', after: undefined, pairsMax: sampleMax, keysOnly: false } as never)
  if (page?.kind !== 'page') return undefined
  const bytes = page.pairs.reduce((sum, { key, siblings }) => sum + key.length + siblings.length, 0)
  const records = page.pairs.length
  if (page.next === undefined) return { records, bytes, isExact: true }
  const roots = await ask({ kind: 'roots', classes: keyClassesOf(table, view.replicas) } as never)
  // Without a complete tree the number of records is unknown, except that it exceeds the sample.
  if (roots?.kind !== 'roots') return undefined
  const counted = roots.trees.reduce((sum, { keys }) => sum + keys, 0)
  return { records: counted, bytes: Math.round((bytes / Math.max(1, records)) * counted), isExact: false }
}
