import { fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { emptySiblings } from '../../../model/versions/siblings.ts'
import { encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { RecordStore } from '../../../storage/record-store.ts'
import { acknowledge, refuse, SettledWrites } from '../writes/acknowledgement.ts'
import type { CutReceipt, RestoreMessage } from '../deletes/floor-protocol.ts'
import type { VnodeContext } from '../shared/store-resources.ts'

/** Start of the key range that marks open restores … */
const restoresStart = '\0r' as Key
/** … and its end. */
const restoresEnd = '\0s' as Key
/** The key of a receipt goes on with `CUT/BUCKET/NEEDED/LOST`. */
const receiptsStart = '\0w' as Key
const receiptsEnd = '\0x' as Key
const idPattern = /^[A-Za-z0-9_-]{1,64}$/
/** The value of a mark: an empty record, so that the repair of damaged records can decode it. */
const mark = encodeSiblings(emptySiblings)

/** Keeps the marks of open restores and the receipts of cuts on disk. */
export function markRestore(partition: number, message: RestoreMessage, context: VnodeContext): void {
  const { store } = context.resources
  if (message.kind === 'list-receipts')
    return context.send(message.replyTo, { kind: 'receipts', receipts: receiptsOf(store, partition, message.cut) })
  if ('id' in message && !idPattern.test(message.id)) return refuse(message.replyTo, badId, context)
  const writes = new SettledWrites(partition, context, why => acknowledge(message.replyTo, why, context))
  const write = (key: string) => store.write(partition, key as Key, mark, 'flushed', writes.expect())
  if (message.kind === 'keep-receipt') {
    const kept = keysBetween(store, partition, receiptsStart, receiptsEnd)
    if (kept.length >= limits.receiptsMax) store.erase(partition, kept[0]!, writes.expect())
    const { bucket, needed, lost } = message.receipt
    write(`${receiptsStart}${message.cut}/${bucket}/${needed}/${lost}`)
  } else if (message.kind === 'open-restore') write(`${restoresStart}${message.id}`)
  else store.erase(partition, `${restoresStart}${message.id}` as Key, writes.expect())
  writes.close()
}

function receiptsOf(store: RecordStore, partition: number, cut: string): CutReceipt[] {
  const start = `${receiptsStart}${cut}/` as Key
  return keysBetween(store, partition, start, `${start}\xff` as Key).map(key => {
    const [, bucket = '', needed, lost] = key.split('/')
    return { bucket, needed: Number(needed), lost: Number(lost) }
  })
}

function keysBetween(store: RecordStore, partition: number, start: Key, end: Key): Key[] {
  return store.scan(partition, start, limits.receiptsMax, end).pairs.map(({ key }) => key)
}

/** Whether records of a backup may still arrive in this partition. A damaged mark counts as open. */
export function isRestoreOpen(store: RecordStore, partition: number): boolean {
  const { pairs, corrupt } = store.scan(partition, restoresStart, 1)
  return (pairs[0]?.key ?? restoresEnd) < restoresEnd || (corrupt[0] ?? restoresEnd) < restoresEnd
}

const badId = fault('bad_request', 'the restore id is invalid: use 1 to 64 characters of A-Z a-z 0-9 _ -', { outcome: 'refused' })
