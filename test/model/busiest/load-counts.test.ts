import t from 'tap'
import { LoadCounts, loadOf } from '../../../model/busiest/load-counts.ts'
import { fits } from '../../patterns.ts'

t.test('load: counted by name → taken once, then it begins again', async t => {
  const counts = new LoadCounts(4)
  counts.countOf('a').add(1, 10)
  counts.countOf('b').add(2, 0)
  counts.countOf('a').add(1, 5)
  counts.countOf('a').errors++
  const { named, others } = counts.take()
  fits(t, new Map(named).get('a'), { requests: 2, bytes: 15, errors: 1 })
  fits(t, new Map(named).get('b'), { requests: 2, bytes: 0, errors: 0 })
  fits(t, others, { requests: 0 })
  counts.countOf('a').add(1, 0)
  fits(t, counts.take().named, [['a', { requests: 1, bytes: 0, errors: 0 }]])
})

t.test('load: 10,000 names, two of them busy → both are found, memory is bounded, and nothing is lost', async t => {
  const counts = new LoadCounts(8)
  for (let at = 0; at < 10_000; at++) {
    counts.countOf(`client-${at}`).add(1, 0)
    if (at % 4 === 0) counts.countOf('many requests').add(1, 0)
    if (at % 16 === 0) counts.countOf('large values').add(1, 100_000)
  }
  const { named, others } = counts.take()
  t.ok(named.length <= 8)
  const found = new Map(named)
  t.ok(found.get('many requests')!.requests > 2_400, `${found.get('many requests')?.requests} of 2500`)
  t.equal(found.get('large values')!.bytes, 625 * 100_000)
  t.equal(
    named.reduce((sum, [, { requests }]) => sum + requests, others.requests),
    10_000 + 2_500 + 625
  )
})

t.test('load: a value of 40 KB → as much as ten more requests', async t => {
  t.equal(loadOf({ requests: 1, bytes: 40 * 1_024, errors: 0 }), 11)
})
