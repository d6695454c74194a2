import { dataThreadOf, type HostView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import { type RangeRead, type RangeReply, rangeServerName, type ReadRange } from '../../actors/vnode/scans/range-protocol.ts'
import { decodeParcel, type ParcelPair } from '../../actors/vnode/moves/parcel.ts'
import type { VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { addressOf, refTo, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { bytesInShare, keysInShare } from '../../model/key-range.ts'
import { wireOfGroupsAndRanges, wireRangeOf } from '../../model/wire-version.ts'
import { StoreError } from '../requests/errors.ts'
import type { StoreCore } from '../requests/store-core.ts'

export type RangeQuestion = Omit<ReadRange, 'replyTo'>

/** What one owner holds in some partitions. */
export interface OwnerAnswer extends Omit<RangeRead, 'kind' | 'frame'> {
  readonly uid: number
  readonly partitions: readonly number[]
  readonly pairs: readonly ParcelPair[]
}

/** One request to an owner. */
export interface OwnerRead {
  readonly host: HostView
  /** In ascending order. */
  readonly partitions: readonly number[]
  /** The highest wire version of the host. */
  readonly wire: number
}

/** One request for each data thread. An earlier release gets one for each partition. */
export function readsOf(host: HostView, owned: readonly number[]): OwnerRead[] {
  const wire = wireRangeOf(host.version).most
  const parts: number[][] = []
  for (const partition of owned)
    (parts[wire >= wireOfGroupsAndRanges ? partition % host.threads : partition] ??= []).push(partition)
  return Object.values(parts).map(partitions => ({ host, partitions, wire }))
}

/** The data thread that serves a request. */
export function threadOfRead({ host, partitions }: Pick<OwnerRead, 'host' | 'partitions'>): ThreadAddress {
  return threadAddressOf(host.name, dataThreadOf(host, partitions[0]!))
}

/** Asks an owner for its share of a question. @returns undefined if the request fails */
export async function askOwner(
  core: StoreCore,
  { host, partitions, wire }: OwnerRead,
  question: RangeQuestion,
  timeoutMs: number
): Promise<OwnerAnswer | undefined> {
  const share = partitions.length / question.partitions.length
  const [pairsMax, bytesMax] = [keysInShare(question.pairsMax, share), bytesInShare(question.bytesMax, share)]
  const ask = wire >= wireOfGroupsAndRanges ? askThread : askVnode
  try {
    return await ask(core, host, { ...question, partitions, pairsMax, bytesMax }, timeoutMs)
  } catch (error) {
    if (error instanceof StoreError) return undefined
    throw error
  }
}

async function askThread(
  core: StoreCore,
  host: HostView,
  question: RangeQuestion,
  timeoutMs: number
): Promise<OwnerAnswer | undefined> {
  const { partitions } = question
  const server = refTo(addressOf(threadOfRead({ host, partitions }), rangeServerName))
  const reply = await core.ask<RangeReply>(server, question, timeoutMs)
  if (reply.kind !== 'range-read') return undefined
  const pairs = decodeParcel(reply.frame)
  return pairs && { uid: host.uid, partitions, pairs, ...reply }
}

async function askVnode(
  core: StoreCore,
  host: HostView,
  question: RangeQuestion,
  timeoutMs: number
): Promise<OwnerAnswer | undefined> {
  const { partitions, range, pairsMax, keysOnly } = question
  if (range.isReverse) return undefined
  const scan = { kind: 'scan', after: range.after, pairsMax, keysOnly }
  const reply = await core.ask<VnodeReply>(refTo(vnodeAddressOf(host, partitions[0]!)), scan, timeoutMs)
  if (reply.kind !== 'page') return undefined
  const { pairs, next, corrupt = 0 } = reply
  return { uid: host.uid, partitions, pairs, next, damaged: corrupt > 0 ? partitions : [], unowned: [], isSettled: false }
}
