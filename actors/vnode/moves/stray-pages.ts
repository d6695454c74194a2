import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { readIfSound, type RecordReader } from '../../../storage/record-store.ts'
import type { VnodeFloors } from '../deletes/vnode-floor.ts'
import type { VnodeRepair } from '../repair/vnode-repair.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import { type ListStrays, type ReadStrays, type Stray, strayPageMs } from './stray-protocol.ts'

interface Holder {
  readonly partition: number
  readonly floors: VnodeFloors
  readonly repair: VnodeRepair
}

/** Size of the records that one page stands for. Each step reads them in one turn, so more would delay requests. */
const listedBytesMax = 512 * 1024
/** The keys or records of a reply have about this size at most, since they have to fit one message. */
const replyBytesMax = 256 * 1024

/** See `BulkScan.patienceMs`. Hosts of earlier releases set a shorter deadline. */
export function patienceMsOf(context: VnodeContext): number {
  return Math.min(strayPageMs, context.deadlineMs - context.now()) / 2
}

export function listStrays({ partition, floors, repair }: Holder, message: ListStrays, context: VnodeContext): void {
  const { after, buckets, pairsMax, replyTo } = message
  const slice = { partition, after, pairsMax, buckets, bytesMax: listedBytesMax, patienceMs: patienceMsOf(context) }
  const page = scanSlice(slice, 'strays', message, context)
  if (page === undefined) return
  repair.foundAll(page.corrupt, context)
  const strays: Stray[] = []
  let bytes = 0
  for (const { key, record } of page.pairs) {
    strays.push({ key, digest: digestOf(record) })
    bytes += key.length
    if (bytes >= replyBytesMax) break
  }
  const next = strays.length < page.pairs.length ? strays.at(-1)!.key : page.next
  context.send(replyTo, { kind: 'strays', strays, next, corrupt: page.corrupt.length, hasFloor: floors.appliesTo(buckets) })
}

export function readStrays({ partition }: Holder, message: ReadStrays, context: VnodeContext): void {
  if (context.postpone('strays', message)) return
  const pairs: { key: Key; siblings: Uint8Array }[] = []
  let read = 0
  for (let bytes = 0; read < message.keys.length; read++) {
    const key = message.keys[read]!
    const siblings = readIfSound(context.resources.store, partition, key)
    if (siblings === undefined) continue
    bytes += key.length + siblings.length
    if (bytes > replyBytesMax && pairs.length > 0) break
    pairs.push({ key, siblings })
  }
  context.send(message.replyTo, { kind: 'strays-read', pairs, read })
}

/**
 * Reads the records of a page of strays by one bounded scan, which costs less than a lookup for each. A key that the scan has not
 * found, or that is read again, is looked up. Use the result only in this turn.
 */
export function pageReader(
  store: RecordReader,
  partition: number,
  page: readonly { readonly key: Key }[]
): Pick<RecordReader, 'read'> {
  const scanned = new Map<Key, Uint8Array>()
  if (page.length > 2) {
    const keys = page.map(({ key }) => key).sort()
    // An owner may have got further keys since the ring changed.
    const pairsMax = 2 * Math.min(page.length, limits.listPageMax)
    const { pairs } = store.scan(partition, keys[0], pairsMax, keys.at(-1), 2 * listedBytesMax)
    for (const { key, record } of pairs) scanned.set(key, record)
  }
  return {
    read(_partition, key) {
      const record = scanned.get(key)
      return scanned.delete(key) ? record : store.read(partition, key, true)
    }
  }
}
