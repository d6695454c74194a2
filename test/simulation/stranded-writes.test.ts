import t from 'tap'
import { gossipAgentOf } from '../../actors/membership/gossip-protocol.ts'
import type { Message } from '../../bus/bus.ts'
import { keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { StrandedWrites } from '../../simulation/checks/stranded-writes.ts'
import { startAsking } from './feed-rig.ts'
import { servingCluster } from './serving-cluster.ts'

t.test('a host is cut off and removed → the check of feeds excuses only the write that it alone had', async t => {
  const stranded = new StrandedWrites()
  const quick = { partitions: 8, isRepairing: true, floors: { roundMs: 1_000, pauseMsMax: 10_000 } }
  const { cluster, client } = servingCluster({ seed: 1, hosts: 4, onWrite: write => stranded.wrote(write), ...quick })
  const key = keyOfText('b', 'k')
  const recordAt = (host: string) =>
    cluster
      .machine(host)
      .disk.pairs(partitionOf(positionOf(key), 8))
      ?.get(key)
  client.put('h1', key, 'first')
  const owner = ['h2', 'h3', 'h4'].find(host => recordAt(host) !== undefined)!
  client.put(owner, key, 'shared', undefined, { level: 'all' })
  const shared = recordAt(owner)!
  for (const { name } of cluster.machines) if (name !== owner) cluster.network.cut(owner, name)
  t.equal(client.put(owner, key, 'lone')?.kind, 'refused')
  const lone = recordAt(owner)!
  cluster.kill(owner, false)
  cluster.simulation.run(cluster.clock.now() + 15_000)
  t.notOk(stranded.areIn(cluster, key, lone), 'its host may return')

  startAsking(cluster, gossipAgentOf('h1'), { kind: 'remove', name: owner, order: 'begin' } as Message)
  t.ok(cluster.simulation.runUntil(() => cluster.isGone(owner), 120_000, 200))
  t.ok(stranded.areIn(cluster, key, lone))
  t.notOk(stranded.areIn(cluster, key, shared))

  t.equal(client.delete('h1', key)?.kind, 'written')
  t.ok(cluster.simulation.runUntil(() => cluster.present.every(({ name }) => recordAt(name) === undefined), 300_000, 1_000))
  t.notOk(stranded.areIn(cluster, key, shared), 'a purge does not excuse a missed delete')
})
