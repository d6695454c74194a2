import { counted } from '../../../api/wording.ts'
import { keyFault } from '../../../model/key.ts'
import { UnreadableForm } from '../../pairs/first-bytes.ts'
import { type ImportItem, secondsLeft } from '../../pairs/import-item.ts'
import { guessedType, keyText } from '../../text/pair-text.ts'
import { DamagedDump } from '../byte-reader.ts'
import { LastWrites } from './last-writes.ts'
import { backupRecords } from './stream-backup.ts'

const bitsPerPage = 2 ** 16
/** A page takes 8 KB, so this is at most 128 MB, enough for a billion consecutive sequence numbers. */
const pagesMax = 16_384

/** A set of sequence numbers, stored as one bit each, since they are mostly close together. */
export class SequenceSet {
  readonly #pages = new Map<number, Uint8Array>()

  /** @throws {DamagedDump} the numbers are too far apart to be real */
  add(sequence: number): void {
    const number = Math.floor(sequence / bitsPerPage)
    let page = this.#pages.get(number)
    if (page === undefined) {
      if (this.#pages.size === pagesMax) throw new DamagedDump('the backup has more deleted messages than the import can track')
      page = new Uint8Array(bitsPerPage / 8)
      this.#pages.set(number, page)
    }
    const bit = sequence % bitsPerPage
    page[bit >> 3]! |= 1 << (bit & 7)
  }

  has(sequence: number): boolean {
    const bit = sequence % bitsPerPage
    const byte = this.#pages.get(Math.floor(sequence / bitsPerPage))?.[bit >> 3] ?? 0
    return (byte & (1 << (bit & 7))) !== 0
  }
}

const unitsMs: Readonly<Record<string, number>> = {
  h: 3_600_000,
  m: 60_000,
  s: 1_000,
  ms: 1,
  us: 0.001,
  µs: 0.001,
  ns: 0.000_001
}
/** No valid duration exceeds 64 characters. Without this limit, matching its parts could take minutes. */
const ttlHeader = /^Nats-TTL: *(\S{1,64})(?!\S)/im
const part = /(\d+(?:\.\d*)?|\.\d+)(ms|us|µs|ns|h|m|s)/g

/**
 * Time to live in the headers of a message, in milliseconds. The header holds seconds, or a duration such as `1h30m`.
 * @returns Infinity for `never`; undefined if the message has no time to live of its own
 */
export function messageTtlMs(headers: string): number | undefined {
  const text = ttlHeader.exec(headers)?.[1]
  if (text === undefined) return undefined
  if (text.toLowerCase() === 'never') return Infinity
  if (/^\d+$/.test(text)) return Number(text) * 1_000
  const parts = [...text.matchAll(part)]
  if (parts.map(([all]) => all).join('') !== text) return undefined
  return parts.reduce((sum, [, count, unit]) => sum + Number(count) * unitsMs[unit!]!, 0)
}

/** The result of the first pass. It is needed because a stream's files also contain values that were replaced or deleted. */
interface Overview {
  readonly last: LastWrites
  readonly deleted: SequenceSet
  /** The keys that existed when the message `listedUpTo` was the last one. 0 if the backup has no such list. */
  readonly listed: LastWrites
  readonly listedUpTo: number
}

/**
 * The values of a NATS key-value bucket as pairs. Its backup is read twice, because a message comes before those that replace or
 * delete it.
 * @param notes `backup.json`, if there is one
 * @param bucket the destination; if undefined, the bucket with the same name as in NATS
 * @param say called at the end with remarks on what was read
 * @throws {DamagedDump}
 * @throws {UnreadableForm} the backup is not of a key-value bucket
 */
export async function* natsItems(
  open: () => AsyncIterable<Uint8Array>,
  notes: string | undefined,
  bucket: string | undefined,
  nowMs: () => number,
  say: (remark: string) => void
): AsyncGenerator<ImportItem> {
  const { last, deleted, listed, listedUpTo } = await overviewOf(open(), notes)
  let first = firstSequenceIn(notes)
  let settings = { name: '', ageMsMax: 0 }
  let expired = 0
  for await (const record of backupRecords(open())) {
    if (record.kind === 'settings') settings = settingsOf(record.text, notes)
    else if (record.kind === 'first') first = Math.max(first, record.sequence)
    if (record.kind !== 'message' || record.sequence < first || isDeletion(record.headers)) continue
    const key = keyOf(record)
    if (key === undefined || last.get(key) !== record.sequence || deleted.has(record.sequence)) continue
    if (record.sequence <= listedUpTo && listed.get(key) === 0) continue
    const expiresMs = record.timeMs + (messageTtlMs(record.headers) ?? (settings.ageMsMax > 0 ? settings.ageMsMax : Infinity))
    const ttl = expiresMs === Infinity ? undefined : secondsLeft(expiresMs, nowMs())
    if (expiresMs !== Infinity && ttl === undefined) expired += 1
    else yield itemOf(bucket ?? settings.name, key, record.value, ttl)
  }
  if (expired > 0) say(`${counted(expired, 'key')} had expired`)
}

async function overviewOf(chunks: AsyncIterable<Uint8Array>, notes: string | undefined): Promise<Overview> {
  const last = new LastWrites()
  const deleted = new SequenceSet()
  const listed = new LastWrites()
  let listedUpTo = 0
  for await (const record of backupRecords(chunks)) {
    // Rejects other kinds of stream early, before the whole backup is read.
    if (record.kind === 'settings') settingsOf(record.text, notes)
    else if (record.kind === 'deleted') deleted.add(record.sequence)
    else if (record.kind === 'list') listedUpTo = record.sequence
    else if (record.kind !== 'first') {
      const key = keyOf(record)
      if (key === undefined) continue
      if (record.kind === 'listed') listed.set(key, 1)
      else last.set(key, record.sequence)
    }
  }
  return { last, deleted, listed, listedUpTo }
}

function itemOf(bucket: string, key: Buffer, value: Buffer | undefined, ttl: number | undefined): ImportItem {
  const refused = (why: string): ImportItem => ({ key: keyText(key), why, code: 'unsupported' })
  if (value === undefined) return refused('the value is larger than Carillon can store: split it')
  const wrong = keyFault(key.length)
  return wrong === undefined ? { pair: { bucket, key, value, contentType: guessedType(value), ttl } } : refused(wrong.detail)
}

/** Clients write a deletion as an empty message with a header. Since 2.11 servers do so, too, when a key expires. */
function isDeletion(headers: string): boolean {
  return /^(?:KV-Operation: *(?:DEL|PURGE)|Nats-Marker-Reason:)/im.test(headers)
}

function keyOf({ subject }: { readonly subject: string }): Buffer | undefined {
  const [, key] = /^\$KV\.[^.]+\.(.+)$/s.exec(subject) ?? []
  return key === undefined ? undefined : Buffer.from(key)
}

/** @throws {UnreadableForm} the stream is not a key-value bucket, or its settings are missing */
function settingsOf(text: string | undefined, notes: string | undefined): { name: string; ageMsMax: number } {
  const settings = text ?? membersIn(notes)['config']
  if (settings === undefined)
    throw new UnreadableForm('the settings of its bucket are in backup.json: specify the directory that contains both files')
  const { name, max_age: age } = membersIn(settings)
  const stream = typeof name === 'string' ? name : ''
  const [, bucket] = /^KV_([A-Za-z0-9_-]+)$/.exec(stream) ?? []
  if (bucket === undefined)
    throw new UnreadableForm(
      `it is a backup of the stream ${JSON.stringify(stream.slice(0, 80))}: only backups of key-value buckets (KV_…) can be imported`
    )
  return { name: bucket, ageMsMax: typeof age === 'number' ? age / 1_000_000 : 0 }
}

/** Messages before this one no longer belong to the stream, though the backup may still have them. */
function firstSequenceIn(notes = ''): number {
  const { first_seq: first } = membersIn(membersIn(notes)['state'])
  return typeof first === 'number' ? first : 0
}

function membersIn(json: unknown): Readonly<Record<string, unknown>> {
  try {
    const value = (typeof json === 'string' ? JSON.parse(json) : json) as Readonly<Record<string, unknown>> | null | undefined
    return value ?? {}
  } catch {
    return {}
  }
}
