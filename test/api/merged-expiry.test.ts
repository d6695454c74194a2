import t from 'tap'
import { apartMax, mergedTtl } from '../../api/client/values/merged-expiry.ts'
import { testStore } from '../../deploy/testing/test-store.ts'

t.test('merge function: values with a time to live → a read leaves each expiry as it is, until the key is crowded', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  store.resolver<number[]>('union', lists => lists.flat().sort((a, b) => a - b))
  const bucket = store.bucket<number[]>('lists')
  await bucket.configure({ merge: 'union', ttl: 50 })
  const fill = async (key: string, ttls: readonly number[]) => {
    for (const ttl of ttls) await bucket.put(key, [ttl], { ttl })
  }
  const expiries = async (key: string) => (await bucket.getBytes(key))!.siblings.map(({ expiresMs }) => expiresMs)
  const many = Array.from({ length: apartMax + 1 }, (_, at) => 1_000 + 100 * at)

  for (const [key, ttls] of Object.entries({ permanent: [0, 0], touched: [100, 200], crowded: many })) {
    await fill(key, ttls)
    if (key === 'touched') await bucket.touch(key, 500)
    const [last] = await expiries(key)
    t.same([(await bucket.get(key))?.value, await expiries(key)], [ttls, [last]], key)
  }

  await fill('mixed', [300, 0, 100])
  await fill('falling', many.toReversed())
  t.same((await bucket.get('falling'))?.value, many)
  t.equal((await expiries('falling')).length, 1)
  for (const left of [[0, 100, 300], [0, 300], [0]]) {
    t.same((await bucket.get('mixed'))?.value, left)
    await store.advance(200_000)
  }
  await store.advance(1_100_000)
  t.ok(await bucket.has('falling'))
  await store.advance(200_000)
  t.notOk(await bucket.has('falling'))
})

t.test('merge function: only the clock of the client says that a third value has expired → nothing is written', async t => {
  const shown = { value: new Uint8Array(0), contentType: '', modifiedMs: 1_000 }
  const stored = (expiresMs: number) =>
    [0, 0, expiresMs].map(ms => ({ ...shown, vnode: 1, counter: 1, tombstone: false, expiresMs: ms }))
  t.equal(mergedTtl([shown, shown], stored(2_000), 9_000), undefined)
  t.equal(mergedTtl([shown, shown], stored(900), 9_000), 0)
})
