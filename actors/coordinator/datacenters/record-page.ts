import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { Reader, Writer } from '../../../bus/codec.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'

export interface KeyedRecord {
  readonly key: Key
  readonly siblings: Uint8Array
}

/** Records on their way to another datacenter: each key and each record after its length. */
export interface RecordPage {
  readonly records: Uint8Array
  readonly isDeflated: boolean
}

const deflatedBytesMin = 512
/** Limit on unpacking. A larger page is not compressed. */
const inflatedBytesMax = 256 * 1024
/** If compression saves less than a tenth, it is not tried for this many pages. */
const plainPages = 15

/** Packs the pages of one sender. */
export class PagePacker {
  #plainLeft = 0

  pack(list: readonly KeyedRecord[]): RecordPage {
    const writer = new Writer(list.reduce((bytes, record) => bytes + sizeOf(record), 0))
    for (const { key, siblings } of list) {
      writer.latin1(key)
      writer.bytes(siblings)
    }
    const records = writer.view()
    if (records.length >= deflatedBytesMin && records.length <= inflatedBytesMax && this.#plainLeft-- <= 0) {
      const deflated = deflateRawSync(records, { level: 1 })
      if (deflated.length < 0.9 * records.length) return { records: deflated, isDeflated: true }
      this.#plainLeft = plainPages
    }
    return { records, isDeflated: false }
  }
}

/** Bytes that a record takes in a page at most. */
export function sizeOf({ key, siblings }: KeyedRecord): number {
  return key.length + siblings.length + 16
}

/** @throws {Error} if the page is malformed, empty, or over its limits */
export function unpack({ records, isDeflated }: RecordPage): KeyedRecord[] {
  const reader = new Reader().open(isDeflated ? inflateRawSync(records, { maxOutputLength: inflatedBytesMax }) : records)
  const list: KeyedRecord[] = []
  do {
    if (list.length === limits.replicationPageKeysMax) reader.fail(`a page has more than ${list.length} records`)
    list.push({ key: reader.latin1() as Key, siblings: reader.bytes() })
  } while (reader.remaining > 0)
  return list
}
