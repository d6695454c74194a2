import type { Fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { digestOf, outlineOf } from '../../model/siblings-codec.ts'
import { refuse, SettledWrites } from './acknowledgement.ts'
import type { ListedChange } from './change-list.ts'
import { damagedFrame, decodeFrame } from './record-frame.ts'
import { noteExpiry, type VnodeContext } from './store-resources.ts'
import type { VnodeFloors } from './vnode-floor.ts'
import type { VnodeHints } from './vnode-hints.ts'
import type { Offer, OfferOutcome } from './vnode-protocol.ts'
import type { VnodeTree } from './vnode-tree.ts'

interface Offered {
  readonly partition: number
  readonly floors: VnodeFloors
  readonly tree: VnodeTree
  readonly hints: VnodeHints
}

/** Stores those records of a frame whose keys are unknown here, and confirms those that are here already. It never merges. */
export function takeOffer({ partition, floors, tree, hints }: Offered, offer: Offer, context: VnodeContext): void {
  const { frame, isDry, replyTo } = offer
  if (context.postpone(offer.work, offer)) return
  const pairs = decodeFrame(frame)
  if (pairs === undefined) return refuse(replyTo, damagedFrame, context)
  const { store, shared } = context.resources
  const writes = new SettledWrites(partition, context, why => {
    context.send(replyTo, why === undefined ? { kind: 'offer-taken', outcomes } : { kind: 'failed', fault: why })
  })
  const listed = new Map<Key, ListedChange | undefined>()
  let hasWritten = false
  const outcomes = pairs.map(({ key, siblings, digest }): OfferOutcome => {
    const before = store.read(partition, key, true)
    if (hints.withHints(key, before, context) !== before) return 'other'
    if (before !== undefined) {
      if (digestOf(before) !== (digest ?? digestOf(siblings))) return 'other'
      // The record may not be flushed yet. One flushed write makes all earlier ones durable.
      if (!isDry && !hasWritten) store.write(partition, key, before, 'flushed', writes.expect())
      hasWritten = true
      return 'same'
    }
    if (digest !== undefined) return 'other'
    const { dots, hasTombstone, expiresMs } = outlineOf(siblings)
    if (dots.length === 0 || !floors.admitsAll(key, dots)) return 'other'
    if (isDry) return 'new'
    const settled = (why: Fault | undefined): void => {
      listed.get(key)?.settled(why === undefined)
      writes.settled(why)
    }
    writes.expect()
    if (!store.write(partition, key, siblings, 'flushed', { settled })) return 'other'
    hasWritten = true
    tree.changed(key, undefined, siblings)
    if (hasTombstone) floors.tombstoneCame(key)
    noteExpiry(shared, partition, key, expiresMs)
    const change = shared.changes.merged(key, dots, context)
    listed.set(key, change)
    if (change !== undefined) change.expires = expiresMs !== 0
    return 'new'
  })
  writes.close()
}
