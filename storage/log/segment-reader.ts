import { open } from 'node:fs/promises'
import {
  batchEnd,
  batchHeaderBytes,
  flushedBefore,
  headerDamage,
  isBatchBegun,
  nextBatchStart,
  readEntry,
  segmentHeaderBytes,
  segmentSeed,
  type EntryView,
  type SegmentName
} from './log-segment.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import { hintsStart } from '../../model/repair/hint.ts'
import { owedStart } from '../../model/repair/owed.ts'
import { Turn } from '../table/turn.ts'
import { isShortage } from '../../model/descriptor-shortage.ts'

/** The newest record of each key in one segment. */
export interface SegmentContent {
  /** By partition and key: position of the packed record in `bytes` (start × 2^26 + length). A length of 0 means an erase. */
  readonly partitions: Map<number, Map<Key, number>>
  readonly bytes: Buffer
  readonly batches: number
  readonly entries: number
  /** It has two end marks, as only a whole `LogFile.copy` does. */
  readonly isCopy: boolean
  /** Something was left out after the flushed part: unflushed batches, or remains from an earlier use of the file. */
  readonly tornTail: boolean
  /** Damage that loses no write: the header only repeats the file's name. */
  readonly flaws: readonly string[]
  /** Where flushed writes are lost. */
  readonly damage: readonly string[]
  /** There is no such file. */
  readonly isMissing?: boolean
}

/** What is known of a segment without reading it. */
export interface SegmentFacts {
  /** Size of its header and batches, if its thread has sealed it and said so. */
  readonly sealedBytes?: number
  /** A later segment shows that this one was flushed with an end mark. */
  readonly isEnded?: boolean
  /** An earlier segment of the same log has lost writes. */
  readonly followsLoss?: boolean
}

interface Span {
  readonly start: number
  readonly end: number
}

/** Encodes a record's position as one number below 2^53: offsets are below 2^27, and records below 2^26 bytes. */
const placeUnit = 2 ** 26

export function placeStart(place: number): number {
  return Math.floor(place / placeUnit)
}

export function placeLength(place: number): number {
  return place % placeUnit
}

const readBytes = 1024 * 1024

/** @param length number of bytes to read; undefined: the whole file */
async function readWhole(path: string, length: number | undefined): Promise<Buffer> {
  const file = await open(path, 'r')
  try {
    const size = (await file.stat()).size
    const bytes = Buffer.allocUnsafeSlow(length === undefined ? size : Math.min(size, length))
    let at = 0
    while (at < bytes.length) {
      const { bytesRead } = await file.read(bytes, at, Math.min(readBytes, bytes.length - at), at)
      if (bytesRead === 0) break
      at += bytesRead
    }
    return bytes.subarray(0, at)
  } finally {
    await file.close()
  }
}

/**
 * Reads and verifies a segment, in slices that do not block the event loop. A hole in the part that is known to have been flushed
 * is damage. Any other hole is what a power cut leaves, and ends the segment.
 */
export async function readSegment(path: string, name: SegmentName, facts: SegmentFacts = {}): Promise<SegmentContent> {
  return segmentContent(await readWhole(path, facts.sealedBytes), path, name, facts)
}

/** Like `readSegment`, but a file that is missing or unreadable counts as damaged throughout. */
export async function readSealedSegment(path: string, name: SegmentName, sealedBytes: number): Promise<SegmentContent> {
  try {
    return await readSegment(path, name, { sealedBytes })
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException
    if (syscall === undefined || isShortage(error)) throw error
    const isMissing = code === 'ENOENT'
    const damage = [`${path}: ${isMissing ? 'the file was removed' : `the file cannot be read (${code})`}`]
    return { ...(await segmentContent(Buffer.alloc(0), path, name)), damage, isMissing }
  }
}

/** Like `readSegment`, for bytes that are already in memory. */
export async function segmentContent(
  bytes: Buffer,
  path: string,
  name: SegmentName,
  facts: SegmentFacts = {}
): Promise<SegmentContent> {
  const turn = new Turn()
  const intact = await intactBatches(bytes, segmentSeed(name), turn)
  // The header is durable before the first batch is written.
  const header = bytes.length > segmentHeaderBytes ? headerDamage(bytes, name) : undefined
  const flushedBytes = facts.sealedBytes ?? intact.reduce((most, { start }) => Math.max(most, flushedBefore(bytes, start)), 0)
  const partitions = new Map<number, Map<Key, number>>()
  const damage: string[] = []
  const view: EntryView = { partition: 0, key: '' as Key, recordStart: 0, recordEnd: 0 }
  let batches = 0
  let entries = 0
  let hasEndMark = false
  let endMarks = 0
  let at = segmentHeaderBytes
  for (const { start, end } of intact) {
    if (start > at) {
      if (at >= flushedBytes) break
      damage.push(`${path}: damaged from byte ${at} to ${start}`)
    }
    hasEndMark = end === start + batchHeaderBytes
    if (hasEndMark) endMarks++
    else batches++
    const followsLoss = facts.followsLoss === true || damage.length > 0
    for (let from = start + batchHeaderBytes; from < end; ) {
      const entryEnd = readEntry(bytes, from, end, view)
      if (entryEnd < 0) {
        damage.push(`${path}: the entry at byte ${from} is longer than its batch, so ${end - from} bytes were skipped`)
        break
      }
      from = entryEnd
      if ((++entries & 0xff) === 0 && turn.isOver) await turn.next()
      if (followsLoss && !standsAlone(view)) continue
      let pairs = partitions.get(view.partition)
      if (pairs === undefined) partitions.set(view.partition, (pairs = new Map()))
      pairs.set(view.key, view.recordStart * placeUnit + (view.recordEnd - view.recordStart))
    }
    at = end
  }
  if (at < flushedBytes || (header !== undefined && intact.length === 0))
    damage.push(`${path}: damaged from byte ${at} to its end`)
  else if (facts.isEnded === true && !hasEndMark) damage.push(`${path}: its end is missing, although later segments exist`)
  const tornTail = at < (intact.at(-1)?.end ?? 0) || (!hasEndMark && isBatchBegun(bytes, at))
  return {
    partitions,
    bytes,
    batches,
    entries,
    isCopy: endMarks > 1,
    tornTail,
    flaws: header === undefined ? [] : [`${path}: ${header}`],
    damage
  }
}

async function intactBatches(bytes: Buffer, seed: number, turn: Turn): Promise<Span[]> {
  const intact: Span[] = []
  for (let start = segmentHeaderBytes; start >= 0; ) {
    const end = batchEnd(bytes, start, seed)
    if (end >= 0) intact.push({ start, end })
    start = end >= 0 ? end : nextBatchStart(bytes, start + 1)
    if (turn.isOver) await turn.next()
  }
  return intact
}

/**
 * Whether an entry is still right if earlier ones are lost. Versions of users' keys are, since replicas may get them in any order.
 * Erasures and notes such as floors rest on what was written before: a floor would declare the lost versions obsolete.
 */
function standsAlone({ key, recordStart, recordEnd }: EntryView): boolean {
  return recordEnd > recordStart && (key > systemKeysEnd || key.startsWith(hintsStart) || key.startsWith(owedStart))
}
