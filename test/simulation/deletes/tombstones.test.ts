import t, { type Test } from 'tap'
import { hostOf } from '../../../bus/bus.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { isDeleted, live } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import type { Machine, SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { servingCluster } from '../serving-cluster.ts'
import { areEqual, place, recordOf, sumOf } from '../repair/exchange-cluster.ts'

const partitions = 8
const quick = { partitions, isRepairing: true, floors: { roundMs: 1_000, pauseMsMax: 10_000 } }

function tombstonesOf(cluster: SimulatedCluster): number {
  let count = 0
  for (const { disk } of cluster.machines) {
    for (const partition of disk.partitions()) {
      for (const [key, record] of disk.pairs(partition) ?? []) {
        if (key > '\0\xff' && isDeleted(decodeSiblings(record))) count++
      }
    }
  }
  return count
}

function recordsOf(cluster: SimulatedCluster, key: Key): number {
  const partition = partitionOf(positionOf(key), partitions)
  return cluster.machines.filter(({ disk }) => disk.pairs(partition)?.has(key)).length
}

function calm(t: Test, cluster: SimulatedCluster): void {
  t.same(
    cluster.crashes.map(crash => `${crash.actor}: ${crash.error}`),
    []
  )
}

t.test('tombstones: 3 healthy hosts, 40 keys are written and deleted → no record of them is left', async t => {
  const { cluster, client } = servingCluster({ seed: 21, hosts: 3, ...quick })
  const keys = Array.from({ length: 40 }, (_, index) => keyOfText('b', `k${index}`))
  for (const key of keys) client.put('h1', key, 'x')
  t.ok(keys.every(key => client.delete('h2', key)?.kind === 'written'))
  t.ok(tombstonesOf(cluster) > 0)
  const isGone = () => keys.every(key => recordsOf(cluster, key) === 0)
  t.ok(
    cluster.simulation.runUntil(isGone, 300_000, 1_000),
    `at ${cluster.clock.now()} ms ${tombstonesOf(cluster)} tombstones are left`
  )
  t.comment(`gone at ${cluster.clock.now()} ms, after ${sumOf(cluster, 'floors_raised_total')} rounds`)
  t.ok(keys.every(key => client.values('h3', key, { level: 'all' })?.length === 0))
  calm(t, cluster)
})

t.test('tombstones: buckets with different n in one partition → one attempt purges all, without a pause between', async t => {
  const { cluster, client } = servingCluster({ seed: 29, hosts: 3, ...quick, floors: { roundMs: 30_000, pauseMsMax: 300_000 } })
  const keys = [1, 2, 3].map(n => {
    client.setBucket(`n${n}`, { n })
    const all = Array.from({ length: 100 }, (_, index) => keyOfText(`n${n}`, `k${index}`))
    return all.find(key => partitionOf(positionOf(key), partitions) === 0)!
  })
  for (const key of keys) client.put('h1', key, 'x')
  t.ok(keys.every(key => client.delete('h1', key)?.kind === 'written'))
  const left = () => keys.filter(key => recordsOf(cluster, key) > 0).length
  t.equal(left(), 3)
  t.ok(cluster.simulation.runUntil(() => left() < 3, 300_000, 500))
  cluster.clock.advance(1_000)
  t.equal(left(), 0)
  calm(t, cluster)
})

t.test('I15: one owner alone has the floor of a class → the sweep of another class leaves its tombstones', async t => {
  const { client } = servingCluster({ seed: 30, hosts: 3, partitions })
  const key = keyOfText('b', 'k')
  client.put('h1', key, 'x')
  const deleted = client.delete('h1', key, { level: 'all' })
  const prepared = client.vnode('h2', key, replyTo => ({ kind: 'prepare-floor', n: 3, replyTo }))
  if (deleted?.kind !== 'written' || prepared?.kind !== 'floor-prepared') throw new Error('no floor can be raised')
  const raised = { n: 3, classes: { replicas: 3, others: [] }, token: prepared.token, floor: [deleted.context.vector[0]!, 1_000] }
  client.vnode('h2', key, replyTo => ({ kind: 'raise-floor', ...raised, replyTo }))
  const sweep = (n: number) => client.vnode('h2', key, replyTo => ({ kind: 'sweep', n, replyTo }))
  fits(t, sweep(2), { purged: 0, left: 1 })
  fits(t, sweep(3), { purged: 1, left: 0 })
})

t.test('I12: a key is deleted, purged and written again → the new value stays', async t => {
  const { cluster, client } = servingCluster({ seed: 22, hosts: 3, ...quick })
  const key = keyOfText('b', 'k')
  for (let round = 0; round < 3; round++) {
    t.equal(client.put('h1', key, `v${round}`)?.kind, 'written')
    t.same(client.values('h2', key, { level: 'all' }), [`v${round}`])
    t.equal(client.delete('h3', key)?.kind, 'written')
    t.ok(
      cluster.simulation.runUntil(() => recordsOf(cluster, key) === 0, 300_000, 1_000),
      'the key is purged'
    )
  }
  t.equal(client.put('h2', key, 'last')?.kind, 'written')
  cluster.clock.run(cluster.clock.now() + 60_000)
  t.same(client.values('h1', key, { level: 'all' }), ['last'])
  calm(t, cluster)
})

t.test(
  'I12: a key is deleted while a host is down → the tombstone is kept until that host is back, and the value does not return',
  async t => {
    const { cluster, client } = servingCluster({ seed: 23, hosts: 3, ...quick })
    const key = keyOfText('b', 'k')
    t.equal(client.put('h1', key, 'old', undefined, { level: 'all' })?.kind, 'written')
    cluster.kill('h3', false)
    t.ok(cluster.simulation.runUntil(() => client.delete('h1', key)?.kind === 'written', 60_000, 500))
    cluster.clock.run(cluster.clock.now() + 120_000)
    t.ok(recordsOf(cluster, key) > 0, 'the tombstone is still there')
    cluster.start('h3')
    t.ok(
      cluster.simulation.runUntil(() => recordsOf(cluster, key) === 0, 1_200_000, 1_000),
      'it is purged once the host is back'
    )
    t.same(client.values('h3', key, { level: 'all' }), [])
    calm(t, cluster)
  }
)

t.test("I12: a host's disk is rolled back to a value that was deleted and purged → the value does not return", async t => {
  const { cluster, client } = servingCluster({ seed: 24, hosts: 3, ...quick })
  const key = keyOfText('b', 'k')
  const other = keyOfText('b', 'other')
  t.equal(client.put('h1', key, 'old', undefined, { level: 'all' })?.kind, 'written')
  t.equal(client.put('h1', other, 'kept', undefined, { level: 'all' })?.kind, 'written')
  const snapshot = cluster.backUp('h3')
  t.equal(client.delete('h1', key)?.kind, 'written')
  t.ok(
    cluster.simulation.runUntil(() => recordsOf(cluster, key) === 0, 300_000, 1_000),
    'the key is purged'
  )
  cluster.kill('h3', false)
  cluster.restore('h3', snapshot)
  t.equal(recordsOf(cluster, key), 1)
  cluster.start('h3')
  let shown = 0
  const reads = () => {
    for (const name of ['h1', 'h3']) shown += client.values(name, key, { level: 'all' })?.length ?? 0
    return cluster.clock.now() > restartedMs + 5_000
  }
  const restartedMs = cluster.clock.now()
  cluster.simulation.runUntil(reads, 6_000, 20)
  t.equal(shown, 0, 'no read returns the old value')
  t.ok(
    cluster.simulation.runUntil(() => recordsOf(cluster, key) === 0 && areEqual(cluster.machines), 300_000, 500),
    'the others report it as obsolete'
  )
  t.same(client.values('h3', key, { level: 'all' }), [])
  t.same(client.values('h3', other, { level: 'all' }), ['kept'])
  calm(t, cluster)
})

t.test(
  'I5, I12: a replica with a floor loses a record → it does not count as deleted, and is repaired from the others',
  async t => {
    const { cluster, client } = servingCluster({ seed: 25, hosts: 3, ...quick })
    const partition = partitionOf(positionOf(keyOfText('b', 'k')), partitions)
    const inPartition = Array.from({ length: 200 }, (_, index) => keyOfText('b', `k${index}`)).filter(
      key => partitionOf(positionOf(key), partitions) === partition
    )
    const [key, doomed] = inPartition as [Key, Key]
    t.equal(client.put('h1', key, 'kept', undefined, { level: 'all' })?.kind, 'written')
    t.equal(client.put('h1', doomed, 'x', undefined, { level: 'all' })?.kind, 'written')
    t.equal(client.delete('h1', doomed)?.kind, 'written')
    t.ok(
      cluster.simulation.runUntil(() => recordsOf(cluster, doomed) === 0, 300_000, 1_000),
      'the partition has a floor'
    )
    cluster.kill('h2', false)
    cluster.machine('h2').disk.write([{ partition, key, record: undefined }])
    cluster.machine('h2').disk.flush()
    cluster.start('h2')
    t.ok(
      cluster.simulation.runUntil(() => recordsOf(cluster, key) === 3, 300_000, 500),
      'the record is back'
    )
    t.same(client.values('h2', key, { level: 'all' }), ['kept'])
    calm(t, cluster)
  }
)

t.test('I12: old writes arrive after the key was purged → refused as obsolete', async t => {
  const { cluster, client } = servingCluster({ seed: 26, hosts: 3, ...quick })
  const key = keyOfText('b', 'k')
  t.equal(client.put('h1', key, 'old', undefined, { level: 'all' })?.kind, 'written')
  const reply = client.get('h1', key)
  const siblings = reply?.kind === 'got' ? reply.siblings : new Uint8Array(0)
  t.equal(client.delete('h1', key)?.kind, 'written')
  t.ok(cluster.simulation.runUntil(() => recordsOf(cluster, key) === 0, 300_000, 1_000))
  for (const { name } of cluster.machines) {
    const answer = client.vnode(name, key, replyTo => ({
      kind: 'replicate',
      key,
      siblings,
      resolver: 'siblings',
      durability: 'flushed',
      replyTo
    }))
    t.equal(answer?.kind, 'obsolete')
  }
  t.same(client.values('h2', key, { level: 'all' }), [])
  t.equal(sumOf(cluster, 'obsolete_records_total'), 3)
  calm(t, cluster)
})

t.test(
  'I5, I12: a host has a stray record of a partition → no tombstone of that partition is purged until the stray is gone',
  async t => {
    const { cluster, client } = servingCluster({ seed: 27, hosts: 4, ...quick, workBehaviours: {} })
    const key = keyOfText('b', 'k')
    t.equal(client.put('h1', key, 'old', undefined, { level: 'all' })?.kind, 'written')
    const stray = cluster.machines.find(({ disk }) => disk.pairs(partitionOf(positionOf(key), partitions))?.has(key) !== true)!
    place(stray, key, recordOf(7, 1), partitions)
    t.equal(client.delete('h2', key, { level: 'all' })?.kind, 'written')
    cluster.clock.run(cluster.clock.now() + 120_000)
    t.equal(recordsOf(cluster, key), 4, 'three tombstones and the stray')
    place(stray, key, undefined, partitions)
    t.ok(
      cluster.simulation.runUntil(() => recordsOf(cluster, key) === 0, 300_000, 1_000),
      'then the tombstones are purged'
    )
    calm(t, cluster)
  }
)

t.test('tombstones: a partition always has writes in flight → they are purged all the same, and no write is lost', async t => {
  const weather = { delayMinMs: 20, delayMaxMs: 30 }
  const { cluster, client } = servingCluster({ seed: 31, hosts: 3, ...quick, weather })
  const [deleted, ...written] = Array.from({ length: 16_000 }, (_, index) => keyOfText('b', `k${index}`)).filter(
    key => partitionOf(positionOf(key), partitions) === 0
  )
  const replies: (readonly { kind: string }[])[] = []
  const write = (): void => {
    replies.push(client.startPut(`h${1 + (replies.length % 3)}`, written[replies.length]!, 'x'))
    if (replies.length < written.length) cluster.simulation.at(cluster.clock.now() + 4, write)
  }
  client.put('h1', deleted!, 'x')
  write()
  client.delete('h2', deleted!)
  t.ok(cluster.simulation.runUntil(() => recordsOf(cluster, deleted!) === 0, 6_000, 100))
  t.ok(replies.length < written.length, 'the writes have not ended')
  cluster.clock.run(cluster.clock.now() + 10_000)
  t.ok(replies.every(([reply]) => reply?.kind === 'written'))
  t.ok(written.every(key => recordsOf(cluster, key) === 3))
  calm(t, cluster)
})

t.test('tombstones: one host leads 256 partitions that all have some → each partition has its turn', async t => {
  const { cluster, client } = servingCluster({ seed: 32, hosts: 1, partitions: 256 })
  for (let index = 0; index < 600; index++) {
    client.put('h1', keyOfText('b', `k${index}`), 'x')
    client.delete('h1', keyOfText('b', `k${index}`))
  }
  t.equal(tombstonesOf(cluster), 600)
  t.ok(cluster.simulation.runUntil(() => tombstonesOf(cluster) === 0, 90_000, 1_000))
  calm(t, cluster)
})

t.test(
  'I12: last-write-wins: a put has an earlier stamp than a tombstone that only one owner still has → all owners keep the put',
  async t => {
    const { cluster, client } = servingCluster({ seed: 3, hosts: 3, ...quick, defaults: { resolver: 'last-write-wins' } })
    const key = keyOfText('default', 'stamped ahead')
    const holders = (): string[] =>
      cluster.machines.filter(({ disk }) => [...disk.partitions()].some(at => disk.pairs(at)?.has(key))).map(({ name }) => name)
    cluster.host('h1').skew(600_000)
    t.equal(client.put('h1', key, 'first')?.kind, 'written')
    t.equal(client.delete('h1', key)?.kind, 'written')
    const spared = cluster.machines.find(({ name }) => name !== 'h1')!.name
    cluster.network.intercept((_, { to, message }) => message.kind === 'sweep' && hostOf(to.address) === spared)
    t.ok(cluster.simulation.runUntil(() => holders().join() === spared, 10_000))
    // The owner with the tombstone answers last, so the put is not made again with a later stamp.
    cluster.network.intercept(from => hostOf(from) === spared)
    t.equal(client.put('h3', key, 'second')?.kind, 'written')
    cluster.network.intercept(undefined)
    const valueOn = ({ disk }: Machine): string =>
      live(decodeSiblingsOrEmpty(disk.pairs(partitionOf(positionOf(key), partitions))?.get(key) ?? new Uint8Array(0)))
        .map(({ value }) => Buffer.from(value).toString())
        .join()
    t.ok(cluster.simulation.runUntil(() => cluster.machines.every(machine => valueOn(machine) === 'second'), 180_000, 500))
  }
)
