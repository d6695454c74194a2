import { hasValue } from '../../../model/mergeable/folded.ts'
import { decodeOwed, owedKeyOf, owedTagOf } from '../../../model/repair/owed.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import { recordToDeliver } from '../../vnode/repair/vnode-owed.ts'
import { type Expedite, type Expedited, unconfirmedDeletes } from './adopt-protocol.ts'
import type { SenderContext } from './owed-notes.ts'
import type { OwedRecord } from './owed-queue.ts'
import type { Sender } from './sender.ts'

/** A key that was written again is left to the backlog if its record is larger, so that writers cannot hold a clear up. */
const rewrittenBytesMax = 1_024
const expedited: Expedited = Object.freeze({ kind: 'expedited' })

/**
 * Queues an owed key with the writes at `each_quorum`, for a clear.
 * @param sender undefined if the datacenter was removed
 * @see docs/decisions/0041-clear.md
 */
export function expedite(sender: Sender | undefined, message: Expedite, context: SenderContext): void {
  const { dc, isShortOfHosts, replyTo } = message
  const record = owedRecordOf(message, context)
  if (sender === undefined || record === undefined) return context.send(replyTo, expedited)
  const isRewritten = hasValue(decodeSiblings(record.siblings), context.wallMs())
  if (isRewritten && record.siblings.length > rewrittenBytesMax) return context.send(replyTo, expedited)
  // A full disk refuses values, and must not fail the clear that frees it. If hosts are away, the others may be too few for the
  // majority that a confirmation needs, but they store the record all the same.
  const mayBeRefused = isRewritten || isShortOfHosts
  const sentMs = context.now()
  const reply = (outcome: Expedited): void => context.send(replyTo, outcome)
  sender.offer(record, {
    deadlineMs: context.deadlineMs,
    adopted: () => reply({ kind: 'expedited', tookMs: context.now() - sentMs }),
    withheld: (_dc, why) => reply(mayBeRefused ? expedited : { kind: 'not-expedited', fault: unconfirmedDeletes(dc, why) })
  })
}

/** @returns undefined if the key has been delivered in the meantime, or nothing sound is left to send */
function owedRecordOf({ dc, partition, key }: Expedite, { resources: { store } }: SenderContext): OwedRecord | undefined {
  const note = readIfSound(store, partition, owedKeyOf(owedTagOf(dc), key))
  if (note === undefined) return undefined
  const owed = decodeOwed(note)
  const siblings = recordToDeliver(store, partition, key, owed)
  return siblings === undefined || siblings.length === 0 ? undefined : { key, partition, digest: owed.digest, siblings }
}
