import { randomInt } from 'node:crypto'
import type { Key } from '../../model/key.ts'
import type { RecordFormat } from '../records/record.ts'
import type { TableChange } from '../table/table-summaries.ts'
import { tablePrefix, tableRecord } from '../table/table.ts'
import type { WrittenTable } from '../table/written-table.ts'
import {
  copyPartitions,
  dictionariesMax,
  type DictionaryContent,
  dictionaryName,
  dictionaryNames,
  framedCopy,
  partsOfName,
  readDictionary
} from './dictionary-copies.ts'
import type { Dictionary } from './packed-payload.ts'

/** Dictionaries of one bucket. It gets another one when its values change their shape. */
const bucketDictionariesMax = 16

/** What packing needs from the table writer. */
export interface PackedTable {
  readonly table: WrittenTable
  /** Resolves when these changes to the root, as one transaction, and all earlier changes to any file are durable. */
  commit(changes: readonly TableChange[]): Promise<void>
}

interface Listed {
  readonly name: Key
  readonly id: number
  readonly bucket: string
  /** undefined if both copies were damaged at the start. */
  readonly content: DictionaryContent | undefined
}

/** The table writer's list of dictionaries, and the only code that writes them. */
export class TableDictionaries {
  readonly #writer: PackedTable
  readonly #format: RecordFormat
  /** Each dictionary that the table may have, even if its commit is in flight or has failed. Oldest first within a bucket. */
  #listed: Listed[]
  /** What new records are packed with, by bucket. The table surely has these. */
  readonly #newest = new Map<string, Dictionary>()
  /** Starts at random, since records may still name a dictionary of which no trace is left. */
  #lastId = randomInt(2 ** 32)

  constructor(writer: PackedTable, format: RecordFormat) {
    this.#writer = writer
    this.#format = format
    const { table } = writer.table.root
    this.#listed = dictionaryNames(table)
      .map(name => ({ name, content: readDictionary(table, format, name), ...partsOfName(name) }))
      .sort((a, b) => (a.content?.serial ?? 0) - (b.content?.serial ?? 0))
    for (const { id, bucket, content } of this.#listed)
      if (content !== undefined) this.#newest.set(bucket, { id, stretches: content.stretches })
  }

  /** The names of all dictionaries, or of those of one bucket. */
  names(bucket?: string): Key[] {
    return this.#listed.filter(each => bucket === undefined || each.bucket === bucket).map(({ name }) => name)
  }

  /** The names of those that get no new records. */
  superseded(): Key[] {
    return this.#listed.filter(({ id, bucket }) => this.#newest.get(bucket)?.id !== id).map(({ name }) => name)
  }

  newestOf(bucket: string): Dictionary | undefined {
    return this.#newest.get(bucket)
  }

  hasRoomFor(bucket: string): boolean {
    return this.#listed.length < dictionariesMax && this.names(bucket).length < bucketDictionariesMax
  }

  async add(bucket: string, stretches: Buffer): Promise<void> {
    do this.#lastId = (this.#lastId + 1) >>> 0
    while (this.#listed.some(({ id }) => id === this.#lastId))
    const id = this.#lastId
    const serial = (this.#listed.findLast(each => each.bucket === bucket)?.content?.serial ?? 0) + 1
    const added = { name: dictionaryName(id, bucket), id, bucket, content: { serial, stretches } }
    this.#listed.push(added)
    await this.#write(added, copyPartitions)
    this.#newest.set(bucket, { id, stretches })
  }

  /** No record may need them any more. */
  async remove(names: readonly Key[]): Promise<void> {
    for (const name of names) {
      const { id, bucket } = partsOfName(name)
      if (this.#newest.get(bucket)?.id === id) this.#newest.delete(bucket)
      await this.#writer.commit(copyPartitions.map(partition => [tablePrefix(partition) + name, undefined]))
      this.#listed = this.#listed.filter(each => each.name !== name)
    }
  }

  /** Whether each copy is committed under the current encryption key. */
  get areCurrent(): boolean {
    return this.#listed.every(
      ({ name, content }) => content === undefined || copyPartitions.every(at => this.#isCurrent(at, name))
    )
  }

  /** Writes the copies again that are damaged, missing, or under an earlier key. @param repaired called for each damaged one */
  async repair(repaired: (bucket: string) => void): Promise<void> {
    for (const listed of this.#listed) {
      const { name, bucket, content } = listed
      if (content === undefined) continue
      const damaged = copyPartitions.filter(
        at => readDictionary(this.#writer.table.root.table, this.#format, name, [at]) === undefined
      )
      const due = copyPartitions.filter(at => damaged.includes(at) || !this.#isCurrent(at, name))
      if (due.length > 0) await this.#write(listed, due)
      for (const _ of damaged) repaired(bucket)
    }
  }

  #isCurrent(partition: number, name: Key): boolean {
    const framed = tableRecord(this.#writer.table.root.table, partition, name)
    return framed !== undefined && this.#format.isCurrent(framed)
  }

  #write({ name, content }: Listed, partitions: readonly number[]): Promise<void> {
    const { table } = this.#writer.table.root
    return this.#writer.commit(
      partitions.map(at => [tablePrefix(at) + name, framedCopy(table, this.#format, at, name, content!)])
    )
  }
}
