// test: slow
import t from 'tap'
import type { Key } from '../../../model/key.ts'
import { BackupOperator } from '../backup/backup-rig.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { areAllEqual, type DatacentersRig, datacenters, keysNamed, owedOnDisk } from './datacenters-cluster.ts'

const floors = { roundMs: 1_000, pauseMsMax: 5_000 }

function holdersOf(rig: DatacentersRig, keys: readonly Key[]): number {
  return rig.cluster.machines.filter(({ name }) => keys.some(key => rig.heldBy(name).has(key))).length
}

t.test('tombstones: keys are deleted, all hosts of two datacenters are up → purged everywhere', async t => {
  const rig = datacenters({ seed: 31, floors })
  const keys = keysNamed(20)
  for (const key of keys) rig.client.put('h1', key, 'x')
  t.ok(rig.until(() => areAllEqual(rig) && owedOnDisk(rig).length === 0, 30_000))
  for (const key of keys) t.equal(rig.client.delete('h5', key)?.kind, 'written')
  t.ok(rig.until(() => holdersOf(rig, keys) === 0, 120_000))
  t.same(crashesOf(rig.cluster), [])
})

t.test(
  'I12: keys are deleted, some rewritten, while the link is cut → nothing is purged until it is back, and no old value returns',
  async t => {
    const rig = datacenters({ seed: 32, floors })
    const keys = keysNamed(20)
    for (const key of keys) rig.client.put('h4', key, 'old')
    t.ok(rig.until(() => areAllEqual(rig) && owedOnDisk(rig).length === 0, 30_000))
    rig.cut()
    rig.run(10_000)
    for (const key of keys) t.equal(rig.client.delete('h1', key)?.kind, 'written')
    rig.run(60_000)
    for (const name of rig.namesOf('dc1'))
      t.ok(
        keys.every(key => rig.heldBy(name).has(key)),
        `${name} keeps the tombstones`
      )
    const [deleted, rewritten] = [keys.slice(0, 10), keys.slice(10)]
    for (const key of rewritten) t.equal(rig.client.put('h2', key, 'new')?.kind, 'written')
    for (const key of rewritten) t.same(rig.client.values('h5', key), ['old'], 'dc2 has not received the deletes')
    rig.reconnect()
    t.ok(rig.until(() => areAllEqual(rig) && owedOnDisk(rig).length === 0, 60_000))
    for (const host of ['h1', 'h6']) {
      for (const key of deleted) t.same(rig.client.values(host, key), [])
      for (const key of rewritten) t.same(rig.client.values(host, key), ['new'])
    }
    t.ok(
      rig.until(() => holdersOf(rig, deleted) === 0, 180_000),
      'then the tombstones are purged'
    )
    for (const key of deleted) t.same(rig.client.values('h4', key, { level: 'each_quorum' }), [])
    for (const key of rewritten) t.same(rig.client.values('h4', key, { level: 'all' }), ['new'])
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test(
  'I12: one datacenter is down while the other deletes, rewrites and deletes keys → purged everywhere once it is back',
  async t => {
    const rig = datacenters({ seed: 33, floors })
    const keys = keysNamed(10)
    for (const key of keys) rig.client.put('h2', key, 'one')
    t.ok(rig.until(() => areAllEqual(rig) && owedOnDisk(rig).length === 0, 30_000))
    for (const name of rig.namesOf('dc1')) rig.cluster.kill(name, false)
    rig.run(10_000)
    for (const key of keys) {
      rig.client.delete('h4', key)
      rig.client.put('h5', key, 'two')
      rig.client.delete('h6', key)
    }
    rig.run(60_000)
    t.equal(holdersOf(rig, keys), 6, 'tombstones are kept for the hosts that are down')
    for (const name of rig.namesOf('dc1')) rig.cluster.start(name)
    t.ok(rig.until(() => holdersOf(rig, keys) === 0, 240_000))
    for (const key of keys) for (const host of ['h1', 'h4']) t.same(rig.client.values(host, key), [])
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test('I12: after a purge, the owners in one datacenter are rolled back → all of them drop the deleted keys', async t => {
  const rig = datacenters({ seed: 34, partitions: 4 })
  const { cluster } = rig
  await new BackupOperator(cluster).setBucket('b', { n: 2 })
  rig.run(30_000)
  const keys = keysNamed(24)
  for (const key of keys) rig.client.put('h1', key, 'old')
  const snapshots = ['h1', 'h2'].map(name => {
    rig.run(15_000)
    cluster.stop(name)
    const snapshot = cluster.backUp(name)
    cluster.start(name)
    return { name, snapshot }
  })
  rig.run(15_000)
  for (const key of keys) t.equal(rig.client.delete('h1', key)?.kind, 'written')
  t.ok(rig.until(() => holdersOf(rig, keys) === 0, 200_000))
  for (const { name } of snapshots) cluster.kill(name, false)
  for (const { name, snapshot } of snapshots) {
    cluster.restore(name, snapshot)
    cluster.start(name)
  }
  t.equal(holdersOf(rig, keys), 2)
  t.ok(rig.until(() => holdersOf(rig, keys) === 0, 1_200_000))
  t.same(crashesOf(cluster), [])
})
