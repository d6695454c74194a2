import t from 'tap'
import { gossipAgentOf } from '../../actors/membership/gossip-protocol.ts'
import type { Message } from '../../bus/bus.ts'
import { keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { hasStrandedWrite } from '../../simulation/checks/stranded-writes.ts'
import { FollowedCluster, startAsking } from './feed-rig.ts'

t.test('a host is cut off and removed → the check of feeds excuses only the write that it alone had', async t => {
  const rig = new FollowedCluster(1, 4)
  const { cluster, client } = rig
  const key = keyOfText('b', 'k')
  const recordAt = (host: string) =>
    cluster
      .machine(host)
      .disk.pairs(partitionOf(positionOf(key), 8))
      ?.get(key)
  rig.set('k', 'first')
  const owner = ['h2', 'h3', 'h4'].find(host => recordAt(host) !== undefined)!
  rig.set('k', 'shared', 0, owner)
  const shared = recordAt(owner)!
  for (const { name } of cluster.machines) if (name !== owner) cluster.network.cut(owner, name)
  t.equal(client.put(owner, key, 'lone')?.kind, 'refused')
  const lone = recordAt(owner)!
  cluster.kill(owner, false)
  rig.wait(15_000)
  t.notOk(hasStrandedWrite(cluster, key, lone), 'its host may return')

  startAsking(cluster, gossipAgentOf('h1'), { kind: 'remove', name: owner, order: 'begin' } as Message)
  t.ok(cluster.simulation.runUntil(() => cluster.isGone(owner), 120_000, 200))
  t.ok(hasStrandedWrite(cluster, key, lone))
  t.notOk(hasStrandedWrite(cluster, key, shared))
})
