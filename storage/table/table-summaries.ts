import { randomInt } from 'node:crypto'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MalformedBytes } from '../../model/versions/dot-codec.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../model/key.ts'
import { BucketSummary, Summary } from '../../model/repair/summary.ts'
import { endOfPairs } from './spacers.ts'
import { logExtension, segmentFile, segmentNameOf, spareExtension } from '../log/log-segment.ts'
import { payloadView, plainFormat, type RecordFormat, recordHeaderBytes } from '../records/record.ts'
import { UnknownKey } from '../records/record-cipher.ts'
import { CorruptRecord, type Recount, scanPageBytesMax } from '../record-store.ts'
import { logDirectory, type Table, type TableKey, tablePrefix, tablePrefixCharacters, tableRecord } from './table.ts'

/**
 * Summaries follow the spacers of the last possible partition, where no scan reaches, and lie side by side, so that a commit
 * rewrites few pages. The key continues with the partition. That alone is the key of its head, without which the partition has no
 * summary. The entry of a bucket adds the name.
 */
export const summariesStart: TableKey = '\xff\xff\xff\xff'

/** Records read in one step of a recount. */
export const stepRecords = 512
/** So many keys of one partition are probably new, as in a transfer. Listing the few that are not saves a lookup for each. */
const bulkKeysMin = 256
/** The thread in the name of the stamp. No host has that many. */
const stampThread = 65_535

/** A write for the table; an entry without bytes is removed. */
export type TableChange = readonly [key: TableKey, bytes: Buffer | undefined]

/**
 * Whether a file of the log's folder is the stamp: an empty file whose number seeds the checksums of all summaries. It is named
 * like a spare segment. Releases that keep no summaries delete those before they write to the table, and so invalidate them all.
 */
export function isStamp(file: string): boolean {
  return file.endsWith(spareExtension) && segmentNameOf(file)?.thread === stampThread
}

/** @returns undefined if the directory has no stamp, or several */
export function stampOf(directory: string): number | undefined {
  const [file, other] = readdirSync(logDirectory(directory)).filter(isStamp)
  return file === undefined || other !== undefined ? undefined : segmentNameOf(file)!.number
}

/** Creates the stamp if it is missing. @returns undefined if the disk refuses; no summary is then kept until the next start */
export function ensureStamp(directory: string): number | undefined {
  if (stampOf(directory) !== undefined) return stampOf(directory)
  const log = logDirectory(directory)
  const name = segmentFile({ generation: 0, thread: stampThread, number: randomInt(1, 2 ** 32) })
  try {
    for (const file of readdirSync(log).filter(isStamp)) rmSync(join(log, file))
    writeFileSync(join(log, name.replace(logExtension, spareExtension)), '')
  } catch {
    return undefined
  }
  return stampOf(directory)
}

/** Reads the summaries of a table. Each call sees one state of the table, which the caller passes. */
export class TableSummaries {
  protected readonly stamp: number | undefined
  readonly #format: RecordFormat

  /** @param format that of the records; summaries are not encrypted */
  constructor(stamp: number | undefined, format: RecordFormat) {
    this.stamp = stamp
    this.#format = format
  }

  /**
   * @param buckets read only these; default: all
   * @returns undefined if the partition has records, but no intact summary
   */
  read(table: Table, partition: number, buckets?: Iterable<string>): Summary | undefined {
    const head = headOf(partition)
    const summary = new Summary()
    try {
      const damaged = this.#payloadOf(table, partition, '')
      if (damaged === undefined) return hasPairs(table, partition) ? undefined : summary
      summary.damaged = Number(Buffer.from(damaged).toString())
      for (const name of buckets ?? entriesOf(table, partition).flatMap(key => key.slice(head.length) || [])) {
        const payload = this.#payloadOf(table, partition, name)
        if (payload !== undefined) summary.buckets.set(name, BucketSummary.decode(payload))
      }
      return summary
    } catch (error) {
      if (error instanceof CorruptRecord || error instanceof MalformedBytes) return undefined
      throw error
    }
  }

  /** Counts that `after` replaces the table's record of a user's key. @returns false if the summary must be discarded */
  change(table: Table, summary: Summary, partition: number, key: Key, after: Uint8Array | undefined): boolean {
    const framed = tableRecord(table, partition, key)
    const before = framed && this.recordIn(framed, partition, key)
    return (framed === undefined || before !== undefined) && summary.change(key, before, after)
  }

  /** @returns undefined if the record cannot be read; a plain record is not copied, and is valid only as long as `framed` */
  protected recordIn(framed: Buffer, partition: number, key: Key): Uint8Array | undefined {
    if (this.#format === plainFormat) return payloadView(framed, partition, key)
    try {
      return this.#format.read(framed, framed.length, partition, key)
    } catch (error) {
      if (error instanceof CorruptRecord || error instanceof UnknownKey) return undefined
      throw error
    }
  }

  /** @param name of a bucket; empty for the head, which is missing if it is not intact */
  #payloadOf(table: Table, partition: number, name: string): Uint8Array | undefined {
    const framed = table.getBinary(headOf(partition) + name)
    try {
      return framed && plainFormat.read(framed, framed.length, partition, this.seedOf(name))
    } catch (error) {
      if (name === '') return undefined
      throw error
    }
  }

  /** As `recordIn`, for a record from a batch of the log, whose checksum was just verified. */
  protected newRecordIn(framed: Buffer, partition: number, key: Key): Uint8Array | undefined {
    return this.#format === plainFormat && framed[1] === 0
      ? framed.subarray(recordHeaderBytes)
      : this.recordIn(framed, partition, key)
  }

  protected hasHead(table: Table, partition: number): boolean {
    return this.#payloadOf(table, partition, '') !== undefined
  }

  protected seedOf(name: string): Key {
    return `${this.stamp} ${name}` as Key
  }
}

/**
 * The table writer's part. It turns writes into changes of the summaries, which must be committed in the same transaction. Earlier
 * writes of the partition must be committed before.
 */
export class SummaryWriter extends TableSummaries {
  /** Recounts in progress: the summary of the keys up to `after`. */
  readonly #recounts = new Map<number, { readonly summary: Summary; after: Key }>()

  /** Starts to count writes of these keys, which are in order. Call `count` for each, then `changes`. */
  begin(table: Table, partition: number, keys: readonly Key[]) {
    const buckets = new Set<string>()
    for (const key of keys) if (key > systemKeysEnd) buckets.add(bucketOf(key))
    const present = keys.length < bulkKeysMin ? undefined : fewKeysIn(table, partition, keys[0]!, keys.at(-1)!)
    let summary = buckets.size === 0 || this.stamp === undefined ? undefined : this.read(table, partition, buckets)
    const counts = (counted: Summary, key: Key, framed: Buffer, after: Uint8Array | undefined): boolean => {
      if (after === undefined && framed.length > 0) return false
      return present?.has(key) === false
        ? counted.change(key, undefined, after)
        : this.change(table, counted, partition, key, after)
    }
    return {
      /** @param framed empty for an erasure */
      count: (key: Key, framed: Buffer): void => {
        const recount = this.#recounts.get(partition)
        const isRecounted = recount !== undefined && key <= recount.after
        if (key <= systemKeysEnd || (summary === undefined && !isRecounted)) return
        const after = framed.length === 0 ? undefined : this.newRecordIn(framed, partition, key)
        if (summary !== undefined && !counts(summary, key, framed, after)) summary = undefined
        if (isRecounted && !counts(recount.summary, key, framed, after)) this.#recounts.delete(partition)
      },
      changes: (): TableChange[] => {
        if (buckets.size === 0) return []
        if (summary === undefined) return [[headOf(partition), undefined]]
        return this.hasHead(table, partition)
          ? this.#entries(partition, summary, buckets)
          : this.#whole(table, partition, summary)
      }
    }
  }

  /** Counts the next records of a partition. @returns the outcome, and what to commit before it is reported */
  recount(table: Table, partition: number): [Recount, TableChange[]] {
    if (this.stamp === undefined) return ['failed', []]
    const recount = this.#recounts.get(partition) ?? { summary: new Summary(), after: systemKeysEnd }
    const { summary } = recount
    this.#recounts.set(partition, recount)
    let records = 0
    let bytes = 0
    const start = `${tablePrefix(partition)}${recount.after}\0`
    for (const { key, value } of table.getRange({ start, end: endOfPairs(partition) })) {
      recount.after = key.slice(tablePrefixCharacters) as Key
      const record = this.recordIn(value, partition, recount.after)
      if (record === undefined || !summary.change(recount.after, undefined, record)) summary.damaged++
      bytes += value.length
      if (++records >= stepRecords || bytes >= scanPageBytesMax) return ['more', []]
    }
    this.#recounts.delete(partition)
    const stored = this.read(table, partition)
    const outcome = stored === undefined ? 'missing' : stored.agreesWith(summary) ? 'right' : 'wrong'
    return [outcome, this.#whole(table, partition, summary)]
  }

  /** The last key that a recount in progress has read. */
  positionOf(partition: number): Key | undefined {
    return this.#recounts.get(partition)?.after
  }

  /** A commit failed, so recounts may include writes that the table lacks. */
  forget(): void {
    this.#recounts.clear()
  }

  #whole(table: Table, partition: number, summary: Summary): TableChange[] {
    return [
      ...entriesOf(table, partition).map((key): TableChange => [key, undefined]),
      this.#entry(partition, '', Buffer.from(String(summary.damaged))),
      ...this.#entries(partition, summary, summary.buckets.keys())
    ]
  }

  #entries(partition: number, summary: Summary, buckets: Iterable<string>): TableChange[] {
    return [...buckets].map(name => this.#entry(partition, name, summary.buckets.get(name)?.encode()))
  }

  #entry(partition: number, name: string, payload: Uint8Array | undefined): TableChange {
    const framed = payload && Buffer.allocUnsafe(plainFormat.sizeOf(payload))
    if (framed !== undefined) plainFormat.write(framed, 0, partition, this.seedOf(name), payload!)
    return [headOf(partition) + name, framed]
  }
}

function headOf(partition: number): TableKey {
  return summariesStart + tablePrefix(partition)
}

function entriesOf(table: Table, partition: number): TableKey[] {
  return [...table.getKeys({ start: headOf(partition), end: `${headOf(partition)}\xff` })]
}

/** The table's keys from `first` to `last`. @returns undefined if there are many */
function fewKeysIn(table: Table, partition: number, first: Key, last: Key): Set<string> | undefined {
  const prefix = tablePrefix(partition)
  const keys = [...table.getKeys({ start: prefix + first, end: `${prefix}${last}\0`, limit: bulkKeysMin })]
  return keys.length < bulkKeysMin ? new Set(keys.map(key => key.slice(prefix.length))) : undefined
}

function hasPairs(table: Table, partition: number): boolean {
  const [key] = table.getKeys({ start: tablePrefix(partition) + systemKeysEnd, end: endOfPairs(partition), limit: 1 })
  return key !== undefined
}
