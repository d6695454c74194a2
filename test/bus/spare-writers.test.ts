import t from 'tap'
import { SpareWriters } from '../../bus/encoding/spare-writers.ts'

const large = Buffer.alloc(400_000, 1)

t.test('spare writers: large frames one after another → one buffer serves all; two at once → each has its own', async t => {
  const spare = new SpareWriters()
  const written = (first: number) => {
    const writer = spare.take()
    writer.u8(first)
    writer.raw(large)
    return writer
  }
  const earlier = written(7)
  spare.give(earlier)
  const [next, beside] = [written(8), written(9)]
  t.ok(next.buffer === earlier.buffer && beside.buffer !== next.buffer)
  t.ok(next.view().equals(Buffer.concat([Buffer.of(8), large])))
  t.equal(beside.view()[0], 9)
})

t.test('spare writers: a frame outgrows the wide buffer → it keeps its bytes, and its buffer is not kept', async t => {
  const spare = new SpareWriters()
  const writer = spare.take()
  for (let count = 0; count < 3; count++) writer.raw(large)
  t.ok(writer.view().equals(Buffer.alloc(3 * large.length, 1)))
  spare.give(writer)
  const next = spare.take()
  next.raw(large)
  t.ok(next.buffer.length < writer.buffer.length)
})
