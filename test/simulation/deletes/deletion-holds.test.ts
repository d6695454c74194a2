// test: slow, seconds 240
import { deepStrictEqual } from 'node:assert'
import t, { type Test } from 'tap'
import { ringKeeperOf, type RingKeeperReply } from '../../../actors/membership/ring-keeper-protocol.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { bucketOf, keyOfText, systemKeysEnd } from '../../../model/key.ts'
import { isDeleted } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { endRestore } from '../../../ops/backup/open-restore.ts'
import { deletionHoldsOf, holdAdvice, holdText } from '../../../ops/cluster/deletion-holds.ts'
import type { SimulatedCluster, SimulationOptions } from '../../../simulation/cluster/simulated-cluster.ts'
import { rejectsWith } from '../../patterns.ts'
import { backupDirectory, BackupOperator } from '../backup/backup-rig.ts'
import { sumOf } from '../repair/exchange-cluster.ts'
import { servingCluster, type SimulatedClient } from '../serving-cluster.ts'

const partitions = 4
const keyCount = 24

class Rig {
  readonly cluster: SimulatedCluster
  readonly client: SimulatedClient
  readonly operator: BackupOperator

  constructor(t: Test, options: Partial<SimulationOptions> = {}) {
    const floors = { roundMs: 2_000, pauseMsMax: 300_000 }
    const serving = servingCluster({ seed: 1, hosts: 3, isRepairing: true, floors, ...options, partitions })
    this.cluster = serving.cluster
    this.client = serving.client
    this.operator = new BackupOperator(this.cluster)
    t.teardown(() => deepStrictEqual(this.cluster.crashes, []))
  }

  fill(bucket: string, more: { readonly ttlSeconds?: number } = {}): void {
    for (let at = 0; at < keyCount; at++) this.client.put('h1', keyOfText(bucket, `k${at}`), 'x', undefined, {}, more)
  }

  /** Leaves tombstones in the bucket `gone`, and values that expire in `cache`. */
  litter(): void {
    this.fill('gone')
    for (let at = 0; at < keyCount; at++) this.client.delete('h1', keyOfText('gone', `k${at}`))
    this.fill('cache', { ttlSeconds: 1 })
  }

  /** The values and the tombstones of a bucket at h1. */
  stored(bucket: string): [values: number, tombstones: number] {
    const { disk } = this.cluster.machine('h1')
    const pairs = [...disk.partitions()].flatMap(partition => [...disk.pairs(partition)!])
    const records = pairs.filter(([key]) => key > systemKeysEnd && bucketOf(key) === bucket)
    const tombstones = records.filter(([, record]) => isDeleted(decodeSiblings(record))).length
    return [records.length - tombstones, tombstones]
  }

  wait(seconds: number): void {
    this.cluster.clock.advance(seconds * 1_000)
  }

  async holds() {
    const { core } = this.operator
    const keeper = ringKeeperOf(threadAddressOf('h1', 'system'))
    const { view } = await this.operator.during(core.ask<RingKeeperReply>(keeper, { kind: 'describe-cluster' }, 2_000))
    return this.operator.during(deletionHoldsOf(core, view, 2_000))
  }

  /** Each hold as its work, its cause, and one further member. */
  async causes(member?: 'host' | 'bucket'): Promise<string[]> {
    return (await this.holds()).map(hold => [hold.work, hold.cause, member && hold[member]].join(' ').trim()).sort()
  }

  open(id: string, bucket?: string): Promise<void> {
    return this.operator.during(this.operator.requests.openRestore(id, 0, partitions, bucket))
  }

  closeAll(): Promise<readonly string[]> {
    return this.operator.during(endRestore(this.operator.requests, this.cluster.clock.host('operator'), undefined))
  }
}

t.test('holds: a restore of one bucket stays open → other buckets expire, and a close without a backup frees all', async t => {
  const rig = new Rig(t)
  const directory = backupDirectory(t)
  rig.fill('orders', { ttlSeconds: 10 })
  await rig.operator.restore(directory, await rig.operator.backUp(directory), { bucket: 'orders', staysOpen: true })
  rig.litter()
  rig.wait(200)
  t.strictSame(rig.stored('cache'), [0, keyCount], 'erased, but not purged')
  t.strictSame(rig.stored('orders'), [keyCount, 0], 'the backup may hold a renewal')
  t.strictSame(await rig.causes('bucket'), ['expiry restore orders', 'purge restore orders'])
  const purge = (await rig.holds()).find(({ work }) => work === 'purge')!
  t.equal(
    holdText(purge),
    'tombstones have been waiting to be erased for 3 minutes in 4 partitions, because a restore of the bucket orders is open'
  )
  t.match(holdAdvice(purge).remedy, 'carillon restore --close')
  t.equal(sumOf(rig.cluster, 'tombstones_waiting'), 2 * keyCount)
  t.ok(sumOf(rig.cluster, 'deletions_held_seconds') > 300)

  t.strictSame(await rig.closeAll(), [])
  rig.wait(20)
  for (const bucket of ['orders', 'cache', 'gone']) t.strictSame(rig.stored(bucket), [0, 0], 'without the long pause')
  t.strictSame(await rig.holds(), [])
  t.equal(sumOf(rig.cluster, 'tombstones_waiting') + sumOf(rig.cluster, 'deletions_held_seconds'), 0)
})

t.test('holds: restores share a mark → it only widens, also across a restart', async t => {
  const rig = new Rig(t, { hosts: 1 })
  const erases = (): string[] => {
    for (const bucket of ['a', 'b', 'c']) rig.fill(bucket, { ttlSeconds: 1 })
    rig.wait(20)
    return ['a', 'b', 'c'].filter(bucket => rig.stored(bucket)[0] === 0)
  }
  await rig.open('one', 'a')
  t.strictSame(erases(), ['b', 'c'])
  await rig.open('one', 'b')
  rig.cluster.kill('h1', true)
  rig.cluster.start('h1')
  rig.wait(10)
  t.strictSame(erases(), ['c'])
  await rig.open('one')
  await rig.open('one', 'a')
  t.strictSame(erases(), [])
  await rig.open('another', 'c')
  await rig.closeAll()
  t.strictSame(erases(), ['a', 'b', 'c'])
})

t.test('holds: a host of an earlier release → a close without a backup is refused', async t => {
  const rig = new Rig(t, { hosts: 2 })
  await rig.open('one')
  rig.cluster.kill('h2', false)
  rig.cluster.machine('h2').version = versionWithRange('0.6.0', { least: 1, most: 19 })
  rig.cluster.start('h2')
  rig.wait(10)
  await rejectsWith(t, rig.closeAll(), { code: 'bad_request' })
})

t.test('holds: a host is down → it is named after two minutes, and no longer once it is back', async t => {
  const rig = new Rig(t)
  rig.cluster.kill('h3', false)
  rig.wait(20)
  rig.litter()
  rig.wait(60)
  t.strictSame(await rig.holds(), [])
  rig.wait(90)
  t.strictSame(await rig.causes('host'), ['expiry host_away h3', 'purge host_away h3'])
  rig.cluster.start('h3')
  rig.wait(90)
  t.strictSame([await rig.holds(), rig.stored('cache'), rig.stored('gone')], [[], [0, 0], [0, 0]])
})

t.test('holds: a host is down, and nothing is deleted or has expired → none', async t => {
  const rig = new Rig(t)
  rig.fill('lasting', { ttlSeconds: 3_600 })
  rig.cluster.kill('h3', false)
  rig.wait(150)
  t.strictSame(await rig.holds(), [])
})

t.test('holds: a clock is an hour behind → expiry names its host; one that is ahead holds nothing', async t => {
  const rig = new Rig(t)
  rig.fill('cache', { ttlSeconds: 10 })
  rig.fill('lasting', { ttlSeconds: 1_800 })
  rig.cluster.host('h2').skew(-3_600_000)
  rig.wait(150)
  t.strictSame(await rig.causes('host'), ['expiry clock h2'])
  rig.cluster.host('h2').skew(3_600_000)
  rig.wait(150)
  t.strictSame([await rig.holds(), rig.stored('cache'), rig.stored('lasting')], [[], [0, 0], [keyCount, 0]])
})

t.test('holds: another datacenter is up but stores nothing → it is behind', async t => {
  const rig = new Rig(t, { hosts: 1, datacenters: 2 })
  rig.cluster.machine('h2').disk.full = true
  rig.litter()
  rig.wait(150)
  t.strictSame(await rig.causes('host'), ['purge datacenter_behind h1'])
})
