import { Packr, RESET_BUFFER_MODE, REUSE_BUFFER_MODE } from 'msgpackr/pack'
import { limits } from '../../model/limits.ts'
import { MalformedFrame, type Reader } from './reader.ts'
import type { Writer } from './writer.ts'

/** Packr returns its whole buffer with the value's position, and reuses it for the next value. The value is copied at once. */
const inPlace = REUSE_BUFFER_MODE | RESET_BUFFER_MODE

const packr = new Packr({ useRecords: false, variableMapSize: true, moreTypes: false, int64AsType: 'number' })

/** Writes any plain value: null, undefined, booleans, numbers, strings, bytes, arrays, objects. */
export function writePlain(value: unknown, writer: Writer): void {
  const packed = packr.pack(value, inPlace) as Buffer & { readonly start: number; readonly end: number }
  writer.ensure(packed.end - packed.start)
  writer.position += packed.copy(writer.buffer, writer.position, packed.start, packed.end)
}

/**
 * Reads one plain value, and nothing after it. The bytes are checked first, without recursion. Otherwise msgpackr would overflow
 * the stack on deep nesting, create RegExp and Error objects from extensions, and let a key reach a prototype.
 * @throws {MalformedFrame} if it is not a plain value, or nested deeper than `limits.decodeDepthMax`
 */
export function readPlain(reader: Reader): unknown {
  const end = endOfPlain(reader)
  return hasMarkedText ? readByParts(reader) : unpackUpTo(end, reader)
}

function unpackUpTo(end: number, reader: Reader): unknown {
  const start = reader.position
  reader.position = end
  // Copies the view, not the bytes, because msgpackr attaches a DataView to its input.
  return packr.unpack(reader.buffer.subarray(start, end))
}

/** Reads a checked value without giving its text to msgpackr, which drops a byte order mark from the start of long text. */
function readByParts(reader: Reader): unknown {
  readHead(reader.buffer, reader.position, reader.end)
  const { size, text: length, entries } = head
  const start = reader.position + size
  if (length < 0 && entries === 0) return unpackUpTo(start, reader)
  reader.position = start + Math.max(0, length)
  if (length >= 0) return reader.buffer.toString('utf8', start, reader.position)
  if (head.isMap === 0) return Array.from({ length: entries }, () => readByParts(reader))
  return Object.fromEntries(Array.from({ length: entries / 2 }, () => [readByParts(reader), readByParts(reader)]))
}

/** Whether a text in the value that was checked last may begin with a byte order mark. */
let hasMarkedText = false
const proto = Buffer.from('__proto__', 'latin1')
/** Remaining values on each level. In a map, keys and values count separately. */
const left = new Float64Array(limits.decodeDepthMax + 1)
const isMap = new Uint8Array(limits.decodeDepthMax + 1)

/** Forms of the values that start with a byte from 0xc0 to 0xdf. Other values there are refused. */
const fixed = 1
const bytes = 2
const text = 3
const list = 4
const map = 5
/** An extension of two bytes. msgpackr encodes undefined as one with zeros; no other extension is accepted. */
const nothing = 6
const forms = new Uint8Array(32)
/** The number of bytes after the first one: the value itself if its size is fixed, otherwise its length. */
const lengths = new Uint8Array(32)
for (const [form, first, ...after] of [
  [fixed, 0xc0, 0],
  [fixed, 0xc2, 0, 0],
  [bytes, 0xc4, 1, 2, 4],
  [fixed, 0xca, 4, 8, 1, 2, 4, 8, 1, 2, 4, 8],
  [nothing, 0xd4, 2],
  [text, 0xd9, 1, 2, 4],
  [list, 0xdc, 2, 4],
  [map, 0xde, 2, 4]
] as const) {
  for (const [index, length] of after.entries()) {
    forms[first - 0xc0 + index] = form
    lengths[first - 0xc0 + index] = length
  }
}

/** The first bytes of the value that was read last. */
const head = {
  /** Bytes of the value without its text or entries. */
  size: 0,
  /** Length of the text; −1 if the value is not text. */
  text: -1,
  /** Number of entries in a list, or of keys plus values in a map. */
  entries: 0,
  isMap: 0
}

function readHead(buffer: Buffer, at: number, end: number): void {
  if (at >= end) throw new MalformedFrame('a value is truncated', at)
  const token = buffer[at] as number
  head.size = 1
  head.text = -1
  head.entries = 0
  head.isMap = 0
  if (token < 0x80 || token >= 0xe0) return
  if (token < 0xc0) {
    if (token >= 0xa0) head.text = token & 0x1f
    else if (token >= 0x90) head.entries = token & 0x0f
    else {
      head.entries = (token & 0x0f) * 2
      head.isMap = 1
    }
    return
  }
  const form = forms[token - 0xc0]
  const length = lengths[token - 0xc0] as 1 | 2 | 4
  head.size += length
  if (form === fixed) return
  if (form === 0) throw new MalformedFrame('a value contains a msgpack extension type, which is not supported', at)
  const declared = number(buffer, at + 1, length, end)
  if (form === bytes) head.size += declared
  else if (form === text) head.text = declared
  else if (form === list) head.entries = declared
  else if (form === map) {
    head.entries = declared * 2
    head.isMap = 1
  } else if (declared !== 0) throw new MalformedFrame('a value contains a msgpack extension type, which is not supported', at)
}

/** Checks one value. @returns where it ends */
function endOfPlain(reader: Reader): number {
  const { buffer, end } = reader
  let at = reader.position
  let depth = 0
  left[0] = 1
  isMap[0] = 0
  hasMarkedText = false
  for (;;) {
    while (left[depth] === 0) {
      if (depth === 0) return at
      depth--
    }
    const isKey = isMap[depth] === 1 && (left[depth] as number) % 2 === 0
    left[depth] = (left[depth] as number) - 1
    readHead(buffer, at, end)
    let { size } = head
    const { text: length, entries } = head
    if (length >= 0) {
      if (
        isKey &&
        length === proto.length &&
        buffer.compare(proto, 0, length, at + size, Math.min(at + size + length, end)) === 0
      ) {
        throw new MalformedFrame('a value has a member named __proto__', at)
      }
      if (length > 2 && buffer[at + size] === 0xef && buffer[at + size + 1] === 0xbb) hasMarkedText = true
      size += length
    } else if (isKey) {
      throw new MalformedFrame('a value has a member name that is not text', at)
    }
    if (size > end - at) throw new MalformedFrame('a value is truncated', at)
    at += size
    if (entries > 0) {
      if (entries > end - at) throw new MalformedFrame('a value has fewer entries than its declared length', at)
      if (++depth > limits.decodeDepthMax) throw new MalformedFrame(`a value is nested deeper than ${limits.decodeDepthMax}`, at)
      left[depth] = entries
      isMap[depth] = head.isMap
    }
  }
}

function number(buffer: Buffer, at: number, bytes: 1 | 2 | 4, end: number): number {
  if (at + bytes > end) throw new MalformedFrame('a value is truncated', at)
  return buffer.readUIntBE(at, bytes)
}
