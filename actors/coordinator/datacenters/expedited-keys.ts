import { fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { hasValue } from '../../../model/mergeable/folded.ts'
import { damagedNote, decodeOwed, type Owed, owedKeyOf, owedTagOf } from '../../../model/repair/owed.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { CorruptRecord, type RecordStore } from '../../../storage/record-store.ts'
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
  if (record === 'damaged') {
    const why = fault(
      'corrupt_record',
      `a record that has to be sent to datacenter ${dc} is damaged, and has not been repaired yet`
    )
    return context.send(replyTo, { kind: 'not-expedited', fault: why })
  }
  // A new value that has already expired is not a delete either.
  const isRewritten = hasValue(decodeSiblings(record.siblings), 0)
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

/** @returns undefined if the key has been delivered in the meantime, or its write was refused */
function owedRecordOf(
  { dc, partition, key }: Expedite,
  { resources: { store } }: SenderContext
): OwedRecord | 'damaged' | undefined {
  const owed = noteOf(store, partition, owedKeyOf(owedTagOf(dc), key))
  if (owed === undefined) return undefined
  const siblings = recordToDeliver(store, partition, key, owed)
  if (siblings === undefined) return 'damaged'
  return siblings.length === 0 ? undefined : { key, partition, digest: owed.digest, siblings }
}

function noteOf(store: Pick<RecordStore, 'read'>, partition: number, owedKey: Key): Owed | undefined {
  try {
    const note = store.read(partition, owedKey)
    return note && decodeOwed(note)
  } catch (error) {
    if (error instanceof CorruptRecord) return damagedNote
    throw error
  }
}
