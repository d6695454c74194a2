import { isUtf8 } from 'node:buffer'
import { type CausalContext, covers, descends, holdsDot, isEmpty, readContext } from '../causal-context.ts'
import {
  dotsLength,
  MalformedBytes,
  readDots,
  readVarint,
  varintLength,
  writeDots,
  writeVarint,
  type Cursor
} from './dot-codec.ts'
import { hash53 } from '../hash.ts'
import { emptySiblings, type Sibling, type Siblings } from './siblings.ts'
import { deflatedMark, isDeflated, plainType } from './value-coding.ts'

/**
 * Binary format of siblings. There is only one encoding, so that equal siblings have equal bytes:
 *
 * | what | bytes |
 * |---|---|
 * | format version | 1; always 1 |
 * | length of the causal header that follows | varint |
 * | causal header: vector, cloud, dots of the versions | lists as in `dot-codec` |
 * | each version, in the order of its dot: flags | 1: bit 0 tombstone, bit 1 expires, bits 2-4 content type, bit 5 deflated |
 * | modifiedMs | 8, double, little-endian |
 * | expiresMs, if flagged | 8, double, little-endian |
 * | content type, unless it is a common one | varint length, UTF-8 |
 * | value | varint length, bytes; a deflated value as in `value-coding` |
 *
 * The header contains all dots, so replicas can compare and digest their state without reading a value.
 */
const formatVersion = 1
const flagTombstone = 1
const flagExpires = 2
const flagDeflated = 0x20
const flagsMax = 0x3f
const typeShift = 2
const typeMask = 7
const typeOther = 7
const commonTypes: readonly string[] = ['', 'application/json', 'application/octet-stream', 'text/plain; charset=utf-8']

/** The common content types as they appear in memory if the value is deflated. */
const deflatedTypes: readonly string[] = commonTypes.map(type => deflatedMark + type)

/** Lengths below this are written as one byte. */
const oneByteMax = 0x80

const double = new Float64Array(1)
const doubleBytes = new Uint8Array(double.buffer)
const isLittleEndian = new Uint8Array(new Uint16Array([1]).buffer)[0] === 1

/**
 * @returns a buffer of exactly the encoded size
 * @throws {RangeError} if a time is not a finite number
 */
export function encodeSiblings({ context, versions }: Siblings): Uint8Array {
  const dots = dotsOf(versions)
  const header = dotsLength(context.vector) + dotsLength(context.cloud) + dotsLength(dots)
  let length = 1 + varintLength(header) + header
  for (const version of versions) {
    length += 9 + (version.expiresMs === 0 ? 0 : 8) + varintLength(version.value.length) + version.value.length
    const type = plainType(version.contentType)
    if (!commonTypes.includes(type)) length += textLength(type)
  }
  const bytes = Buffer.allocUnsafe(length)
  bytes[0] = formatVersion
  let at = writeVarint(bytes, 1, header)
  at = writeDots(bytes, at, context.vector)
  at = writeDots(bytes, at, context.cloud)
  at = writeDots(bytes, at, dots)
  for (const version of versions) at = writeVersion(bytes, at, version)
  return bytes
}

/**
 * @returns siblings whose values are views of `bytes`
 * @throws {MalformedBytes} for anything that `encodeSiblings` does not write
 */
export function decodeSiblings(bytes: Uint8Array): Siblings {
  const cursor: Cursor = { bytes, at: 0 }
  const headerEnd = readPreamble(cursor)
  const context = readContext(cursor)
  const dots = readVersionDots(cursor, context, headerEnd)
  let versions: Sibling[] = []
  for (let i = 0; i < dots.length; i += 2) {
    const version = readVersion(cursor, dots[i]!, dots[i + 1]!)
    if (dots.length === 2) versions = [version]
    else versions.push(version)
  }
  if (cursor.at !== bytes.length) throw new MalformedBytes('there are extra bytes after the last version', cursor.at)
  return versions.length === 0 && isEmpty(context) ? emptySiblings : { context, versions }
}

/**
 * Encoded siblings without their values. This is enough to see whether they contain anything new, and saves a view for each
 * value.
 */
export interface SiblingsOutline {
  readonly context: CausalContext
  /** Dots of the versions, flat, in their order. */
  readonly dots: readonly number[]
  readonly hasTombstone: boolean
  /** The earliest expiry of a value, in milliseconds since 1970; 0 if none expires. */
  readonly expiresMs: number
}

/**
 * Reads the outline of encoded siblings. All of the bytes are checked, as in `decodeSiblings`.
 * @throws {MalformedBytes} for anything that `encodeSiblings` does not write
 */
export function outlineOf(bytes: Uint8Array): SiblingsOutline {
  const cursor: Cursor = { bytes, at: 0 }
  const headerEnd = readPreamble(cursor)
  const context = readContext(cursor)
  const dots = readVersionDots(cursor, context, headerEnd)
  let hasTombstone = false
  let expiresMs = 0
  for (let i = 0; i < dots.length; i += 2) {
    readParts(cursor)
    if ((parts.flags & flagTombstone) !== 0) hasTombstone = true
    else if (parts.expiresMs !== 0 && (expiresMs === 0 || parts.expiresMs < expiresMs)) ({ expiresMs } = parts)
  }
  if (cursor.at !== bytes.length) throw new MalformedBytes('there are extra bytes after the last version', cursor.at)
  return { context, dots, hasTombstone, expiresMs }
}

/**
 * The timestamp of the first version, if it is the only one; otherwise NaN. It skips the header.
 * @param bytes a record that has been checked already
 */
export function soleStampOf(bytes: Uint8Array): number {
  const cursor: Cursor = { bytes, at: 0 }
  cursor.at = readPreamble(cursor)
  if (cursor.at === bytes.length) return Number.NaN
  readParts(cursor)
  return cursor.at === bytes.length ? parts.modifiedMs : Number.NaN
}

/**
 * Whether a merge with `bytes` would leave the siblings of the outline unchanged.
 * @param other the context of `bytes`, if it is known already
 * @throws {MalformedBytes} if the bytes end within their header
 */
export function holdsAllOf({ context, dots }: SiblingsOutline, bytes: Uint8Array, other = contextOfBytes(bytes)): boolean {
  if (!descends(context, other)) return false
  let otherDots: readonly number[] | undefined
  for (let i = 0; i < dots.length; i += 2) {
    if (!covers(other, dots[i]!, dots[i + 1]!)) continue
    otherDots ??= dotsOfBytes(bytes)
    if (!holdsDot(otherDots, dots[i]!, dots[i + 1]!)) return false
  }
  return true
}

function dotsOfBytes(bytes: Uint8Array): readonly number[] {
  const cursor: Cursor = { bytes, at: 0 }
  const headerEnd = readPreamble(cursor)
  return readVersionDots(cursor, readContext(cursor), headerEnd)
}

/**
 * Digest of the context and the dots, by which replicas are compared. It needs no values, since a dot names one value for ever,
 * and a touch changes the context.
 * @param bytes as written by `encodeSiblings`
 * @returns 0 ≤ digest < 2^53
 * @throws {MalformedBytes} if the bytes end within the header
 */
export function digestOf(bytes: Uint8Array): number {
  const cursor: Cursor = { bytes, at: 0 }
  const end = readPreamble(cursor)
  return hash53(bytes, cursor.at, end)
}

/**
 * Reads only the context of encoded siblings.
 * @throws {MalformedBytes} if the bytes end within the context
 */
export function contextOfBytes(bytes: Uint8Array): CausalContext {
  const cursor: Cursor = { bytes, at: 0 }
  readPreamble(cursor)
  return readContext(cursor)
}

/** Whether both contain the same contexts and dots. @throws {MalformedBytes} if the bytes of `a` end within their header */
export function haveEqualHeaders(a: Uint8Array, b: Uint8Array): boolean {
  const cursor: Cursor = { bytes: a, at: 0 }
  const end = readPreamble(cursor)
  if (b.length < end) return false
  for (let at = 0; at < end; at++) {
    if (a[at] !== b[at]) return false
  }
  return true
}

/** Moves the cursor to the start of the causal header. @returns where the header ends */
function readPreamble(cursor: Cursor): number {
  const version = cursor.bytes[0]
  if (version === undefined) throw new MalformedBytes('the data is empty', 0)
  if (version !== formatVersion)
    throw new MalformedBytes(`siblings have format ${version}, but this host supports ${formatVersion}`, 0)
  cursor.at = 1
  const length = readVarint(cursor)
  const end = cursor.at + length
  if (end > cursor.bytes.length)
    throw new MalformedBytes('the data ends in the middle of the version header', cursor.bytes.length)
  return end
}

function writeVersion(bytes: Buffer, offset: number, { contentType, expiresMs, modifiedMs, tombstone, value }: Sibling): number {
  if (!Number.isFinite(modifiedMs) || !Number.isFinite(expiresMs))
    throw new RangeError(`modified ${modifiedMs} or expires ${expiresMs} is not a finite number`)
  const type = plainType(contentType)
  const common = commonTypes.indexOf(type)
  bytes[offset] =
    (tombstone ? flagTombstone : 0) |
    (expiresMs === 0 ? 0 : flagExpires) |
    ((common < 0 ? typeOther : common) << typeShift) |
    (type === contentType ? 0 : flagDeflated)
  // -0 is encoded differently from 0.
  let at = bytes.writeDoubleLE(modifiedMs + 0, offset + 1)
  if (expiresMs !== 0) at = bytes.writeDoubleLE(expiresMs, at)
  if (common < 0) {
    at = writeVarint(bytes, at, Buffer.byteLength(type))
    at += bytes.write(type, at)
  }
  at = writeVarint(bytes, at, value.length)
  bytes.set(value, at)
  return at + value.length
}

/** Reads the dots of the versions, the last part of the causal header. */
function readVersionDots(cursor: Cursor, context: CausalContext, headerEnd: number): readonly number[] {
  const start = cursor.at
  const dots = readDots(cursor, false)
  if (cursor.at !== headerEnd) throw new MalformedBytes('the version header does not match its declared length', cursor.at)
  for (let i = 0; i < dots.length; i += 2) {
    if (!covers(context, dots[i]!, dots[i + 1]!))
      throw new MalformedBytes(`the record's version history does not include its own version ${dots[i]}:${dots[i + 1]}`, start)
  }
  return dots
}

/** Fields of the version that was read last. The object is reused, since most of them are needed only briefly. */
const parts = { flags: 0, modifiedMs: 0.5, expiresMs: 0.5, contentType: '', valueAt: 0 }

/** Reads one version and moves the cursor past its value. */
function readParts(cursor: Cursor): void {
  const start = cursor.at
  const flags = cursor.bytes[cursor.at++]
  if (flags === undefined) throw new MalformedBytes('the data ends where a version was expected', start)
  const type = (flags >>> typeShift) & typeMask
  if (flags > flagsMax || (type !== typeOther && type >= commonTypes.length))
    throw new MalformedBytes(`flags ${flags} are unknown`, start)
  parts.flags = flags
  parts.modifiedMs = readDouble(cursor)
  parts.expiresMs = (flags & flagExpires) === 0 ? 0 : readDouble(cursor)
  if (parts.expiresMs === 0 && (flags & flagExpires) !== 0)
    throw new MalformedBytes('a version is flagged to expire but has no expiry time', start)
  const isPlain = (flags & flagDeflated) === 0
  parts.contentType = type === typeOther ? typeOf(cursor, isPlain) : (isPlain ? commonTypes : deflatedTypes)[type]!
  const length = lengthOf(cursor)
  parts.valueAt = cursor.at
  cursor.at += length
}

function readVersion(cursor: Cursor, vnode: number, counter: number): Sibling {
  readParts(cursor)
  const { flags, modifiedMs, expiresMs, contentType, valueAt } = parts
  return {
    vnode,
    counter,
    value: cursor.bytes.subarray(valueAt, cursor.at),
    contentType,
    modifiedMs,
    expiresMs,
    tombstone: (flags & flagTombstone) !== 0
  }
}

function dotsOf(versions: readonly Sibling[]): readonly number[] {
  if (versions.length === 1) return [versions[0]!.vnode, versions[0]!.counter]
  const dots: number[] = []
  for (const { vnode, counter } of versions) dots.push(vnode, counter)
  return dots
}

function textLength(text: string): number {
  const length = Buffer.byteLength(text)
  return varintLength(length) + length
}

/** A view of bytes that are preceded by their length. */
function readBytes(cursor: Cursor): Uint8Array {
  const length = lengthOf(cursor)
  const start = cursor.at
  cursor.at = start + length
  return cursor.bytes.subarray(start, cursor.at)
}

/** Reads a length and moves the cursor to the first of the bytes, which are all present. */
function lengthOf(cursor: Cursor): number {
  const length = readVarint(cursor)
  if (cursor.at + length > cursor.bytes.length)
    throw new MalformedBytes(`the data ends in the middle of a value or content type of ${length} bytes`, cursor.bytes.length)
  return length
}

/** Reads a content type that is written in full. */
function typeOf(cursor: Cursor, isPlain: boolean): string {
  const start = cursor.at
  const text = readText(cursor)
  if (!isPlain) return deflatedMark + text
  if (isDeflated(text)) throw new MalformedBytes('a content type marks the value as deflated, but the flag does not', start)
  return text
}

/** The text that was read last, and its bytes. Records with an uncommon content type mostly share the same one. */
const last = { text: '', bytes: new Uint8Array(0) }

function isLast({ bytes, at }: Cursor): boolean {
  const { length } = last.bytes
  if (length === 0 || bytes[at] !== length) return false
  for (let index = 0; index < length; index++) if (bytes[at + 1 + index] !== last.bytes[index]) return false
  return true
}

function readText(cursor: Cursor): string {
  if (isLast(cursor)) {
    cursor.at += 1 + last.bytes.length
    return last.text
  }
  const start = cursor.at
  const bytes = readBytes(cursor)
  if (!isUtf8(bytes)) throw new MalformedBytes('a content type is not UTF-8', start)
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8')
  if (commonTypes.includes(text))
    throw new MalformedBytes(`content type ${JSON.stringify(text)} is spelled out, but should be stored as a code`, start)
  if (bytes.length < oneByteMax) {
    last.text = text
    last.bytes = Uint8Array.from(bytes)
  }
  return text
}

function readDouble(cursor: Cursor): number {
  const { bytes, at: start } = cursor
  if (start + 8 > bytes.length) throw new MalformedBytes('the data ends in the middle of a timestamp', bytes.length)
  if (isLittleEndian) for (let at = 0; at < 8; at++) doubleBytes[at] = bytes[start + at]!
  else for (let at = 0; at < 8; at++) doubleBytes[7 - at] = bytes[start + at]!
  const value = double[0]!
  if (!Number.isFinite(value) || Object.is(value, -0)) throw new MalformedBytes('a timestamp is not a finite number', start)
  cursor.at = start + 8
  return value
}

/** Like `decodeSiblings`, but empty input stands for a key without a record. */
export function decodeSiblingsOrEmpty(bytes: Uint8Array): Siblings {
  return bytes.length === 0 ? emptySiblings : decodeSiblings(bytes)
}
