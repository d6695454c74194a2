import { addressOf, refTo } from '../../../bus/bus.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { damagedNote, decodeOwed, keyOfOwed } from '../../../model/repair/owed.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import type { Context } from '../../../runtime/actor.ts'
import { vnodeNameOf } from '../../ring/ring-view.ts'
import { recordToDeliver } from '../../vnode/repair/vnode-owed.ts'
import type { RangePage } from '../../vnode/scans/range-scan.ts'
import type { StoreResources } from '../../vnode/shared/store-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'

/** Notes that a clear reads in one slice, each with its record. */
export const notesMax = 16

/**
 * The keys in a page of notes that a clear has to send to another datacenter. It skips only values that were written after its
 * deletes, since writers could otherwise keep it going for ever. A delete is sent whatever the date of its note, because clocks can
 * jump and notes are renewed.
 * @param deletedMs wall-clock time of the clear's last delete
 */
export function awaitedKeysIn(
  { pairs, corrupt }: RangePage,
  deletedMs: number,
  context: Pick<Context<VnodeReply, StoreResources>, 'resources' | 'thread' | 'send' | 'replyRef'>
): RangePage['corrupt'] {
  const notes = [
    ...pairs.map(({ partition, key, siblings }) => ({ partition, key: keyOfOwed(key), owed: decodeOwed(siblings) })),
    ...corrupt.map(({ partition, key }) => ({ partition, key: keyOfOwed(key), owed: damagedNote }))
  ]
  const awaited = notes.filter(({ partition, key, owed }) => {
    const record = recordToDeliver(context.resources.store, partition, key, owed)
    // Expiry is ignored here, so that an expired value is not mistaken for a delete.
    if (record !== undefined) return owed.sinceMs <= deletedMs || !hasValue(decodeSiblingsOrEmpty(record), 0)
    requestRepair({ partition, key }, context)
    return true
  })
  return awaited.map(({ partition, key }) => ({ partition, key }))
}

/** A vnode that reads a damaged record has it repaired. */
export function requestRepair(
  { partition, key }: RangePage['corrupt'][number],
  context: Pick<Context<VnodeReply, StoreResources>, 'thread' | 'send' | 'replyRef'>
): void {
  const vnode = refTo<VnodeMessage>(addressOf(context.thread, vnodeNameOf(partition)))
  context.send(vnode, { kind: 'inspect', key, replyTo: context.replyRef<VnodeReply>(0) })
}
