import { limits } from '../../../model/limits.ts'
import { begins, withHead } from '../../pairs/first-bytes.ts'
import { ByteReader, DamagedDump } from '../byte-reader.ts'
import { blockIndex, type BlockRecord, blockRecords, headersBytesMax } from './message-block.ts'
import { unpackedS2 } from './s2-stream.ts'

export interface TarFile {
  readonly name: string
  readonly size: number
}

const blockBytes = 512

/**
 * The next file of a tar archive. Its content follows in the reader: `size` bytes, then `paddingOf(size)` more. Reading in place
 * lets an error name the byte of the archive, which the streams of a tar library would hide.
 * @returns undefined at the end
 * @throws {DamagedDump}
 */
async function nextTarFile(reader: ByteReader): Promise<TarFile | undefined> {
  for (;;) {
    // An archive ends with blocks of zeros, which some writers leave out.
    if (await reader.isAtEnd()) return undefined
    const header = await reader.take(blockBytes)
    if (header.every(byte => byte === 0)) return undefined
    const size = Number.parseInt(textAt(header, 124, 12), 8)
    if (textAt(header, 257, 5) !== 'ustar' || !(size >= 0)) throw new DamagedDump('its archive is damaged: make a new backup')
    const kind = textAt(header, 156, 1)
    if (kind === '0' || kind === '') return { name: textAt(header, 0, 100), size }
    // Attributes of the next file, such as its exact time.
    await reader.skip(size + paddingOf(size))
  }
}

/** Number of padding bytes after a file, since files fill whole blocks. */
function paddingOf(size: number): number {
  return (blockBytes - (size % blockBytes)) % blockBytes
}

function textAt(header: Buffer, at: number, length: number): string {
  const text = header.toString('latin1', at, at + length)
  const end = text.indexOf('\0')
  return (end < 0 ? text : text.slice(0, end)).trim()
}

export type BackupRecord =
  | BlockRecord
  /** Comes first: the stream's settings, as JSON. Undefined from 2.15 on, when only `backup.json` has them. */
  | { readonly kind: 'settings'; readonly text: string | undefined }
  /** All messages with lower numbers in the next block are deleted. */
  | { readonly kind: 'first'; readonly sequence: number }
  /** The subjects that had a message when this one was the last follow as `listed`. */
  | { readonly kind: 'list'; readonly sequence: number }
  | { readonly kind: 'listed'; readonly subject: string }

const noteBytesMax = 16 * 1024 * 1024
const subjectBytesMax = 64 * 1024
const archiveHead = [...Buffer.from('NATSARC1')]
const indexMark = 11
/** The format of `index.db` in 2.14. */
const indexVersionMax = 4

/**
 * Reads the data that `nats stream backup` writes, and yields its messages in order.
 * @throws {DamagedDump}
 */
export async function* backupRecords(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<BackupRecord> {
  const stream = await withHead(unpackedS2(chunks), archiveHead.length)
  const reader = new ByteReader(stream)
  try {
    yield* begins(stream.head, archiveHead) ? archiveRecords(reader) : fileRecords(reader)
  } finally {
    await reader.close()
  }
}

/** From 2.15 on, a backup has an entry for each message that exists. Entries without a number describe the stream and its consumers. */
async function* archiveRecords(reader: ByteReader): AsyncGenerator<BackupRecord> {
  await reader.skip(archiveHead.length)
  yield { kind: 'settings', text: undefined }
  for (;;) {
    const subjectBytes = await reader.varint()
    // Nanoseconds, with the sign in the lowest bit.
    const timeMs = Math.floor((await reader.varint()) / 2_000_000)
    const sequence = await reader.varint()
    const headersBytes = await reader.varint()
    const valueBytes = await reader.varint()
    // An empty entry marks the end, so a backup that was cut short fails to be read.
    if (subjectBytes + sequence + headersBytes + valueBytes === 0) return
    if (sequence === 0) {
      await reader.skip(subjectBytes + headersBytes + valueBytes)
      continue
    }
    if (subjectBytes > subjectBytesMax || headersBytes > headersBytesMax) throw damaged('a message')
    const subject = (await reader.take(subjectBytes)).toString('utf8')
    const headers = (await reader.take(headersBytes)).toString('utf8')
    const value = valueBytes <= limits.pairBytesCeiling ? await reader.take(valueBytes) : undefined
    if (value === undefined) await reader.skip(valueBytes)
    yield { kind: 'message', sequence, timeMs, subject, headers, value }
  }
}

/** Up to 2.14, a backup is a tar archive of the stream's files. */
async function* fileRecords(reader: ByteReader): AsyncGenerator<BackupRecord> {
  for (let file = await nextTarFile(reader); file !== undefined; file = await nextTarFile(reader)) {
    const { name, size } = file
    if (/^msgs\/\d+\.blk$/.test(name)) yield* blockRecords(reader, size)
    else if (name === 'msgs/index.db') yield* indexRecords(reader, reader.position + size)
    else if (size <= noteBytesMax && /^(?:meta\.inf|errors\.txt|msgs\/\d+\.idx)$/.test(name))
      yield* noteRecords(name, await reader.take(size))
    else await reader.skip(size)
    await reader.skip(paddingOf(size))
  }
}

/**
 * Reads the subjects in the index of 2.10 to 2.14. A purge may leave no other trace than a subject that is missing there. The
 * index also has the deleted numbers, but it is written after the blocks: it may name a message whose successor they lack.
 * @param end position after the file
 */
async function* indexRecords(reader: ByteReader, end: number): AsyncGenerator<BackupRecord> {
  const [mark, version = 0] = await reader.take(2)
  if (mark !== indexMark) throw damaged('its index')
  if (version > indexVersionMax)
    throw new DamagedDump(`its index has the unknown format ${version}: make the backup with nats-server 2.9 to 2.15`)
  // Number and size of the messages, then number and time of the first and of the last one.
  const figures: number[] = []
  while (figures.length < 6) figures.push(await reader.varint())
  const [messages, , , , sequence = 0] = figures
  const subjects = await reader.varint()
  // A stream that does not keep track of its subjects lists none.
  if (subjects > 0 || messages === 0) yield { kind: 'list', sequence }
  for (let left = subjects; left > 0; left--) {
    const subjectBytes = await reader.varint()
    if (subjectBytes > subjectBytesMax || reader.position + subjectBytes > end) throw damaged('its index')
    yield { kind: 'listed', subject: (await reader.take(subjectBytes)).toString('utf8') }
    // Number of its messages, their first block, and their last block, which older formats omit for a single message.
    const count = await reader.varint()
    await reader.varint()
    if (count > 1 || version >= 4) await reader.varint()
  }
  if (reader.position > end) throw damaged('its index')
  await reader.skip(end - reader.position)
}

function* noteRecords(name: string, bytes: Buffer): Generator<BackupRecord> {
  if (name === 'errors.txt') throw new DamagedDump(`nats-server could not back it up: ${bytes.toString('utf8', 0, 200)}`)
  if (name === 'meta.inf') {
    yield { kind: 'settings', text: bytes.toString('utf8') }
    return
  }
  const { first, deleted } = blockIndex(bytes)
  yield { kind: 'first', sequence: first }
  for (const sequence of deleted) yield { kind: 'deleted', sequence }
}

function damaged(part: string): DamagedDump {
  return new DamagedDump(`${part} is damaged: make a new backup`)
}
