import { bucketOf, type Key, keyLengthOf, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { hasValue } from '../../model/mergeable/folded.ts'
import { NodeSet } from '../../model/node-set.ts'
import { decodeSiblings, digestOf } from '../../model/siblings-codec.ts'
import { plainRecordLength } from '../../model/value-coding.ts'
import { scanChosen } from './chosen-keys.ts'
import type { VnodeContext } from './store-resources.ts'
import type { VnodeFloors } from './vnode-floor.ts'
import type { VnodeMessage } from './vnode-protocol.ts'
import type { VnodeRepair } from './vnode-repair.ts'

interface Scanned {
  readonly partition: number
  readonly repair: VnodeRepair
  readonly floors: VnodeFloors
}

const nothing = new Uint8Array(0)
const pageBytesMax = 256 * 1024
/** Limit on the records counted in one turn. */
const countedMax = 1_000

/** Returns one page of the partition in key order, filtered by `buckets`, `known` and `below`. */
export function scan(state: Scanned, message: Extract<VnodeMessage, { kind: 'scan' }>, context: VnodeContext): void {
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
  const known = message.known === undefined ? undefined : new Map(message.known)
  const pairs: { key: Key; siblings: Uint8Array; digest?: number }[] = []
  let { next } = page
  let bytes = 0
  const wanted = message.below === undefined ? undefined : new NodeSet(message.below)
  for (const { key, record } of page.pairs) {
    if (wanted?.has(key) === false) continue
    const own = known?.has(key) === true ? digestOf(record) : undefined
    const digest = own === known?.get(key) ? own : undefined
    bytes += key.length + (message.keysOnly || digest !== undefined ? 0 : record.length)
    // A page is a single bus message, so it ends early if the records are large.
    if (bytes > pageBytesMax && pairs.length > 0) {
      next = pairs.at(-1)?.key
      break
    }
    if (digest !== undefined) pairs.push({ key, siblings: nothing, digest })
    else if (!message.keysOnly) pairs.push({ key, siblings: record })
    else if (hasValue(decodeSiblings(record), context.wallMs())) pairs.push({ key, siblings: nothing })
  }
  const floors = !message.keysOnly && state.floors.isAny ? state.floors.kept : undefined
  context.send(message.replyTo, { kind: 'page', pairs, next, corrupt: page.corrupt.length, floors })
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
