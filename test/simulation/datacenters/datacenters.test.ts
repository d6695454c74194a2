import t from 'tap'
import type { Written } from '../../../actors/coordinator/coordinator-protocol.ts'
import { owedTagOf } from '../../../model/repair/owed.ts'
import { membersIn } from '../../../model/ring/datacenter.ts'
import { ringOf } from '../../../model/ring/ring.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { datacenters, keysNamed, partitions } from './datacenters-cluster.ts'

t.test('I16: two datacenters of three hosts → each has its own ring, and all hosts know both', async t => {
  const rig = datacenters({ seed: 1 })
  for (const { name } of rig.cluster.machines) {
    const members = rig.cluster.machine(name).saved!.members
    t.equal(members.length, 6)
    for (const dc of ['dc1', 'dc2']) {
      const { owners } = ringOf(membersIn(members, dc), { partitions, replicas: 3, placement: 'teams' })
      t.ok(owners.every(list => list.length === 3 && list.every(owner => rig.namesOf(dc).includes(owner))))
    }
  }
  t.equal(rig.epochOf('dc1', 'h1'), rig.epochOf('dc1', 'h6'))
  t.not(rig.epochOf('dc1', 'h1'), rig.epochOf('dc2', 'h1'))
  t.same(crashesOf(rig.cluster), [])
})

t.test("two datacenters, a write at level all → acknowledged by exactly the three owners in the client's datacenter", async t => {
  const rig = datacenters({ seed: 2 })
  const [key] = keysNamed(1)
  const reply = rig.client.put('h5', key!, 'v', undefined, { level: 'all', receipt: true })
  t.equal(reply?.kind, 'written')
  if (reply?.kind !== 'written') return
  t.same(new Set(reply.receipt?.acks.map(({ host }) => host)), new Set(['h4', 'h5', 'h6']))
  t.same(new Set(reply.receipt?.acks.map(({ dc }) => dc)), new Set(['dc2']))
})

t.test('the link between datacenters is cut → both serve local_quorum requests, and both rings stay the same', async t => {
  const rig = datacenters({ seed: 3 })
  const [one, other] = keysNamed(2)
  const before = [rig.epochOf('dc1', 'h1'), rig.epochOf('dc2', 'h4')]
  rig.cut()
  rig.run(30_000)
  t.equal(rig.client.put('h1', one!, 'here', undefined, { level: 'local_quorum' })?.kind, 'written')
  t.equal(rig.client.put('h4', other!, 'there', undefined, { level: 'local_quorum' })?.kind, 'written')
  t.same(rig.client.values('h2', one!, { level: 'local_quorum' }), ['here'])
  t.same(rig.client.values('h6', other!, { level: 'local_quorum' }), ['there'])
  t.same([rig.epochOf('dc1', 'h1'), rig.epochOf('dc2', 'h4')], before)
  t.same(crashesOf(rig.cluster), [])
})

t.test(
  'jobs: a program in the datacenter that does not decide the bucket → work and update fail, and name the other',
  async t => {
    const rig = datacenters({ seed: 6, threads: 1, isRepairing: false })
    const site = new Site(rig.cluster)
    const orders = site.store.withJobs('orders')
    const place = () => site.during(orders.update('o-1', (_, jobs) => (jobs.set('mail', null), 'placed')))
    const stop = new AbortController()
    const work = () => site.during(orders.work({ mail: () => stop.abort() }, { signal: stop.signal }))
    await place()
    rig.run(16_000)

    await site.describe('h4')
    for (const call of [work, place]) await rejectsWith(t, call(), { code: 'bad_request', message: /datacenter dc1/ })
    await site.describe('h1')
    await work()
    t.same(await site.during(orders.jobsOf('o-1')), [])
  }
)

t.test('a host joins one of two datacenters → the ring of the other does not change', async t => {
  const rig = datacenters({ seed: 4 })
  const keys = keysNamed(40)
  for (const key of keys) rig.client.put('h4', key, key, undefined, { level: 'all' })
  const before = rig.epochOf('dc1', 'h1')
  const { name } = rig.cluster.add({ dc: 'dc2' })
  rig.cluster.start(name)
  const isIn = (): boolean =>
    rig.cluster.machine('h1').saved?.members.some(row => row.name === name && row.standing === 'up') === true
  t.ok(rig.until(isIn, 60_000))
  t.equal(rig.epochOf('dc1', 'h1'), before)
  const { owners } = ringOf(membersIn(rig.cluster.machine('h1').saved!.members, 'dc2'), {
    partitions,
    replicas: 3,
    placement: 'teams'
  })
  t.ok(owners.some(list => list.includes(name)))
  for (const key of keys) t.same(rig.client.values('h5', key), [key])
  t.same(crashesOf(rig.cluster), [])
})

t.test(
  'each_quorum: a delete of a key that only the other datacenter has → refused while that is cut off, then done',
  async t => {
    const rig = datacenters({ seed: 5, isRepairing: false })
    const key = keysNamed(1)[0]!
    const each = { level: 'each_quorum' } as const
    rig.cut()
    rig.run(30_000)
    const { digest } = rig.client.put('h4', key, 'there') as Written
    // Without its note, the write stays where it is.
    rig.client.vnode('h4', key, () => ({ kind: 'owed-delivered', tag: owedTagOf('dc1'), key, digest: digest! }))
    fits(t, rig.client.delete('h1', key, each), { fault: { code: 'quorum_unavailable', outcome: 'refused' } })
    rig.reconnect()
    rig.run(30_000)
    t.same([rig.client.values('h1', key), rig.client.values('h4', key)], [[], ['there']])
    fits(t, rig.client.delete('h1', key, each), { strength: 'strong' })
    t.same(rig.client.values('h4', key), [])
  }
)
