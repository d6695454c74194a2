import { fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { emptySiblings } from '../../model/siblings.ts'
import { encodeSiblings } from '../../model/siblings-codec.ts'
import type { RecordStore } from '../../storage/record-store.ts'
import { acknowledge, refuse, SettledWrites } from './acknowledgement.ts'
import type { RestoreMessage } from './floor-protocol.ts'
import type { VnodeContext } from './store-resources.ts'

/** Start of the key range that marks open restores … */
const restoresStart = '\0r' as Key
/** … and its end. */
const restoresEnd = '\0s' as Key
const idPattern = /^[A-Za-z0-9_-]{1,64}$/
/** The value of a mark: an empty record, so that the repair of damaged records can decode it. */
const mark = encodeSiblings(emptySiblings)

/** Records on disk whether a restore is open in this partition. */
export function markRestore(partition: number, { kind, id, replyTo }: RestoreMessage, context: VnodeContext): void {
  if (!idPattern.test(id)) return refuse(replyTo, badId, context)
  const { store } = context.resources
  const key = `${restoresStart}${id}` as Key
  const writes = new SettledWrites(partition, context, why => acknowledge(replyTo, why, context))
  if (kind === 'open-restore') store.write(partition, key, mark, 'flushed', writes.expect())
  else store.erase(partition, key, writes.expect())
  writes.close()
}

/** Whether records of a backup may still arrive in this partition. A damaged mark counts as open. */
export function isRestoreOpen(store: RecordStore, partition: number): boolean {
  const { pairs, corrupt } = store.scan(partition, restoresStart, 1)
  return (pairs[0]?.key ?? restoresEnd) < restoresEnd || (corrupt[0] ?? restoresEnd) < restoresEnd
}

const badId = fault('bad_request', 'the restore id is invalid: use 1 to 64 characters of A-Z a-z 0-9 _ -', { outcome: 'refused' })
