import { bufferOf } from '../../api/json-value.ts'
import { CollectedBytes } from '../../model/collected-bytes.ts'
import type { Line } from './ndjson-lines.ts'
import { JsonStrings } from './json-strings.ts'
import { UnreadableForm } from './first-bytes.ts'

const quote = 0x22
const comma = 0x2c
const openBracket = 0x5b
const closeBracket = 0x5d
const openBrace = 0x7b
const closeBrace = 0x7d
const lineFeed = 0x0a

/**
 * Yields the elements of a JSON array, or JSON values that follow each other, one at a time. Values may span several lines; each
 * comes with the line where it begins. Invalid values are yielded as well: a streaming parser would stop at the first one.
 * @param valueBytesMax a longer value is never held in memory; it is yielded once, without its bytes
 * @throws {UnreadableForm} the array is not closed
 */
export async function* valuesOf(chunks: AsyncIterable<Uint8Array>, valueBytesMax: number): AsyncGenerator<Line> {
  const value = new OpenValue(valueBytesMax)
  let number = 1
  let isInArray = false
  for await (const chunk of chunks) {
    const bytes = bufferOf(chunk)
    let start = 0
    for (let at = 0; at < bytes.length; at++) {
      const byte = bytes[at]!
      if (value.isOpen) {
        const end = value.endAfter(byte)
        if (end !== undefined) {
          const behind = end === 'with' ? at + 1 : at
          yield value.close(bytes.subarray(start, behind))
          // The byte that ended a bare word is processed again.
          if (end === 'before') at -= 1
          continue
        }
      } else if (byte === openBracket && !isInArray) isInArray = true
      else if (byte === closeBracket && isInArray) isInArray = false
      else if (!isSpace(byte) && byte !== comma) {
        start = at
        value.open(byte, number)
      }
      if (byte === lineFeed) number += 1
    }
    if (value.isOpen) value.bytes.add(bytes.subarray(start))
  }
  if (isInArray) throw new UnreadableForm('its JSON array is not closed: the file is incomplete, so copy or download it again')
  if (value.isOpen) yield value.close()
}

/** The value that is being read. */
class OpenValue {
  readonly bytes: CollectedBytes
  readonly #strings = new JsonStrings()
  #kind: 'none' | 'nested' | 'word' = 'none'
  #number = 0
  #depth = 0

  constructor(bytesMax: number) {
    this.bytes = new CollectedBytes(bytesMax)
  }

  get isOpen(): boolean {
    return this.#kind !== 'none'
  }

  open(first: number, number: number): void {
    this.#kind = first === openBrace || first === openBracket || first === quote ? 'nested' : 'word'
    this.#number = number
    if (this.#kind === 'nested') this.endAfter(first)
  }

  /** Whether the value ends with this byte, before it, or not yet. */
  endAfter(byte: number): 'with' | 'before' | undefined {
    if (this.#kind === 'word') return isSpace(byte) || byte === comma || byte === closeBracket ? 'before' : undefined
    if (this.#strings.includes(byte)) return this.#depth === 0 && !this.#strings.isOpen ? 'with' : undefined
    if (byte === openBrace || byte === openBracket) this.#depth += 1
    else if ((byte === closeBrace || byte === closeBracket) && --this.#depth === 0) return 'with'
    return undefined
  }

  close(last?: Buffer): Line {
    this.#kind = 'none'
    return { number: this.#number, bytes: this.bytes.take(last) }
  }
}

export function isSpace(byte: number): boolean {
  return byte === 0x20 || (byte >= 0x09 && byte <= 0x0d)
}
