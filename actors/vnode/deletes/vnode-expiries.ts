import { nextExpiryOf } from '../../../model/deletes/erasure.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import { bucketsWith, recordsIn } from '../scans/chosen-keys.ts'
import type { ErasureList } from '../shared/erasure-lists.ts'
import { roomFor } from '../shared/expiries.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { BeginExpiries, ExpiryMessage, ExpiryUpdate } from './expiry-protocol.ts'

/** Changes the partition's list of expiring keys, as the eraser asks. */
export function keepExpiries(partition: number, message: ExpiryMessage, context: VnodeContext): void {
  if (message.kind === 'begin-expiries') return begin(partition, message, context)
  const { erasable } = context.resources.shared
  const list = erasable.get(partition)
  if (list === undefined) return
  if (message.kind === 'drop-expiries') erasable.drop(partition)
  else if (message.kind === 'update-expiries') update(list, message, context)
  else if (message.updates === list.updates) list.scannedMs = context.now()
}

/** If the summary says that no value is due yet, the list ends at the first that may be, and needs no scan until then. */
function begin(partition: number, { byMs, lists, replyTo }: BeginExpiries, context: VnodeContext): void {
  const { store, shared, settings } = context.resources
  const summary = store.summary(partition)
  let firstMs = summary === undefined ? 0 : Number.POSITIVE_INFINITY
  for (const { expiresMs } of summary?.buckets.values() ?? []) firstMs = Math.min(firstMs, expiresMs)
  const expiring = bucketsWith('expiring', summary)
  const buckets = firstMs <= byMs ? expiring : undefined
  const room = roomFor(recordsIn(expiring, summary), lists, settings.keyListBytes)
  shared.erasable.begin(partition, room, buckets === undefined ? firstMs : undefined)
  context.send(replyTo, { kind: 'expiries-begun', buckets })
}

function update(list: ErasureList, { found = [], checked = [] }: ExpiryUpdate, { resources }: VnodeContext): void {
  for (const [key, partition, dueMs] of found) list.expiries.add(partition, key, dueMs)
  for (const listed of checked) {
    const [key, partition] = listed
    const record = readIfSound(resources.store, partition, key)
    const expiresMs = record === undefined ? Number.POSITIVE_INFINITY : nextExpiryOf(decodeSiblings(record))
    list.expiries.delete(listed)
    list.expiries.add(partition, key, expiresMs)
  }
  list.updates++
}
