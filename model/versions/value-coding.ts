import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { BucketProperties } from '../bucket-properties.ts'
import { MalformedBytes, readVarint, varintLength, writeVarint, type Cursor } from './dot-codec.ts'
import { limits } from '../limits.ts'
import type { Sibling } from './siblings.ts'

/** How a bucket compresses its values before they are stored. */
export type Compression = BucketProperties['compression']

/** A value with its content type, either as received or as stored. */
export interface TypedValue {
  readonly value: Uint8Array
  readonly contentType: string
}

/**
 * Prefix of the content type of a deflated value; the original type follows. Clients' content types are printable, so none starts
 * with it. Any code that passes type and value on together therefore also passes on how to read the value. Records use a flag bit
 * instead.
 */
export const deflatedMark = '\x01'

const deflatedCode = 1
/** Maximum ratio of compressed size (with its length prefix) to original size. Above it, the value is stored as it is. */
const shareMax = 7 / 8
/** Higher levels save one or two percentage points more, but take a quarter to a half more CPU for large values. */
const level = 1
/** Extra space for the end marker of zlib, so that it does not allocate a second buffer. */
const spareBytes = 64

/** Number of bytes sampled across the value, and how many distinct ones indicate random or encrypted data. */
const probes = 256
const distinctMax = 128
const seen = new Uint8Array(256)

/**
 * A compressed value that cannot be decompressed, or an invalid entry of a mergeable value. It was either damaged without failing
 * a checksum, or crafted by an attacker.
 */
export class MalformedValue extends Error {
  readonly vnode: number
  readonly counter: number
  constructor({ vnode, counter, contentType }: Sibling, why: string) {
    super(`the ${isDeflated(contentType) ? 'compressed value' : 'value'} of version ${vnode}:${counter} cannot be read: ${why}`)
    this.name = 'MalformedValue'
    this.vnode = vnode
    this.counter = counter
  }
}

export function isDeflated(contentType: string): boolean {
  return contentType.charCodeAt(0) === deflatedCode
}

/** The content type as the writer gave it. */
export function plainType(contentType: string): string {
  return isDeflated(contentType) ? contentType.slice(1) : contentType
}

/** Whether compression is worth trying: the value is neither too small nor too large, and its bytes do not look random. */
export function isDeflatable(value: Uint8Array): boolean {
  return value.length >= limits.deflatedBytesMin && value.length <= limits.deflatedBytesMax && !looksRandom(value)
}

/**
 * | what | bytes |
 * |---|---|
 * | length of the plain value | varint |
 * | raw deflate (RFC 1951) | the rest |
 *
 * @returns undefined if the result is larger than 7/8 of the value's size
 */
export function deflated({ value, contentType }: TypedValue): TypedValue | undefined {
  const { length } = value
  const bytes = deflateRawSync(value, { level, chunkSize: length + spareBytes })
  const head = varintLength(length)
  if (head + bytes.length > length * shareMax) return undefined
  const stored = Buffer.allocUnsafe(head + bytes.length)
  stored.set(bytes, writeVarint(stored, 0, length))
  return { value: stored, contentType: deflatedMark + contentType }
}

/**
 * The version as it was written; `version` itself if it is not compressed.
 * @throws {MalformedValue} if it cannot be decompressed; memory use is bounded by the claimed length, which may not exceed
 * `limits.pairBytesCeiling`
 */
export function plainVersion(version: Sibling): Sibling {
  if (!isDeflated(version.contentType)) return version
  return { ...version, value: inflated(version), contentType: plainType(version.contentType) }
}

/**
 * Decompresses all versions; returns the same array if none is compressed.
 * @throws {MalformedValue} if one of them cannot be decompressed
 */
export function plainVersions(versions: readonly Sibling[]): readonly Sibling[] {
  for (const version of versions) if (isDeflated(version.contentType)) return versions.map(plainVersion)
  return versions
}

/** Original length of the value, as claimed by its header. If the header is malformed, the stored length. */
export function plainLength({ value, contentType }: Sibling): number {
  if (!isDeflated(contentType)) return value.length
  try {
    return Math.min(readVarint({ bytes: value, at: 0 }), limits.pairBytesCeiling)
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error
    return value.length
  }
}

/** Size that a record would have if all its values were uncompressed. */
export function plainRecordLength(versions: readonly Sibling[], recordBytes: number): number {
  let bytes = recordBytes
  for (const version of versions) {
    if (isDeflated(version.contentType)) bytes += plainLength(version) - version.value.length
  }
  return bytes
}

function inflated(version: Sibling): Uint8Array {
  const cursor: Cursor = { bytes: version.value, at: 0 }
  let length: number
  try {
    length = readVarint(cursor)
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error
    throw new MalformedValue(version, error.message)
  }
  if (length > limits.pairBytesCeiling)
    throw new MalformedValue(version, `its declared length is ${length} bytes, over the limit of ${limits.pairBytesCeiling}`)
  let plain: Uint8Array
  try {
    plain = inflateRawSync(version.value.subarray(cursor.at), { chunkSize: length + spareBytes, maxOutputLength: length + 1 })
  } catch (error) {
    // An error of zlib: the bytes end too early, are not in its format, or exceed the claimed length.
    throw new MalformedValue(version, (error as Error).message)
  }
  if (plain.length !== length)
    throw new MalformedValue(version, `it has ${plain.length} bytes, but its declared length is ${length}`)
  return plain
}

/** Text, JSON and most binary formats use few of the 256 byte values. Of 256 random bytes, about 162 are distinct. */
function looksRandom(value: Uint8Array): boolean {
  seen.fill(0)
  const step = Math.max(1, Math.floor(value.length / probes))
  let distinct = 0
  for (let at = 0, probe = 0; probe < probes && at < value.length; probe++, at += step) {
    const byte = value[at]!
    if (seen[byte] === 0) {
      seen[byte] = 1
      distinct++
    }
  }
  return distinct > distinctMax
}
