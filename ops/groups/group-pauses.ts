import { type GroupOutage, groupOutageOf, groupPartition } from '../../actors/feed/groups/group-quorum.ts'
import { type GroupRecord, keepsGroups } from '../../actors/feed/groups/group-records.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { entryOf, replicationsOf } from '../../actors/ring/bucket-table.ts'
import { type HostView, isReachable, ownersOf, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import type { Page, VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { refTo } from '../../bus/bus.ts'
import { groupBucket, isGroupKey, type Key } from '../../model/key.ts'
import { rangeOfPrefix } from '../../model/key-range.ts'
import { live } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { plainVersions } from '../../model/versions/value-coding.ts'
import { answered } from '../host-questions.ts'
import type { GroupPause } from './pause-words.ts'

/** How many records are read to find out whether a datacenter has a group. */
const sampledRecordsMax = 32

/**
 * The datacenters whose groups are paused, as far as `host` can tell. It sends no request while all have their quorum. A datacenter
 * is left out if the owners that are left show that it has no groups.
 */
export async function groupPausesOf(
  core: StoreCore,
  host: string,
  { view, table, defaults }: RingKeeperReply,
  timeoutMs: number
): Promise<GroupPause[]> {
  const rings = [view, ...(view.others ?? [])]
  const counts = replicationsOf(entryOf(table, groupBucket), defaults).map(({ n }) => n)
  const outages = rings.flatMap((ring): [dc: string, GroupOutage][] => {
    const outage = groupOutageOf(ring, counts, isReachable)
    return outage === undefined ? [] : [[ring.hosts[0]!.dc, outage]]
  })
  if (outages.length === 0 || !keepsGroups(view)) return []
  // Each datacenter has the records of all.
  const holders = rings.flatMap(ring => ownersOf(ring, groupPartition, view.replicas)).filter(isReachable)
  const pages = (await Promise.all(holders.map(holder => firstPageAt(core, holder, timeoutMs)))).flat()
  const inUse = new Set(pages.flatMap(datacentersIn))
  const isComplete = pages.length > 0 && pages.every(({ next }) => next === undefined || !isGroupKey(next))
  return outages
    .filter(([dc]) => inUse.has(dc) || !isComplete)
    .map(([dc, outage]) => ({
      ...outage,
      seen_from: host,
      ...(rings.length > 1 && { dc }),
      ...(!inUse.has(dc) && { if_any: true })
    }))
}

/** @returns no page if the host does not answer, or lacks its data */
async function firstPageAt(core: StoreCore, host: HostView, timeoutMs: number): Promise<Page[]> {
  const { after, end } = rangeOfPrefix(`${groupBucket}\0` as Key)
  const scan = { kind: 'scan', after, end, pairsMax: sampledRecordsMax, keysOnly: false } as const
  const reply = await answered(core.ask<VnodeReply>(refTo(vnodeAddressOf(host, groupPartition)), scan, timeoutMs))
  return reply?.kind === 'page' ? [reply] : []
}

function datacentersIn({ pairs }: Page): string[] {
  return pairs
    .filter(({ key }) => isGroupKey(key))
    .flatMap(({ siblings }) => plainVersions(live(decodeSiblings(siblings))))
    .map(({ value }) => (JSON.parse(Buffer.from(value).toString()) as GroupRecord).dc)
}
