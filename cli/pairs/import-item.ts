import { limits } from '../../model/limits.ts'
import { UsageError } from '../terminal.ts'
import { BadLine, pairOfLine, type PairLine } from './pair-line.ts'
import { pairTexts } from './pair-texts.ts'

/** One item of an imported file, in file order: a pair, or something that cannot be stored as one. */
export type ImportItem = PairItem | RefusedItem

export interface PairItem {
  /** Line number; undefined if the format is not line-based. */
  readonly line?: number
  readonly pair: PairLine
}

export interface RefusedItem {
  readonly line?: number
  /** Undefined if there is no readable key. */
  readonly key: string | undefined
  readonly why: string
  readonly code: 'bad_line' | 'unsupported'
}

/** Maximum line length: enough for the largest pair, even with every byte escaped. */
export const lineBytesMax = 4 * 1024 * 1024

/**
 * Reads pairs from NDJSON or from a JSON array.
 * @param chunks UTF-8
 * @param bucket default for lines that name no bucket
 * @throws {UnreadableForm} the file is CSV, or a JSON array is not closed
 */
export async function* lineItems(chunks: AsyncIterable<Uint8Array>, bucket: string): AsyncGenerator<ImportItem> {
  for await (const { number: line, bytes } of pairTexts(chunks, lineBytesMax)) yield itemOf(line, bytes, bucket)
}

function itemOf(line: number, bytes: Uint8Array | undefined, bucket: string): ImportItem {
  try {
    if (bytes === undefined) throw new BadLine(`the line is over the limit of ${lineBytesMax} bytes`)
    return { line, pair: pairOfLine(bytes, bucket) }
  } catch (error) {
    if (!(error instanceof BadLine)) throw error
    return { line, key: error.key, why: error.message, code: 'bad_line' }
  }
}

/** Keeps only the items whose key begins with `prefix`, and those without a readable key. */
export async function* withPrefix(items: AsyncIterable<ImportItem>, prefix: string): AsyncGenerator<ImportItem> {
  const bytes = Buffer.from(prefix)
  for await (const item of items) {
    const begins = 'pair' in item ? bytes.equals(item.pair.key.subarray(0, bytes.length)) : item.key?.startsWith(prefix)
    if (begins !== false) yield item
  }
}

/** Sends every line to `bucket`, even if it names another one. */
export async function* intoBucket(items: AsyncIterable<ImportItem>, bucket: string): AsyncGenerator<ImportItem> {
  for await (const item of items)
    yield 'pair' in item && item.line !== undefined ? { ...item, pair: { ...item.pair, bucket } } : item
}

/** Limit on the lines that are held in memory while `--bucket` is unused. */
const heldBytesMax = 64 * 1024 * 1024
/** Rough size of an item in memory, without its key and value. */
const itemBytes = 512

/**
 * Yields nothing until a line goes to `bucket`. If all lines name other buckets, the caller probably wants a copy, and the import
 * would overwrite the original.
 * @param read reads the file from its start; called a second time only if `isRepeatable`
 * @throws {UsageError} no line goes to the bucket
 */
export async function* ifBucketIsUsed(
  read: () => AsyncIterable<ImportItem>,
  bucket: string,
  isRepeatable: boolean
): AsyncGenerator<ImportItem> {
  const held: ImportItem[] = []
  let heldBytes = 0
  let other: string | undefined
  let isUsed = false
  const unused = (lines: string) =>
    new UsageError(
      `--bucket ${bucket} applies only to lines that do not name a bucket, but ${lines} name a different bucket, such as ${other}. Nothing was imported: give --into ${bucket} to store them there, or remove --bucket`
    )
  for await (const item of read()) {
    // Dumps have no lines, and their pairs name no bucket.
    isUsed ||= item.line === undefined || ('pair' in item && item.pair.bucket === bucket)
    if (isUsed) {
      if (heldBytes > heldBytesMax) break
      if (held.length > 0) yield* held.splice(0)
      yield item
      continue
    }
    if ('pair' in item) other ??= item.pair.bucket
    heldBytes += itemBytes + ('pair' in item ? item.pair.key.length + item.pair.value.length : 0)
    if (heldBytes <= heldBytesMax) held.push(item)
    else if (isRepeatable) held.length = 0
    else if (other !== undefined) throw unused(`all pairs up to line ${item.line}`)
    else {
      // These are all invalid lines, so nothing is written.
      yield* [...held.splice(0), item]
      heldBytes = 0
    }
  }
  if (!isUsed && other !== undefined) throw unused('all pairs')
  yield* heldBytes > heldBytesMax ? read() : held
}

/**
 * Converts an expiry time to a time to live in seconds, rounded up so that nothing expires early.
 * @returns undefined if the expiry time has passed
 */
export function secondsLeft(expiresMs: number, nowMs: number): number | undefined {
  const seconds = Math.ceil((expiresMs - nowMs) / 1_000)
  return seconds > 0 ? Math.min(seconds, limits.ttlSecondsMax - 1) : undefined
}
