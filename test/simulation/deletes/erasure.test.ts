// test: seconds 240
import t, { type Test } from 'tap'
import { jumpHeldMs } from '../../../model/membership/clock-offset.ts'
import { erasureOf } from '../../../model/deletes/erasure.ts'
import { bucketOf, type Key, keyOfText, partitionOf, positionOf, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { hasValue, shownVersions } from '../../../model/mergeable/folded.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { decodeSiblings, decodeSiblingsOrEmpty, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import { areEqual, sumOf } from '../repair/exchange-cluster.ts'
import { type SimulatedClient, servingCluster } from '../serving-cluster.ts'

const partitions = 8
const quick = { partitions, isRepairing: true, floors: { roundMs: 1_000, pauseMsMax: 10_000 } }
const all = { level: 'all' } as const
const dayMs = 86_400_000

/** The records of users on all disks. */
function recordsIn({ machines }: SimulatedCluster, wanted?: Key): Uint8Array[] {
  return machines.flatMap(({ disk }) =>
    [...disk.partitions()].flatMap(partition =>
      [...(disk.pairs(partition) ?? [])].flatMap(([key, record]) =>
        key > systemKeysEnd && key === (wanted ?? key) ? [record] : []
      )
    )
  )
}

function wait(cluster: SimulatedCluster, ms: number): void {
  cluster.clock.run(cluster.clock.now() + ms)
}

function isEmptied(cluster: SimulatedCluster, withinMs = 60_000): boolean {
  return cluster.simulation.runUntil(() => recordsIn(cluster).length === 0, withinMs, 500)
}

function shown(cluster: SimulatedCluster, client: SimulatedClient, key: Key): string[] | undefined {
  const reply = client.get('h1', key, all)
  if (reply?.kind !== 'got') return undefined
  return shownVersions(decodeSiblingsOrEmpty(reply.siblings), cluster.clock.wallMs()).map(({ value }) =>
    Buffer.from(value).toString()
  )
}

function calm(t: Test, { crashes }: SimulatedCluster): void {
  t.same(
    crashes.map(crash => `${crash.actor}: ${crash.error}`),
    []
  )
}

t.test('I32: 5 hosts, buckets of every kind → nothing of an expired key is left, and live keys stay', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 5, ...quick })
  const buckets = {
    plain: [{}, 'x'],
    latest: [{ resolver: 'last-write-wins' }, 'x'],
    single: [{ n: 1 }, 'x'],
    wide: [{ n: 5 }, 'x'],
    locks: [{ type: 'consistent' }, 'x'],
    counts: [{ type: 'counter' }, '3'],
    sets: [{ type: 'set' }, '["a","b"]'],
    maps: [{ type: 'map' }, '{"a":1,"b":true}']
  } as const
  for (const [bucket, [properties]] of Object.entries(buckets)) client.setBucket(bucket, { ...properties, ttl: 2 })
  wait(cluster, 30_000)
  for (const [bucket, [, value]] of Object.entries(buckets)) {
    for (const host of ['h1', 'h2', 'h4']) t.equal(client.put(host, keyOfText(bucket, 'brief'), value)?.kind, 'written')
    client.put('h3', keyOfText(bucket, 'lasting'), value, undefined, {}, { ttlSeconds: 3_600 })
  }
  const isGone = (): boolean => Object.keys(buckets).every(bucket => recordsIn(cluster, keyOfText(bucket, 'brief')).length === 0)
  t.ok(cluster.simulation.runUntil(isGone, 60_000, 500))
  for (const [bucket, [, value]] of Object.entries(buckets)) t.same(shown(cluster, client, keyOfText(bucket, 'lasting')), [value])
  t.equal(sumOf(cluster, 'expired_erased_total'), 8)
  t.equal(sumOf(cluster, 'deletes_total'), 0)
  calm(t, cluster)
})

t.test('erasure: an expired value beside a live one → only that one goes, and it leaves no tombstone', async t => {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 3, ...quick })
  const key = keyOfText('b', 'k')
  client.put('h1', key, 'usual')
  client.put('h2', key, 'sale', undefined, all, { ttlSeconds: 1 })
  client.put('h3', key, 'later', undefined, all, { ttlSeconds: 30 })
  const counts = (): number[] => recordsIn(cluster).map(record => decodeSiblings(record).versions.length)
  wait(cluster, 15_000)
  t.same(counts(), [2, 2, 2])
  wait(cluster, 30_000)
  t.same(counts(), [1, 1, 1])
  t.same(client.values('h3', key, all), ['usual'])
  t.ok(areEqual(cluster.machines))
  calm(t, cluster)
})

t.test('erasure: a touch that one owner has missed → the value stays', async t => {
  for (const resolver of ['siblings', 'last-write-wins'] as const) {
    const { cluster, client } = servingCluster({ seed: 4, hosts: 3, partitions, defaults: { resolver } })
    const keys = Array.from({ length: 12 }, (_, index) => keyOfText('b', `k${index}`))
    for (const key of keys) client.put('h1', key, 'kept', undefined, all, { ttlSeconds: 2 })
    cluster.network.cut('h1', 'h3')
    for (const key of keys) client.put('h1', key, '', undefined, {}, { mode: 'touch', ttlSeconds: 3_600 })
    cluster.network.heal()
    wait(cluster, 40_000)
    t.same(
      keys.flatMap(key => shown(cluster, client, key)),
      keys.map(() => 'kept')
    )
    calm(t, cluster)
  }
})

t.test('erasure: a write that the first owner has not seen → it survives, also if the last write wins', async t => {
  for (const resolver of ['siblings', 'last-write-wins'] as const) {
    const { cluster, client } = servingCluster({ seed: 3, hosts: 3, partitions, defaults: { resolver } })
    const keys = Array.from({ length: 12 }, (_, index) => keyOfText('b', `k${index}`))
    for (const key of keys) {
      client.put('h1', key, 'brief', undefined, all, { ttlSeconds: 1 })
      const version = {
        vnode: 77 * 2 ** 20,
        counter: 1,
        value: Buffer.from('new'),
        contentType: '',
        expiresMs: 0,
        tombstone: false
      }
      const versions = [{ ...version, modifiedMs: cluster.clock.wallMs() }]
      const siblings = encodeSiblings({ context: { vector: [version.vnode, 1], cloud: [] }, versions })
      client.vnode('h2', key, replyTo => ({ kind: 'replicate', key, siblings, resolver, durability: 'flushed', replyTo }))
    }
    wait(cluster, 15_000)
    t.ok(sumOf(cluster, 'expired_erased_total') > 0)
    for (const key of keys) t.same(client.values('h3', key, all), ['new'], resolver)
    calm(t, cluster)
  }
})

t.test('erasure: a host misses the renewal of sets → their older elements stay', async t => {
  // No repair runs, so the host remains behind.
  const { cluster, client } = servingCluster({ seed: 4, hosts: 3, partitions })
  client.setBucket('sets', { type: 'set' })
  const keys = Array.from({ length: 12 }, (_, index) => keyOfText('sets', `k${index}`))
  const add = (key: Key, element: string, ttlSeconds: number): string | undefined =>
    client.put('h1', key, `{"add":["${element}"]}`, undefined, {}, { ttlSeconds, contentType: mutationType })?.kind
  for (const key of keys) add(key, 'first', 20)
  wait(cluster, 100)
  cluster.kill('h3', false)
  for (const key of keys) t.equal(add(key, 'second', 3_600), 'written')
  cluster.start('h3')
  wait(cluster, 45_000)
  for (const key of keys) t.same(shown(cluster, client, key), ['["first","second"]'])
  calm(t, cluster)
})

t.test('I12: a removal without an id finds its set expired → no element is left that a late touch could renew', async t => {
  const { cluster, client } = servingCluster({ seed: 4, hosts: 3, partitions })
  client.setBucket('sets', { type: 'set' })
  const [key, missing] = [keyOfText('sets', 'k'), keyOfText('sets', 'missing')]
  const apply = (at: Key, text: string) =>
    client.put('h1', at, text, undefined, all, { ttlSeconds: 1, contentType: mutationType })
  apply(key, '{"add":["a"]}')
  wait(cluster, 1_100)
  for (const each of [key, missing]) apply(each, '{"remove":["a"]}')
  t.strictSame(
    recordsIn(cluster).map(record => decodeSiblingsOrEmpty(record).versions.map(({ tombstone }) => tombstone)),
    [[true], [true], [true]]
  )
})

t.test('I12: a removal finds a delete that no disk has stored → it is acknowledged only once the disks work', async t => {
  for (const hosts of [1, 3]) {
    const { cluster, client } = servingCluster({ seed: 1, hosts, partitions })
    client.setBucket('sets', { type: 'set' })
    const key = keyOfText('sets', 'k')
    const apply = (text: string) => client.put('h1', key, text, undefined, {}, { contentType: mutationType })?.kind
    apply('{"add":["a","b"]}')
    for (const { disk } of cluster.machines) disk.slowMs = Number.POSITIVE_INFINITY
    t.equal(client.delete('h1', key)?.kind, 'refused')
    t.equal(apply('{"remove":["a"]}'), 'refused')
    for (const { disk } of cluster.machines) disk.slowMs = 0
    wait(cluster, 10_000)
    t.equal(apply('{"remove":["a"]}'), 'written')
  }
})

t.test('I12: a removal at each_quorum finds a delete that another datacenter lacks → it is not acknowledged', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 1, datacenters: 2, partitions })
  client.setBucket('sets', { type: 'set' })
  const key = keyOfText('sets', 'k')
  const apply = (text: string) =>
    client.put('h1', key, text, undefined, { level: 'each_quorum' }, { contentType: mutationType })?.kind
  t.equal(apply('{"add":["a","b"]}'), 'written')
  cluster.network.cut('h1', 'h2')
  t.equal(client.delete('h1', key)?.kind, 'written')
  t.equal(apply('{"remove":["a"]}'), 'refused')
})

t.test('erasure: a host is away while a value replaces another and expires → neither comes back', async t => {
  const { cluster, client } = servingCluster({ seed: 5, hosts: 3, ...quick })
  const key = keyOfText('b', 'k')
  const old = client.put('h1', key, 'old', undefined, all)
  cluster.kill('h3', false)
  client.put('h1', key, 'brief', old?.kind === 'written' ? old.context : undefined, {}, { ttlSeconds: 1 })
  wait(cluster, 60_000)
  cluster.start('h3')
  t.ok(isEmptied(cluster, 120_000))
  wait(cluster, 60_000)
  t.same(recordsIn(cluster), [])
  calm(t, cluster)
})

t.test('I32: clocks jump a day ahead, on one host and on all → live values stay', async t => {
  const { cluster, client } = servingCluster({ seed: 6, hosts: 3, ...quick })
  const keys = Array.from({ length: 16 }, (_, index) => keyOfText('b', `k${index}`))
  for (const key of keys) client.put('h1', key, 'x', undefined, all, { ttlSeconds: 120 })
  cluster.kill('h2', false)
  cluster.host('h2').skew(dayMs)
  cluster.start('h2')
  wait(cluster, 30_000)
  cluster.kill('h2', false)
  cluster.host('h2').skew(0)
  cluster.start('h2')
  wait(cluster, 10_000)
  for (const name of ['h1', 'h2', 'h3']) cluster.host(name).skew(dayMs)
  wait(cluster, 30_000)
  for (const name of ['h1', 'h2', 'h3']) cluster.host(name).skew(0)
  for (const key of keys) t.same(shown(cluster, client, key), ['x'])
  t.ok(isEmptied(cluster, 90_000), 'they go when their time has come')
  calm(t, cluster)
})

t.test('erasure: the clock of the only host is set a day ahead → it is believed once it has held', async t => {
  const { cluster, client } = servingCluster({ seed: 7, hosts: 1, partitions })
  client.put('h1', keyOfText('b', 'k'), 'x', undefined, all, { ttlSeconds: 7_200 })
  cluster.host('h1').skew(dayMs)
  // The test's client polls each millisecond.
  cluster.simulation.host('tester').kill()
  wait(cluster, jumpHeldMs - 60_000)
  t.equal(sumOf(cluster, 'expired_erased_total'), 0)
  t.ok(isEmptied(cluster, 120_000))
  calm(t, cluster)
})

t.test('erasure: a host of the release before → values stay until it is upgraded, then a scan finds them', async t => {
  const { cluster, client } = servingCluster({ seed: 8, hosts: 3, ...quick })
  const restart = (name: string, version?: string): void => {
    cluster.kill(name, false)
    cluster.machine(name).version = version
    cluster.start(name)
    wait(cluster, 5_000)
  }
  restart('h3', versionWithRange('0', { least: 1, most: 8 }))
  for (let index = 0; index < 16; index++) client.put('h1', keyOfText('b', `k${index}`), 'x', undefined, all, { ttlSeconds: 1 })
  wait(cluster, 30_000)
  t.equal(recordsIn(cluster).length, 48)
  for (const name of ['h1', 'h2', 'h3']) restart(name)
  t.ok(isEmptied(cluster))
  calm(t, cluster)
})

t.test('erasure: more keys expire in one second than the list holds → all of them go', async t => {
  const { cluster, client } = servingCluster({ seed: 9, hosts: 1, threads: 1, partitions: 256 })
  wait(cluster, 10_000)
  const keys = Array.from({ length: 120_000 }, (_, index) => keyOfText('b', `k${index}`)).filter(
    key => partitionOf(positionOf(key), 256) === 0
  )
  t.ok(keys.length > limits.expiriesHeldMin / 256)
  for (const key of keys) client.startPut('h1', key, 'x', 20)
  wait(cluster, 1_000)
  t.equal(recordsIn(cluster).length, keys.length)
  t.ok(isEmptied(cluster, 90_000))
  calm(t, cluster)
})

t.test('erasure: ten minutes of steady writes with a short time to live → the number of records stays flat', async t => {
  const weather = { delayMinMs: 20, delayMaxMs: 60 }
  const { cluster, client } = servingCluster({ seed: 10, hosts: 3, partitions, isRepairing: true, weather })
  const perSecond = 20
  let written = 0
  const counts: number[] = []
  for (let second = 0; second < 600; second++) {
    for (let index = 0; index < perSecond; index++) {
      client.startPut(`h${1 + (written % 3)}`, keyOfText('b', `k${written++}`), 'x', 5)
      wait(cluster, 1_000 / perSecond)
    }
    if (second % 5 === 0) counts.push(recordsIn(cluster).length / 3)
  }
  t.ok(sumOf(cluster, 'tombstones_purged_total') > 3 * 0.9 * written)
  t.ok(Math.max(...counts) <= 60 * perSecond, `at most the writes of a minute: ${Math.max(...counts)} keys`)
  calm(t, cluster)
})

/** Collects the keys that scans return, until the test ends. */
function scannedKeys(t: Test): Set<Key> {
  const keys = new Set<Key>()
  const scan = Reflect.get(MemoryStore.prototype, 'scan')
  t.capture(MemoryStore.prototype, 'scan', function (this: MemoryStore, ...given: Parameters<typeof scan>) {
    const page = scan.apply(this, given)
    for (const { key } of page.pairs) keys.add(key)
    return page
  })
  return keys
}

t.test('erasure: all hosts restart → a bucket is read only once it has something to erase or purge, and that goes', async t => {
  const { cluster, client } = servingCluster({ seed: 41, hosts: 3, partitions: 8, floors: quick.floors })
  const keysIn = (bucket: string): Key[] => Array.from({ length: 80 }, (_, index) => keyOfText(bucket, `k${index}`))
  for (const key of [...keysIn('a'), ...keysIn('b'), ...keysIn('c')]) client.put('h1', key, 'x', undefined, all)
  const [deleted, brief] = [keyOfText('b', 'k1'), keyOfText('c', 'brief')]
  client.put('h1', brief, 'x', undefined, all, { ttlSeconds: 90 })
  client.delete('h1', deleted, all)
  for (const { name } of cluster.machines) cluster.kill(name, false)
  t.equal(recordsIn(cluster, deleted).length, 3)
  const scanned = scannedKeys(t)
  for (const { name } of cluster.machines) cluster.start(name)
  const readIn = (bucket: string): number => [...scanned].filter(key => bucketOf(key) === bucket).length
  wait(cluster, 30_000)
  client.delete('h1', keyOfText('a', 'k1'), all)
  wait(cluster, 20_000)
  t.same([recordsIn(cluster, deleted).length, recordsIn(cluster, keyOfText('a', 'k1')).length, scanned.has(brief)], [0, 0, false])
  t.ok(cluster.simulation.runUntil(() => recordsIn(cluster, brief).length === 0, 90_000, 500))
  t.ok(readIn('a') <= partitions + 1, `the first record of each partition at most: ${readIn('a')}`)
  calm(t, cluster)
})

t.test(
  'sizes: values expire, are erased and are deleted → each replica counts what a reader sees, mostly without a scan',
  async t => {
    const { cluster, client } = servingCluster({ seed: 42, hosts: 3, partitions: 4, floors: quick.floors })
    client.setBucket('counts', { type: 'counter' })
    const keys = Array.from({ length: 1_500 }, (_, index) => keyOfText(['a', 'a-b', 'counts', 'z'][index % 4]!, `k${index}`))
      .filter(key => partitionOf(positionOf(key), 4) === 0)
      .slice(0, 60)
    for (const [index, key] of keys.entries()) {
      client.put('h1', key, '1', undefined, all, { ttlSeconds: bucketOf(key) === 'a' || index % 3 === 0 ? 0 : 8 + (index % 7) })
      if (index % 5 === 0) client.put('h2', key, '2', undefined, all, { ttlSeconds: bucketOf(key) === 'a' ? 0 : 10 })
      if (index % 11 === 0) client.delete('h1', key, all)
    }
    const counted = (host: string): { sums: Record<string, number>; pages: number } => {
      const sums: Record<string, number> = {}
      for (let pages = 1, after: Key | undefined; ; pages++) {
        const reply = client.vnode(host, keys[0]!, replyTo => ({ kind: 'count', after, replyTo }))
        if (reply?.kind !== 'counted') throw new Error(`${host} did not count`)
        for (const each of reply.buckets) sums[each.bucket] = (sums[each.bucket] ?? 0) + each.keys
        if ((after = reply.next) === undefined) return { sums, pages }
      }
    }
    const seen = (host: string): Record<string, number> => {
      const sums: Record<string, number> = {}
      for (const [key, record] of cluster.machine(host).disk.pairs(0) ?? [])
        if (key > systemKeysEnd && hasValue(decodeSiblings(record), cluster.clock.wallMs()))
          sums[bucketOf(key)] = (sums[bucketOf(key)] ?? 0) + 1
      return sums
    }
    const ways = new Set<string>()
    for (let step = 0; step < 30; step++) {
      for (const { name } of cluster.machines) {
        const before = seen(name)
        const { sums, pages } = counted(name)
        // A value may expire during the count.
        if (JSON.stringify(before) !== JSON.stringify(seen(name))) continue
        t.same(sums, before, `${name} after ${step} s`)
        const hasExpired = recordsIn(cluster).some(
          record => erasureOf(decodeSiblings(record), cluster.clock.wallMs()) !== undefined
        )
        if (hasExpired) ways.add(pages === 1 ? 'subtracted' : 'scanned')
      }
      wait(cluster, 1_000)
    }
    t.same([...ways].sort(), ['scanned', 'subtracted'])
    calm(t, cluster)
  }
)

t.test('erasure: the disk of the only host refuses the tombstone → the value goes once the disk works again', async t => {
  const { cluster, client } = servingCluster({ seed: 43, hosts: 1, ...quick })
  const { disk } = cluster.machine('h1')
  client.put('h1', keyOfText('b', 'k'), 'x', undefined, all, { ttlSeconds: 5 })
  wait(cluster, 4_000)
  disk.failing = true
  t.ok(cluster.simulation.runUntil(() => sumOf(cluster, 'expired_erased_total') > 0, 20_000, 100))
  wait(cluster, 500)
  const isErased = (): boolean =>
    recordsIn(cluster).every(record => decodeSiblings(record).versions.every(each => each.tombstone))
  t.notOk(isErased())
  disk.failing = false
  t.ok(cluster.simulation.runUntil(isErased, 20_000, 500))
  calm(t, cluster)
})

t.test(
  'erasure: a host falls silent after the first page of a scan → a later scan finds the values of the other pages',
  async t => {
    const { cluster, client } = servingCluster({ seed: 44, hosts: 2, partitions: 4 })
    const keys = Array.from({ length: 2_000 }, (_, index) => keyOfText('b', `k${index}`))
      .filter(key => partitionOf(positionOf(key), 4) === 0)
      .slice(0, 300)
    for (const key of keys) client.startPut('h1', key, 'x', 5)
    wait(cluster, 1_000)
    for (const { name } of cluster.machines) cluster.kill(name, false)
    cluster.simulation.watch(({ from, message }) => {
      if (message.kind === 'ask-guard' && from?.endsWith('.eraser')) cluster.network.cut('h1', 'h2')
    })
    for (const { name } of cluster.machines) cluster.start(name)
    wait(cluster, 30_000)
    t.equal(sumOf(cluster, 'expired_erased_total'), 0)
    cluster.simulation.watch(undefined)
    cluster.network.heal()
    t.ok(cluster.simulation.runUntil(() => sumOf(cluster, 'expired_erased_total') === keys.length, 60_000, 500))
    calm(t, cluster)
  }
)
