import t, { type Test } from 'tap'
import type { Envelope } from '../../../bus/bus.ts'
import { MemoryBus } from '../../../bus/memory/memory-thread.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { shownVersions } from '../../../model/mergeable/folded.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { fits } from '../../patterns.ts'
import { backupDirectory, BackupOperator } from '../backup/backup-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

type Properties = Partial<BucketProperties>

const lastWins: Properties = { resolver: 'last-write-wins' }
const all = { level: 'all' } as const
const key = keyOfText('b', 'k')

function loseTablesForH3(t: Test): void {
  const send = Reflect.get(MemoryBus.prototype, 'send')
  MemoryBus.prototype.send = function (this: MemoryBus, envelope: Envelope) {
    return (envelope.message.kind === 'gossip-table' && envelope.to.address.startsWith('h3.')) || send.call(this, envelope)
  }
  t.teardown(() => void (MemoryBus.prototype.send = send))
}

function rig(t: Test, first: Properties, isRepairing = false) {
  const { cluster, client } = servingCluster({
    seed: 1,
    hosts: 3,
    partitions: 8,
    isRepairing,
    floors: { roundMs: 1_000, pauseMsMax: 10_000 }
  })
  const run = (ms: number): void => cluster.simulation.run(cluster.clock.now() + ms)
  const shown = (host: string, of: Key = key): string[] | undefined => {
    const reply = client.get(host, of, all)
    if (reply?.kind !== 'got') return undefined
    const versions = shownVersions(decodeSiblingsOrEmpty(reply.siblings), cluster.host(host).wallMs)
    return versions.map(({ value }) => Buffer.from(value).toString()).sort()
  }
  /** h3 misses a change and what is written then. Afterwards it gets all messages, except for the table. */
  const missedByH3 = (change: Properties, write: () => void): void => {
    loseTablesForH3(t)
    cluster.network.isolate('h3')
    client.setBucket('b', change)
    write()
    cluster.network.heal()
    run(5_000)
    if (cluster.machine('h3').saved?.table['b']?.version === cluster.machine('h1').saved?.table['b']?.version)
      throw new Error('h3 has learnt of the change')
  }
  client.setBucket('b', first)
  return { cluster, client, run, shown, missedByH3 }
}

/** Each is done to a key of its own, which h3 has read before or not. */
const acts = ['nothing', 'touch', 'put'].flatMap(act =>
  [false, true].map(reads => ({ act, reads, key: keyOfText('b', act + reads) }))
)

for (const [first, change] of [
  [lastWins, { resolver: 'siblings' }],
  [{ writes: 'replace' }, { writes: 'add' }],
  [lastWins, { type: 'set' }]
] as const) {
  for (const isRepairing of [false, true]) {
    t.test(`a host has missed a change, ${JSON.stringify({ first, change, isRepairing })} → it discards no version`, async t => {
      const { cluster, client, run, shown, missedByH3 } = rig(t, first, isRepairing)
      const isSet = 'type' in change
      missedByH3(change, () => {
        for (const { key } of acts) for (const value of isSet ? ['[1,2,3]'] : ['a', 'b']) client.put('h1', key, value)
      })
      for (const { act, reads, key } of acts) {
        if (reads) shown('h3', key)
        run(100)
        if (act === 'touch') client.put('h3', key, '', undefined, {}, { mode: 'touch', ttlSeconds: 3_600 })
        // A plain value is shown instead of the set until it expires.
        if (act === 'put') client.put('h3', key, 'c', undefined, {}, { ttlSeconds: isSet ? 1 : 0 })
      }
      run(isRepairing ? 20_000 : 2_000)
      for (const { act, reads, key } of acts) {
        const expected = isSet ? ['[1,2,3]'] : ['a', 'b', ...(act === 'put' ? ['c'] : [])]
        t.same([shown('h3', key), shown('h1', key)], [expected, expected], JSON.stringify({ act, reads }))
      }
      t.same(cluster.crashes, [])
    })
  }
}

t.test('a bucket returns to last-write-wins → one put leaves one value, also at a host that lacks the key', async t => {
  const { cluster, client, run, shown } = rig(t, lastWins)
  client.setBucket('b', { resolver: 'siblings' })
  cluster.network.isolate('h3')
  for (const value of ['a', 'b']) client.put('h1', key, value)
  client.setBucket('b', lastWins)
  cluster.network.heal()
  run(10_000)
  client.put('h3', key, 'c')
  t.same(shown('h1'), ['c'])
})

t.test('a host has missed that a bucket is no longer consistent → its reads replace nothing', async t => {
  const { client, run, shown, missedByH3 } = rig(t, { type: 'consistent' })
  const keys = Array.from({ length: 24 }, (_, at) => keyOfText('b', `k${at}`))
  missedByH3({ type: 'plain' }, () => {
    for (const each of keys) for (const value of ['a', 'b']) client.put('h1', each, value)
  })
  for (const each of [...keys, ...keys]) {
    client.get('h3', each)
    t.same(shown('h1', each), ['a', 'b'])
    run(100)
  }
})

t.test("a host was stopped while a bucket's ttl was removed → its first write has no ttl", async t => {
  const { cluster, client, run, shown } = rig(t, { ttl: 1 })
  cluster.stop('h3')
  client.setBucket('b', { ttl: 0 }, 10_000)
  loseTablesForH3(t)
  cluster.start('h3')
  t.ok(cluster.simulation.runUntil(() => client.put('h3', key, 'kept')?.kind === 'written', 30_000, 10))
  run(5_000)
  t.same(shown('h1'), ['kept'])
})

t.test('a bucket is plain, and keys hold remains of each type, from a clock that was ahead → later puts are shown', async t => {
  const hundred = JSON.stringify(Array.from({ length: 100 }, (_, at) => at))
  const values = { counter: '5', set: hundred, map: '{"a":1,"b":[2]}', register: '"r"', flag: 'true', consistent: 'v' }
  const { cluster, client, shown } = rig(t, { ttl: 0 })
  const skewAll = (ms: number): void => cluster.machines.forEach(({ name }) => cluster.host(name).skew(ms))
  for (const [type, value] of Object.entries(values)) {
    for (const resolver of ['siblings', 'last-write-wins'] as const) {
      const bucket = `${type}-${resolver}`
      const keys = ['live', 'deleted'].map(name => keyOfText(bucket, name))
      client.setBucket(bucket, { type: type as keyof typeof values }, 100)
      skewAll(60_000)
      for (const each of keys) t.equal(client.put('h1', each, value, undefined, all)?.kind, 'written')
      client.delete('h1', keys[1]!, all)
      skewAll(0)
      client.setBucket(bucket, { type: 'plain', resolver }, 100)
      for (const each of keys) {
        for (const later of ['x', 'y']) client.put('h2', each, later)
        t.same(shown('h3', each), resolver === 'siblings' ? ['x', 'y'] : ['y'], each)
        client.delete('h3', each)
        t.same(shown('h1', each), [])
      }
    }
  }
  t.same(cluster.crashes, [])
})

t.test('a record names an era, and is deleted → its tombstone is purged', async t => {
  const { cluster, client } = rig(t, lastWins, true)
  client.setBucket('b', { resolver: 'siblings' })
  t.equal(client.put('h1', key, 'a', undefined, all)?.kind, 'written')
  client.delete('h1', key)
  const isGone = () => cluster.machines.every(({ disk }) => disk.pairs(partitionOf(positionOf(key), 8))?.has(key) !== true)
  t.ok(cluster.simulation.runUntil(isGone, 400_000, 1_000))
})

t.test('a backup has eras, and merged properties that do not fit → another cluster takes both, and can use its own', async t => {
  const { cluster, client, run } = rig(t, lastWins)
  cluster.host('h1').skew(3_600_000)
  client.setBucket('b', { resolver: 'siblings' })
  cluster.host('h1').skew(0)
  client.put('h1', key, 'a')
  client.setBucket('merged', { r: 5, merge: 'union', ...lastWins })
  const [directory, operator] = [backupDirectory(t), new BackupOperator(cluster)]
  await operator.setBucket('merged', { ttl: 60 })
  run(1_000)
  const cut = await operator.backUp(directory)

  const other = servingCluster({ seed: 2, hosts: 3, partitions: 8, uidFirst: 5_000 })
  fits(t, await new BackupOperator(other.cluster).restore(directory, cut), { failed: 0, new: 1 })
  other.client.setBucket('b', lastWins)
  t.same(other.cluster.machine('h1').saved?.table['merged']?.properties, { r: 3, ttl: 60, ...lastWins })
  other.client.put('h1', key, 'b')
  t.same(other.client.values('h2', key, all), ['b'])
})
