import t from 'tap'
import { byPart, partGroupOf, partsFor, partsMemoryBytes } from '../../model/table-parts.ts'

const gibibyte = 2 ** 30

t.test('parts: partitions, disk and memory → the fewest that can be read in order, unless memory is short', async t => {
  const parts = (partitions: number, disk: number, memory: number) => partsFor(partitions, disk * gibibyte, memory * gibibyte)
  t.same([parts(8, 1_000, 16), parts(256, 50, 16), parts(256, 100, 16), parts(256, 500, 16)], [8, 16, 32, 128])
  t.same([parts(1_024, 50, 16), parts(65_536, 1e9, 64)], [64, 256])
  t.same([parts(256, 1_000, 0.5), parts(256, 1_000, 1), parts(256, 1_000, 2)], [16, 32, 64])
  t.same(
    [0, 16, 256].map(count => partsMemoryBytes(count) / 2 ** 20),
    [0, 120, 960]
  )
})

t.test('order of partitions: any number of parts → each part is entered once, and lies in one group', async t => {
  const order = [...Array(1_024).keys()].sort(byPart)
  for (const parts of [16, 32, 64, 128, 256]) {
    t.equal(order.filter((partition, at) => partition % parts !== order.at(at - 1)! % parts).length, parts)
    t.ok(order.every(partition => partGroupOf(partition) === partGroupOf(partition % parts)))
  }
})
