import { bucketOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { decodeWords, encodeWords } from '../../../model/repair/tree-codec.ts'
import { type BucketTable, propertiesOf } from '../../ring/bucket-table.ts'
import type { HostView } from '../../ring/ring-view.ts'
import type { SystemResources } from '../../ring/system-resources.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'
import { isDeclined } from '../../vnode/writes/declined-values.ts'
import type { VnodeReplies, VnodeRequest, VnodeRequestTerms } from './vnode-requests.ts'
import type { NodesAsk, ObsoleteKey, RecordsOf } from './exchange-protocol.ts'

/** Converts a vnode's reply to the form that is sent to other hosts. */
export function recordsOf(reply: VnodeReply | undefined): RecordsOf[] {
  if (reply?.kind !== 'fetched' || reply.pairs.length === 0) return []
  const { partition, n, floor, pairs } = reply
  return [{ partition, n, floor, pairs: pairs.map(({ key, siblings }) => [key, siblings] as const) }]
}

/** One `replicate` per record, which merges it with the host's own and flushes it. */
export function mergeAsks(
  host: HostView,
  records: readonly RecordsOf[],
  table: BucketTable,
  { defaults }: SystemResources
): readonly VnodeRequest[] {
  return records.flatMap(({ partition, floor, pairs }) =>
    pairs.map(([key, siblings]): VnodeRequest => {
      const { resolver } = propertiesOf(table, bucketOf(key), defaults)
      return {
        host,
        partition,
        message: replyTo => ({
          kind: 'replicate',
          key,
          siblings,
          resolver,
          durability: 'flushed',
          floor,
          work: 'exchange',
          replyTo
        })
      }
    })
  )
}

/** The outcome of `mergeAsks`. */
export function mergedOf(
  records: readonly RecordsOf[],
  replies: VnodeReplies
): {
  readonly stored: number
  readonly failed: number
  readonly obsolete: readonly ObsoleteKey[]
  readonly isFull?: true
  readonly hasDeclined?: true
} {
  let stored = 0
  let failed = 0
  const obsolete: ObsoleteKey[] = []
  let at = 0
  for (const { partition, pairs } of records) {
    for (const [key] of pairs) {
      const reply = replies[at++]
      if (reply?.kind === 'stored') {
        stored++
        if (reply.purged !== undefined) obsolete.push([partition, key, reply.purged])
      } else if (reply?.kind === 'obsolete') obsolete.push([partition, key, reply.floor])
      else if (reply?.kind !== 'surplus') failed++
    }
  }
  const faults = replies.flatMap(reply => (reply?.kind === 'failed' && reply.fault.code === 'storage_full' ? reply.fault : []))
  const isFull = stored === 0 && !faults.every(isDeclined)
  const hasDeclined = faults.some(isDeclined)
  return { stored, failed, obsolete, ...(isFull && { isFull }), ...(hasDeclined && { hasDeclined }) }
}

/** One `compare` per record, to find out whether the host has anything more for its key. */
export function compareAsks(host: HostView, records: readonly RecordsOf[]): readonly VnodeRequest[] {
  return records.flatMap(({ partition, pairs }) =>
    pairs.map(([key, siblings]): VnodeRequest => {
      const digest = digestOf(siblings)
      return { host, partition, message: replyTo => ({ kind: 'compare', key, digest, replyTo }) }
    })
  )
}

/** Hashes of the keys for which `compareAsks` found a different record, or got no reply. */
export function richerOf(records: readonly RecordsOf[], replies: VnodeReplies): readonly NodesAsk[] {
  let at = 0
  return records.flatMap(({ partition, n, pairs }): NodesAsk[] => {
    const hashes = pairs.flatMap(([key]) => (replies[at++]?.kind === 'same' ? [] : treeHashOf(key)))
    return hashes.length === 0 ? [] : [[partition, n, encodeWords(hashes)]]
  })
}

/**
 * One `fetch` for each list of hashes, until a message is full. They are sent one after the other, because each may use what the
 * previous ones left of its size.
 */
export function fetchAsks(
  host: HostView,
  wanted: readonly NodesAsk[],
  window: number | undefined,
  timeoutMs: number
): readonly [asks: readonly VnodeRequest[], terms: VnodeRequestTerms] {
  let left: number = limits.exchangeBatchBytes
  const asks = wanted.map(
    ([partition, n, hashes]): VnodeRequest => ({
      host,
      partition,
      message: replyTo => ({ kind: 'fetch', window, n, hashes: decodeWords(hashes), bytesMax: left, replyTo })
    })
  )
  return [asks, { inFlightMax: 1, timeoutMs, isEnough: reply => (left -= sizeOfMessage(reply)) <= 0 }]
}

/**
 * Approximate size of a message on the wire, in bytes: its msgpack encoding without the envelope. Used for budgets and metrics.
 */
export function sizeOfMessage(value: unknown): number {
  switch (typeof value) {
    case 'number':
      return Number.isInteger(value) && value >= 0 && value < 128 ? 1 : value <= 0xffff_ffff ? 5 : 9
    case 'string':
      return value.length + (value.length < 32 ? 1 : 3)
    case 'object':
      return value === null ? 1 : sizeOfObject(value)
    default:
      return 1
  }
}

function sizeOfObject(value: object): number {
  if (value instanceof Uint8Array) return value.length + 3
  let size = 3
  if (Array.isArray(value)) {
    for (const item of value) size += sizeOfMessage(item)
    return size
  }
  for (const [name, item] of Object.entries(value)) if (name !== 'replyTo') size += 1 + name.length + sizeOfMessage(item)
  return size
}
