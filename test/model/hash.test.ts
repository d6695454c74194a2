import t from 'tap'
import xxhash from 'xxhash-wasm'
import { hash32, hash53, loadQuickHash } from '../../model/hash.ts'
import { hexOf } from '../../model/hex-word.ts'
import { keyOf, positionOf } from '../../model/key.ts'
import fc from '../properties.ts'

const { h32Raw } = await xxhash()
const text = (value: string) => new TextEncoder().encode(value)

t.test('hash32: the published test vectors of XXH32 → the published hashes', async t => {
  t.equal(hash32(text(''), 0), 0x02cc5d05)
  t.equal(hash32(text(''), 0x9e3779b1), 0x36b78ae7)
  t.equal(hash32(text('a'), 0), 0x550d7456)
  t.equal(hash32(text('abc'), 0), 0x32d153ff)
  t.equal(hash32(text('Nobody inspects the spammish repetition'), 0), 0xe2293b2f)
})

t.test('hash32: lengths from 0 to 1,100 → the result of xxhash-wasm, before and after it is loaded', async t => {
  const bytes = new Uint8Array(1100)
  for (let at = 0; at < bytes.length; at++) bytes[at] = (at * 167 + 13) & 0xff
  const check = () => {
    for (let length = 0; length <= bytes.length; length++) {
      const part = bytes.subarray(0, length)
      if (hash32(part, length) !== h32Raw(part, length)) t.fail(`length ${length} differs`)
    }
  }
  check()
  t.ok(await loadQuickHash())
  check()
})

t.test('hash32: any bytes, offset and seed → the result of xxhash-wasm', async () => {
  fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 3000 }),
      fc.nat(20),
      fc.integer({ min: 0, max: 0xffff_ffff }),
      (bytes, offset, seed) => {
        const part = bytes.subarray(Math.min(offset, bytes.length))
        const hash = hash32(part, seed)
        return hash === h32Raw(part, seed) && hash >= 0 && hash < 2 ** 32
      }
    ),
    { numRuns: 1000 }
  )
})

t.test('hash53: 100,000 similar inputs → distinct integers below 2^53', async t => {
  const seen = new Set<number>()
  const bytes = new Uint8Array(8)
  for (let at = 0; at < 100_000; at++) {
    bytes[0] = at & 0xff
    bytes[1] = (at >> 8) & 0xff
    bytes[2] = at >> 16
    const digest = hash53(bytes)
    if (!Number.isSafeInteger(digest) || digest < 0) t.fail(`${digest} is out of range`)
    seen.add(digest)
  }
  t.equal(seen.size, 100_000)
})

t.test('hash32: a range of bytes, or a key of any length → the hash of a copy of those bytes', async t => {
  const bytes = fc.uint8Array({ maxLength: 1500, size: 'max' })
  fc.assert(
    fc.property(bytes, fc.nat(40), fc.nat(1500), (all, before, length) => {
      const start = Math.min(before, all.length)
      const part = all.slice(start, start + length)
      const key = all.slice(0, length % 300)
      return (
        hash32(all, 7, start, start + part.length) === h32Raw(part, 7) &&
        positionOf(keyOf('b', key)) === h32Raw(Buffer.concat([text('b\0'), key]), 0)
      )
    })
  )
  t.pass()
})

t.test('hash53: a range of bytes → 21 bits of one XXH32 above the 32 bits of another', async () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 700, size: 'max' }), fc.nat(40), fc.nat(300), (all, before, length) => {
      const start = Math.min(before, all.length)
      const part = all.slice(start, start + length)
      return hash53(all, start, start + part.length) === (h32Raw(part, 0x51ed270b) % 2 ** 21) * 2 ** 32 + h32Raw(part, 0)
    })
  )
})

t.test('hash32: a buffer with a length below its real size, as LMDB returns → the hash of that many bytes', async t => {
  const reused = Object.defineProperty(Buffer.alloc(4096, 'abcde'), 'length', { value: 100 })
  t.equal(hash32(reused, 7), h32Raw(Buffer.alloc(100, 'abcde'), 7))
})

t.test('hexOf: any digest → the digits of toString(16)', async t => {
  fc.assert(fc.property(fc.oneof(fc.maxSafeNat(), fc.nat()), digest => hexOf(digest) === digest.toString(16)))
  t.equal(hexOf(2 ** 32 + 5), '100000005')
})
