import t from 'tap'
import { gossipAgentOf } from '../../../actors/membership/gossip-protocol.ts'
import type { Message } from '../../../bus/bus.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { StrandedWrites } from '../../../simulation/checks/stranded-writes.ts'
import { startAsking } from '../feeds/feed-rig.ts'
import { keys, LostHostsRig, partitions } from '../membership/lost-hosts-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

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

for (const isHealed of [true, false])
  t.test(
    `a host ${isHealed ? 'is replaced by healing → its lone write is' : 'leaves in order → no write is'} excused`,
    async t => {
      const rig = new LostHostsRig(1, isHealed ? 3 : 4, { hasVotes: false, healAfterMs: isHealed ? 3_000 : 0 })
      const { cluster } = rig
      const { uid } = cluster.machine('h3')
      const [partition, key] = keys
        .map(key => [partitionOf(positionOf(key), partitions), key] as const)
        .find(([partition, key]) => cluster.machine('h3').disk.pairs(partition)?.has(key))!
      const others = rig.running.filter(name => name !== 'h3')
      cluster.network.partition([['h3'], others])
      rig.client.put('h3', key, 'lone')
      const lone = cluster.machine('h3').disk.pairs(partition)!.get(key)!
      cluster.network.heal()
      if (isHealed) {
        cluster.kill('h3', false)
        cluster.start(cluster.add().name)
        // It returns just after its successor has taken over.
        cluster.simulation.runUntil(
          () => rig.members('h1').some(({ name, standing }) => name === 'h4' && standing === 'up'),
          60_000,
          2
        )
        cluster.start('h3')
      } else rig.leave('h3')
      const hasLeft = () => cluster.machine('h1').saved!.members.some(member => member.uid === uid && member.state === 'left')
      t.ok(cluster.simulation.runUntil(hasLeft, 120_000, 200))
      // As if the host had handed nothing over.
      for (const name of rig.running) cluster.machine(name).disk.write([{ partition, key, record: undefined }])
      t.equal(new StrandedWrites().areIn(cluster, key, lone), isHealed)
    }
  )

for (const kind of ['leave', 'replace'] as const)
  t.test(
    `I40: ${kind}: only the departing host stores failed writes, also in partitions that were copied → the owners get them all`,
    async t => {
      const rig = new LostHostsRig(1, 4, { hasVotes: false })
      const { cluster } = rig
      const isOn = (host: string, key: Key) =>
        cluster
          .machine(host)
          .disk.pairs(partitionOf(positionOf(key), partitions))
          ?.has(key) === true
      cluster.network.intercept((from, { message }) => from.startsWith('h3.data') && /^(replicate|hint$)/.test(message.kind))
      rig.commit('h1', kind === 'leave' ? { kind, host: 'h3' } : { kind, host: rig.newcomer(), replaced: 'h3' })
      const lone: Key[] = []
      for (let count = 0; count < 300 && !cluster.isGone('h3'); count++) {
        const key = keyOfText('plain', `lone-${count}`)
        rig.client.startPut('h3', key, 'lone')
        rig.run(200)
        if (isOn('h3', key)) lone.push(key)
      }
      t.ok(lone.length > 5)
      t.ok(cluster.isGone('h3'))
      t.strictSame(
        lone.filter(key => !cluster.present.some(({ name }) => isOn(name, key))),
        []
      )
    }
  )
