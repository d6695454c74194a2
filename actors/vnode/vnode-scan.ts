import { bucketOf, type Key, keyLengthOf, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { NodeSet } from '../../model/node-set.ts'
import { decodeSiblings, digestOf } from '../../model/siblings-codec.ts'
import { plainRecordLength } from '../../model/value-coding.ts'
import { scanChosen } from './chosen-keys.ts'
import { encodeFrame, type FramedPair, scanFrame } from './record-frame.ts'
import type { VnodeContext } from './store-resources.ts'
import type { VnodeFloors } from './vnode-floor.ts'
import type { FrameWanted, VnodeMessage } from './vnode-protocol.ts'
import type { VnodeRepair } from './vnode-repair.ts'

interface Scanned {
  readonly partition: number
  readonly repair: VnodeRepair
  readonly floors: VnodeFloors
}

type Scan = Extract<VnodeMessage, { kind: 'scan' }>

const nothing = new Uint8Array(0)
const pageBytesMax = 256 * 1024
/** Limit on the records counted in one turn. */
const countedMax = 1_000

/** Returns one page of the partition in key order, filtered by `buckets` and `below`. */
export function scan(state: Scanned, message: Scan, context: VnodeContext): void {
  if (message.framed !== undefined) return sendFrame(state, message, message.framed, context)
  // A listing asks for one key more than fits on its page, to see whether more follow.
  const pairsMax = Math.min(message.pairsMax, limits.listPageMax + 1)
  const { store } = context.resources
  const { buckets } = message
  const after = message.after ?? systemKeysEnd
  const page =
    buckets === undefined
      ? store.scan(state.partition, after, pairsMax)
      : scanChosen(store, state.partition, after, pairsMax, buckets)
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

/** Sends the next records to a host that takes the partition over. Of those that it has already, only the digest is sent. */
function sendFrame({ partition, repair, floors }: Scanned, message: Scan, wanted: FrameWanted, context: VnodeContext): void {
  if (context.postpone('transfer', message)) return
  const { pairs, corrupt, next } = scanFrame(context.resources.store, partition, message.after)
  repair.foundAll(corrupt, context)
  const known = new Set(wanted.known)
  const framed = pairs.map(({ key, record }): FramedPair => {
    const digest = known.size > 0 ? digestOf(record) : -1
    return known.has(digest) ? { key, siblings: nothing, digest } : { key, siblings: record, digest: undefined }
  })
  const frame = framed.length === 0 ? undefined : encodeFrame(framed)
  context.send(message.replyTo, { kind: 'page', pairs: [], frame, next, corrupt: corrupt.length, floors: floors.kept })
}

/** Counts the live keys of the next records by bucket. */
export function count(
  { partition }: Pick<Scanned, 'partition'>,
  { after, replyTo }: Extract<VnodeMessage, { kind: 'count' }>,
  context: VnodeContext
): void {
  const page = context.resources.store.scan(partition, after ?? systemKeysEnd, countedMax)
  const buckets = new Map<string, { keys: number; bytes: number }>()
  for (const { key, record } of page.pairs) {
    const siblings = decodeSiblings(record)
    if (!hasValue(siblings, context.wallMs())) continue
    const bucket = bucketOf(key)
    const sum = buckets.get(bucket) ?? { keys: 0, bytes: 0 }
    buckets.set(bucket, {
      keys: sum.keys + 1,
      bytes: sum.bytes + keyLengthOf(key) + plainRecordLength(siblings.versions, record.length)
    })
  }
  context.send(replyTo, { kind: 'counted', buckets: [...buckets].map(([bucket, sum]) => ({ bucket, ...sum })), next: page.next })
}
