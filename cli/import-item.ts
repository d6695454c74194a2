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
 * @throws {UnreadableForm} a JSON array is not closed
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
