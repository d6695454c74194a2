import { CollectedBytes } from '../../model/collected-bytes.ts'
import { headThenRest, UnreadableForm } from './first-bytes.ts'
import { valuesOf } from './json-values.ts'
import { linesOf, type Line } from './ndjson-lines.ts'

/** How many bytes to search for the end of the first line. */
const headBytesMax = 64 * 1024
/** How many lines without JSON make a file a table. Fewer may be a title above the pairs. */
const tableLines = 20

/**
 * Yields the pairs of a file as texts, one at a time: lines of NDJSON, elements of a JSON array, or objects that span several
 * lines.
 * @param chunks UTF-8
 * @param bytesMax size limit of one text; a longer one is yielded without its bytes
 * @throws {UnreadableForm} the file is CSV, or a JSON array is not closed
 */
export async function* pairTexts(chunks: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<Line> {
  const text = chunks[Symbol.asyncIterator]()
  const collected = new CollectedBytes()
  let head = ''
  for (let isEnd = false; !isEnd && head.length < headBytesMax && !head.includes('\n'); ) {
    const next = await text.next()
    isEnd = next.done === true
    if (next.done === true) break
    collected.add(next.value)
    head = (head + Buffer.from(next.value).toString('latin1')).trimStart()
  }
  const all = headThenRest(collected.bytes, text)
  yield* isMultilineJson(head) ? valuesOf(all, bytesMax) : unlessTable(linesOf(all, bytesMax))
}

/** @throws {UnreadableForm} the first lines hold no JSON object, and most of them have a separator of columns */
async function* unlessTable(lines: AsyncIterable<Line>): AsyncGenerator<Line> {
  let first: Line[] | undefined = []
  for await (const line of lines) {
    if (first === undefined) yield line
    else if (first.push(line) === tableLines || isObjectLine(line)) {
      yield* checkedHead(first)
      first = undefined
    }
  }
  yield* checkedHead(first ?? [])
}

function isObjectLine({ bytes }: Line): boolean {
  return bytes === undefined || bytes.toString('utf8', 0, 64).trimStart().startsWith('{')
}

function checkedHead(lines: readonly Line[]): readonly Line[] {
  const rows = lines.filter(({ bytes }) => [',', ';', '\t', '|'].some(separator => bytes?.includes(separator)))
  if (lines.some(isObjectLine) || 2 * rows.length <= lines.length) return lines
  throw new UnreadableForm('it is CSV or a similar table, not JSON: convert each row to a line {"key": "…", "value": …}')
}

/** Whether the file is a JSON array or has objects that span several lines. In NDJSON, the first line is a whole object. */
function isMultilineJson(head: string): boolean {
  const end = head.indexOf('\n')
  const first = (end < 0 ? head : head.slice(0, end)).trimEnd()
  return first.startsWith('[') || (end >= 0 && first.startsWith('{') && /[{[,]$/.test(first))
}
