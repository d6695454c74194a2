import t from 'tap'
import { collectBytes, CollectedBytes } from '../../model/collected-bytes.ts'

const text = Buffer.from(Array.from({ length: 100_000 }, (_, at) => at % 251))

t.test('collected bytes: one piece → not copied; a second → the memory behind the first stays as it was', async t => {
  const [collected, chunk] = [new CollectedBytes(), Buffer.from('abcd')]
  const first = chunk.subarray(0, 2)
  collected.add(first)
  t.equal(collected.bytes, first)
  const taken = collected.take(Buffer.from('x'))
  collected.add(new Uint8Array([0x31]))
  t.strictSame([collected.take(Buffer.from('2')), taken, chunk].map(String), ['12', 'abx', 'abcd'])
})

t.test('collected bytes: 100,000 pieces of one byte → at most 18 buffers, the last under twice their size', async t => {
  const [collected, buffers] = [new CollectedBytes(), new Set<ArrayBufferLike>()]
  for (let at = 0; at < text.length && buffers.size <= 18; at++) {
    collected.add(text.subarray(at, at + 1))
    buffers.add(collected.bytes.buffer)
  }
  t.ok(buffers.size <= 18)
  t.ok(collected.bytes.equals(text))
  t.ok(collected.bytes.buffer.byteLength < 2 * text.length)
})

t.test('collected bytes: a limit of 12, pieces of any size → the first 12 are kept, and the others counted', async t => {
  const collected = new CollectedBytes(12)
  for (let size = 1; size <= 13; size++) {
    for (let end = size; end <= 26; end += size) {
      const isWithin = collected.add(text.subarray(end - size, end))
      t.strictSame([isWithin, collected.length, collected.bytes], [end <= 12, end, text.subarray(0, Math.min(end, 12))])
    }
    t.equal(collected.take(), undefined)
  }
})

t.test('collectBytes: an endless stream → read until it is over the limit', async t => {
  let count = 0
  async function* endless(): AsyncGenerator<Buffer> {
    for (;;) yield Buffer.from([count++])
  }
  t.strictSame([await collectBytes(endless(), 5), count], [undefined, 6])
})
