import t from 'tap'
import type { RingKeeperReply } from '../../../actors/membership/ring-keeper-protocol.ts'
import { vnodeNameOf } from '../../../actors/ring/ring-view.ts'
import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { type Access, fullAccess } from '../../../model/access/access.ts'
import { keyOfText } from '../../../model/key.ts'
import { userExpiries } from '../../../model/access/user-table.ts'
import { withHostChanges } from '../../actors/host-views.ts'
import { recordOf } from '../../actors/records.ts'
import { fits } from '../../patterns.ts'
import { MemoryHosts } from '../memory-hosts.ts'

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

t.test(
  'checkup: users expire soon, later and never → the first kind is reported, by name only to an admin and itself',
  async t => {
    const store = new MemoryHosts({ hosts: ['a'] })
    t.teardown(() => store.close())
    const { users } = store.admin
    for (const [user, expires] of Object.entries({ till: '13d', intern: '5h', gone: '1h', shop: '15d', boss: 'never' }))
      await users.add({ user, role: 'writer', expires })
    await users.remove('gone')
    const details = async (access: Access) =>
      (await store.admin.findings(access)).filter(({ code }) => code === 'user_expires').map(({ detail }) => detail)
    const till = 'the access of the user till expires in 12 days'
    t.same(await details(fullAccess), ['the access of the user intern expires in 4 hours', till])
    t.same(await details({ ...fullAccess, role: 'writer', user: 'till' }), [till, 'the access of 1 more user expires in 4 hours'])
    t.same(await details({ ...fullAccess, role: 'operator', user: 'boss' }), [
      'the access of 2 users is expiring, and the earliest expires in 4 hours'
    ])
    const firstAfter = (hours: number) => userExpiries(store.users, Date.now() + hours * 3_600_000)[0]?.name
    t.same([firstAfter(28), firstAfter(30)], ['intern', 'till'], 'an expiry is reported for one more day')
  }
)
