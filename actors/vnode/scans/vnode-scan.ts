import { bucketOf, type Key, keyLengthOf, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { type KnownRange, withoutKnown } from '../../../model/repair/known-ranges.ts'
import { NodeSet } from '../../../model/repair/node-set.ts'
import { decodeSiblings, digestOf } from '../../../model/versions/siblings-codec.ts'
import { plainRecordLength } from '../../../model/versions/value-coding.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import { encodeParcel, type ParcelPair, hasRoot } from '../moves/parcel.ts'
import { summaryOf } from './recounter.ts'
import { scanSlice } from './sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeFloors } from '../deletes/vnode-floor.ts'
import type { ParcelWanted, VnodeMessage } from '../vnode-protocol.ts'
import type { VnodeRepair } from '../repair/vnode-repair.ts'

interface Scanned {
  readonly partition: number
  readonly repair: VnodeRepair
  readonly floors: VnodeFloors
}

type Scan = Extract<VnodeMessage, { kind: 'scan' }>

const nothing = new Uint8Array(0)
const pageBytesMax = 256 * 1024
/** Each page of a backup costs the host as much as a hundred of its records. */
const backupPageBytesMax = 512 * 1024
/** Limit on the records counted in one turn. */
const countedMax = 256
/** Limit on the expired keys that a count subtracts. It has to read them in the same turn as the summary. */
const subtractedMax = 1_024

/** Returns one page of the partition in key order, filtered by `below`. */
export function scan(state: Scanned, message: Scan, context: VnodeContext): void {
  if (message.framed !== undefined) return sendParcel(state, message, message.framed, context)
  if (message.known !== undefined) return sendChanges(state, message, message.known, context)
  // A listing asks for one key more than fits on its page, to see whether more follow.
  const pairsMax = Math.min(message.pairsMax, limits.listPageMax + 1)
  const { after = systemKeysEnd, end, work } = message
  const page = scanSlice({ partition: state.partition, after, pairsMax, end }, work, message, context)
  if (page === undefined) return
  if (page.corrupt.length > 0) state.repair.foundAll(page.corrupt, context)
  const pairs: { key: Key; siblings: Uint8Array }[] = []
  let { next } = page
  let bytes = 0
  const wanted = message.below === undefined ? undefined : new NodeSet(message.below)
  for (const { key, record } of page.pairs) {
    if (wanted?.has(key) === false) continue
    bytes += key.length + (message.keysOnly ? 0 : record.length)
    // A page is a single bus message, so it ends early if the records are large.
    if (bytes > pageBytesMax && pairs.length > 0) {
      next = pairs.at(-1)?.key
      break
    }
    if (!message.keysOnly) pairs.push({ key, siblings: record })
    else if (hasValue(decodeSiblings(record), context.wallMs())) pairs.push({ key, siblings: nothing })
  }
  const floors = !message.keysOnly && state.floors.isAny ? state.floors.kept : undefined
  context.send(message.replyTo, { kind: 'page', pairs, next, corrupt: page.corrupt.length, floors })
}

/** Sends the next records to a backup, without those that it has already. */
function sendChanges(
  { partition, repair, floors }: Scanned,
  message: Scan,
  known: readonly KnownRange[],
  context: VnodeContext
): void {
  const { after = systemKeysEnd, work } = message
  const last = known.at(-1)?.[0]
  const end = last === undefined ? undefined : (`${last}\0` as Key)
  const pairsMax = Math.min(message.pairsMax, limits.listPageMax)
  const page = scanSlice(
    { partition, after, pairsMax, end, bytesMax: backupPageBytesMax, whole: { end: message.end } },
    work,
    message,
    context
  )
  if (page === undefined) return
  const { corrupt, next = last } = page
  repair.foundAll(corrupt, context)
  const all = page.pairs.map(({ key, record }) => ({ key, siblings: record }))
  const { pairs, same } = withoutKnown(all, next, known)
  context.send(message.replyTo, { kind: 'page', pairs, same, next, corrupt: corrupt.length, floors: floors.kept })
}

/** Sends the next records to a host that takes the partition over. Of those that it has already, only the digest is sent. */
function sendParcel({ partition, repair, floors }: Scanned, message: Scan, wanted: ParcelWanted, context: VnodeContext): void {
  const { after = systemKeysEnd, work } = message
  if (wanted.root !== undefined && work !== undefined && context.postpone(work, message)) return
  if (wanted.root !== undefined && hasRoot(context.resources.store, partition, wanted.root))
    return context.send(message.replyTo, { kind: 'page', pairs: [], sameRoot: wanted.root, next: undefined, floors: floors.kept })
  const pairsMax = Math.min(message.pairsMax, limits.parcelPairsMax)
  const page = scanSlice({ partition, after, pairsMax, bytesMax: limits.parcelBytes }, work, message, context)
  if (page === undefined) return
  const { pairs, corrupt, next } = page
  repair.foundAll(corrupt, context)
  const known = new Set(wanted.known)
  const sent = pairs.map(({ key, record }): ParcelPair => {
    const digest = known.size > 0 ? digestOf(record) : -1
    return known.has(digest) ? { key, siblings: nothing, digest } : { key, siblings: record, digest: undefined }
  })
  const parcel = sent.length === 0 ? undefined : encodeParcel(sent)
  context.send(message.replyTo, { kind: 'page', pairs: [], frame: parcel, next, corrupt: corrupt.length, floors: floors.kept })
}

/**
 * Counts the live keys by bucket. The summary still counts values that have expired. They are subtracted if the eraser lists them
 * all, and they are few. Otherwise their buckets are read, one page for each request.
 */
export function count(
  { partition }: Pick<Scanned, 'partition'>,
  message: Extract<VnodeMessage, { kind: 'count' }>,
  context: VnodeContext
): void {
  if (context.postpone('counts', message)) return
  const { store, shared } = context.resources
  const { after = systemKeysEnd, replyTo } = message
  const summary = summaryOf(partition, context)
  if (message.isTotal === true) {
    const stored = summary && { records: summary.total('records'), bytes: summary.total('bytes') }
    return context.send(replyTo, { kind: 'counted', buckets: [], next: undefined, stored })
  }
  const nowMs = context.wallMs()
  const sums = new Map<string, { keys: number; bytes: number }>()
  const add = (bucket: string, keys: number, bytes: number): void => {
    const sum = sums.get(bucket) ?? { keys: 0, bytes: 0 }
    sums.set(bucket, { keys: sum.keys + keys, bytes: sum.bytes + bytes })
  }
  const addRecord = (key: Key, record: Uint8Array, sign: 1 | -1): void => {
    const siblings = decodeSiblings(record)
    if (sign > 0 ? hasValue(siblings, nowMs) : hasValue(siblings, 0) && !hasValue(siblings, nowMs))
      add(bucketOf(key), sign, sign * (keyLengthOf(key) + plainRecordLength(siblings.versions, record.length)))
  }
  let unsummed: { after: Key; end?: Key } | undefined = summary === undefined ? { after } : undefined
  const expired = shared.erasable.expiredBy(partition, nowMs, subtractedMax)
  const summed = new Set<string>()
  for (const [bucket, { live, liveBytes, expiresMs }] of [...(summary?.buckets ?? [])].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const [start, end] = [`${bucket}\0` as Key, `${bucket}\x01` as Key]
    if (after >= end) continue
    if (after > start || (expiresMs <= nowMs && expired === undefined)) {
      unsummed = { after: after > start ? after : start, end }
      break
    }
    add(bucket, live, liveBytes)
    summed.add(bucket)
  }
  let next: Key | undefined
  if (unsummed !== undefined) {
    const page = scanSlice({ partition, pairsMax: countedMax, ...unsummed }, 'counts', message, context)
    if (page === undefined) return
    for (const { key, record } of page.pairs) addRecord(key, record, 1)
    next = page.next ?? unsummed.end
  }
  for (const key of expired ?? []) {
    const record = summed.has(bucketOf(key)) ? readIfSound(store, partition, key) : undefined
    if (record !== undefined) addRecord(key, record, -1)
  }
  const buckets = [...sums].flatMap(([bucket, sum]) => (sum.keys > 0 ? { bucket, ...sum } : []))
  context.send(replyTo, { kind: 'counted', buckets, next })
}
