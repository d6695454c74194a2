import { addressOf, refTo } from '../../../bus/bus.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { decodeOwed, keyOfOwed } from '../../../model/repair/owed.ts'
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
  context: Pick<Context<VnodeReply, StoreResources>, 'resources' | 'thread' | 'wallMs' | 'send' | 'replyRef'>
): RangePage['corrupt'] {
  const awaited = pairs.filter(({ partition, key: owedKey, siblings: note }) => {
    const [key, owed] = [keyOfOwed(owedKey), decodeOwed(note)]
    const record = recordToDeliver(context.resources.store, partition, key, owed)
    if (record !== undefined) return owed.sinceMs <= deletedMs || !hasValue(decodeSiblingsOrEmpty(record), context.wallMs())
    // A vnode that reads a damaged record has it repaired.
    const vnode = refTo<VnodeMessage>(addressOf(context.thread, vnodeNameOf(partition)))
    context.send(vnode, { kind: 'inspect', key, replyTo: context.replyRef<VnodeReply>(0) })
    return true
  })
  return [...awaited, ...corrupt].map(({ partition, key }) => ({ partition, key: keyOfOwed(key) }))
}
