import t from 'tap'
import {
  arcsOf,
  byOwner,
  movesBetween,
  movesText,
  pointAt,
  ringFacts,
  sectorsOf,
  sharingOf,
  slotAt
} from '../../console/model/ring-layout.ts'

const owners = ['bcd', 'acd', 'cab', 'abc', 'bac'].map(names => names.split(''))

t.test('partitions by owner → one arc for each host, in the order of the hosts', async t => {
  const order = byOwner(owners, ['a', 'b', 'c', 'd'])
  t.strictSame(order, [3, 1, 4, 0, 2])
  t.strictSame(sectorsOf(owners, order), [
    { host: 'a', from: 0, to: 2 },
    { host: 'b', from: 2, to: 4 },
    { host: 'c', from: 4, to: 5 }
  ])
})

t.test('hosts are away → partitions without a quorum come before those that lack a replica', async t => {
  t.strictSame(ringFacts(owners, new Set('abcd')), [['good', '5 partitions have all their replicas']])
  t.strictSame(ringFacts(owners, new Set('abcd'), true), [['warn', '5 partitions lack a replica']])
  t.strictSame(ringFacts(owners, new Set('bc')), [
    ['bad', '1 partition has no quorum'],
    ['warn', '4 partitions lack a replica']
  ])
})

t.test('two rings → only new owners are moves, and the running change says which are copied', async t => {
  const after = ['dcb', 'ace', 'cab', 'ebc', 'bac'].map(names => names.split(''))
  const moves = movesBetween(owners, after, [{ partition: 3, host: 'e', copied: true }])
  t.strictSame(moves, [
    { partition: 1, host: 'e', copied: false },
    { partition: 3, host: 'e', copied: true }
  ])
  t.equal(movesText(moves), '1 of 2 moving replicas copied')
})

t.test('1,024 slots → a point in the middle of each is found in that slot, and arcs run clockwise from the top', async t => {
  const slots = Array.from({ length: 1_024 }, (_, slot) => slot)
  const found = slots.map(slot => {
    const [x, y] = pointAt((slot + 0.5) / 1_024, 150).split(' ')
    return slotAt(Number(x), Number(y), 1_024)
  })
  t.strictSame(found, slots)
  t.equal(arcsOf([0], 1_024, 100), 'M-0.10 -100.00A100 100 0 0 1 0.71 -100.00')
})

t.test('sharing: a whole team → one line; other hosts → a line each, with the closest mate first', async t => {
  const lines = sharingOf(['cab', 'bca', 'de', 'df', 'fd', 'g'].map(own => own.split('')))
  t.same(
    lines.map(({ hosts, others }) => `${hosts.join('')}:${others.join('')}`),
    ['abc:', 'd:fe', 'e:d', 'f:d']
  )
})
