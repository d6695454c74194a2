import t from 'tap'
import { type Key, keyOfText, partitionOf, positionOf, systemKeysEnd } from '../../../model/key.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { BackupOperator } from '../backup/backup-rig.ts'
import { LostHostsRig } from '../membership/lost-hosts-rig.ts'
import { servingCluster } from '../serving-cluster.ts'
import { areEqual, sumOf } from './exchange-cluster.ts'

const partitions = 8

function partition(key: Key): number {
  return partitionOf(positionOf(key), partitions)
}

const serving = (seed: number) => servingCluster({ seed, hosts: 3, partitions })

t.test('I4: 3 hosts, a record is damaged on one → an error instead of data, repaired from the others, counted once', async t => {
  const { cluster, client } = serving(1)
  const key = keyOfText('b', 'k')
  t.equal(client.put('h1', key, 'v1')?.kind, 'written')
  t.same(client.values('h2', key, { level: 'all' }), ['v1'])
  const machine = cluster.machine('h1')
  machine.disk.corrupt(partition(key), key)
  const other = client.vnode('h2', key, replyTo => ({ kind: 'read', key, replyTo }))
  const answer = client.vnode('h1', key, replyTo => ({ kind: 'read', key, replyTo }))
  t.equal(answer?.kind, 'failed')
  t.equal(answer?.kind === 'failed' && answer.fault.code, 'corrupt_record')
  t.same(client.values('h1', key), ['v1'], 'the other two hosts form a quorum')
  t.ok(
    cluster.simulation.runUntil(() => sumOf(cluster, 'repaired_records_total') === 1, 30_000, 50),
    'it is repaired'
  )
  const after = client.vnode('h1', key, replyTo => ({ kind: 'read', key, replyTo }))
  t.same(after, other)
  t.equal(sumOf(cluster, 'corrupt_records_total'), 1)
  t.ok(areEqual(cluster.machines))
  t.same(cluster.crashes, [])
})

t.test('I4: a record is damaged while another owner is down → an error until that owner has answered, too', async t => {
  const { cluster, client } = serving(2)
  const key = keyOfText('b', 'k')
  t.equal(client.put('h1', key, 'v1', undefined, { level: 'all' })?.kind, 'written')
  cluster.kill('h3', false)
  t.ok(cluster.simulation.runUntil(() => client.put('h1', keyOfText('b', 'other'), 'x')?.kind === 'written', 30_000, 500))
  cluster.machine('h1').disk.corrupt(partition(key), key)
  cluster.clock.run(cluster.clock.now() + 8_000)
  t.equal(client.vnode('h1', key, replyTo => ({ kind: 'read', key, replyTo }))?.kind, 'failed')
  const refused = client.put('h1', key, 'v2')
  t.equal(
    refused?.kind === 'refused' && refused.fault.outcome,
    'refused',
    'this host coordinates no write, because it would ignore the damaged values'
  )
  cluster.clock.run(cluster.clock.now() + 30_000)
  t.equal(client.vnode('h1', key, replyTo => ({ kind: 'read', key, replyTo }))?.kind, 'failed')
  cluster.start('h3')
  t.ok(cluster.simulation.runUntil(() => sumOf(cluster, 'repaired_records_total') === 1, 60_000, 100))
  t.same(client.values('h1', key, { level: 'all' }), ['v1'])
})

t.test('I4: a record is damaged on two hosts → both are repaired from the third; on all three → none is dropped', async t => {
  const { cluster, client } = serving(6)
  const [twice, thrice] = [keyOfText('b', 'twice'), keyOfText('b', 'thrice')]
  for (const key of [twice, thrice]) t.equal(client.put('h1', key, 'v1', undefined, { level: 'all' })?.kind, 'written')
  for (const name of ['h1', 'h2']) cluster.machine(name).disk.corrupt(partition(twice), twice)
  for (const { disk } of cluster.machines) disk.corrupt(partition(thrice), thrice)
  for (const key of [twice, thrice]) t.equal(client.values('h3', key), undefined)
  cluster.clock.advance(30_000)
  t.same(client.values('h3', twice, { level: 'all' }), ['v1'])
  t.same([sumOf(cluster, 'repaired_records_total'), sumOf(cluster, 'lost_records_total')], [2, 0])
  t.ok(cluster.machines.every(({ disk }) => disk.isCorrupt(partition(thrice), thrice)))
  t.same(cluster.crashes, [])
})

t.test('I4: a record is damaged on one host, and another loses its disk → it is repaired, and that host rejoins', async t => {
  const { cluster, client } = serving(7)
  const key = keyOfText('b', 'k')
  t.equal(client.put('h1', key, 'v1', undefined, { level: 'all' })?.kind, 'written')
  cluster.machine('h2').disk.corrupt(partition(key), key)
  cluster.kill('h1', false)
  cluster.wipe('h1')
  cluster.start('h1')
  cluster.clock.advance(120_000)
  t.same(client.values('h1', key, { level: 'all' }), ['v1'])
  t.ok(areEqual(cluster.machines))
  t.same(cluster.crashes, [])
})

t.test('I5: the only intact copy of a write is on a host that rejoins from a snapshot → the repair uses it', async t => {
  const { cluster, client } = serving(9)
  const key = keyOfText('b', 'k')
  client.setBucket('b', { type: 'consistent' })
  client.put('h1', key, 'v1')
  cluster.clock.advance(3_000)
  cluster.stop('h3')
  cluster.clock.advance(3_000)
  t.equal(client.put('h1', key, 'v2', undefined, {}, { mode: 'set' })?.kind, 'written')
  cluster.clock.advance(200)
  const snapshot = cluster.backUp('h1')
  cluster.clock.advance(90_000)
  cluster.kill('h1', false)
  cluster.machine('h2').disk.corrupt(partition(key), key)
  cluster.restore('h1', snapshot)
  cluster.start('h1')
  cluster.clock.advance(8_000)
  cluster.start('h3')
  const seen = new Set<string>()
  for (let reads = 0; reads < 120; reads++) {
    cluster.clock.advance(500)
    for (const value of client.values('h3', key) ?? []) seen.add(value)
  }
  t.same([...seen], ['v2'])
  t.same(cluster.crashes, [])
})

t.test('I12: a host rejoins with a value that was purged since, while a record is repaired → that value stays away', async t => {
  const { cluster, client } = servingCluster({ seed: 10, hosts: 3, partitions, isRepairing: true })
  const key = keyOfText('b', 'k')
  client.put('h1', key, 'purged', undefined, { level: 'all' })
  cluster.clock.advance(3_000)
  const snapshot = cluster.backUp('h1')
  client.delete('h2', key)
  const isPurged = (): boolean => cluster.machines.every(({ disk }) => disk.pairs(partition(key))?.has(key) !== true)
  t.ok(cluster.simulation.runUntil(isPurged, 400_000, 1_000))
  client.put('h3', key, 'new', undefined, { level: 'all' })
  cluster.clock.advance(90_000)
  cluster.kill('h1', false)
  cluster.machine('h2').disk.corrupt(partition(key), key)
  cluster.restore('h1', snapshot)
  // Without h3, the rejoining host cannot drop its old value before the repair asks for it.
  cluster.network.cut('h3', 'h1')
  cluster.network.cut('h1', 'h3')
  cluster.start('h1')
  cluster.clock.advance(8_000)
  client.values('h2', key)
  t.ok(cluster.simulation.runUntil(() => sumOf(cluster, 'repaired_records_total') === 1, 60_000, 100))
  cluster.network.heal()
  cluster.clock.advance(120_000)
  t.same(client.values('h3', key, { level: 'all' }), ['new'])
})

t.test('I4: a record is damaged on one host, and another is dead → it is repaired, and the dead host can be removed', async t => {
  const rig = new LostHostsRig(8, 4, { hasVotes: false })
  const { disk } = rig.cluster.machine('h2')
  const damaged = disk.partitions().flatMap(partition => {
    const key = [...disk.pairs(partition)!.keys()].find(each => each > systemKeysEnd)
    return key === undefined ? [] : { partition, key }
  })
  rig.lose('h1')
  for (const { partition, key } of damaged) disk.corrupt(partition, key)
  t.match(rig.removeAsTold('h3', 'h1'), /^removing/)
  t.ok(rig.settles(180_000))
  t.ok(sumOf(rig.cluster, 'repaired_records_total') > 0)
  t.equal(sumOf(rig.cluster, 'lost_records_total'), 0)
})

t.test('I5: a record with five blind writes is damaged → the next write at that host replaces none of them', async t => {
  const { cluster, client } = serving(3)
  const key = keyOfText('b', 'k')
  for (let index = 0; index < 5; index++) client.put('h1', key, `blind ${index}`)
  t.equal(client.values('h1', key, { level: 'all' })?.length, 5)
  cluster.machine('h1').disk.corrupt(partition(key), key)
  client.vnode('h1', key, replyTo => ({ kind: 'read', key, replyTo }))
  t.ok(cluster.simulation.runUntil(() => sumOf(cluster, 'repaired_records_total') === 1, 30_000, 50))
  t.equal(client.put('h1', key, 'blind 5')?.kind, 'written')
  t.equal(client.values('h2', key, { level: 'all' })?.length, 6)
  const reply = client.get('h2', key)
  const dots = reply?.kind === 'got' ? decodeSiblings(reply.siblings).versions : []
  t.equal(new Set(dots.map(version => version.vnode)).size, 2, 'the write after the repair has another vnode id')
})

t.test('I4: a damaged record that no other owner has → dropped, and counted as lost', async t => {
  const { cluster, client } = serving(4)
  const key = keyOfText('b', 'k')
  const machine = cluster.machine('h1')
  t.equal(client.put('h1', key, 'v1', undefined, { level: 'all' })?.kind, 'written')
  for (const name of ['h2', 'h3']) {
    const { disk } = cluster.machine(name)
    disk.write([{ partition: partition(key), key, record: undefined }])
  }
  machine.disk.corrupt(partition(key), key)
  client.vnode('h1', key, replyTo => ({ kind: 'read', key, replyTo }))
  t.ok(cluster.simulation.runUntil(() => sumOf(cluster, 'lost_records_total') === 1, 30_000, 50))
  t.same(client.values('h1', key, { level: 'all' }), [])
})

t.test('I4: a single host, a damaged record → counted as lost, and the key can be written again', async t => {
  const { cluster, client } = servingCluster({ seed: 5, hosts: 1, partitions })
  const key = keyOfText('b', 'k')
  t.equal(client.put('h1', key, 'v1')?.kind, 'written')
  cluster.machine('h1').disk.corrupt(partition(key), key)
  t.equal(client.values('h1', key), undefined)
  t.ok(cluster.simulation.runUntil(() => sumOf(cluster, 'lost_records_total') === 1, 30_000, 50))
  t.same(client.values('h1', key), [])
  t.equal(client.put('h1', key, 'v2')?.kind, 'written')
  t.same(client.values('h1', key), ['v2'])
  t.same(cluster.crashes, [])
})

t.test('I4: a single host has damaged records while two others join → they join, and no write is lost', async t => {
  const { cluster, client } = servingCluster({ seed: 6, hosts: 1, partitions })
  const keys = Array.from({ length: 10 }, (_, index) => keyOfText('b', `k${index}`))
  const known = (standing: string) =>
    cluster.machine('h1').saved?.members.filter(member => member.standing === standing).length ?? 0
  for (const key of keys) t.equal(client.put('h1', key, 'v1')?.kind, 'written')
  for (const { name } of [cluster.add(), cluster.add()]) cluster.start(name)
  t.ok(cluster.simulation.runUntil(() => known('joining') > 0, 60_000, 10))
  for (const key of keys) client.put('h1', key, 'v2')
  t.equal(known('up'), 1, 'the new hosts are not up yet')
  for (const key of keys) cluster.machine('h1').disk.corrupt(partition(key), key)
  t.ok(
    cluster.simulation.runUntil(() => known('up') === 3, 60_000, 100),
    'the joins do not wait for damaged records'
  )
  const heldBy = (host: string, key: Key): string[] => {
    const reply = client.vnode(host, key, replyTo => ({ kind: 'read', key, replyTo }))
    const versions = reply?.kind === 'record' ? decodeSiblings(reply.siblings).versions : []
    return versions.map(({ value }) => Buffer.from(value).toString()).sort()
  }
  for (const host of ['h2', 'h3']) for (const key of keys) t.same(heldBy(host, key), ['v1', 'v2'])
  // A partition that a new host already had was not read, so its damage shows only now.
  for (const key of keys) client.vnode('h1', key, replyTo => ({ kind: 'read', key, replyTo }))
  t.equal(sumOf(cluster, 'corrupt_records_total'), keys.length)
  const ended = () => sumOf(cluster, 'repaired_records_total') + sumOf(cluster, 'lost_records_total')
  t.ok(cluster.simulation.runUntil(() => ended() === keys.length, 30_000, 50))
  for (const key of keys) t.same(client.values('h2', key, { level: 'all' }), ['v1', 'v2'])
  t.same(cluster.crashes, [])
})

for (const [what, damaged, restored, isInSnapshot] of [
  ['two hosts start from snapshots, and the third has a damaged record', ['h1'], ['h2', 'h3'], true],
  ['a host starts from a snapshot, and the others have a damaged record', ['h1', 'h2'], ['h3'], true],
  ['two hosts start from snapshots that lack the damaged record of the third', ['h1'], ['h2', 'h3'], false]
] as const) {
  t.test(`I4: ${what} → the cluster serves again`, async t => {
    const rig = new LostHostsRig(3, 3, { hasVotes: false, isRepairing: true })
    const { cluster, client } = rig
    const key = keyOfText('b', 'k')
    const write = (): void => {
      client.put('h1', key, 'v1', undefined, { level: 'all' })
      rig.run(3_000)
    }
    if (isInSnapshot) write()
    const snapshots = restored.map(host => cluster.backUp(host))
    if (!isInSnapshot) write()
    rig.run(90_000)
    for (const host of restored) cluster.kill(host, false)
    for (const host of damaged) cluster.machine(host).disk.corrupt(partition(key), key)
    for (const [at, host] of restored.entries()) rig.putBack(host, snapshots[at])
    rig.run(5_000)
    t.ok(rig.settles())
    rig.run(30_000)
    t.same(rig.missing('h1'), [])
    t.same(client.values('h1', key, { level: 'all' }), isInSnapshot ? ['v1'] : [])
    t.equal(sumOf(cluster, 'uncertain_repairs_total') > 0, isInSnapshot)
    t.equal(sumOf(cluster, 'lost_records_total'), isInSnapshot ? 0 : 1)
  })
}

t.test('I4: n is lowered to 1 while the remaining copy is damaged → it is repaired from the former owners', async t => {
  const rig = new LostHostsRig(2, 3, { hasVotes: false, isRepairing: true })
  const { cluster, client } = rig
  const keys = Array.from({ length: 12 }, (_, index) => keyOfText('b', `k${index}`))
  for (const key of keys) client.put('h1', key, 'v1', undefined, { level: 'all' })
  rig.run(3_000)
  for (const key of keys) cluster.machine('h2').disk.corrupt(partition(key), key)
  await new BackupOperator(cluster).setBucket('b', { n: 1 })
  const missing = new Set<Key>()
  for (let round = 0; round < 50; round++) {
    rig.run(200)
    for (const key of keys) if (client.values('h1', key)?.length === 0) missing.add(key)
  }
  t.same([...missing], [])
  t.equal(sumOf(cluster, 'lost_records_total'), 0)
  for (const key of keys) t.same(client.values('h1', key), ['v1'])
})

for (const end of ['return', 'are removed'] as const) {
  t.test(`I4: n is lowered to 1, and the former owners of a damaged record are down → it is kept until they ${end}`, async t => {
    const rig = new LostHostsRig(2, 3, { hasVotes: false, isRepairing: true })
    const { cluster, client } = rig
    const keys = Array.from({ length: 12 }, (_, index) => keyOfText('b', `k${index}`))
    const former = ['h1', 'h3']
    for (const key of keys) client.put('h1', key, 'v1', undefined, { level: 'all' })
    rig.run(3_000)
    await new BackupOperator(cluster).setBucket('b', { n: 1 })
    rig.lose(...former)
    const owned = keys.filter(key => client.values('h2', key, { sloppy: false })?.join() === 'v1')
    t.ok(owned.length > 0)
    for (const key of owned) cluster.machine('h2').disk.corrupt(partition(key), key)
    for (const key of owned) client.get('h2', key)
    rig.run(30_000)
    t.equal(sumOf(cluster, 'lost_records_total'), 0)
    for (const key of owned) {
      const reply = client.get('h2', key)
      t.match(reply?.kind === 'refused' ? reply.fault.detail : reply?.kind, /is damaged and has not been repaired/)
    }

    if (end === 'return') for (const name of former) cluster.start(name)
    else for (const name of former) t.match(rig.removeAsTold('h2', name), /^removing/)
    t.ok(rig.settles(180_000))
    for (const key of owned) client.get('h2', key)
    rig.run(30_000)
    for (const key of owned) t.same(client.values('h2', key), end === 'return' ? ['v1'] : [])
    t.equal(sumOf(cluster, 'lost_records_total'), end === 'return' ? 0 : owned.length)
  })
}

t.test('I4: n is 1, and a fallback has a hint for a damaged record → the hint is not taken for a copy', async t => {
  const rig = new LostHostsRig(3, 3, { hasVotes: false, isRepairing: true })
  const { cluster, client } = rig
  const key = keyOfText('b', 'k')
  client.setBucket('b', { n: 1 })
  rig.run(30_000)
  t.equal(client.put('h1', key, 'early')?.kind, 'written')
  rig.run(3_000)
  const owner = cluster.machines.find(({ disk }) => disk.pairs(partition(key))?.has(key))!
  rig.lose(owner.name)
  t.equal(client.put(rig.running[0]!, key, 'late')?.kind, 'written')
  owner.disk.corrupt(partition(key), key)
  cluster.start(owner.name)
  rig.run(120_000)
  t.same(client.values(owner.name, key), ['late'])
  t.equal(sumOf(cluster, 'lost_records_total'), 1, 'the loss of the first value is reported')
})

t.test('I4: a record is damaged, and its only other copy is on a dead host → the removal ends, and reports the loss', async t => {
  const rig = new LostHostsRig(1, 3, { hasVotes: false, isRepairing: true })
  const { cluster, client } = rig
  const key = keyOfText('b', 'k')
  rig.lose('h2')
  t.equal(client.put('h1', key, 'v1', undefined, { sloppy: false })?.kind, 'written')
  rig.run(3_000)
  cluster.machine('h1').disk.corrupt(partition(key), key)
  rig.lose('h3')
  cluster.start('h2')
  rig.run(15_000)
  t.equal(client.get('h1', key)?.kind, 'refused')
  rig.run(30_000)
  t.equal(sumOf(cluster, 'lost_records_total'), 0, 'the record is kept while the dead host may return')
  t.match(rig.removeAsTold('h1', 'h3'), /^removing/)
  t.ok(rig.settles(180_000))
  t.equal(sumOf(cluster, 'lost_records_total'), 1)
  t.equal(client.put('h1', key, 'v2')?.kind, 'written')
})

t.test('I4: 5 hosts, all copies of a record are damaged → a read fails, although two fallbacks lack the key', async t => {
  const { cluster, client } = servingCluster({ seed: 11, hosts: 5, partitions })
  const key = keyOfText('b', 'k')
  client.put('h1', key, 'v1', undefined, { level: 'all' })
  cluster.clock.advance(3_000)
  for (const { disk } of cluster.machines) if (disk.pairs(partition(key))?.has(key)) disk.corrupt(partition(key), key)
  for (const { name } of cluster.machines) t.equal(client.get(name, key)?.kind, 'refused', name)
})
