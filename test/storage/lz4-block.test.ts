import assert from 'node:assert/strict'
import t from 'tap'
import type { Key } from '../../model/key.ts'
import { BlockEncoder, blockBytesMax, decodeBlock } from '../../storage/packing/lz4-block.ts'
import { lz4, pack, packedBytesMax, unpack } from '../../storage/packing/packed-payload.ts'
import { CorruptRecord } from '../../storage/record-store.ts'
import fc from '../properties.ts'

function decoded(block: Uint8Array, dictionary: Buffer, size: number): Buffer | undefined {
  const target = Buffer.alloc(size, 0xee)
  return decodeBlock(block, 0, dictionary, target) ? target : undefined
}

const bytes = (maxLength: number) => fc.uint8Array({ minLength: 1, maxLength, size: 'max' }).map(each => Buffer.from(each))
const repeated = fc.tuple(bytes(70), fc.nat(900)).map(([unit, length]) => Buffer.alloc(length, unit))
const samples = fc
  .tuple(bytes(600), fc.array(fc.oneof(bytes(20), bytes(600), repeated, fc.tuple(fc.nat(300), fc.nat(600))), { minLength: 1 }))
  .map(([start, parts]) => {
    const dictionary = Buffer.concat([start, Buffer.alloc(8)])
    const payload = Buffer.concat(parts.map(part => (Array.isArray(part) ? dictionary.subarray(...part) : part)))
    return { dictionary, payload, sized: lz4().compressSync(payload, dictionary) }
  })

t.test('LZ4: any block of the library → its payload, and only at its size', async () => {
  const property = fc.property(samples, ({ dictionary, payload, sized }) => {
    assert.deepEqual(decoded(sized.subarray(4), dictionary, payload.length), payload)
    for (const size of [payload.length + 1, Math.abs(payload.length - 1)])
      assert.equal(decoded(sized.subarray(4), dictionary, size), undefined)
  })
  fc.assert(property, { numRuns: 500 })
})

function encoded(encoder: BlockEncoder, payload: Uint8Array): Buffer {
  const sized = Buffer.alloc(4 + blockBytesMax(payload.length))
  sized.writeUInt32LE(payload.length)
  return sized.subarray(0, encoder.encode(payload, sized, 4))
}

t.test('LZ4: any payload that is encoded here → the library and the decoder read it; the same block after any other', async t => {
  const total = { own: 0, library: 0 }
  const property = fc.property(samples, bytes(600), ({ dictionary, payload, sized }, other) => {
    const encoder = new BlockEncoder(dictionary, Math.max(payload.length, other.length))
    const own = encoded(encoder, payload)
    assert.deepEqual(lz4().uncompressSync(own, dictionary), payload)
    assert.deepEqual(decoded(own.subarray(4), dictionary, payload.length), payload)
    assert.deepEqual(decoded(encoded(encoder, other).subarray(4), dictionary, other.length), other)
    assert.deepEqual(encoded(encoder, payload), own)
    total.own += own.length
    total.library += sized.length
  })
  fc.assert(property, { numRuns: 500 })
  t.ok(total.own <= 1.02 * total.library, 'the blocks are as small as those of the library')
})

t.test('LZ4: a changed byte → refused, or decoded as the library does; a block that is cut → refused', async () => {
  const property = fc.property(samples, fc.nat(), fc.nat(255), ({ dictionary, payload, sized }, at, byte) => {
    const block = sized.subarray(4)
    assert.equal(decoded(block.subarray(0, at % block.length), dictionary, payload.length), undefined)
    block[at % block.length] = byte
    const result = decoded(block, dictionary, payload.length)
    if (result !== undefined) assert.deepEqual(result, lz4().uncompressSync(sized, dictionary))
  })
  fc.assert(property, { numRuns: 500 })
})

t.test('LZ4: a match → may run from the dictionary into its own output, but not begin outside both', async t => {
  const at = (distance: number) => decoded(Buffer.of(0x14, 0x78, distance, 0, 0x10, 0x79), Buffer.from('ab'), 10)?.toString()
  t.strictSame([0, 1, 2, 3, 4].map(at), [undefined, 'xxxxxxxxxy', 'xbxbxbxbxy', 'xabxabxaby', undefined])
})

t.test('a small or a large packed payload → the same bytes; with a wrong size → damaged', async t => {
  const stretches = Buffer.from('a quick brown fox')
  for (const size of [100, 1_023, 1_024, 2_000, packedBytesMax]) {
    const payload = Buffer.alloc(size, stretches)
    const packed = pack(payload, { id: 7, stretches })!
    const unpacked = () => unpack(packed, 'b\0k' as Key, () => stretches)
    t.ok(unpacked().equals(payload))
    for (const wrong of [size - 1, size + 1]) {
      packed.writeUInt32LE(wrong, 4)
      assert.throws(unpacked, CorruptRecord)
    }
  }
})
