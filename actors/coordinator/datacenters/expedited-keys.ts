import { hasValue } from '../../../model/mergeable/folded.ts'
import { decodeOwed, owedKeyOf, owedTagOf } from '../../../model/repair/owed.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import { mergedBytes } from '../../vnode/writes/merged-bytes.ts'
import { type Expedite, type Expedited, unconfirmedDeletes } from './adopt-protocol.ts'
import type { SenderContext } from './owed-notes.ts'
import type { OwedRecord } from './owed-queue.ts'
import type { Sender } from './sender.ts'

const expedited: Expedited = Object.freeze({ kind: 'expedited' })

/**
 * Queues an owed key with the writes at `each_quorum`, for a clear.
 * @param sender undefined if the datacenter was removed
 * @see docs/decisions/0041-clear.md
 */
export function expedite(sender: Sender | undefined, message: Expedite, context: SenderContext): void {
  const { dc, replyTo } = message
  const record = owedRecordOf(message, context)
  if (sender === undefined || record === undefined) return context.send(replyTo, expedited)
  // A full disk refuses values but takes deletes. It must not fail the clear that would free it.
  const mayBeRefused = hasValue(decodeSiblings(record.siblings), context.wallMs())
  const failure = (why: string): Expedited => ({ kind: 'expedited', fault: unconfirmedDeletes(dc, why) })
  sender.offer(record, {
    deadlineMs: context.deadlineMs,
    adopted: () => context.send(replyTo, expedited),
    withheld: (_dc, why) => context.send(replyTo, mayBeRefused ? expedited : failure(why))
  })
}

/** @returns undefined if the key has been delivered in the meantime, or nothing sound is left to send */
function owedRecordOf({ dc, partition, key }: Expedite, { resources: { store } }: SenderContext): OwedRecord | undefined {
  const note = readIfSound(store, partition, owedKeyOf(owedTagOf(dc), key))
  if (note === undefined) return undefined
  const { digest, siblings: copy } = decodeOwed(note)
  const own = readIfSound(store, partition, key)
  const siblings = copy.length === 0 ? own : mergedBytes(own, copy, 'siblings')
  return siblings && { key, partition, digest, siblings }
}
