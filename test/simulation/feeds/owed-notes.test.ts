import t from 'tap'
import { owedTagOf } from '../../../model/repair/owed.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { datacenters, keysNamed, owedOnDisk } from '../datacenters/datacenters-cluster.ts'
import { sumOf } from '../repair/exchange-cluster.ts'

t.test('lists: plain writes with a second datacenter → they travel in lists, and arrive there without a scan', async t => {
  const rig = datacenters({ seed: 31, isRepairing: false })
  const before = sumOf(rig.cluster, 'request_lists_total')
  const replies = keysNamed(64).map(key => rig.client.startPut('h1', key, 'v'))
  rig.run(500)
  t.ok(replies.every(([reply]) => reply?.kind === 'written'))
  const lists = sumOf(rig.cluster, 'request_lists_total') - before
  t.ok(lists > 0 && lists <= 16, `${lists} lists`)
  t.equal(rig.heldBy('h5').size, 64)
  t.ok(rig.until(() => owedOnDisk(rig).length === 0, 2_000))
  t.equal(sumOf(rig.cluster, 'owed_sent_total'), 0)
})

for (const roles of [
  ['fallback', 'owner'],
  ['owner', 'fallback']
])
  t.test(`notes: a host mints as ${roles.join(', then as ')}, and only the later write arrives → the note stays`, async t => {
    const rig = datacenters({ seed: 32, isRepairing: false })
    const [key, tag] = [keysNamed(1)[0]!, owedTagOf('dc2')]
    rig.cut()
    const [, later] = roles.map(role =>
      rig.client.vnode('h1', key, replyTo => ({
        kind: 'write',
        key,
        value: Buffer.from(role),
        contentType: '',
        tombstone: false,
        context: undefined,
        modifiedMs: 1,
        expiresMs: 0,
        fallbackFor: role === 'owner' ? undefined : rig.cluster.machine('h2').uid,
        owes: [tag],
        resolver: 'siblings',
        durability: 'flushed',
        replyTo
      }))
    )
    if (later?.kind !== 'minted') throw new Error('the write was not minted')
    rig.client.vnode('h1', key, () => ({ kind: 'owed-delivered', tag, key, digest: digestOf(later.siblings) }))
    t.same(owedOnDisk(rig), [key])
    rig.reconnect()
    t.ok(rig.until(() => owedOnDisk(rig).length === 0, 30_000))
    t.same(rig.client.values('h5', key), ['fallback', 'owner'])
  })
