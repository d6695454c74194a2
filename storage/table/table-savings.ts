import type { Key } from '../../model/key.ts'
import { framedRecord, payloadView, plainFormat } from '../records/record.ts'
import { type Table, type TableKey, tablePrefix } from './table.ts'

/**
 * The bytes that compression saves in each partition follow all summaries. They are committed and recounted with those, but are
 * only ever shown. Releases up to 0.4.0 leave them as they are, so they can be off until the next scrub.
 */
const savingsStart: TableKey = '\xff\xff\xff\xff\xff\xff\xffs'

export function savingsEntry(partition: number, bytes: number): [TableKey, Buffer | undefined] {
  const key = savingsStart + tablePrefix(partition)
  return [key, bytes > 0 ? framedRecord(plainFormat, 0, key as Key, Buffer.from(String(bytes))) : undefined]
}

export function savedIn(table: Table, partition: number): number {
  const key = savingsStart + tablePrefix(partition)
  return numberIn(key, table.getBinary(key))
}

export function savedInAll(table: Table): number {
  let bytes = 0
  for (const { key, value } of table.getRange({ start: savingsStart, end: `${savingsStart}\xff\xff\xff` }))
    bytes += numberIn(key, value)
  return bytes
}

/** @returns 0 if the entry is missing or damaged */
function numberIn(key: TableKey, framed: Buffer | undefined): number {
  const payload = framed && payloadView(framed, 0, key as Key)
  return payload === undefined ? 0 : Number(Buffer.from(payload).toString())
}
