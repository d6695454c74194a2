import t from 'tap'
import { fits, throwsWith } from '../../patterns.ts'
import { storeRig } from './client-store-rig.ts'

interface Order {
  readonly id: number
  readonly visits: number
  readonly note?: string
}

const stored = '{"id":9223372036854775807,"visits":1}'

function orders(text = stored) {
  const { store, run, errorOf } = storeRig()
  const raw = (key: string) => run(store.bucket('orders').getBytes(key)).then(found => Buffer.from(found!.value).toString())
  const put = (key: string) => run(store.bucket('orders').putBytes(key, Buffer.from(text), { contentType: 'application/json' }))
  return { store, run, errorOf, raw, put, bucket: store.bucket<Order>('orders') }
}

t.test(
  'numbers: an integer that JavaScript rounds → can be read, but an update or put that would write it back is refused',
  async t => {
    const { store, run, errorOf, raw, put, bucket } = orders()
    await put('k')
    const found = (await run(bucket.get('k')))!
    t.equal(found.value.id, 2 ** 63)
    const visited = { ...found.value, visits: 2 }
    for (const write of [
      () => bucket.update('k', order => ({ ...order!, visits: order!.visits + 1 })),
      () => bucket.put('k', visited, { context: found.context }),
      () => bucket.put('k', visited, { ifMatch: `"${found.etag}"` }),
      () => store.bucket('orders').put('k', [visited], { context: found.context })
    ]) {
      fits(t, await errorOf(write()), { code: 'bad_request', message: /member id is 9223372036854775807.*bigints: true/ })
    }
    t.equal(await raw('k'), stored)
    await run(bucket.update('k', order => ({ ...order!, id: undefined as never, note: 'no id' })))
    t.equal(await raw('k'), '{"visits":1,"note":"no id"}')
    await store.close()
  }
)

t.test('numbers: the bucket is opened with bigints → updates keep every digit', async t => {
  const { store, run, errorOf, raw, put } = orders('{"ids":[9007199254740993,5],"total":-18446744073709551615}')
  await put('k')
  const exact = store.bucket<{ ids: (number | bigint)[]; total: bigint }>('orders', { bigints: true })
  await run(exact.update('k', order => ({ ids: [...order!.ids, 6], total: order!.total - 1n })))
  t.equal(await raw('k'), '{"ids":[9007199254740993,5,6],"total":-18446744073709551616}')
  const found = await run(exact.get('k'))
  await run(exact.put('k', { ...found!.value, ids: [] }, { context: found!.context }))
  t.equal(await raw('k'), '{"ids":[],"total":-18446744073709551616}')
  await run(exact.put('top', (2n ** 64n) as never))
  t.equal(await raw('top'), '18446744073709551616')
  throwsWith(t, () => store.bucket('orders', { bigints: true, codec: {} as never }), { code: 'bad_request' })
  fits(t, await errorOf(store.bucket('orders').put('k', { id: 1n })), { code: 'bad_request' })
  await store.close()
})

t.test('numbers: a rounded integer in a sibling, or a decimal with too many digits → writing it back is refused', async t => {
  const { store, run, errorOf, put, bucket } = orders()
  await put('k')
  await run(bucket.put('k', { id: 1, visits: 1 }))
  fits(t, await errorOf(bucket.update('k', order => order, { merge: values => values.at(-1)! })), { message: /member id/ })
  await run(bucket.update('k', order => order, { merge: () => ({ id: '1' as never, visits: 2 }) }))
  const decimal = orders('[0.12345678901234567890]')
  await decimal.put('k')
  fits(t, await decimal.errorOf(decimal.bucket.update('k', value => value)), { message: /member \[0\] is 0.12345.*getBytes/ })
  await Promise.all([store.close(), decimal.store.close()])
})
