import { propertiesOf } from '../../actors/ring/bucket-table.ts'
import { type HostView, isReachable, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import type { VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { refTo } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import { wireOfAll, wireOfTypes } from '../../model/wire-version.ts'
import { StoreError } from '../requests/errors.ts'
import type { StoreCore } from '../requests/store-core.ts'
import { type Buckets, listPage } from './listing-page.ts'
import { planOf } from './listing-plan.ts'
import type { ListingQuery } from './listing-query.ts'

const firstKey = {
  prefix: new Uint8Array(0),
  limit: 1,
  bytesMax: 64 * 1024,
  content: 'keys',
  level: 'one',
  strict: 'always'
} as const
/** Rounds of the listing before the counts are asked. They pass a few hundred tombstones. */
const roundsMax = 4
const countsAtOnce = 64
const countMs = 2_000

/**
 * Whether the bucket has any value, according to one replica per partition. A listing takes few requests, but has to pass all
 * tombstones. So if it meets many, the stored counts decide.
 * @throws {StoreError} a partition is unreachable
 */
export async function hasKeys(core: StoreCore, buckets: Buckets, bucket: string): Promise<boolean> {
  const query = { bucket, cursor: '', ...firstKey }
  let page = await listPage(core, buckets, { roundsMax, ...query })
  while (page.pairs.length === 0 && page.cursor !== undefined) {
    const counted = await hasCountedKeys(core, buckets, query)
    if (counted !== undefined) return counted
    page = await listPage(core, buckets, { ...query, cursor: page.cursor })
  }
  return page.pairs.length > 0
}

/** @returns undefined if a partition was not counted */
async function hasCountedKeys(core: StoreCore, { table, defaults }: Buckets, query: ListingQuery): Promise<boolean | undefined> {
  const { groups, partitions } = planOf(core.view!, propertiesOf(table, query.bucket, defaults), query, core.host)
  const ask = (partition: number) => hasKeysAt(core, groups[0]!.owners[partition]!.find(isReachable), partition, query.bucket)
  for (let at = 0; at < partitions.length; at += countsAtOnce) {
    const answers = await Promise.all(partitions.slice(at, at + countsAtOnce).map(ask))
    if (answers.includes(true)) return true
    if (answers.includes(undefined)) return undefined
  }
  return false
}

async function hasKeysAt(
  core: StoreCore,
  owner: HostView | undefined,
  partition: number,
  bucket: string
): Promise<boolean | undefined> {
  if (owner === undefined || wireOfAll([owner]) < wireOfTypes) return undefined
  try {
    for (let after = `${bucket}\0` as Key; ; ) {
      const count = { kind: 'count', after }
      const reply: VnodeReply = await core.ask<VnodeReply>(refTo(vnodeAddressOf(owner, partition)), count, countMs)
      if (reply.kind !== 'counted') return undefined
      if (reply.buckets.some(each => each.bucket === bucket)) return true
      if (reply.next?.startsWith(`${bucket}\0`) !== true) return false
      after = reply.next
    }
  } catch (error) {
    if (error instanceof StoreError) return undefined
    throw error
  }
}
