import { keyFault } from '../../../model/key.ts'
import type { ImportItem } from '../../pairs/import-item.ts'
import { guessedType, keyText } from '../../text/pair-text.ts'
import { counted } from '../../quantity.ts'
import { UnreadableForm } from '../../pairs/unreadable-form.ts'
import { secondsLeft } from '../time-left.ts'
import { LastWrites } from './last-writes.ts'
import { messageTtlMs } from './message-ttl.ts'
import { SequenceSet } from './sequence-set.ts'
import { backupRecords } from './stream-backup.ts'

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
  if (value === undefined) return refused('the value is larger than any pair here: split it')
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
    throw new UnreadableForm('the settings of its bucket are in backup.json: name the directory that has both files')
  const { name, max_age: age } = membersIn(settings)
  const stream = typeof name === 'string' ? name : ''
  const [, bucket] = /^KV_([A-Za-z0-9_-]+)$/.exec(stream) ?? []
  if (bucket === undefined)
    throw new UnreadableForm(
      `it is a backup of the stream ${JSON.stringify(stream.slice(0, 80))}: only those of key-value buckets, KV_…, can be imported`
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
