import t from 'tap'
import { keyOf } from '../../model/key.ts'
import { fits } from '../patterns.ts'
import { SmallStore } from './small-store.ts'

t.test(
  'checkup: one of 3 hosts is silent, one is cut off from the third, hints wait → each is reported, in one answer',
  async t => {
    const store = new SmallStore(['a', 'b', 'c'], 16, 3_000)
    t.teardown(() => store.close())
    await store.admin.buckets.set('orders', { n: 5 })
    store.coordinate('a', {
      kind: 'put',
      key: keyOf('orders', Buffer.from('k')),
      value: Buffer.from('1'),
      contentType: 'application/json',
      context: undefined,
      mode: 'put',
      ifMatch: '',
      ttlSeconds: 0,
      options: {}
    } as never)
    store.hints = [
      { partition: 3, target: 3, pending: 4 },
      { partition: 5, target: 3, pending: 2 },
      { partition: 5, target: 0xabc, pending: 1 }
    ]
    store.cut = ['a', 'c']
    store.kill('b')
    const { hosts, defaults, buckets } = await store.admin.checkup()
    fits(t, hosts, [
      // This store answers like hosts of an earlier release, which do not describe their machines.
      {
        host: 'a',
        reached: true,
        machine: null,
        unreachable: ['c'],
        hints: [
          { target: 'c', pending: 6 },
          { target: '00000abc', pending: 1 }
        ]
      },
      { host: 'b', reached: false, unreachable: [], hints: [] },
      { host: 'c', reached: true, unreachable: [] }
    ])
    const age = hosts[0]!.hints[0]!.oldest_ms
    t.ok(age !== null && age >= 0 && age < 60_000, `${age} ms`)
    fits(t, defaults, { n: 3, r: 0, w: 0 })
    t.same(buckets, [{ bucket: 'orders', n: 5, r: 0, w: 0 }])
  }
)
