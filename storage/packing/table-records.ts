import type { GetOptions } from 'lmdb'
import { bucketOf, type Key } from '../../model/key.ts'
import { CorruptRecord } from '../record-store.ts'
import { hasPackedFlag, payloadView, plainFormat, type RecordFormat } from '../records/record.ts'
import { UnknownKey } from '../records/record-cipher.ts'
import type { Table } from '../table/table.ts'
import { dictionariesMax, dictionaryName, readDictionary } from './dictionary-copies.ts'
import { packedBytesMax, unpack } from './packed-payload.ts'

/** Holds one packed payload at a time, until it is unpacked. */
const scratch = Buffer.allocUnsafeSlow(packedBytesMax)
const inScratch = (bytes: number): Buffer => (bytes <= scratch.length ? scratch.subarray(0, bytes) : Buffer.allocUnsafe(bytes))

/** The file with the dictionaries, if that is not the file of the records. */
export type RootOf = () => Table | undefined

/** Turns the records of a table into their payloads: it verifies, decrypts and unpacks them, in that order. */
export class TableRecords {
  readonly format: RecordFormat
  /** By id. Never stale: a dictionary does not change, and its id is not used again. */
  readonly #stretches = new Map<number, Buffer>()

  readonly #rootOf: RootOf

  constructor(format: RecordFormat, rootOf: RootOf = () => undefined) {
    this.format = format
    this.#rootOf = rootOf
  }

  /**
   * As `RecordFormat.read`. It may overwrite LMDB's reused buffer.
   * @param view the snapshot that the record is from, since a later one may lack its dictionary
   */
  read(
    table: Table,
    framed: Buffer,
    partition: number,
    key: Key,
    allocate: (bytes: number) => Buffer = Buffer.allocUnsafe,
    view?: GetOptions
  ): Uint8Array {
    if (!hasPackedFlag(framed)) return this.format.read(framed, framed.length, partition, key, allocate)
    const packed = this.format.read(framed, framed.length, partition, key, inScratch, true)
    return unpack(packed, key, id => this.#stretches.get(id) ?? this.#load(table, id, key, view), allocate)
  }

  /** @returns undefined if the record cannot be read; a plain record is not copied, and is valid only as long as `framed` */
  peek(table: Table, framed: Buffer, partition: number, key: Key): Uint8Array | undefined {
    if (this.format === plainFormat && !hasPackedFlag(framed)) return payloadView(framed, partition, key)
    try {
      return this.read(table, framed, partition, key)
    } catch (error) {
      if (error instanceof CorruptRecord || error instanceof UnknownKey) return undefined
      throw error
    }
  }

  #load(table: Table, id: number, key: Key, view: GetOptions | undefined): Buffer | undefined {
    const root = this.#rootOf()
    // A dictionary is committed before its records, and is removed only once no thread has a snapshot with such a record.
    root?.resetReadTxn()
    const name = dictionaryName(id, bucketOf(key))
    const stretches = readDictionary(
      root ?? table,
      this.format,
      name,
      undefined,
      root === undefined ? view : undefined
    )?.stretches
    if (this.#stretches.size >= dictionariesMax) this.#stretches.clear()
    if (stretches !== undefined) this.#stretches.set(id, stretches)
    return stretches
  }
}
