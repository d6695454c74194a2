import { roundOf } from '../../../model/consistent/held.ts'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { contextOfBytes } from '../../../model/versions/siblings-codec.ts'
import type { VersionVector } from '../../../model/versions/version-vector.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import { bucketsOfClass } from '../../ring/key-classes.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import { slicePairs } from './class-trees.ts'
import type { FetchedPair, TreeRequest } from './merkle-protocol.ts'

/** What is known to be purged in the key's class. */
export type FloorOf = (key: Key) => VersionVector | undefined

/**
 * Such a record waits for a later exchange. If its write were lost, the copy in flight would be the only one: no owner's context
 * would name it, and it could arrive after the purge of a delete that outranks it.
 */
function isUnflushedVote(partition: number, key: Key, record: Uint8Array, { resources }: VnodeContext): boolean {
  return !resources.store.isSettled(partition, key) && roundOf(contextOfBytes(record)) > 0
}

/** Replies with the records of listed keys, as many as fit. @param keysOf the keys with a hash */
export function handOut(
  partition: number,
  message: TreeRequest<'fetch'>,
  keysOf: (hash: number) => readonly Key[],
  floorOf: FloorOf,
  context: VnodeContext
): void {
  const { n, hashes, bytesMax, replyTo } = message
  const pairs: FetchedPair[] = []
  let taken = 0
  let bytes = 0
  for (const hash of hashes) {
    const found = keysOf(hash).flatMap(key => {
      const siblings = readIfSound(context.resources.store, partition, key)
      return siblings === undefined || isUnflushedVote(partition, key, siblings, context) ? [] : { key, siblings }
    })
    const size = found.reduce((sum, { key, siblings }) => sum + key.length + siblings.length, 0)
    // If the message is still empty, its first record is sent whatever its size; it would never fit otherwise.
    if (bytes + size > bytesMax && !(taken === 0 && bytesMax >= limits.exchangeBatchBytes)) break
    taken++
    bytes += size
    pairs.push(...found)
  }
  const floor = pairs[0] && floorOf(pairs[0].key)
  context.send(replyTo, { kind: 'fetched', partition, n, pairs, floor, taken, next: undefined })
}

/** Replies with the next records of a class, in key order. */
export function handOutPage(
  partition: number,
  message: TreeRequest<'fetch-page'>,
  floorOf: FloorOf,
  context: VnodeContext
): void {
  const { n, classes, after = systemKeysEnd, replyTo } = message
  const page = scanSlice(
    { partition, after, pairsMax: slicePairs, buckets: bucketsOfClass(classes, n) },
    'exchange',
    message,
    context
  )
  if (page === undefined) return
  const pairs: FetchedPair[] = []
  let { next } = page
  let bytes = 0
  for (const { key, record } of page.pairs) {
    bytes += key.length + record.length
    if (bytes > limits.exchangeBatchBytes && pairs.length > 0) {
      next = pairs.at(-1)?.key
      break
    }
    if (!isUnflushedVote(partition, key, record, context)) pairs.push({ key, siblings: record })
  }
  const floor = pairs[0] && floorOf(pairs[0].key)
  context.send(replyTo, { kind: 'fetched', partition, n, pairs, floor, taken: 0, next })
}
