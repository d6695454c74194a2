import t from 'tap'
import { firstPlace, mayOperate, mayUse, mayWriteIn, readablePrefixes, type Rights } from '../../console/model/rights.ts'

const shop: Rights = { user: 'shop', role: 'writer', reads: ['orders:eu-', 'prices'], writes: ['orders:eu-'] }

t.test('rights: a grant for a prefix and one for a bucket → only their keys, and the page begins there', async t => {
  t.ok(mayUse(shop, 'writes', 'orders', 'eu-1'))
  t.ok(mayUse(shop, 'reads', 'prices', 'tea'))
  for (const [bucket, key] of [
    ['orders', 'us-1'],
    ['prices', 'tea'],
    ['prices2', 'tea'],
    ['order', 's:eu-1']
  ] as const)
    t.notOk(mayUse(shop, 'writes', bucket, key), `${bucket}, ${key}`)
  t.notOk(mayUse(shop, 'reads', 'prices2', 'tea'))
  t.same(firstPlace(shop), { bucket: 'orders', prefix: 'eu-' })
  t.same(
    ['orders', 'prices', 'order'].map(bucket => readablePrefixes(shop, bucket)),
    [['eu-'], [''], []]
  )
  t.notOk(mayOperate(shop))
})

t.test('rights: the cluster’s token → everything; no answer yet → nothing', async t => {
  const all: Rights = { user: null, role: 'admin', reads: ['*'], writes: ['*'] }
  t.ok(mayOperate(all) && mayUse(all, 'writes', 'b', 'k'))
  t.same(firstPlace(all), { bucket: 'default', prefix: '' })
  t.same(readablePrefixes(all, 'b'), [''])
  t.notOk(mayOperate(undefined) || mayUse(undefined, 'reads', 'b', 'k'))
  t.same(firstPlace(undefined), { bucket: 'default', prefix: '' })
  t.same(readablePrefixes(undefined, 'b'), [])
})

t.test('rights: a grant for a prefix → it may write in that bucket, and in no other', async t => {
  t.same(
    ['orders', 'order', 'prices'].map(bucket => mayWriteIn(shop, bucket)),
    [true, false, false]
  )
})
