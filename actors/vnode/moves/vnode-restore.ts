import type { Obstacle } from '../../../model/deletes/hold.ts'
import { fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { emptySiblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { readIfSound, type RecordStore } from '../../../storage/record-store.ts'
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
/**
 * The value of a receipt, or of a restore of all buckets: an empty record, so that the repair of damaged records can decode it.
 */
const emptyRecord = encodeSiblings(emptySiblings)
/** Restores of more buckets than this count as one of all buckets. */
const listedBucketsMax = 64
/** Open restores that one message closes. There is one for each cluster whose backups were restored. */
const openRestoresMax = 1_024

/** Keeps the records of open restores and the receipts of cuts on disk. */
export function markRestore(partition: number, message: RestoreMessage, context: VnodeContext): void {
  const { store } = context.resources
  if (message.kind === 'list-receipts')
    return context.send(message.replyTo, { kind: 'receipts', receipts: receiptsOf(store, partition, message.cut) })
  if ('id' in message && message.id !== undefined && !idPattern.test(message.id)) return refuse(message.replyTo, badId, context)
  const writes = new SettledWrites(partition, context, why => acknowledge(message.replyTo, why, context))
  const write = (key: string, record = emptyRecord) => store.write(partition, key as Key, record, 'flushed', writes.expect())
  if (message.kind === 'keep-receipt') {
    const kept = keysBetween(store, partition, receiptsStart, receiptsEnd)
    if (kept.length >= limits.receiptsMax) store.erase(partition, kept[0]!, writes.expect())
    const { bucket, needed, lost } = message.receipt
    write(`${receiptsStart}${message.cut}/${bucket}/${needed}/${lost}`)
  } else if (message.kind === 'open-restore') {
    const key = `${restoresStart}${message.id}` as Key
    write(key, widenedRecord(store, partition, key, message.bucket))
  } else {
    const keys = message.id === undefined ? openRestoreKeys(store, partition) : [`${restoresStart}${message.id}` as Key]
    for (const key of keys) store.erase(partition, key, writes.expect())
  }
  writes.close()
}

/** Restores of one cluster's backups share a record. Its one value lists their buckets. */
function widenedRecord(store: RecordStore, partition: number, key: Key, bucket: string | undefined): Uint8Array {
  const earlier = openRestoreKeys(store, partition).includes(key) ? bucketsListed(store, partition, key) : []
  if (bucket === undefined || earlier === undefined) return emptyRecord
  const buckets = [...new Set([...earlier, bucket])]
  if (buckets.length > listedBucketsMax) return emptyRecord
  const value = Buffer.from(JSON.stringify(buckets))
  const version = { vnode: 1, counter: 1, value, contentType: '', modifiedMs: 0, expiresMs: 0, tombstone: false }
  return encodeSiblings({ context: { vector: [1, 1], cloud: [] }, versions: [version] })
}

/** @returns undefined if the record is for all buckets, or damaged */
function bucketsListed(store: RecordStore, partition: number, key: Key): readonly string[] | undefined {
  const record = readIfSound(store, partition, key)
  const value = record && decodeSiblings(record).versions[0]?.value
  return value && (JSON.parse(Buffer.from(value).toString()) as string[])
}

/** Includes damaged ones. */
function openRestoreKeys(store: RecordStore, partition: number): Key[] {
  const { pairs, corrupt } = store.scan(partition, restoresStart, openRestoresMax, restoresEnd)
  return [...pairs.map(({ key }) => key), ...corrupt]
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

/** The buckets of this partition in which records of a backup may still arrive. */
export function openRestores(store: RecordStore, partition: number): Obstacle[] {
  return openRestoreKeys(store, partition).flatMap(
    (key): Obstacle[] =>
      bucketsListed(store, partition, key)?.map(bucket => ({ cause: 'restore', bucket })) ?? [{ cause: 'restore' }]
  )
}

const badId = fault('bad_request', 'the restore id is invalid: use 1 to 64 characters from A-Z a-z 0-9 _ -', {
  outcome: 'refused'
})
