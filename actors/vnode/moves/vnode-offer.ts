import { bucketOf, type Key } from '../../../model/key.ts'
import { digestOf, outlineOf, type SiblingsOutline } from '../../../model/versions/siblings-codec.ts'
import { refuse, SettledWrites } from '../writes/acknowledgement.ts'
import type { BulkWrites } from '../writes/bulk-writes.ts'
import { damagedParcel, decodeParcel } from './parcel.ts'
import { pageReader, patienceMsOf } from './stray-pages.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeFloors } from '../deletes/vnode-floor.ts'
import type { VnodeHints } from '../repair/vnode-hints.ts'
import type { VnodeOwed } from '../repair/vnode-owed.ts'
import type { Offer, OfferOutcome } from '../vnode-protocol.ts'
import type { VnodeRecords } from '../writes/vnode-records.ts'

interface Offered {
  readonly partition: number
  readonly floors: VnodeFloors
  readonly records: VnodeRecords
  readonly hints: VnodeHints
  readonly owed: VnodeOwed
  readonly bulk: BulkWrites
}

/** Stores those records of a parcel whose keys are unknown here, and confirms those that are here already. It never merges. */
export function takeOffer({ partition, floors, records, hints, owed, bulk }: Offered, offer: Offer, context: VnodeContext): void {
  const { frame: parcel, isDry, replyTo } = offer
  if (waitsForDisk(partition, offer, context) || context.postpone(offer.work, offer)) return
  if (!isDry && bulk.holds(offer, context)) return
  const pairs = decodeParcel(parcel)
  if (pairs === undefined) return refuse(replyTo, damagedParcel, context)
  const { store } = context.resources
  const writes = new SettledWrites(partition, context, why => {
    context.send(replyTo, why === undefined ? { kind: 'offer-taken', outcomes } : { kind: 'failed', fault: why })
  })
  const commit = (key: Key, before: Uint8Array | undefined, after: Uint8Array, outline?: SiblingsOutline): boolean =>
    records.commit({ key, before, after, outline, origin: 'copied', durability: 'flushed' }, writes.expect(), context)
  const reader = offer.work === 'strays' ? pageReader(store, partition, pairs) : store
  let hasWritten = false
  const outcomes = pairs.map(({ key, siblings, digest }): OfferOutcome => {
    const before = reader.read(partition, key, true)
    if (hints.withHints(key, before, context) !== before) return 'other'
    if (before !== undefined) {
      if (digestOf(before) !== (digest ?? digestOf(siblings))) return 'other'
      // The record may not be flushed yet. One flushed write makes all earlier ones durable.
      if (!isDry && !hasWritten) commit(key, before, before)
      hasWritten = true
      return 'same'
    }
    if (digest !== undefined) return 'other'
    const outline = outlineOf(siblings)
    if (outline.dots.length === 0 || !floors.admitsAll(key, outline.dots)) return 'other'
    if (isDry) return 'new'
    if (offer.owes !== undefined) owed.owe(key, offer.owes, siblings, true, 'siblings', context)
    if (!commit(key, undefined, siblings, outline)) return 'other'
    hasWritten = true
    return 'new'
  })
  writes.close()
}

/**
 * Evictions and restores offer records in key order, so their pages are fetched like those of a scan. A restore may be of one bucket.
 * @returns true if the offer comes again once its records are prefetched
 */
function waitsForDisk(partition: number, offer: Offer, context: VnodeContext): boolean {
  const { store, shared } = context.resources
  const pairs = shared.cold.wantsPrefetch(offer) ? decodeParcel(offer.frame) : undefined
  if (pairs?.[0] === undefined) return false
  const end = offer.work === 'strays' ? undefined : (`${bucketOf(pairs.at(-1)!.key)}\x01` as Key)
  const patienceMs = offer.work === 'strays' ? patienceMsOf(context) : undefined
  store.prefetcher.fetchScan(partition, pairs[0].key, pairs.length, context.hold(offer), { end, patienceMs })
  return true
}
