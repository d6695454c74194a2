import t from 'tap'
import { bucketsWithProperties, type BucketTable } from '../../../actors/ring/bucket-table.ts'
import type { BucketReply, GossipMessage } from '../../../actors/membership/gossip-protocol.ts'
import type { Ref } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { limits } from '../../../model/limits.ts'
import { MembershipCluster } from '../../../simulation/cluster/membership-cluster.ts'
import { fits } from '../../patterns.ts'

type Cleared = Extract<GossipMessage, { kind: 'set-bucket' }>['cleared']

const weather = { delayMinMs: 0.2, delayMaxMs: 5 }
const noReply = { address: 'h1.system.nobody', correlation: 0, incarnation: 0 } as unknown as Ref<BucketReply>

class Rig extends MembershipCluster {
  constructor(seed: number, hosts: number, table: BucketTable = {}) {
    super({ seed, hosts, areMembers: true, weather })
    for (const host of this.hosts.values()) host.saved = { ...host.saved!, table }
    this.startAll()
    this.run(2_000)
  }

  set(by: string, bucket: string, properties: Partial<BucketProperties>, cleared?: Cleared): void {
    const more = cleared === undefined ? {} : { cleared }
    this.host(by).tells({ kind: 'set-bucket', bucket, properties, ...more, replyTo: noReply })
  }

  remove(by: string, bucket: string): void {
    this.set(by, bucket, {}, 'all')
  }

  /** A bucket's own properties, according to a host; '' if it has none. */
  seen(by: string, bucket: string): string {
    const entry = this.host(by).table[bucket]
    return entry === undefined || entry.removal !== undefined ? '' : JSON.stringify(entry.properties)
  }

  agree(bucket: string, on: string): boolean {
    return this.running.every(({ name }) => this.seen(name, bucket) === on)
  }
}

t.test(
  'bucket: its properties are removed while hosts are away → they do not return with those hosts, nor after a full restart',
  async t => {
    for (const seed of [1, 2]) {
      const cluster = new Rig(seed, 5)
      cluster.set('h1', 'a', { ttl: 60, n: 2 })
      cluster.set('h2', 'b', { ttl: 5 })
      t.ok(cluster.until(() => cluster.agree('a', '{"ttl":60,"n":2}') && cluster.agree('b', '{"ttl":5}'), 5_000))
      cluster.run(1_000)
      cluster.kill('h4')
      cluster.network.isolate('h5')
      cluster.run(20_000)
      cluster.remove('h2', 'a')
      cluster.set('h1', 'b', {}, ['ttl'])
      t.ok(cluster.until(() => ['h1', 'h2', 'h3'].every(name => cluster.seen(name, 'a') === ''), 5_000))
      t.equal(cluster.seen('h5', 'a'), '{"ttl":60,"n":2}', 'h5 does not know of the removal')
      cluster.network.heal()
      cluster.start('h4')
      t.ok(
        cluster.until(() => cluster.isConverged() && cluster.agree('a', '') && cluster.agree('b', ''), 60_000),
        `seed ${seed}`
      )
      cluster.run(30_000)
      t.ok(cluster.agree('a', '') && cluster.agree('b', ''))
      for (const name of cluster.names) cluster.kill(name)
      cluster.startAll()
      cluster.run(30_000)
      t.ok(cluster.agree('a', ''))
      cluster.set('h5', 'a', { ttl: 7 })
      t.ok(
        cluster.until(() => cluster.agree('a', '{"ttl":7}'), 5_000),
        'the bucket can be set again'
      )
      t.same(cluster.crashes, [])
    }
  }
)

t.test(
  'bucket: bucketRemovalsMax reached → another removal is refused until all hosts know the earlier ones, which are then forgotten',
  async t => {
    const removals = Array.from({ length: limits.bucketRemovalsMax }, (_, index) => {
      return [`b${index}`, { version: 2, writer: 'h1', properties: {}, removal: index + 1 }] as const
    })
    const last = { version: 1, writer: 'h1', properties: { ttl: 60 } }
    const cluster = new Rig(4, 3, Object.fromEntries([...removals, ['last', last]]))
    const kept = (by: string): number =>
      Object.values(cluster.host(by).table).filter(({ removal }) => removal !== undefined).length
    cluster.kill('h3')
    cluster.run(620_000)
    cluster.remove('h1', 'last')
    cluster.run(5_000)
    t.equal(cluster.seen('h1', 'last'), '{"ttl":60}', 'refused, because h3 may have missed removals')
    cluster.start('h3')
    cluster.run(620_000)
    cluster.remove('h1', 'last')
    t.ok(
      cluster.until(() => ['h1', 'h2', 'h3'].every(name => kept(name) === 1), 10_000),
      `${kept('h1')} ${kept('h2')} ${kept('h3')}`
    )
    cluster.run(60_000)
    t.ok(cluster.agree('last', '') && cluster.agree('b0', ''))
    t.same(cluster.crashes, [])
  }
)

t.test('bucket: both sides of a partition change it → each property has its latest change, under one version', async t => {
  const stored = { version: 3, writer: 'h3', properties: { ttl: 60, rate: 5 } }
  const cluster = new Rig(5, 4, { changed: stored, dropped: stored, reset: stored, emptied: stored, resized: stored })
  cluster.network.isolate('h4')
  for (const rate of [6, 7, 8]) cluster.set('h1', 'changed', { rate, type: 'map' }, ['ttl'])
  cluster.remove('h1', 'dropped')
  cluster.set('h2', 'reset', { type: 'counter' })
  cluster.set('h2', 'emptied', {}, ['ttl'])
  cluster.set('h2', 'resized', { n: 1 })
  cluster.run(20_000)
  cluster.set('h4', 'changed', { rate: 9, w: 1 })
  cluster.set('h4', 'dropped', { w: 1 })
  cluster.remove('h4', 'reset')
  cluster.set('h4', 'emptied', {}, ['rate'])
  cluster.set('h4', 'resized', { ttl: 1 })
  cluster.run(1_000)
  cluster.network.heal()
  cluster.run(60_000)
  const { table } = cluster.host('h1')
  t.strictSame(table['changed']?.properties, { rate: 9, type: 'map', w: 1 })
  t.strictSame(table['dropped']?.properties, { w: 1 })
  t.strictSame(table['reset']?.properties, { type: 'counter' })
  t.same(bucketsWithProperties(table).sort(), ['changed', 'dropped', 'reset', 'resized'])
  fits(t, table['resized'], { properties: { n: 1, ttl: 1 }, resize: { former: [{ n: 3 }] } })
  cluster.run(10_000)
  for (const name of cluster.names) t.same(cluster.host(name).table, table, name)
  t.same(cluster.crashes, [])
})

t.test('bucket: a ttl is removed at a host that missed its setting and knows no properties → it is gone everywhere', async t => {
  const cluster = new Rig(3, 3)
  cluster.network.isolate('h3')
  cluster.set('h1', 'a', { ttl: 60, r: 2 })
  cluster.run(5_000)
  cluster.set('h3', 'a', {}, ['ttl'])
  cluster.run(100)
  cluster.network.heal()
  t.ok(cluster.until(() => cluster.agree('a', '{"r":2}'), 60_000))
})
