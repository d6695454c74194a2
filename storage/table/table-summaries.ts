import { randomInt } from 'node:crypto'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MalformedBytes } from '../../model/versions/dot-codec.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../model/key.ts'
import { BucketSummary, Summary } from '../../model/repair/summary.ts'
import type { Siblings } from '../../model/versions/siblings.ts'
import { endOfPairs } from './spacers.ts'
import { logExtension, segmentFile, segmentNameOf, spareExtension } from '../log/log-segment.ts'
import { type RootOf, TableRecords } from '../packing/table-records.ts'
import { framedRecord, hasPackedFlag, plainFormat, type RecordFormat, recordHeaderBytes } from '../records/record.ts'
import { bodyBytesOf } from '../records/record-cipher.ts'
import { deflateSaving, siblingsIn } from './table-compression.ts'
import { savedIn, savingsEntry } from './table-savings.ts'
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
const bulkKeysMin = 64
/** The thread in the name of the seed file. No host has that many. */
const seedThread = 65_535

/** A write for the table; an entry without bytes is removed. */
export type TableChange = readonly [key: TableKey, bytes: Buffer | undefined]

/**
 * Whether a file of the log's folder is the seed file: an empty file whose number seeds the checksums of all summaries. It is
 * named like a spare segment. Releases that keep no summaries delete those before they write to the table, and so invalidate them
 * all.
 */
export function isSeedFile(file: string): boolean {
  return file.endsWith(spareExtension) && segmentNameOf(file)?.thread === seedThread
}

/** @returns undefined if the directory has no seed file, or several */
export function summarySeedOf(directory: string): number | undefined {
  const [file, other] = readdirSync(logDirectory(directory)).filter(isSeedFile)
  return file === undefined || other !== undefined ? undefined : segmentNameOf(file)!.number
}

/**
 * Creates the seed file if it is missing.
 * @returns undefined if the disk refuses; no summary is then kept until the next start
 */
export function ensureSummarySeed(directory: string): number | undefined {
  if (summarySeedOf(directory) !== undefined) return summarySeedOf(directory)
  const log = logDirectory(directory)
  const name = segmentFile({ generation: 0, thread: seedThread, number: randomInt(1, 2 ** 32) })
  try {
    for (const file of readdirSync(log).filter(isSeedFile)) rmSync(join(log, file))
    writeFileSync(join(log, name.replace(logExtension, spareExtension)), '')
  } catch {
    return undefined
  }
  return summarySeedOf(directory)
}

/** Reads the summaries of a table. Each call sees one state of the table, which the caller passes. */
export class TableSummaries {
  protected readonly seed: number | undefined
  protected readonly records: TableRecords

  /** @param format that of the records; summaries are not encrypted */
  constructor(seed: number | undefined, format: RecordFormat, rootOf?: RootOf) {
    this.seed = seed
    this.records = new TableRecords(format, rootOf)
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
    const before = framed && this.records.peek(table, framed, partition, key)
    return (framed === undefined || before !== undefined) && summary.change(key, before, after)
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

  protected hasHead(table: Table, partition: number): boolean {
    return this.#payloadOf(table, partition, '') !== undefined
  }

  protected seedOf(name: string): Key {
    return `${this.seed} ${name}` as Key
  }
}

/** A record as it is counted. */
interface Counted {
  /** undefined if there is no record. */
  readonly payload: Uint8Array | undefined
  readonly siblings?: Siblings | undefined
  readonly savedBytes: number
}

const noRecord: Counted = Object.freeze({ payload: undefined, savedBytes: 0 })

/**
 * The table writer's part. It turns writes into changes of the summaries, which must be committed in the same transaction. Earlier
 * writes of the partition must be committed before.
 */
export class SummaryWriter extends TableSummaries {
  /** Recounts in progress: the summary of the keys up to `after`. */
  readonly #recounts = new Map<number, { readonly summary: Summary; after: Key; savedBytes: number }>()

  /** Starts to count writes of these keys, which are in order. Call `count` for each, then `changes`. */
  begin(table: Table, partition: number, keys: readonly Key[]) {
    const buckets = new Set<string>()
    for (const key of keys) if (key > systemKeysEnd) buckets.add(bucketOf(key))
    const present = keys.length < bulkKeysMin ? undefined : fewKeysIn(table, partition, keys[0]!, keys.at(-1)!)
    let summary = buckets.size === 0 || this.seed === undefined ? undefined : this.read(table, partition, buckets)
    let savedBytes = 0
    return {
      /** @param framed empty for an erasure @param payload spares reading it */
      count: (key: Key, framed: Buffer, payload?: Uint8Array): void => {
        const recount = this.#recounts.get(partition)
        const isRecounted = recount !== undefined && key <= recount.after
        if (key <= systemKeysEnd || (summary === undefined && !isRecounted)) return
        // The checksum of the log's batch was just verified.
        const isPlain = this.records.format === plainFormat && framed[1] === 0
        const known = payload ?? (isPlain ? framed.subarray(recordHeaderBytes) : undefined)
        const after = framed.length === 0 ? noRecord : this.#counted(table, framed, partition, key, known)
        const stored = present?.has(key) === false ? undefined : tableRecord(table, partition, key)
        const before = stored === undefined ? noRecord : this.#counted(table, stored, partition, key)
        if (before === undefined || after === undefined) {
          summary = undefined
          if (isRecounted) this.#recounts.delete(partition)
          return
        }
        savedBytes += after.savedBytes - before.savedBytes
        if (summary?.change(key, before.payload, after.payload, [before.siblings, after.siblings]) === false) summary = undefined
        if (!isRecounted) return
        recount.savedBytes += after.savedBytes - before.savedBytes
        if (!recount.summary.change(key, before.payload, after.payload)) this.#recounts.delete(partition)
      },
      changes: (): TableChange[] => {
        if (buckets.size === 0) return []
        if (summary === undefined) return [[headOf(partition), undefined]]
        if (!this.hasHead(table, partition)) return this.#whole(table, partition, summary, savedBytes)
        const changes = this.#entries(partition, summary, buckets)
        if (savedBytes !== 0) changes.push(savingsEntry(partition, savedIn(table, partition) + savedBytes))
        return changes
      }
    }
  }

  /** @returns undefined if the record cannot be read */
  #counted(table: Table, framed: Buffer, partition: number, key: Key, known?: Uint8Array): Counted | undefined {
    // Reading may overwrite `framed`.
    const packedBytes = hasPackedFlag(framed) ? bodyBytesOf(framed) : undefined
    const payload = known ?? this.records.peek(table, framed, partition, key)
    if (payload === undefined) return undefined
    const siblings = siblingsIn(payload)
    const savedBytes = packedBytes === undefined ? deflateSaving(payload, siblings) : payload.length - packedBytes
    return { payload, siblings, savedBytes }
  }

  /** Counts the next records of a partition. @returns the outcome, and what to commit before it is reported */
  recount(table: Table, partition: number): [Recount, TableChange[]] {
    if (this.seed === undefined) return ['failed', []]
    const recount = this.#recounts.get(partition) ?? { summary: new Summary(), after: systemKeysEnd, savedBytes: 0 }
    const { summary } = recount
    this.#recounts.set(partition, recount)
    let records = 0
    let bytes = 0
    const start = `${tablePrefix(partition)}${recount.after}\0`
    for (const { key, value } of table.getRange({ start, end: endOfPairs(partition) })) {
      recount.after = key.slice(tablePrefixCharacters) as Key
      const record = this.#counted(table, value, partition, recount.after)
      if (record === undefined || !summary.change(recount.after, undefined, record.payload, [undefined, record.siblings]))
        summary.damaged++
      recount.savedBytes += record?.savedBytes ?? 0
      bytes += (record?.payload ?? value).length
      if (++records >= stepRecords || bytes >= scanPageBytesMax) return ['more', []]
    }
    this.#recounts.delete(partition)
    const stored = this.read(table, partition)
    const outcome = stored === undefined ? 'missing' : stored.agreesWith(summary) ? 'right' : 'wrong'
    return [outcome, this.#whole(table, partition, summary, recount.savedBytes)]
  }

  /** The last key that a recount in progress has read. */
  positionOf(partition: number): Key | undefined {
    return this.#recounts.get(partition)?.after
  }

  /** A commit failed, so recounts may include writes that the table lacks. */
  forget(): void {
    this.#recounts.clear()
  }

  #whole(table: Table, partition: number, summary: Summary, savedBytes: number): TableChange[] {
    return [
      savingsEntry(partition, savedBytes),
      ...entriesOf(table, partition).map((key): TableChange => [key, undefined]),
      this.#entry(partition, '', Buffer.from(String(summary.damaged))),
      ...this.#entries(partition, summary, summary.buckets.keys())
    ]
  }

  #entries(partition: number, summary: Summary, buckets: Iterable<string>): TableChange[] {
    return [...buckets].map(name => this.#entry(partition, name, summary.buckets.get(name)?.encode()))
  }

  #entry(partition: number, name: string, payload: Uint8Array | undefined): TableChange {
    return [headOf(partition) + name, payload && framedRecord(plainFormat, partition, this.seedOf(name), payload)]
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
