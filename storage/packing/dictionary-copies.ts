import type { GetOptions } from 'lmdb'
import type { Key } from '../../model/key.ts'
import { CorruptRecord } from '../record-store.ts'
import { framedRecord, type RecordFormat } from '../records/record.ts'
import type { TableFigures } from '../table/table-map.ts'
import { type Table, tablePrefix, tablePrefixCharacters, tableRecord } from '../table/table.ts'

/*
 * A dictionary is stored twice, as a record: after the spacers of the first partition, and after the summaries. No scan reaches
 * there, and the copies share no leaf. The key, which is called its name, is `namesStart`, the id in hex, and the bucket.
 *
 *     0  u32  serial number, which orders the dictionaries of a bucket
 *     4  u16  size of the stretches
 *     6  …    the stretches, then zeros up to half a page, so that LMDB gives the copy a page of its own
 */
export const copyPartitions: readonly number[] = [0, 0xffff]
const namesStart = '\xff\xff\xff\xff\xffd'
const idDigits = 8
const [sizeAt, stretchesAt] = [4, 6]

/** Dictionaries of one table. Each thread may hold them all in memory. */
export const dictionariesMax = 4_096

export interface DictionaryContent {
  readonly serial: number
  readonly stretches: Buffer
}

export function dictionaryName(id: number, bucket: string): Key {
  return (namesStart + id.toString(16).padStart(idDigits, '0') + bucket) as Key
}

export function partsOfName(name: Key): { readonly id: number; readonly bucket: string } {
  const rest = name.slice(namesStart.length)
  return { id: Number.parseInt(rest.slice(0, idDigits), 16), bucket: rest.slice(idDigits) }
}

/** The dictionaries of which the table has a copy, intact or not. */
export function dictionaryNames(table: Table): Key[] {
  const starts = copyPartitions.map(partition => tablePrefix(partition) + namesStart)
  const keys = starts.flatMap(start => [...table.getKeys({ start, end: `${start}\xff` })])
  return [...new Set(keys.map(key => key.slice(tablePrefixCharacters) as Key))]
}

export function framedCopy(table: Table, format: RecordFormat, partition: number, name: Key, content: DictionaryContent): Buffer {
  const { pageSize } = table.getStats() as unknown as TableFigures
  const payload = Buffer.alloc(Math.max(pageSize / 2, stretchesAt + content.stretches.length))
  payload.writeUInt32LE(content.serial)
  payload.writeUInt16LE(content.stretches.length, sizeAt)
  payload.set(content.stretches, stretchesAt)
  return framedRecord(format, partition, name, payload)
}

/**
 * Reads the first intact copy in these partitions.
 * @throws {UnknownKey} if its encryption key is missing
 */
export function readDictionary(
  table: Table,
  format: RecordFormat,
  name: Key,
  partitions = copyPartitions,
  view?: GetOptions
): DictionaryContent | undefined {
  for (const partition of partitions) {
    const framed = tableRecord(table, partition, name, view)
    if (framed === undefined) continue
    try {
      const payload = Buffer.from(new Uint8Array(format.read(framed, framed.length, partition, name)).buffer)
      const stretches = payload.subarray(stretchesAt, stretchesAt + payload.readUInt16LE(sizeAt))
      return { serial: payload.readUInt32LE(0), stretches }
    } catch (error) {
      if (!(error instanceof CorruptRecord)) throw error
    }
  }
  return undefined
}
