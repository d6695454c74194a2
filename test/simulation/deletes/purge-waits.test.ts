// test: gate
import t from 'tap'
import { hostOf } from '../../../bus/bus.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { hintKeyOf } from '../../../model/repair/hint.ts'
import { encodeOwed, owedKeyOf, owedTagOf } from '../../../model/repair/owed.ts'
import { isDeleted } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Machine } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { contentsOf, recordOf } from '../repair/exchange-cluster.ts'
import { keys, PlansRig } from '../moves/plans-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const keptOf = (machine: Machine, some: readonly Key[]): Key[] => some.filter(key => contentsOf(machine).has(key))

t.test('purge: a spare is switched off → tombstones are purged without it', async t => {
  const rig = new PlansRig(1, 3)
  rig.cluster.kill(rig.newcomer(), false)
  rig.run(15_000)
  for (const key of keys) rig.client.delete('h1', key, { level: 'all' })
  t.ok(rig.until(() => rig.cluster.machines.every(machine => keptOf(machine, keys).length === 0)))
  t.same(rig.cluster.crashes, [])
})

t.test('purge: a spare runs → rounds still ask it, since the check of its own epochs needs its answer', async t => {
  const rig = new PlansRig(2, 1)
  const spare = rig.newcomer()
  const asked = new Set<string>()
  rig.watchers.push(({ to, message }) => void (message.kind === 'ask-guard' && asked.add(hostOf(to.address))))
  rig.client.delete('h1', keys[0]!)
  t.ok(rig.until(() => keptOf(rig.cluster.machine('h1'), [keys[0]!]).length === 0))
  t.same([...asked].sort(), ['h1', spare])
})

t.test(
  'expiry: a partition is always behind in a distant datacenter → expired values are erased, and renewed ones stay',
  async t => {
    const { cluster, client } = servingCluster({ seed: 4, hosts: 1, datacenters: 2, partitions: 1, isRepairing: true })
    const weather = { delayMinMs: 60, delayMaxMs: 60 }
    for (const [from, to] of [
      ['h1', 'h2'],
      ['h2', 'h1']
    ] as const)
      cluster.network.setLinkWeather(from, to, weather)
    const some = keys.slice(0, 5)
    for (const key of some) client.put('h1', key, 'x', undefined, {}, { ttlSeconds: 2 })
    client.put('h2', some[0]!, 'x', undefined, {}, { ttlSeconds: 600 })
    for (let at = 0; at < 400; at++) {
      client.startPut('h1', keyOfText('busy', `k${at % 10}`), 'x')
      cluster.clock.advance(50)
    }
    for (const { disk } of cluster.machines)
      t.same(
        some.filter(key => !isDeleted(decodeSiblings(disk.pairs(0)!.get(key)!))),
        [some[0]]
      )
  }
)

t.test('guard: a host keeps a hint and a write for another datacenter → it names the hint, which holds up expiry', async t => {
  const { cluster, client } = servingCluster({ seed: 5, hosts: 1, partitions: 1 })
  const [key, record] = [keys[0]!, recordOf(7, 1)]
  const guardWith = (note: Key, bytes: Uint8Array) => {
    cluster.kill('h1', false)
    cluster.machine('h1').disk.write([{ partition: 0, key: note, record: bytes }])
    cluster.machine('h1').disk.flush()
    cluster.start('h1')
    cluster.clock.advance(1_000)
    return client.vnode('h1', key, replyTo => ({ kind: 'guard-floor', replyTo }))
  }
  const owed = encodeOwed({ sinceMs: 1, digest: 1, siblings: record })
  fits(t, guardWith(owedKeyOf(owedTagOf('dc2'), key), owed), { obstacles: [{ cause: 'datacenter_behind' }] })
  fits(t, guardWith(hintKeyOf(7, key), record), { obstacles: [{ cause: 'hints' }] })
})
