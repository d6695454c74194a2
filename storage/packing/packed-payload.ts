import { createRequire } from 'node:module'
import type * as Lz4 from 'lz4-napi'
import type { Key } from '../../model/key.ts'
import { CorruptRecord } from '../record-store.ts'
import { BlockEncoder, blockBytesMax, decodeBlock } from './lz4-block.ts'

/*
 * What a packed record holds in place of its payload:
 *
 *     0  u32  id of the dictionary, little endian
 *     4  u32  size of the payload
 *     8  …    an LZ4 block
 */
const [sizeAt, blockAt] = [4, 8]

/** Larger payloads gain little from a dictionary. Readers refuse them, so this is a part of the format. */
export const packedBytesMax = 8 * 1024
/** From this size on, the library's speed makes up for the cost of calling it. */
const libraryBytesMin = 1_024

export interface Dictionary {
  readonly id: number
  readonly stretches: Buffer
}

/** Each takes about 7 KB. */
const encoders = new WeakMap<Dictionary, BlockEncoder>()
const scratch = Buffer.allocUnsafeSlow(blockAt + blockBytesMax(packedBytesMax))

/** @returns undefined unless the result is smaller than the payload. It is valid only until the next call */
export function pack(payload: Uint8Array, dictionary: Dictionary): Buffer | undefined {
  if (payload.length > packedBytesMax) return undefined
  scratch.writeUInt32LE(dictionary.id)
  scratch.writeUInt32LE(payload.length, sizeAt)
  const end =
    payload.length < libraryBytesMin ? encoderOf(dictionary).encode(payload, scratch, blockAt) : encodeLarge(payload, dictionary)
  return end < payload.length ? scratch.subarray(0, end) : undefined
}

function encoderOf(dictionary: Dictionary): BlockEncoder {
  let encoder = encoders.get(dictionary)
  if (encoder === undefined) encoders.set(dictionary, (encoder = new BlockEncoder(dictionary.stretches, libraryBytesMin)))
  return encoder
}

/** As `BlockEncoder.encode`. The library writes the size before the block. */
function encodeLarge(payload: Uint8Array, { stretches }: Dictionary): number {
  return sizeAt + lz4().compressSync(asBuffer(payload), stretches).copy(scratch, sizeAt)
}

/**
 * @param stretchesOf finds a dictionary by its id
 * @param allocate allocates the result
 * @throws {CorruptRecord} if the bytes are malformed, or their dictionary is lost
 */
export function unpack(
  bytes: Uint8Array,
  key: Key,
  stretchesOf: (id: number) => Buffer | undefined,
  allocate: (bytes: number) => Buffer = Buffer.allocUnsafe
): Buffer {
  const packed = asBuffer(bytes)
  if (packed.length <= blockAt) throw new CorruptRecord(key, `its packed data is too short (${packed.length} bytes)`)
  const size = packed.readUInt32LE(sizeAt)
  if (size > packedBytesMax)
    throw new CorruptRecord(key, `its declared length is ${size} bytes, over the limit of ${packedBytesMax}`)
  const stretches = stretchesOf(packed.readUInt32LE(0))
  if (stretches === undefined) throw new CorruptRecord(key, 'both copies of its dictionary are damaged')
  const payload = allocate(size)
  const isWhole =
    size < libraryBytesMin ? decodeBlock(packed, blockAt, stretches, payload) : decodeLarge(packed, stretches, payload)
  if (!isWhole) throw new CorruptRecord(key, `it cannot be unpacked to ${size} bytes`)
  return payload
}

/** As `decodeBlock`. The library's result is copied, since its memory is costly to keep. */
function decodeLarge(packed: Buffer, stretches: Buffer, target: Buffer): boolean {
  // A library that fails to load must not pass for a damaged record.
  const { uncompressSync } = lz4()
  try {
    const payload = uncompressSync(packed.subarray(sizeAt), stretches)
    target.set(payload)
    return payload.length === target.length
  } catch {
    return false
  }
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

let library: typeof Lz4 | undefined

/** Not an import, since bundlers fail on its binary, also for programs that only connect. Opening a table loads it. */
export function lz4(): typeof Lz4 {
  return (library ??= createRequire(import.meta.url)('lz4-napi') as typeof Lz4)
}
