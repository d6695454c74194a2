import t from 'tap'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { vnodeNameOf } from '../../actors/ring/ring-view.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import { keyOfText } from '../../model/key.ts'
import { withHostChanges } from '../actors/host-views.ts'
import { recordOf } from '../actors/records.ts'
import { fits } from '../patterns.ts'
import { MemoryHosts } from './memory-hosts.ts'

t.test(
  'checkup: one of 3 hosts is silent, one is cut off from the third, hints wait → each is reported, in one answer',
  async t => {
    const store = new MemoryHosts()
    t.teardown(() => store.close())
    await store.setBucket('orders', { n: 5 })
    const siblings = recordOf(1, 1, { modifiedMs: Date.now() })
    for (const [at, target] of [3, 3, 3, 3, 3, 3, 0xabc].entries()) {
      const key = keyOfText('orders', `k${at}`)
      const vnode = refTo(addressOf(threadAddressOf('a', 'data-0'), vnodeNameOf(store.partitionOf(key))))
      const write = { kind: 'hint', key, siblings, target, resolver: 'siblings', durability: 'flushed' }
      await store.core.ask(vnode, write, 10_000)
    }
    store.change<RingKeeperReply>('cluster', (reply, host) =>
      host === 'a' ? { ...reply, view: withHostChanges(reply.view, { c: { isDirect: false } }) } : reply
    )
    store.kill('b')
    const { hosts, defaults, buckets } = await store.admin.checkup()
    fits(t, hosts, [
      // Hosts in memory do not describe their machines.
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
