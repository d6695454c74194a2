import t from 'tap'
import { PageAssembler, PageCutter, type PagePiece } from '../../../actors/coordinator/datacenters/page-pieces.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import fc from '../../properties.ts'

function cut(records: Uint8Array, pieceBytes: number, id = 1): PagePiece[] {
  const cutter = new PageCutter(id, { records, isDeflated: false })
  const pieces: PagePiece[] = []
  while (!cutter.isDone) pieces.push(cutter.next(pieceBytes))
  return pieces
}

t.test('page pieces: in any order, and some twice → the last missing one completes the page', async t => {
  const property = fc.property(
    fc.uint8Array({ minLength: 1 }),
    fc.integer({ min: 1, max: 5 }),
    fc.nat(),
    (records, size, turn) => {
      const pieces = cut(records, size).reverse()
      const [last] = pieces.splice(turn % pieces.length, 1)
      const pages = new PageAssembler(new MetricRegistry())
      const isIncomplete = [...pieces, ...pieces].every(piece => pages.add('a', piece, 0) === undefined)
      return isIncomplete && Buffer.from(records).equals(pages.add('a', last!, 0)!.records)
    }
  )
  t.doesNotThrow(() => fc.assert(property))
})

t.test('page pieces: a restarted sender uses a number again → the pages are not mixed', async t => {
  const pages = new PageAssembler(new MetricRegistry())
  const [before, after] = [cut(Buffer.from('aabb'), 2), cut(Buffer.from('ccdd'), 2)]
  t.same([pages.add('a', before[0]!, 0), pages.add('a', after[1]!, 0)], [undefined, undefined])
  t.equal(pages.add('a', after[0]!, 0)?.records.toString(), 'ccdd')
  t.throws(() => pages.add('a', { ...before[1]!, bytes: Buffer.from('xx') }, 0), /do not match/)
})

t.test('page pieces: a page is idle for 30 s, or over 64 MiB wait → it is dropped', async t => {
  const pages = new PageAssembler(new MetricRegistry())
  const [first, second] = cut(Buffer.from('aabb'), 2)
  pages.add('a', first!, 0)
  pages.prune(30_000)
  t.equal(pages.add('a', second!, 30_000), undefined)
  const [large] = cut(Buffer.alloc(2 ** 20 + 1), 2 ** 20)
  for (let sender = 0; sender < 64; sender++) pages.add(`${sender}`, large!, 30_000)
  t.equal(pages.add('a', first!, 30_000), undefined)
})
