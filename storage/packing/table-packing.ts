import { assert } from '../../model/assertion.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../model/key.ts'
import { hasTableFlag, removeTableFlag, setTableFlag } from '../directory/table-flags.ts'
import { CorruptRecord } from '../record-store.ts'
import { framedRecord, hasPackedFlag } from '../records/record.ts'
import { inflatedPayload, type TableCompression } from '../table/table-compression.ts'
import { type Table, tablePrefix } from '../table/table.ts'
import { BucketSamples, type Sample, sampleKeys } from './bucket-samples.ts'
import { type Dictionary, pack, packedBytesMax } from './packed-payload.ts'
import { sharedStretches } from './shared-stretches.ts'
import { TableDictionaries, type PackedTable } from './table-dictionaries.ts'
import type { TableRecords } from './table-records.ts'

/** A new dictionary must shrink a sample to this share of what it takes now. */
const shareMax = 7 / 8
/** If packing halves a record below this size, deflate is not tried: it takes ten times as long, and seldom does better. */
const surelyBestBytes = 1_024

/** What packing needs from the host. */
export interface PackingHost {
  /** Resolves once the directory's version durably follows the flag `packed`. */
  restateVersion(): Promise<void>
  /** A damaged copy of a dictionary was written again. */
  repaired(bucket: string): void
  /** A dictionary could not be added or written again. It is retried later. */
  postponed(error: unknown): void
}

/** What the table writer stores for a key. */
export interface NewRecord {
  /** Empty for an erasure. */
  readonly framed: Buffer
  /** Its payload, if that is at hand. */
  readonly payload?: Uint8Array | undefined
}

/**
 * Decides in which form the table writer stores a record, and when a bucket gets or loses a dictionary. Methods that return a
 * promise run only within an attempt of the writer.
 *
 * Three things become durable in this order, and go in the opposite one: the directory's version, a dictionary, its records.
 * @see docs/decisions/0060-dictionaries.md
 */
export class TablePacking {
  readonly dictionaries: TableDictionaries
  readonly #directory: string
  readonly #writer: PackedTable
  readonly #records: TableRecords
  readonly #compression: TableCompression | undefined
  readonly #host: PackingHost | undefined
  #samples = new BucketSamples()
  #isOn: boolean

  /** Without `compression` or `host`, no record is packed. */
  constructor(directory: string, writer: PackedTable, records: TableRecords, compression?: TableCompression, host?: PackingHost) {
    this.#directory = directory
    this.#writer = writer
    this.#records = records
    this.#compression = compression
    this.#host = host
    this.dictionaries = new TableDictionaries(writer, records.format)
    this.#isOn = this.isPossible && hasTableFlag(directory, 'packs')
    // A tool may have left the empty file out of a copy.
    if (this.dictionaries.names().length > 0 && !hasTableFlag(directory, 'packed')) setTableFlag(directory, 'packed')
  }

  get isPossible(): boolean {
    return this.#compression !== undefined && this.#host !== undefined
  }

  async turn(isOn: boolean): Promise<void> {
    assert(!isOn || this.isPossible, 'packing is turned on only with compression')
    if (isOn) setTableFlag(this.#directory, 'packs')
    else await removeTableFlag(this.#directory, 'packs')
    this.#isOn = isOn
    this.#samples = new BucketSamples()
  }

  /** The smallest form of a record from the log: packed, with deflated values, or as it is. */
  toStore(framed: Buffer, partition: number, key: Key): NewRecord {
    const mayPack = this.#isOn && key > systemKeysEnd && framed.length > 0 && framed.length <= packedBytesMax
    const payload = mayPack ? this.#records.peek(this.#tableOf(partition), framed, partition, key) : undefined
    const packed = (payload && this.#packed(payload, partition, key)) ?? framed
    const isBest = framed.length < surelyBestBytes && packed.length <= framed.length / 2
    const deflated = isBest ? undefined : this.#compression?.toStore(framed, partition, key)
    return deflated !== undefined && deflated.length < packed.length ? { framed: deflated } : { framed: packed, payload }
  }

  /**
   * A record of the table, with the same payload: under its bucket's newest dictionary, or under none.
   * @returns undefined if it has that form already, or is damaged
   */
  repacked(stored: Buffer, partition: number, key: Key): NewRecord | undefined {
    if (!hasPackedFlag(stored) && (!this.#isOn || stored.length > packedBytesMax)) return undefined
    let payload: Uint8Array
    try {
      payload = this.#records.read(this.#tableOf(partition), stored, partition, key)
    } catch (error) {
      if (error instanceof CorruptRecord) return undefined
      throw error
    }
    const packed = this.#isOn ? this.#packed(payload, partition, key) : undefined
    if (packed === undefined ? !hasPackedFlag(stored) : packed.equals(stored)) return undefined
    return { framed: packed ?? framedRecord(this.#records.format, partition, key, payload), payload }
  }

  #tableOf(partition: number): Table {
    return this.#writer.table.fileOf(partition).table
  }

  #packed(payload: Uint8Array, partition: number, key: Key): Buffer | undefined {
    const bucket = bucketOf(key)
    this.#samples.note(bucket, partition, key, payload)
    const dictionary = this.dictionaries.newestOf(bucket)
    const packed = dictionary && pack(payload, dictionary)
    return packed && framedRecord(this.#records.format, partition, key, packed, true)
  }

  /** Gives a new dictionary to each bucket whose sample is complete, and would gain from it. */
  async learn(): Promise<void> {
    for (const [bucket, sample] of this.#samples.complete) {
      this.#samples.complete.delete(bucket)
      if (!this.dictionaries.hasRoomFor(bucket)) continue
      await this.#writer.commit([])
      const stretches = this.#betterStretches(bucket, sample)
      if (stretches !== undefined && (await this.#raiseVersion())) await this.dictionaries.add(bucket, stretches)
    }
  }

  /** One half of the sample makes a dictionary, and the other half judges it. */
  #betterStretches(bucket: string, sample: Sample): Buffer | undefined {
    const records = [...sample].flatMap(([key, partition]) => {
      const table = this.#tableOf(partition)
      const framed = table.getBinary(tablePrefix(partition) + key)
      const payload = framed && this.#records.peek(table, framed, partition, key)
      return payload === undefined ? [] : [{ bytes: payload.length, payload: inflatedPayload(payload) }]
    })
    if (records.length < sampleKeys / 2) return undefined
    const stretches = sharedStretches(records.filter((_, at) => at % 2 === 0).map(({ payload }) => payload))
    if (stretches === undefined) return undefined
    const bytesWith = (dictionary: Dictionary | undefined): number =>
      records
        .filter((_, at) => at % 2 === 1)
        .reduce((sum, { bytes, payload }) => sum + Math.min(bytes, (dictionary && pack(payload, dictionary)?.length) ?? bytes), 0)
    return bytesWith({ id: 0, stretches }) <= shareMax * bytesWith(this.dictionaries.newestOf(bucket)) ? stretches : undefined
  }

  /** @returns false if it failed, which must not hold up a segment */
  async #raiseVersion(): Promise<boolean> {
    try {
      setTableFlag(this.#directory, 'packed')
      await this.#host!.restateVersion()
      return true
    } catch (error) {
      this.#host!.postponed(error)
      return false
    }
  }

  async lowerVersion(): Promise<void> {
    assert(!this.#isOn && this.dictionaries.names().length === 0, 'the version is lowered last')
    await removeTableFlag(this.#directory, 'packed')
    await this.#host?.restateVersion()
  }

  /** Removes the dictionaries of a bucket if no partition has a record of it. All writes must be committed. */
  async releaseIfEmpty(bucket: string): Promise<void> {
    const names = this.dictionaries.names(bucket)
    if (names.length === 0) return
    for (const partition of this.#writer.table.partitions()) {
      const prefix = tablePrefix(partition) + bucket
      const [key] = this.#tableOf(partition).getKeys({ start: `${prefix}\0`, end: `${prefix}\x01`, limit: 1 })
      if (key !== undefined) return
    }
    await this.dictionaries.remove(names)
  }

  /** See `TableDictionaries.repair`. A failure is only reported. */
  async repair(): Promise<void> {
    await this.dictionaries.repair(bucket => this.#host?.repaired(bucket)).catch(error => this.#host?.postponed(error))
  }
}
