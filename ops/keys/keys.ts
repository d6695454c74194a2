import type { RingView } from '../../actors/ring/ring-view.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault, type Key, keyBefore, keyBytesOf, keyOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { decodeSiblings } from '../../model/siblings-codec.ts'
import { isWhole } from '../../model/value-checks.ts'
import { plainRecordLength } from '../../model/value-coding.ts'
import { badRequest, errorOf } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'
import { type ListingTerms, pageTimeMsOf, type PartitionPage, PartitionPages } from './partition-pages.ts'

/** Limit on partitions that are queried in parallel. */
const partitionsAhead = 16
/**
 * Number of pairs requested from a partition at first; also the limit per request if records are included. A partition with more
 * pairs is asked again.
 */
const pairsAsked = 100

export interface KeysQuery extends ListingTerms {
  readonly bucket: string
  /** Prefix of the listed keys, as bytes. */
  readonly prefix: Uint8Array
  /** Cursor of the previous page; '' for the first page. */
  readonly cursor: string
  /** 1..limits.listPageMax */
  readonly limit: number
  /** Fail instead of omitting a partition that does not answer. */
  readonly strict: boolean
  /** The page ends when its keys and records, and the decompressed values in them, reach this many bytes. */
  readonly bytesMax: number
}

export interface KeysPage {
  /** Ordered by partition, then by the bytes of the key. */
  readonly pairs: readonly { readonly key: Buffer; readonly siblings: Uint8Array }[]
  /** Undefined after the last page. */
  readonly cursor: string | undefined
  /** Share of the listing's partitions so far for which a replica answered, 0..1. */
  readonly coverage: number
  readonly unanswered: number
}

/** Whether the bucket has any value, according to one replica per partition. @throws {StoreError} a partition is unreachable */
export async function hasKeys(core: StoreCore, bucket: string, replicas: number): Promise<boolean> {
  let cursor: string | undefined = ''
  while (cursor !== undefined) {
    const page: KeysPage = await listKeys(core, {
      bucket,
      prefix: Buffer.alloc(0),
      cursor,
      limit: 1,
      replicas,
      strict: true,
      values: false,
      bytesMax: limits.busMessageBytesMax
    })
    if (page.pairs.length > 0) return true
    cursor = page.cursor
  }
  return false
}

/**
 * One page of a bucket's keys. Without `quorum`, one replica of each partition is asked, so keys that only another holds may
 * be missing. A listing suits people and exports, but cannot prove that a key does not exist.
 * @throws {StoreError} bad_request, or quorum_unavailable if `strict` is set and no replica of a partition answers
 */
export async function listKeys(core: StoreCore, query: KeysQuery): Promise<KeysPage> {
  const view = core.view
  if (view === undefined) throw errorOf(fault('unavailable', 'the ring is not known yet: try again in a moment'))
  const wrong = bucketFault(query.bucket)
  if (wrong !== undefined) throw errorOf(wrong)
  const start = cursorOf(query.cursor, query, view)
  if (isFault(start)) throw errorOf(start)
  const first = keyOf(query.bucket, query.prefix)
  const pairs: { key: Buffer; siblings: Uint8Array }[] = []
  let { partition, after, unanswered } = start
  let bytes = 0
  const untilMs = core.now() + pageTimeMsOf(query)
  const pages = new PartitionPages(core, query)
  const window = new Map<number, Promise<PartitionPage>>()
  let lastUnanswered = -1
  // If this page starts in the middle of a partition, assume that the partition can fill it.
  let usualPairs = after === undefined ? undefined : query.limit
  let pairsOfPartition = 0
  while (partition < view.partitions) {
    const { partitions, pairsMax } = demandOf(query, query.limit - pairs.length, usualPairs)
    for (let ahead = partition; ahead < Math.min(partition + partitions, view.partitions); ahead++) {
      if (!window.has(ahead)) {
        const from = ahead === partition ? (after ?? keyBefore(first)) : keyBefore(first)
        const asked = pages.page(ahead, from, pairsMax)
        // The page may be full before this reply is used.
        asked.catch(() => {})
        window.set(ahead, asked)
      }
    }
    const hasAdvanced = partition !== start.partition || after !== start.after
    if (hasAdvanced && core.now() > untilMs) return pageUpTo({ partition, after, unanswered })
    const page = await window.get(partition)!
    window.delete(partition)
    let isPartitionDone = page.next === undefined
    if (!page.isAnswered) {
      if (query.strict) throw errorOf(unansweredFault(partition, query))
      if (partition !== lastUnanswered) unanswered = Math.min(unanswered + 1, view.partitions)
      lastUnanswered = partition
    }
    for (const pair of page.pairs) {
      if (!pair.key.startsWith(first)) {
        isPartitionDone = true
        break
      }
      const size = pair.key.length + shownBytes(pair.siblings)
      if (pairs.length === query.limit || (bytes > 0 && bytes + size > query.bytesMax)) {
        return pageUpTo({ partition, after, unanswered })
      }
      bytes += size
      pairsOfPartition++
      pairs.push({ key: keyBytesOf(pair.key), siblings: pair.siblings })
      after = pair.key
    }
    if (!isPartitionDone) after = page.next
    if (after !== undefined && !after.startsWith(first) && after > first) isPartitionDone = true
    if (isPartitionDone) {
      partition++
      after = undefined
      usualPairs = pairsOfPartition
      pairsOfPartition = 0
    } else {
      // The partition has more keys than were requested, and may fill the rest of the page.
      usualPairs = query.limit
    }
  }
  return { pairs, cursor: undefined, coverage: coverageOf(view, unanswered), unanswered }

  function pageUpTo(position: Position): KeysPage {
    const cursor = writeCursor(position, query)
    return { pairs, cursor, coverage: coverageOf(view!, position.unanswered), unanswered: position.unanswered }
  }
}

/**
 * How much to request, so that partitions are not queried one after the other, but few pairs are read in vain.
 * @param room pairs that still fit on the page
 * @param usualPairs number of pairs in the previous partition; undefined if unknown
 */
function demandOf(
  { values }: KeysQuery,
  room: number,
  usualPairs: number | undefined
): { readonly partitions: number; readonly pairsMax: number } {
  // One more pair than fits shows that the listing continues.
  const wanted = room + 1
  if (usualPairs === undefined) return { partitions: partitionsAhead, pairsMax: Math.min(pairsAsked, wanted) }
  const partitions = Math.min(partitionsAhead, Math.max(1, Math.ceil(room / Math.max(1, usualPairs))))
  // The partitions of a bucket differ by only a few keys.
  const pairsMax = values ? pairsAsked : Math.max(pairsAsked, 2 * usualPairs)
  return { partitions, pairsMax: Math.min(pairsMax, wanted) }
}

/** Decompressed size of a record whose values are shown. This size counts towards the page limit, not the stored size. */
export function shownBytes(record: Uint8Array): number {
  if (record.length === 0) return 0
  return plainRecordLength(decodeSiblings(record).versions, record.length)
}

interface Position {
  readonly partition: number
  readonly after: Key | undefined
  readonly unanswered: number
}

/** Opaque to clients. It includes the bucket and the prefix, so that it cannot be used for another listing by mistake. */
function writeCursor({ partition, after, unanswered }: Position, { bucket, prefix }: KeysQuery): string {
  const key = after === undefined ? null : Buffer.from(after, 'latin1').toString('base64')
  return Buffer.from(JSON.stringify([1, bucket, Buffer.from(prefix).toString('base64'), partition, unanswered, key])).toString(
    'base64url'
  )
}

function cursorOf(cursor: string, { bucket, prefix }: KeysQuery, view: RingView): Position | Fault {
  if (cursor === '') return { partition: 0, after: undefined, unanswered: 0 }
  const fields = fieldsOf(cursor)
  if (fields.length !== 6 || fields[0] !== 1) return badCursor
  const [, forBucket, forPrefix, partition, unanswered, key] = fields
  if (forBucket !== bucket || forPrefix !== Buffer.from(prefix).toString('base64')) {
    return fault('bad_request', 'the cursor belongs to a listing of another bucket or prefix: start again without a cursor')
  }
  if (
    !isWhole(partition, 0, view.partitions) ||
    !isWhole(unanswered, 0, view.partitions) ||
    !(key === null || typeof key === 'string')
  )
    return badCursor
  const after = key === null ? undefined : (Buffer.from(key, 'base64').toString('latin1') as Key)
  if (after !== undefined && (!after.startsWith(`${bucket}\0`) || after.length > bucket.length + 1 + 2 * limits.keyBytesMax))
    return badCursor
  return { partition, after, unanswered }
}

/** @returns the fields of a cursor, starting with its format number; empty if the text is not a cursor */
export function fieldsOf(cursor: string): readonly unknown[] {
  try {
    const fields: unknown = JSON.parse(Buffer.from(cursor, 'base64url').toString('utf8'))
    return Array.isArray(fields) ? fields : []
  } catch {
    return []
  }
}

export const badCursor = fault('bad_request', 'the cursor is not valid: start again without one')

function coverageOf(view: RingView, unanswered: number): number {
  return (view.partitions - unanswered) / view.partitions
}

export function unansweredFault(partition: number, { quorum }: ListingTerms): Fault {
  const remedy = 'try again, or list without strict=true and look at the coverage'
  return quorum === true
    ? fault('quorum_unavailable', `no majority of the owners of partition ${partition} listed all its keys: ${remedy}`)
    : fault('quorum_unavailable', `no replica of partition ${partition} answered: ${remedy}`, { needed: 1, answered: 0 })
}

/** @throws {StoreError} bad_request */
export function checkedLimit(limit: number): number {
  if (Number.isInteger(limit) && limit >= 1 && limit <= limits.listPageMax) return limit
  throw badRequest(`limit is ${limit}: expected a whole number from 1 to ${limits.listPageMax}`)
}
