import { performance } from 'node:perf_hooks'
import { MalformedBytes } from '../../model/versions/dot-codec.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Sibling, Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import {
  deflated,
  isDeflatable,
  isDeflated,
  MalformedValue,
  plainRecordLength,
  plainVersions
} from '../../model/versions/value-coding.ts'
import { framedRecord, plainFormat, type RecordFormat, recordHeaderBytes } from '../records/record.ts'
import { UnknownKey } from '../records/record-cipher.ts'
import { CorruptRecord } from '../record-store.ts'

/** Once this many records of a bucket in a row have not shrunk, its records are only sampled, at this interval. */
const vainMax = 32

/** Statistics of records large enough to be considered, since the table writer started. */
export interface TableCompressionFigures {
  /** Records stored in fewer bytes. */
  readonly smaller: number
  /** Records stored unchanged because compression would not help. */
  readonly left: number
  /** Records stored unchanged because the time budget was used up. */
  readonly skipped: number
  /** Total size of the compressed records, before and after. */
  readonly plainBytes: number
  readonly storedBytes: number
  readonly spentMs: number
}

/**
 * Compresses records on their way from the log to the table, where no request waits for it. It uses at most a fixed share of one
 * core. The time budget grows while the host runs, and each compression is deducted from it. If the budget is used up, records
 * are stored unchanged.
 */
export class TableCompression {
  readonly #now: () => number
  readonly #format: RecordFormat
  /** Remaining time budget, and when it was last updated. */
  #allowanceMs = 0
  #atMs: number
  #smaller = 0
  #left = 0
  #skipped = 0
  #plainBytes = 0
  #storedBytes = 0
  #spentMs = 0
  /** The bucket of the last record, and how many of its records in a row have not shrunk. */
  #bucket = ''
  #vain = 0

  /** @param now monotonic, in ms */
  constructor(now: () => number = () => performance.now(), format: RecordFormat = plainFormat) {
    this.#format = format
    this.#now = now
    this.#atMs = now()
  }

  /** @returns the record to store: `framed` itself, or a smaller record of the same versions */
  toStore(framed: Buffer, partition: number, key: Key): Buffer {
    if (framed.length < limits.deflatedBytesMin) return framed
    const bucket = bucketOf(key)
    if (bucket !== this.#bucket) [this.#bucket, this.#vain] = [bucket, 0]
    if (this.#vain >= vainMax && this.#vain % vainMax !== 0) return this.#leave(framed)
    const startedMs = this.#now()
    const accruedMs = (startedMs - this.#atMs) * limits.tableCompressionShareMax
    this.#allowanceMs = Math.min(limits.tableCompressionMsMax, this.#allowanceMs + accruedMs)
    this.#atMs = startedMs
    if (this.#allowanceMs <= 0) {
      this.#skipped++
      return framed
    }
    const record = smallerRecord(framed, partition, key, this.#format)
    const spentMs = this.#now() - startedMs
    this.#spentMs += spentMs
    this.#allowanceMs -= spentMs
    if (record === undefined) return this.#leave(framed)
    this.#vain = 0
    this.#smaller++
    this.#plainBytes += framed.length
    this.#storedBytes += record.length
    return record
  }

  #leave(framed: Buffer): Buffer {
    this.#left++
    this.#vain++
    return framed
  }

  figures(): TableCompressionFigures {
    return {
      smaller: this.#smaller,
      left: this.#left,
      skipped: this.#skipped,
      plainBytes: this.#plainBytes,
      storedBytes: this.#storedBytes,
      spentMs: this.#spentMs
    }
  }
}

/**
 * Compresses the values of a record that are worth it. Context, dots, times and types do not change, so neither do digests.
 *
 * Users' keys contain only siblings. System records (hints, floors, replication notes, marks) have other formats; they are
 * recognized by their keys and never touched. Damaged records are not touched either, so that their checksum keeps failing.
 * @param framed exactly one record
 * @returns a new record with its own bytes; undefined if `framed` should be stored unchanged
 */
export function smallerRecord(
  framed: Buffer,
  partition: number,
  key: Key,
  format: RecordFormat = plainFormat
): Buffer | undefined {
  if (key <= systemKeysEnd) return undefined
  // An encrypted record has to be read first. Other ones are verified only if they can be compressed at all.
  const payload = format === plainFormat ? framed.subarray(recordHeaderBytes) : payloadOf(framed, partition, key, format)
  const siblings = payload === undefined ? undefined : siblingsIn(payload)
  if (siblings === undefined) return undefined
  const tried = new Set(siblings.versions.filter(isWorthTrying))
  if (tried.size === 0) return undefined
  if (format === plainFormat && payloadOf(framed, partition, key, format) === undefined) return undefined
  let isSmaller = false
  const versions = siblings.versions.map(version => {
    const stored = tried.has(version) ? deflated(version) : undefined
    if (stored === undefined) return version
    isSmaller = true
    return { ...version, ...stored }
  })
  if (!isSmaller) return undefined
  return framedRecord(format, partition, key, encodeSiblings({ context: siblings.context, versions }))
}

/** Bytes by which the deflated values of a payload have shrunk. */
export function deflateSaving(payload: Uint8Array, siblings = siblingsIn(payload)): number {
  return plainRecordLength(siblings?.versions ?? [], 0)
}

/** The payload before its values were deflated; itself if they are malformed. */
export function inflatedPayload(payload: Uint8Array): Uint8Array {
  const siblings = siblingsIn(payload)
  try {
    return siblings === undefined ? payload : encodeSiblings({ ...siblings, versions: plainVersions(siblings.versions) })
  } catch (error) {
    if (error instanceof MalformedValue) return payload
    throw error
  }
}

/** @returns undefined if the bytes are damaged */
export function siblingsIn(payload: Uint8Array): Siblings | undefined {
  try {
    return decodeSiblings(payload)
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined
    throw error
  }
}

/** @returns undefined if the record is damaged, or encrypted under an earlier key */
function payloadOf(framed: Buffer, partition: number, key: Key, format: RecordFormat): Uint8Array | undefined {
  try {
    return format.read(framed, framed.length, partition, key)
  } catch (error) {
    if (error instanceof CorruptRecord || error instanceof UnknownKey) return undefined
    throw error
  }
}

/** The bucket may already have compressed the value when it was written. */
function isWorthTrying({ value, contentType }: Sibling): boolean {
  return !isDeflated(contentType) && isDeflatable(value)
}
