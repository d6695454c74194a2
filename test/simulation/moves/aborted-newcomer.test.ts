// test: slow
import t from 'tap'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import type { WantedChange } from '../../../model/moves/staged-plan.ts'
import type { Machine } from '../../../simulation/cluster/simulated-cluster.ts'
import { contentsOf } from '../repair/exchange-cluster.ts'
import { keys, partitions, PlansRig } from './plans-cluster.ts'

const partition = (key: Key): number => partitionOf(positionOf(key), partitions)
const keptOf = (machine: Machine, some: readonly Key[]): Key[] => some.filter(key => contentsOf(machine).has(key))

t.test('I12: an aborted newcomer is off during a purge, and then copies from a damaged source → no value returns', async t => {
  const rig = new PlansRig(3, 3)
  const { cluster, client } = rig
  const spare = cluster.machine(rig.newcomer())
  const commit = (change: WantedChange) => t.same([rig.stage('h1', change), rig.order('h1', { what: 'commit' })], ['', ''])
  cluster.network.intercept((_, { to, message }) => message.kind === 'scan' && /vnode-[0-3]$/.test(to.address))
  commit({ kind: 'join', host: spare.name })
  t.ok(rig.until(() => keptOf(spare, keys).length > 2))
  t.equal(rig.order('h1', { what: 'abort' }), '')
  t.ok(rig.until(() => rig.row(spare.name)?.isWaiting === true))
  rig.run(2_000)
  cluster.kill(spare.name, false)
  rig.run(15_000)
  for (const key of keys) client.delete('h1', key)
  t.ok(rig.until(() => keptOf(cluster.machine('h1'), keys).length === 0))
  // One key in each partition is damaged later.
  const later = Array.from({ length: 200 }, (_, at) => keyOfText('b', `later-${at}`))
  const damaged = [...new Map(later.map(key => [partition(key), key])).values()]
  for (const key of damaged) client.put('h1', key, 'x', undefined, { level: 'all' })
  cluster.start(spare.name)
  rig.run(10_000)
  t.ok(keptOf(spare, keys).length > 0, 'it still has the old values')

  let hasIgnoredFloors = false
  rig.watchers.push(({ message }) => void (hasIgnoredFloors ||= 'isWithoutFloors' in message && message.isWithoutFloors === true))
  cluster.network.intercept(undefined)
  // While an owner is down, the others do not repair their records.
  cluster.kill('h3', false)
  rig.run(15_000)
  for (const host of ['h1', 'h2']) for (const key of damaged) cluster.machine(host).disk.corrupt(partition(key), key)
  commit({ kind: 'replace', host: spare.name, replaced: 'h3' })
  t.ok(rig.until(() => rig.standing(spare.name) === 'up', 120_000))
  t.ok(hasIgnoredFloors)
  t.same(keptOf(spare, keys), [])
  t.same(cluster.crashes, [])
})
