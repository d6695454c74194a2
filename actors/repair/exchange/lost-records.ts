import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { covers } from '../../../model/versions/version-vector.ts'
import { wireOfAll, wireOfFloorReports } from '../../../model/wire-version.ts'
import { type HostView, isReachableDirectly, ownersBeside, type RingView } from '../../ring/ring-view.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { Steps, Task } from '../waiter.ts'
import type { ObsoleteKey, RecordsOf } from './exchange-protocol.ts'
import { askVnodes, type VnodeRequest, type VnodeRequestTerms } from './vnode-requests.ts'

/** Records for an owner that takes no part in the exchange. */
interface Need {
  readonly host: HostView
  readonly lost: RecordsOf
}

/** The accepted records that have a value under their sender's floor. All owners have had them, so the receiver has lost them. */
export function underSendersFloor(records: readonly RecordsOf[], obsolete: readonly ObsoleteKey[]): RecordsOf[] {
  const refused = new Set(obsolete.map(([, key]) => key))
  return records.flatMap(({ floor, pairs, ...tree }) => {
    if (floor === undefined) return []
    const isLost = (siblings: Uint8Array): boolean =>
      decodeSiblings(siblings).versions.some(({ vnode, counter, tombstone }) => !tombstone && covers(floor, vnode, counter))
    const lost = pairs.filter(([key, siblings]) => !refused.has(key) && isLost(siblings))
    return lost.length === 0 ? [] : [{ floor, pairs: lost, ...tree }]
  })
}

/**
 * Finds the owners in this datacenter that need lost records together with their sender's floor. An owner with a floor of its own
 * would refuse them from a host that has none, and make that host drop them again.
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export function* neededBeside(
  task: Task<VnodeReply>,
  view: RingView,
  self: HostView,
  records: readonly RecordsOf[],
  terms: VnodeRequestTerms
): Steps<Need[]> {
  const needs = records.flatMap(lost =>
    ownersBeside(view, self, lost.partition, lost.n)
      .filter(host => isReachableDirectly(host) && wireOfAll([host]) >= wireOfFloorReports)
      .map(host => ({ host, lost }))
  )
  const asks = needs.map(
    ({ host, lost }): VnodeRequest => ({
      host,
      partition: lost.partition,
      message: replyTo => ({ kind: 'read-floors', replyTo })
    })
  )
  const replies = yield* askVnodes(task, asks, terms)
  return needs.filter((_, at) => replies[at]?.kind === 'floors' && replies[at].joined.length > 0)
}
