import t from 'tap'
import { settableProperties } from '../../../ops/buckets/consistent-bucket.ts'
import { contextOfBytes, decodeSiblings, decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { type Key, keyOfText, partitionOf, positionOf, systemKeysEnd } from '../../../model/key.ts'
import { shownVersions } from '../../../model/mergeable/folded.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { isDeleted, newestFirst } from '../../../model/versions/siblings.ts'
import type { SimulatedCluster, StoreWrite } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { servingCluster } from '../serving-cluster.ts'
import { backupDirectory, BackupOperator, keepsTombstones } from './backup-rig.ts'
import { areEqual, crashesOf, sumOf } from '../repair/exchange-cluster.ts'

const partitions = 8
const quick = { partitions, isRepairing: true, floors: { roundMs: 1_000, pauseMsMax: 5_000 } }
const keyAt = (index: number): Key => keyOfText('b', `k${index}`)

/** User records on a machine's disk, as hex. */
function recordsOf(cluster: SimulatedCluster, name: string): Map<Key, string> {
  const { disk } = cluster.machine(name)
  const records = new Map<Key, string>()
  for (const partition of disk.partitions())
    for (const [key, record] of disk.pairs(partition) ?? [])
      if (key > systemKeysEnd) records.set(key, Buffer.from(record).toString('hex'))
  return records
}

function recordOf(cluster: SimulatedCluster, name: string, key: Key): Uint8Array | undefined {
  return cluster
    .machine(name)
    .disk.pairs(partitionOf(positionOf(key), partitions))
    ?.get(key)
}

/** Finds dots that name two values, on any host of a cluster. */
class DotOracle {
  readonly reused: string[] = []
  readonly #values = new Map<string, string>()

  readonly onWrite = ({ key, record }: StoreWrite): void => {
    if (record === undefined || key <= systemKeysEnd) return
    for (const { vnode, counter, value, tombstone } of decodeSiblings(record).versions) {
      const dot = `${vnode}:${counter}`
      const what = `${key} ${tombstone} ${Buffer.from(value).toString('hex')}`
      const before = this.#values.get(dot)
      if (before !== undefined && before !== what) this.reused.push(`${dot}: ${before} and ${what}`)
      this.#values.set(dot, what)
    }
  }
}

t.test(
  'restore from 3 hosts to 3 or 1, with other partitions → the same records; old contexts work, and a second run changes nothing',
  async t => {
    const source = servingCluster({ seed: 401, hosts: 3, partitions, ...keepsTombstones })
    for (let index = 0; index < 40; index++) source.client.put('h1', keyAt(index), `v${index}`, undefined, { level: 'all' })
    source.client.put('h2', keyAt(1), 'sibling', undefined, { level: 'all' })
    source.client.delete('h3', keyAt(2), { level: 'all' })
    const before = recordsOf(source.cluster, 'h1')
    const seen = contextOfBytes(recordOf(source.cluster, 'h1', keyAt(1))!)
    const directory = backupDirectory(t)
    const cut = await new BackupOperator(source.cluster).backUp(directory)

    const { cluster, client } = servingCluster({ seed: 402, hosts: 1, partitions: 32 })
    // Simulated hosts have uids by their number. Only `uidFirst` makes those of two clusters differ.
    for (const part of cut.parts) t.ok(part.isProven)
    const operator = new BackupOperator(cluster)
    await t.rejects(operator.restore(directory, cut), /in another cluster, by a host with the same uid as h1/)
    const foreign = servingCluster({ seed: 403, hosts: 3, partitions, uidFirst: 5_000 })
    const other = new BackupOperator(foreign.cluster)
    const dry = await other.restore(directory, cut, { isDry: true })
    fits(t, dry, { new: 40, merged: 0, known: 0 })
    t.equal(recordsOf(foreign.cluster, 'h1').size, 0, 'a dry run writes nothing')
    fits(t, await other.restore(directory, cut), { new: 40, failed: 0, obsolete: 0 })
    for (const name of ['h1', 'h2', 'h3']) t.same(recordsOf(foreign.cluster, name), before)
    fits(t, await other.restore(directory, cut), { new: 0, merged: 0, known: 40 })
    t.same(recordsOf(foreign.cluster, 'h2'), before)

    const single = servingCluster({ seed: 404, hosts: 1, partitions: 32, uidFirst: 6_000 })
    fits(t, await new BackupOperator(single.cluster).restore(directory, cut), { new: 40, failed: 0 })
    t.same(recordsOf(single.cluster, 'h1'), before)
    t.same(single.client.values('h1', keyAt(1)), ['sibling', 'v1'])
    t.equal(single.client.put('h1', keyAt(1), 'merged', seen)?.kind, 'written')
    t.same(single.client.values('h1', keyAt(1)), ['merged'])
    t.same(client.values('h1', keyAt(1)), [])
    t.same([...crashesOf(foreign.cluster), ...crashesOf(single.cluster)], [])
  }
)

t.test(
  'I6, I12: restore into the same cluster after more writes → newer values and deletes win; with asNew, deleted values return',
  async t => {
    const oracle = new DotOracle()
    const { cluster, client } = servingCluster({ seed: 411, hosts: 3, ...quick, onWrite: oracle.onWrite })
    const [kept, replaced, deleted, purged, lost, two] = Array.from({ length: 6 }, (_, index) => keyAt(index)) as [
      Key,
      Key,
      Key,
      Key,
      Key,
      Key
    ]
    for (const key of [kept, replaced, deleted, purged, lost, two]) client.put('h1', key, 'old', undefined, { level: 'all' })
    client.put('h2', two, 'beside', undefined, { level: 'all' })
    const directory = backupDirectory(t)
    const operator = new BackupOperator(cluster)
    const cut = await operator.backUp(directory)

    const context = contextOfBytes(recordOf(cluster, 'h1', replaced)!)
    t.equal(client.put('h2', replaced, 'new', context, { level: 'all' })?.kind, 'written')
    t.equal(client.delete('h3', purged)?.kind, 'written')
    t.equal(client.delete('h3', two)?.kind, 'written')
    const isGone = () => recordsOf(cluster, 'h1').size === 4 && areEqual(cluster.machines)
    t.ok(cluster.simulation.runUntil(isGone, 300_000, 1_000), 'purged')
    for (const { name } of cluster.machines) {
      cluster.kill(name, false)
      const { disk } = cluster.machine(name)
      disk.write([{ partition: partitionOf(positionOf(lost), partitions), key: lost, record: undefined }])
      disk.flush()
      cluster.start(name)
    }
    t.ok(cluster.simulation.runUntil(() => client.get('h1', kept, { level: 'all' })?.kind === 'got', 60_000, 500))
    t.equal(client.delete('h1', deleted, { level: 'all' })?.kind, 'written')
    // Otherwise it may be purged between the dry run and the restore.
    const isPurged = () => recordsOf(cluster, 'h1').size === 2 && areEqual(cluster.machines)
    t.ok(cluster.simulation.runUntil(isPurged, 300_000, 1_000), 'purged, too')

    const dry = await operator.restore(directory, cut, { isDry: true })
    const figures = await operator.restore(directory, cut)
    t.same({ ...figures, bytes: 0 }, { ...dry, bytes: 0 }, 'the dry run predicted it')
    t.equal(figures.new + figures.obsolete + figures.known + figures.deleted, 6)
    t.same(client.values('h1', kept, { level: 'all' }), ['old'])
    t.same(client.values('h1', replaced, { level: 'all' }), ['new'])
    for (const key of [deleted, purged, two]) t.same(client.values('h2', key, { level: 'all' }), [], 'it stays deleted')
    for (const name of ['k3', 'k5']) t.ok(operator.refusals.includes(`obsolete ${name}`), `${name}: ${operator.refusals.join()}`)

    const asNew = await operator.restore(directory, cut, { asNew: true })
    t.equal(asNew.deleted + asNew.obsolete, 0)
    t.ok(asNew.minted >= 3)
    for (const key of [deleted, purged, lost]) t.same(client.values('h3', key, { level: 'all' }), ['old'])
    t.same(client.values('h3', two, { level: 'all' }), ['beside', 'old'])
    fits(t, await operator.restore(directory, cut, { asNew: true }), { minted: 0, failed: 0 }, 'a second run writes nothing')
    t.same(client.values('h3', two, { level: 'all' }), ['beside', 'old'])
    for (let round = 0; round < 3; round++) for (let index = 0; index < 6; index++) client.put('h1', keyAt(index), `on${round}`)
    cluster.clock.advance(60_000)
    t.same(oracle.reused, [])
    t.same(crashesOf(cluster), [])
  }
)

t.test(
  'I5, I12: a restore is interrupted, and a key is deleted → no floor rises until the restore is complete, then tombstones are purged',
  async t => {
    const source = servingCluster({ seed: 421, hosts: 3, partitions, ...keepsTombstones })
    for (let index = 0; index < 120; index++) source.client.put('h1', keyAt(index), `v${index}`, undefined, { level: 'all' })
    for (let index = 0; index < 120; index += 10) source.client.delete('h1', keyAt(index), { level: 'all' })
    const directory = backupDirectory(t)
    const cut = await new BackupOperator(source.cluster).backUp(directory)

    const { cluster, client } = servingCluster({ seed: 422, hosts: 3, ...quick, uidFirst: 5_000 })
    const operator = new BackupOperator(cluster)
    const stop = new AbortController()
    let batches = 0
    operator.before = name => {
      if (name === 'restore-records' && ++batches === 5) stop.abort()
    }
    const some = await operator.restore(directory, cut, { inFlightMax: 1 }, stop.signal)
    t.ok(some.records > 0 && some.records < 120, `${some.records} of 120 records were restored`)
    const there = [...recordsOf(cluster, 'h1')].filter(([, hex]) => !isDeleted(decodeSiblings(Buffer.from(hex, 'hex'))))
    const [[deletedKey]] = there as [[Key, string]]
    t.equal(client.delete('h2', deletedKey)?.kind, 'written')
    for (const { name } of cluster.machines) cluster.restartThread(name, 'data-0')
    cluster.clock.advance(120_000)
    t.equal(sumOf(cluster, 'floors_raised_total'), 0)

    operator.before = () => {}
    const rest = await operator.restore(directory, cut)
    fits(t, rest, { obsolete: 0, deleted: 1, failed: 0 })
    for (let index = 0; index < 120; index++) {
      const expected = index % 10 === 0 || keyAt(index) === deletedKey ? [] : [`v${index}`]
      t.same(client.values('h3', keyAt(index), { level: 'all' }), expected, `k${index}`)
    }
    const areGone = () => recordsOf(cluster, 'h1').size === 120 - 12 - 1 && areEqual(cluster.machines)
    t.ok(cluster.simulation.runUntil(areGone, 300_000, 1_000), 'tombstones are purged')
    t.ok(sumOf(cluster, 'floors_raised_total') > 0)
    fits(t, await operator.restore(directory, cut), { new: 0, obsolete: 1, known: 119 })
    t.same(client.values('h3', deletedKey, { level: 'all' }), [], 'the key stays deleted')
    t.same(crashesOf(cluster), [])
  }
)

t.test('a standby cluster gets each incremental cut → it always equals the last one', async t => {
  const source = servingCluster({ seed: 431, hosts: 3, partitions, ...keepsTombstones })
  const directory = backupDirectory(t)
  const from = new BackupOperator(source.cluster)
  const standby = servingCluster({ seed: 432, hosts: 3, ...quick, uidFirst: 5_000 })
  const to = new BackupOperator(standby.cluster)
  for (let round = 0; round < 3; round++) {
    for (let index = 0; index < 20; index++) {
      const key = keyAt(round * 10 + index)
      const held = recordOf(source.cluster, 'h1', key)
      const seen = held === undefined ? undefined : contextOfBytes(held)
      source.client.put('h1', key, `r${round}`, seen, { level: 'all' })
    }
    source.client.delete('h2', keyAt(round), { level: 'all' })
    const cut = await from.backUp(directory, { isIncremental: round > 0 })
    fits(t, await to.restore(directory, cut, { staysOpen: true }), { obsolete: 0, deleted: 0, failed: 0 })
    standby.cluster.clock.advance(30_000)
    for (const name of ['h1', 'h3']) t.same(recordsOf(standby.cluster, name), recordsOf(source.cluster, 'h1'))
  }
  t.equal(sumOf(standby.cluster, 'floors_raised_total'), 0)
  await to.close(directory, await directory.manifest(undefined))
  const areGone = () => standby.cluster.machines.every(({ name }) => recordsOf(standby.cluster, name).size === 37)
  t.ok(standby.cluster.simulation.runUntil(areGone, 300_000, 1_000), 'its tombstones are purged once the restore is closed')
  t.same(crashesOf(standby.cluster), [])
})

/** For each bucket: its properties, what is written to its key, and the values that a read then shows, newest first. */
const typed: Readonly<Record<string, readonly [properties: object, writes: readonly string[], shown: readonly string[]]>> = {
  plain: [{ n: 3 }, ['1', '2'], ['2', '1']],
  latest: [{ resolver: 'last-write-wins' }, ['1', '2'], ['2']],
  voted: [{ type: 'consistent' }, ['1', '2'], ['2']],
  counter: [{ type: 'counter' }, ['{"increment":4,"id":"a"}', '{"increment":3}'], ['7']],
  set: [{ type: 'set' }, ['{"add":["b"]}', '{"add":["a"],"id":"a"}'], ['["a","b"]']],
  map: [{ type: 'map' }, ['{"set":{"list":[2,1,2]}}', '{"increment":{"n":1}}'], ['{"list":[2,1,2],"n":1}']],
  register: [{ type: 'register' }, ['{"set":1}', '{"set":[2,1]}'], ['[2,1]']],
  flag: [{ type: 'flag' }, ['{"set":true}', '{"set":false}'], ['false']]
}
const ttlSeconds = 86_400

class TypedCluster {
  readonly serving: ReturnType<typeof servingCluster>
  readonly operator: BackupOperator

  constructor(seed: number) {
    this.serving = servingCluster({ seed, hosts: 3, ...quick, uidFirst: 10 * seed })
    this.operator = new BackupOperator(this.serving.cluster)
  }

  async setBucket(bucket: string, properties: object): Promise<void> {
    await this.operator.setBucket(bucket, properties)
    this.serving.cluster.clock.advance(2_000)
  }

  write(bucket: string, text: string, host = 'h1'): string | undefined {
    const contentType = text.startsWith('{') ? mutationType : 'application/json'
    this.serving.cluster.clock.advance(10)
    return this.serving.client.put(host, keyOfText(bucket, 'k'), text, undefined, {}, { contentType, ttlSeconds })?.kind
  }

  /** The values that expire within a day, but not within an hour. */
  read(bucket: string): string[] {
    const reply = this.serving.client.get('h2', keyOfText(bucket, 'k'), { level: 'all' })
    const record = decodeSiblingsOrEmpty(reply?.kind === 'got' ? reply.siblings : new Uint8Array(0))
    const nowMs = this.serving.cluster.clock.host('h2').wallMs()
    return shownVersions(record, nowMs + 3_600_000)
      .filter(({ expiresMs }) => expiresMs > 0 && expiresMs < nowMs + 1_000 * (ttlSeconds + 3_600))
      .toSorted(newestFirst)
      .map(({ value }) => Buffer.from(value).toString())
  }
}

t.test('values of every type, with a time to live → they come back as new, and in buckets with other properties', async t => {
  const source = new TypedCluster(441)
  for (const [bucket, [properties, writes]] of Object.entries(typed)) {
    await source.setBucket(bucket, properties)
    for (const [at, text] of writes.entries()) t.equal(source.write(bucket, text, `h${at + 1}`), 'written')
  }
  const directory = backupDirectory(t)
  const cut = await source.operator.backUp(directory)
  const buckets = Object.keys(typed)
  const expected = Object.values(typed).map(([, , shown]) => shown)

  await t.test('deleted by mistake, with and without their tombstones', async t => {
    const { cluster, client } = source.serving
    for (const isPurged of [false, true]) {
      for (const bucket of buckets) t.equal(client.delete('h3', keyOfText(bucket, 'k'))?.kind, 'written')
      if (isPurged) {
        for (const { name } of cluster.machines) cluster.host(name).skew(900_000)
        cluster.clock.advance(280_000)
        t.equal(source.write('set', '{"add":["a"],"id":"a"}', 'h2'), 'written')
        t.same(source.read('set'), [], 'a tombstone with ids stays for five minutes, even if clocks jump')
        for (const { name } of cluster.machines) cluster.host(name).skew(0)
        const areGone = () => cluster.machines.every(({ name }) => recordsOf(cluster, name).size === 0)
        t.ok(cluster.simulation.runUntil(areGone, 400_000, 1_000), 'purged')
      }
      fits(t, await source.operator.restore(directory, cut, { asNew: true }), { minted: buckets.length, failed: 0 })
      t.same(
        buckets.map(bucket => source.read(bucket)),
        expected
      )
      fits(t, await source.operator.restore(directory, cut, { asNew: true }), { minted: 0, failed: 0 })
    }
  })

  await t.test('another cluster, whose buckets have a resolver and a time to live → they get their types', async t => {
    const target = new TypedCluster(442)
    const withTypes = buckets.slice(2)
    for (const bucket of withTypes)
      await target.setBucket(bucket, { ttl: 5, ...(bucket !== 'voted' && { resolver: 'last-write-wins' }) })
    fits(t, await target.operator.restore(directory, cut), { failed: 0 })
    t.same(
      buckets.map(bucket => target.read(bucket)),
      expected
    )
    for (const text of ['{"increment":4,"id":"a"}', '{"increment":1}']) target.write('counter', text)
    t.same(target.read('counter'), ['8'], 'the ids came along')
  })

  await t.test(
    'another cluster, whose buckets have other types → the values are written, or reported if they do not fit',
    async t => {
      const target = new TypedCluster(443)
      const latest = { type: 'plain', resolver: 'last-write-wins' }
      const [counter, register, consistent] = ['counter', 'register', 'consistent'].map(type => ({ type }))
      const others = {
        plain: counter,
        latest: consistent,
        voted: counter,
        counter: latest,
        set: register,
        map: consistent,
        flag: counter
      }
      for (const [bucket, properties] of Object.entries(others)) await target.setBucket(bucket, properties!)
      fits(t, await target.operator.restore(directory, cut), { minted: 6, new: 1, failed: 1 })
      t.same(target.operator.refusals, ['failed k'])
      t.same(
        buckets.map(bucket => target.read(bucket)),
        [['2'], ...expected.slice(1, -1), []]
      )
      for (const bucket of ['plain', 'voted']) target.write(bucket, '{"increment":1}')
      t.same([target.read('plain'), target.read('voted')], [['3'], ['3']])
    }
  )
})

t.test('a bucket had other properties before it became consistent → a restore sets only those that fit', async t => {
  const earlier = { n: 1, r: 1, resolver: 'last-write-wins', durability: 'committed' } as const
  const properties = { ...earlier, type: 'consistent', w: 3, ttl: 60, home: 'dc1' } as const
  t.same(settableProperties(properties, 3), { type: 'consistent', w: 3, ttl: 60 })
  t.strictSame(settableProperties(earlier, 3), earlier, 'other buckets keep theirs')
})

t.test(
  'a consistent key of another cluster is deleted, and all hosts lose the receipt → doubtful in a second restore',
  async t => {
    const [source, target] = [new TypedCluster(451), new TypedCluster(452)]
    const buckets = ['kept', 'lost', 'purged', 'deleted']
    for (const bucket of buckets) {
      await source.setBucket(bucket, { type: 'consistent' })
      t.equal(source.write(bucket, '1'), 'written')
    }
    const directory = backupDirectory(t)
    const cut = await source.operator.backUp(directory)
    fits(t, await target.operator.restore(directory, cut), { minted: 4 })
    const { cluster, client } = target.serving
    const remove = (bucket: string) => t.equal(client.delete('h1', keyOfText(bucket, 'k'))?.kind, 'written')
    remove('purged')
    const isPurged = () => cluster.machines.every(({ name }) => recordsOf(cluster, name).size === 3)
    t.ok(cluster.simulation.runUntil(isPurged, 400_000, 1_000))
    const lost = keyOfText('lost', 'k')
    for (const { name, disk } of cluster.machines) {
      cluster.kill(name, false)
      const receipts = [...disk.pairs(0)!.keys()].filter(key => key.includes(cut.id))
      disk.write(receipts.map(key => ({ partition: 0, key, record: undefined })))
      disk.write([{ partition: partitionOf(positionOf(lost), partitions), key: lost, record: undefined }])
      disk.flush()
      cluster.start(name)
    }
    t.ok(cluster.simulation.runUntil(() => target.read('kept').length === 1, 60_000, 500))
    remove('deleted')

    fits(t, await target.operator.restore(directory, cut), { known: 1, minted: 1, doubtful: 2, failed: 0 })
    t.same(
      buckets.filter(bucket => target.read(bucket).length > 0),
      ['kept', 'lost']
    )
    fits(t, await target.operator.restore(directory, cut, { asNew: true }), { minted: 2, doubtful: 0 })
  }
)
