import { UnreadableForm } from './unreadable-form.ts'
import type { Line } from './ndjson-lines.ts'

const quote = 0x22
const backslash = 0x5c
const comma = 0x2c
const openBracket = 0x5b
const closeBracket = 0x5d
const openBrace = 0x7b
const closeBrace = 0x7d
const lineFeed = 0x0a

/**
 * Yields the elements of a JSON array, or JSON values that follow each other, one at a time. Values may span several lines; each
 * comes with the line where it begins. Invalid values are yielded as well.
 * @param valueBytesMax a longer value is never held in memory; it is yielded once, without its bytes
 * @throws {UnreadableForm} the array is not closed
 */
export async function* valuesOf(chunks: AsyncIterable<Uint8Array>, valueBytesMax: number): AsyncGenerator<Line> {
  const value = new OpenValue(valueBytesMax)
  let number = 1
  let isInArray = false
  for await (const chunk of chunks) {
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength)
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
    if (value.isOpen) value.keep(bytes.subarray(start))
  }
  if (isInArray) throw new UnreadableForm('its JSON array is not closed: the file is incomplete, fetch it again')
  if (value.isOpen) yield value.close(Buffer.alloc(0))
}

/** The value that is being read. */
class OpenValue {
  readonly #bytesMax: number
  #kind: 'none' | 'container' | 'text' | 'word' = 'none'
  #number = 0
  #depth = 0
  #isInText = false
  #isEscaped = false
  #parts: Buffer[] = []
  #held = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get isOpen(): boolean {
    return this.#kind !== 'none'
  }

  open(first: number, number: number): void {
    this.#kind = first === openBrace || first === openBracket ? 'container' : first === quote ? 'text' : 'word'
    this.#number = number
    this.#depth = this.#kind === 'container' ? 1 : 0
    this.#isInText = this.#kind === 'text'
    this.#isEscaped = false
  }

  /** Whether the value ends with this byte, before it, or not yet. */
  endAfter(byte: number): 'with' | 'before' | undefined {
    if (this.#kind === 'word') return isSpace(byte) || byte === comma || byte === closeBracket ? 'before' : undefined
    if (this.#isInText) {
      if (this.#isEscaped) this.#isEscaped = false
      else if (byte === backslash) this.#isEscaped = true
      else if (byte === quote) {
        this.#isInText = false
        if (this.#kind === 'text') return 'with'
      }
      return undefined
    }
    if (byte === quote) this.#isInText = true
    else if (byte === openBrace || byte === openBracket) this.#depth += 1
    else if ((byte === closeBrace || byte === closeBracket) && --this.#depth === 0) return 'with'
    return undefined
  }

  /** Keeps the part of a chunk that belongs to the value. */
  keep(bytes: Buffer): void {
    this.#held += bytes.length
    if (this.#held > this.#bytesMax) this.#parts = []
    else this.#parts.push(bytes)
  }

  close(last: Buffer): Line {
    const isTooLong = this.#held + last.length > this.#bytesMax
    const bytes = isTooLong ? undefined : this.#parts.length === 0 ? last : Buffer.concat([...this.#parts, last])
    this.#kind = 'none'
    this.#parts = []
    this.#held = 0
    return { number: this.#number, bytes }
  }
}

export function isSpace(byte: number): boolean {
  return byte === 0x20 || (byte >= 0x09 && byte <= 0x0d)
}
