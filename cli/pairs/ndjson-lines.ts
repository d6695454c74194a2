import { textOfBytes, bufferOf } from '../../api/json-value.ts'
import { CollectedBytes } from '../../model/collected-bytes.ts'

/** One line of a stream. `bytes` is undefined if the line was over the limit and skipped. */
export interface Line {
  /** Line number, from 1. */
  readonly number: number
  readonly bytes: Buffer | undefined
}

const newline = 0x0a
const carriageReturn = 0x0d
const openBrace = 0x7b
const closeBrace = 0x7d
const space = 0x20
const tab = 0x09

/**
 * Splits a stream of bytes into lines, regardless of its chunks. The last line needs no newline. Blank lines are skipped but
 * counted. A carriage return between two objects also ends a line, as in joined files with different line endings.
 * @param lineBytesMax a longer line is never held in memory; it is yielded once, without its bytes
 */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>, lineBytesMax: number): AsyncGenerator<Line> {
  let number = 1
  const line = new CollectedBytes(lineBytesMax)

  const linesWith = (last?: Buffer): Line[] => {
    const bytes = line.take(last)
    const lines = bytes === undefined ? [bytes] : splitAtReturns(bytes)
    const first = number
    number += lines.length
    return lines
      .map((each, at) => ({ number: first + at, bytes: each }))
      .filter(each => each.bytes === undefined || !isBlank(each.bytes))
  }

  for await (const chunk of chunks) {
    const bytes = bufferOf(chunk)
    let start = 0
    for (let end = bytes.indexOf(newline); end >= 0; end = bytes.indexOf(newline, start)) {
      yield* linesWith(bytes.subarray(start, end))
      start = end + 1
    }
    line.add(bytes.subarray(start))
  }
  if (line.length > 0) yield* linesWith()
}

/** In JSON, no object directly follows another, and no text contains a raw carriage return. */
function splitAtReturns(bytes: Buffer): Buffer[] {
  const at = bytes.indexOf(carriageReturn)
  if (at < 0 || at === bytes.length - 1) return [bytes]
  const lines: Buffer[] = []
  let start = 0
  /** Position of the first carriage return after a `}`, while only white space follows; 0: none yet; −1: not after a `}`. */
  let found = -1
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]!
    if (byte === closeBrace) found = 0
    else if (byte === carriageReturn && found === 0) found = at
    else if (byte === openBrace && found > 0) {
      lines.push(bytes.subarray(start, found))
      start = found + 1
      found = -1
    } else if (byte !== space && byte !== tab && byte !== carriageReturn) found = -1
  }
  return [...lines, bytes.subarray(start)]
}

function isBlank(bytes: Buffer): boolean {
  return bytes.length === 0 || (bytes[0] !== openBrace && textOfBytes(bytes).trim() === '')
}
