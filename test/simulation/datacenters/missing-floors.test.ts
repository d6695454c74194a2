import t from 'tap'
import { floorKeysOf } from '../../../actors/ring/floor-codec.ts'
import { type Key, partitionOf, positionOf } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { BackupOperator, backupDirectory } from '../backup/backup-rig.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { type DatacentersRig, datacenters, keysNamed } from './datacenters-cluster.ts'

const partitions = 4
const [live, purged] = [keysNamed(24, 'live'), keysNamed(24, 'purged')]
const partitionOfKey = (key: Key): number => partitionOf(positionOf(key), partitions)

function copiesOf({ cluster, heldBy }: DatacentersRig, keys: readonly Key[], dc?: string): number {
  const hosts = cluster.machines.filter(machine => machine.dc === (dc ?? machine.dc)).map(({ name }) => heldBy(name))
  return hosts.flatMap(held => keys.filter(key => held.has(key))).length
}

function countValues({ client }: DatacentersRig, host: string, keys: readonly Key[]): number {
  return keys.filter(key => client.values(host, key)?.join() === 'v').length
}

/** The number of copies of the keys `live` in dc1 whose host has a floor for them. */
function copiesUnderFloors({ client, heldBy, namesOf }: DatacentersRig): number {
  const hasFloor = (host: string, key: Key): boolean => {
    const reply = client.vnode(host, key, replyTo => ({ kind: 'read-purges', key, replyTo }))
    return reply?.kind === 'purges' && reply.floor.length > 0
  }
  return namesOf('dc1').flatMap(host => live.filter(key => heldBy(host).has(key) && hasFloor(host, key))).length
}

/** A bucket with n = 2 that has the keys `live` and `purged`. */
async function filled(): Promise<DatacentersRig> {
  const rig = datacenters({ seed: 3, partitions, threads: 1, encode: false })
  await new BackupOperator(rig.cluster).setBucket('b', { n: 2 })
  rig.run(30_000)
  for (const key of [...live, ...purged]) rig.client.put('h1', key, 'v')
  return rig
}

function purge(rig: DatacentersRig): void {
  for (const key of purged) rig.client.delete('h1', key)
  if (!rig.cluster.simulation.runUntil(() => copiesOf(rig, purged) === 0, 400_000, 2_000)) throw new Error('no purge')
}

/** Erases the floors in dc1. An open restore keeps a renewal from bringing them back. */
function loseFloors({ cluster, client, namesOf, run }: DatacentersRig): void {
  for (const key of live) client.vnode('h5', key, replyTo => ({ kind: 'open-restore', id: 'other', bucket: undefined, replyTo }))
  for (const name of namesOf('dc1')) cluster.stop(name)
  for (const name of namesOf('dc1')) {
    const { disk } = cluster.machine(name)
    disk.write(disk.partitions().flatMap(partition => floorKeysOf(2).map(key => ({ partition, key, record: undefined }))))
    disk.flush()
    cluster.start(name)
  }
  run(30_000)
}

t.test('the owners in the leading datacenter lose their disks → they get the floors of the other datacenter', async t => {
  const rig = await filled()
  purge(rig)
  for (const name of ['h1', 'h2']) rig.cluster.kill(name, false)
  for (const name of ['h1', 'h2']) {
    rig.cluster.wipe(name)
    rig.cluster.start(name)
  }
  rig.run(180_000)
  t.equal(copiesUnderFloors(rig), 2 * live.length)
  t.equal(copiesOf(rig, live), 4 * live.length)
})

for (const other of ['up', 'down'])
  t.test(`I5: dc1 has no floors, records vanish on an owner in dc2, and the other is ${other} → dc1 keeps them`, async t => {
    const rig = await filled()
    const { cluster } = rig
    purge(rig)
    loseFloors(rig)
    if (other === 'down') cluster.stop('h6')
    cluster.stop('h4')
    const { disk } = cluster.machine('h4')
    disk.write(live.map(key => ({ partition: partitionOfKey(key), key, record: undefined })))
    disk.flush()
    cluster.start('h4')
    const isAnyLost = (): boolean => live.some(key => copiesOf(rig, [key], 'dc1') === 0)
    t.notOk(cluster.simulation.runUntil(isAnyLost, 120_000, 1_000))
    t.equal(copiesUnderFloors(rig), 0)
    t.same(crashesOf(cluster), [])
  })

t.test('in dc2, one owner loses its disk while the records of the other are damaged → dc1 repairs both', async t => {
  const rig = await filled()
  const { cluster } = rig
  purge(rig)
  for (const key of live) cluster.machine('h4').disk.corrupt(partitionOfKey(key), key)
  cluster.kill('h6', false)
  cluster.wipe('h6')
  cluster.start('h6')
  rig.run(480_000)
  t.equal(countValues(rig, 'h5', live), live.length)
  t.equal(copiesOf(rig, live, 'dc2'), 2 * live.length)
})

for (const [mode, options] of Object.entries({ '--as-new': { asNew: true }, '--mirror': { isMirror: true } }))
  t.test(`I5: dc1 has no floors, and purged keys are restored there with ${mode} → both datacenters keep them`, async t => {
    const rig = await filled()
    const [operator, directory] = [new BackupOperator(rig.cluster, 'h1'), backupDirectory(t)]
    const cut = await operator.backUp(directory)
    purge(rig)
    loseFloors(rig)
    await operator.restore(directory, cut, options)
    rig.run(120_000)
    for (const host of ['h1', 'h4']) t.equal(countValues(rig, host, [...live, ...purged]), live.length + purged.length)
    t.same(crashesOf(rig.cluster), [])
  })

t.test('I5: dc1 still holds values that dc2 has purged → a restore reports no success for keys that then vanish', async t => {
  const rig = await filled()
  const { cluster } = rig
  const [operator, directory] = [new BackupOperator(cluster, 'h1'), backupDirectory(t)]
  const cut = await operator.backUp(directory)
  const disks = rig.namesOf('dc1').map(name => {
    const { disk } = cluster.machine(name)
    const writes = purged.map(key => ({ partition: partitionOfKey(key), key, record: disk.pairs(partitionOfKey(key))?.get(key) }))
    return { name, disk, writes }
  })
  purge(rig)
  loseFloors(rig)
  // Repair cannot drop the old values while an owner in dc2 is down.
  cluster.stop('h6')
  for (const { name } of disks) cluster.stop(name)
  for (const { name, disk, writes } of disks) {
    disk.write(writes)
    disk.flush()
    cluster.start(name)
  }
  rig.run(30_000)
  const { failed } = await operator.restore(directory, cut, { asNew: true })
  cluster.start('h6')
  rig.run(240_000)
  t.ok(failed > 0)
  t.equal(countValues(rig, 'h1', purged), purged.length - failed)
})

t.test('the host that runs a restore cannot reach dc2, although its neighbours can → the restore succeeds', async t => {
  const rig = await filled()
  const { cluster } = rig
  const [operator, directory] = [new BackupOperator(cluster, 'h1'), backupDirectory(t)]
  const cut = await operator.backUp(directory)
  purge(rig)
  for (const near of ['h1', 'operator'])
    for (const far of rig.namesOf('dc2')) {
      cluster.network.cut(near, far)
      cluster.network.cut(far, near)
    }
  rig.run(60_000)
  fits(t, await operator.restore(directory, cut, { asNew: true }), { minted: purged.length, failed: 0 })
})
