import t from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { HintsCluster } from '../repair/hints-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const partitions = 8
const [key, other] = [keyOfText('b', 'k'), keyOfText('b', 'other')]
/** By then, every host has heard of a full disk, or has forgotten it. */
const heardMs = 6_000

t.test('high water: 3 hosts, one above its mark → writes succeed at every host, and it stores them as well', async t => {
  const { cluster, client } = servingCluster({ seed: 21, hosts: 3, partitions })
  cluster.machine('h1').room.fullShare = 0.97
  cluster.clock.run(cluster.clock.now() + heardMs)
  for (const host of ['h1', 'h2', 'h3']) fits(t, client.put(host, key, host, undefined, { replicas: 3 }), { kind: 'written' })
  t.same(client.values('h1', key, { level: 'all' }), ['h1', 'h2', 'h3'])
})

t.test('high water: 3 hosts, two above their marks → 507 at each, before anything is stored; deletes and reads pass', async t => {
  const { cluster, client } = servingCluster({ seed: 22, hosts: 3, partitions })
  fits(t, client.put('h1', key, 'before'), { kind: 'written' })
  const full = [cluster.machine('h1').room, cluster.machine('h2').room]
  for (const room of full) room.fullShare = 0.97
  cluster.clock.run(cluster.clock.now() + heardMs)
  for (const host of ['h1', 'h2', 'h3']) {
    const reply = client.put(host, other, 'x', undefined, { replicas: 1 })
    fits(t, reply, { kind: 'refused', fault: { code: 'storage_full', needed: 2, answered: 1, outcome: 'refused' } })
    fits(t, reply, { fault: { detail: /: h[12] \(97 % full\), h[12] \(97 % full\)\. Free up space/ } })
    t.same(client.values(host, other, { level: 'all' }), [])
    t.same(client.values(host, key), ['before'])
  }
  fits(t, client.delete('h3', key), { kind: 'written' })
  t.same(client.values('h1', key, { level: 'all' }), [])
  for (const room of full) room.fullShare = 0
  cluster.clock.run(cluster.clock.now() + heardMs)
  for (const host of ['h1', 'h2', 'h3']) fits(t, client.put(host, other, 'x'), { kind: 'written' })
  t.same(cluster.crashes, [])
})

t.test('high water: 5 hosts, all above their marks, an owner was away → it gets what it missed, and a delete', async t => {
  const world = new HintsCluster(key, { seed: 23 })
  const { cluster, client, owners } = world
  world.away(owners[1]!)
  fits(t, client.put(owners[0]!, key, 'missed'), { kind: 'written' })
  for (const { room } of cluster.machines) room.fullShare = 0.99
  world.run(heardMs)
  fits(t, client.put(owners[0]!, key, 'late'), { kind: 'refused', fault: { code: 'storage_full' } })
  fits(t, client.delete(owners[0]!, other, { replicas: 3 }), { kind: 'written' })
  world.back(owners[1]!)
  t.ok(world.drained())
  t.same(world.onDisk(owners[1]!), ['missed'])
  t.same(cluster.crashes, [])
})

t.test('high water: an owner is away, and the fallbacks are above their marks → they keep hints only of deletes', async t => {
  const world = new HintsCluster(key, { seed: 24 })
  const { cluster, client, owners, others } = world
  for (const host of others) cluster.machine(host).room.fullShare = 0.96
  world.away(owners[1]!)
  fits(t, client.put(owners[0]!, key, 'missed'), { kind: 'written' })
  world.run(1_000)
  t.equal(world.hintsOnDisks, 0)
  fits(t, client.delete(owners[0]!, key), { kind: 'written' })
  world.run(1_000)
  t.equal(world.hintsOnDisks, 1)
})
