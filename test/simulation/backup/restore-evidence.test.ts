// test: slow
import t, { type Test } from 'tap'
import { decodeFloor, encodeFloor, floorsEnd, floorsStart } from '../../../actors/ring/floor-codec.ts'
import { errorOf } from '../../../api/requests/errors.ts'
import { fault } from '../../../model/fault.ts'
import type { MachineSnapshot } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { backupDirectory, BackupOperator } from './backup-rig.ts'
import { areAllEqual, datacenters } from '../datacenters/datacenters-cluster.ts'
import { areEqual, crashesOf } from '../repair/exchange-cluster.ts'
import { keyNamed, namesIn, Site } from './restore-site.ts'

const [invoices, tokens] = [namesIn('invoices'), namesIn('tokens', 48)]
const all = (value: string): string[] => invoices.map(() => value)

/** A new cluster that has got the later bucket of a cut, and has purged it. Its floors cover the earlier one. */
async function halfRestored(t: Test, seed: number) {
  const [source, target, directory] = [new Site(seed, 8, 1), new Site(seed + 1), backupDirectory(t)]
  for (const name of [...invoices, ...tokens]) source.put(name, '1')
  const cut = await source.operator.backUp(directory)
  await target.operator.restore(directory, cut, { bucket: 'tokens' })
  target.purge(tokens)
  return { target, restore: target.operator.restore.bind(target.operator, directory, cut) }
}

t.test(
  'restore bucket by bucket, with a purge, a restart and a join between → all comes back, except what was deleted',
  async t => {
    const { target, restore } = await halfRestored(t, 451)
    const { cluster } = target
    target.restart()
    cluster.start(cluster.add().name)
    target.until(() => cluster.machines.every(({ saved }) => saved?.members.filter(each => each.standing === 'up').length === 4))
    cluster.clock.advance(5_000)
    fits(t, await restore(), { new: 24, obsolete: 48, doubtful: 0, failed: 0 })
    for (const name of tokens) target.put(name, '2')
    target.purge([...tokens, invoices[0]!])
    fits(t, await restore(), { new: 0, known: 23, obsolete: 49, doubtful: 0 })
    t.same(target.read(invoices), all('1').with(0, ''))
    t.same(crashesOf(cluster), [])
  }
)

t.test('restore under floors, an owner is down → it fails, and succeeds once the owner is back', async t => {
  const { target, restore } = await halfRestored(t, 453)
  target.cluster.kill('h3', false)
  target.cluster.clock.advance(15_000)
  fits(t, await restore({ bucket: 'invoices' }), { failed: 24 })
  target.restart()
  fits(t, await restore({ bucket: 'invoices' }), { new: 24, failed: 0 })
  t.ok(areEqual(target.cluster.machines))
})

t.test('restore under floors, and a mirror, in one of two datacenters → the other ends equal', async t => {
  const [source, directory] = [new Site(462, 8, 1), backupDirectory(t)]
  const empty = await source.operator.backUp(directory)
  for (const name of [...invoices, ...tokens]) source.put(name, '1')
  const cut = await source.operator.backUp(directory)
  const rig = datacenters({ seed: 463, floors: { roundMs: 1_000, pauseMsMax: 3_000 } })
  const operator = new BackupOperator(rig.cluster)
  const holds = (count: number) => rig.until(() => areAllEqual(rig) && rig.heldBy('h5').size === count, 400_000)
  await operator.restore(directory, cut, { bucket: 'tokens' })
  fits(t, await operator.restore(directory, empty, { isMirror: true }), { removed: 48, failed: 0 })
  t.ok(holds(0))
  fits(t, await operator.restore(directory, cut), { new: 24, obsolete: 48, failed: 0 })
  t.ok(holds(24))
})

t.test('restore under floors of an earlier release → the records are doubtful, and asNew brings them back', async t => {
  const { target, restore } = await halfRestored(t, 455)
  target.restart(name => {
    const { disk } = target.cluster.machine(name)
    for (const partition of disk.partitions())
      for (const [key, record] of [...disk.pairs(partition)!].filter(([key]) => key > floorsStart && key < floorsEnd))
        disk.write([{ partition, key, record: encodeFloor({ ...decodeFloor(record)!, purges: undefined }) }])
    disk.flush()
  })
  for (let run = 0; run < 2; run++) fits(t, await restore(), { new: 0, doubtful: 24, obsolete: 48 })
  fits(t, await restore({ bucket: 'invoices', asNew: true }), { minted: 24, doubtful: 0 })
  fits(t, await restore(), { known: 24, doubtful: 0 })
  t.same(target.read(invoices), all('1'))
})

t.test('all hosts return to snapshots, serve, and get a later cut → lost writes return, and newer ones stay', async t => {
  const [site, directory] = [new Site(457), backupDirectory(t)]
  const voted = ['voted/idle', 'voted/read', 'voted/written']
  await site.operator.setBucket('voted', { type: 'consistent' })
  for (const name of [...voted, 'tokens/old']) site.put(name, '1')
  const snapshots = new Map<string, MachineSnapshot>()
  site.restart(name => snapshots.set(name, site.cluster.backUp(name)))
  // Each restart makes the next write take a higher round.
  for (const value of ['2', '3']) {
    site.restart()
    for (const name of [...voted, ...invoices]) site.put(name, value, { mode: 'set' })
  }
  const cut = await site.operator.backUp(directory)
  site.restart(name => site.cluster.restore(name, snapshots.get(name)!))
  site.put('voted/written', '4')
  t.same(site.read(['voted/read']), ['1'])
  site.purge(['tokens/old'])
  fits(t, await site.operator.restore(directory, cut), { new: 24, doubtful: 1, failed: 0 })
  t.same(site.read([...voted, ...invoices]), ['3', '3', '4', ...all('3')])
  fits(t, await site.operator.restore(directory, cut, { keepsDeleted: true }), { obsolete: 1, doubtful: 0 })
  t.same(crashesOf(site.cluster), [])
})

t.test('an id goes on after its store went back, and covers forgotten elements of a set → the key is doubtful', async t => {
  const [site, directory] = [new Site(461, 8, 1), backupDirectory(t)]
  await site.operator.setBucket('tags', { type: 'set' })
  site.put('tags/k', '{"add":["forgotten"]}')
  const cut = await site.operator.backUp(directory)
  // This leaves the same record as that return would. Only the receipt tells the two apart.
  site.put('tags/k', '{"remove":["forgotten"],"add":["newer"]}')
  fits(t, await site.operator.restore(directory, cut), { known: 1, doubtful: 0 })
  fits(t, await site.operator.restore(directory, { ...cut, id: 'without-receipt' }), { known: 0, doubtful: 1 })
  t.same(site.read(['tags/k']), ['["newer"]'])
})

t.test(
  'an id goes on after its store went back, and touches or erases old values → the later ones are doubtful, not lost',
  async t => {
    const [site, directory] = [new Site(464, 8, 1), backupDirectory(t)]
    const { cluster, operator } = site
    await operator.setBucket('latest', { resolver: 'last-write-wins' })
    await operator.setBucket('single', { type: 'register' })
    const [touched, erased] = [
      ['plain/a', 'latest/a', 'single/a'],
      ['plain/b', 'latest/b']
    ]
    for (const name of touched) site.put(name, '1')
    for (const name of erased) site.put(name, '1', { ttlSeconds: 30 })
    cluster.clock.advance(12_000)
    const { disk } = cluster.machine('h1')
    const earlier = [...disk.partitions()].flatMap(partition =>
      [...disk.pairs(partition)!].map(([key, record]) => ({ partition, key, record }))
    )
    for (const name of [...touched, ...erased]) site.put(name, '2', { mode: 'set' })
    const cut = { ...(await operator.backUp(directory)), id: 'without-receipt' }
    disk.write(earlier)
    disk.flush()
    for (const name of touched) site.put(name, '', { mode: 'touch', ttlSeconds: 9_000 })
    const { writes } = site
    t.ok(
      cluster.simulation.runUntil(() => site.writes === writes + erased.length, 60_000, 1),
      'erased, but not purged yet'
    )
    fits(t, await operator.restore(directory, cut), { doubtful: 5 })
    t.same(site.read(touched), ['1', '1', '1'])
    fits(t, await operator.restore(directory, cut, { asNew: true }), { minted: 4, failed: 0 })
    t.same(site.read(['plain/a', 'latest/a', ...erased]), ['2', '2', '2', '2'])
  }
)

t.test(
  'a host that joined after the cut loses the only copies → the receipt does not count, and counters get their parts',
  async t => {
    const [site, directory] = [new Site(465), backupDirectory(t)]
    const { cluster, operator } = site
    await operator.setBucket('invoices', { type: 'counter', n: 1 })
    cluster.clock.advance(30_000)
    for (const name of invoices) site.put(name, '{"increment":40}')
    const cut = await operator.backUp(directory)
    cluster.start(cluster.add().name)
    cluster.clock.advance(90_000)
    cluster.kill('h4', false)
    cluster.wipe('h4')
    cluster.start('h4')
    cluster.clock.advance(30_000)
    for (const name of invoices) site.put(name, '{"increment":2}')
    t.ok(site.read(invoices).includes('2'), 'some were lost')
    await operator.restore(directory, cut)
    t.same(site.read(invoices), all('42'))
  }
)

t.test('two of three hosts lose writes that the third had missed → none counts as deleted', async t => {
  const [site, directory] = [new Site(458), backupDirectory(t)]
  const { cluster } = site
  const later = namesIn('invoices', 72).slice(24)
  for (const name of [...invoices, ...later]) site.put(name, '1')
  const cut = await site.operator.backUp(directory)
  site.restart(name => {
    const { disk } = cluster.machine(name)
    const isLost = (key: string) => invoices.includes(key.replace('\0', '/')) || (name !== 'h1' && key.startsWith('\0w'))
    for (const partition of disk.partitions())
      disk.write([...disk.pairs(partition)!.keys()].filter(isLost).map(key => ({ partition, key, record: undefined })))
    disk.flush()
  })
  site.purge(later)
  fits(t, await site.operator.restore(directory, cut), { obsolete: 0, doubtful: 72 })
})

t.test('restore: buckets were dropped, or the cut holds one → no properties return without their keys', async t => {
  const [site, directory] = [new Site(459), backupDirectory(t)]
  const { operator } = site
  await operator.setBucket('reused', { ttl: 900 })
  await operator.setBucket('hits', { type: 'counter' })
  site.put('hits/k', '{"increment":5}')
  const [cut, single] = [await operator.backUp(directory), await operator.backUp(directory, { bucket: 'hits' })]
  for (const bucket of ['reused', 'hits']) await operator.during(operator.requests.bucketDrop(bucket))
  site.put('reused/k', '1')
  await operator.restore(directory, cut)
  t.same(await site.buckets(), {})
  await operator.restore(directory, { ...cut, id: 'without-receipt' })
  t.same(await site.buckets(), {}, 'the drops alone show it')
  await operator.restore(directory, cut, { asNew: true })
  t.same([await site.buckets(), site.read(['hits/k'])], [{ hits: { type: 'counter' } }, ['5']])
  const other = new Site(460, 8, 1)
  await other.operator.restore(directory, single)
  t.same(Object.keys(await other.buckets()), ['hits'])
})

t.test('a snapshot brings back a drop from before the cut → the bucket gets its type and its keys', async t => {
  const [site, directory] = [new Site(466, 8, 1), backupDirectory(t)]
  const { cluster, operator } = site
  await operator.setBucket('hits', { ttl: 900 })
  await operator.during(operator.requests.bucketDrop('hits'))
  cluster.clock.advance(5_000)
  const snapshot = cluster.backUp('h1')
  await operator.setBucket('hits', { type: 'counter' })
  site.put('hits/k', '{"increment":5}')
  const cut = await operator.backUp(directory)
  site.restart(name => cluster.restore(name, snapshot))
  await operator.restore(directory, cut)
  t.same([await site.buckets(), site.read(['hits/k'])], [{ hits: { type: 'counter' } }, ['5']])
})

t.test('a new cluster gets a later cut of one bucket, then a full one → deleted consistent keys stay deleted', async t => {
  const [source, target, directory] = [new Site(467, 8, 1), new Site(468, 8, 1), backupDirectory(t)]
  const names = ['voted/before', 'voted/after', 'voted/kept', 'other/k']
  await source.operator.setBucket('voted', { type: 'consistent' })
  for (const name of names) source.put(name, '1')
  const full = await source.operator.backUp(directory)
  source.purge(['voted/before'])
  await target.operator.restore(directory, await source.operator.backUp(directory, { bucket: 'voted' }))
  target.purge(['voted/after'])
  fits(t, await target.operator.restore(directory, full), { doubtful: 0, failed: 0 })
  t.same(target.read(names), ['', '', '1', '1'])
})

t.test(
  'restore as new is interrupted between the siblings of a key → the next run completes it, but no resolved key',
  async t => {
    const [site, directory, name] = [new Site(471), backupDirectory(t), invoices[0]!]
    const { operator, client } = site
    const key = keyNamed(name)
    for (const value of ['1', '2', '3']) client.put('h1', key, value, undefined, { level: 'all' })
    const cut = await operator.backUp(directory)
    site.purge([name])
    const put = operator.core.put.bind(operator.core)
    let left = 1
    operator.core.put = (...all) => (left-- > 0 ? put(...all) : Promise.reject(errorOf(fault('bad_request', 'interrupted'))))
    fits(t, await operator.restore(directory, cut, { asNew: true }), { failed: 1 })
    t.same(client.values('h1', key), ['1'])
    left = 3
    fits(t, await operator.restore(directory, cut, { asNew: true }), { minted: 1, failed: 0 })
    t.same(client.values('h1', key), ['1', '2', '3'])
    fits(t, await operator.restore(directory, cut, { asNew: true }), { minted: 0, failed: 0 })
    site.put(name, '1', { mode: 'set' })
    fits(t, await operator.restore(directory, cut, { asNew: true }), { minted: 0, failed: 0 })
  }
)

for (const type of ['consistent', 'register'])
  t.test(`consistent keys are restored into a ${type} bucket of another cluster`, async t => {
    const [source, target, directory] = [new Site(472, 8, 1), new Site(473), backupDirectory(t)]
    const { operator } = target
    await source.operator.setBucket('invoices', { type: 'consistent' })
    await operator.setBucket('invoices', { type })
    for (const name of invoices) source.put(name, '1', { ttlSeconds: 5_000 })
    const first = await source.operator.backUp(directory)

    await t.test(
      'the restore is interrupted, and keys are deleted → the next run doubts those, and restores the rest',
      async t => {
        const stop = new AbortController()
        operator.before = name => (name === 'restore-records' ? stop.abort() : undefined)
        const { minted } = await operator.restore(directory, first, { inFlightMax: 1 }, stop.signal)
        const at = target.read(invoices).indexOf('1')
        target.client.delete('h1', keyNamed(invoices[at]!))
        for (const isDry of [true, false])
          fits(t, await operator.restore(directory, first, { isDry }), { doubtful: 1, known: minted - 1, minted: 24 - minted })
        t.same(target.read(invoices), all('1').with(at, ''))
        fits(t, await operator.restore(directory, first, { asNew: true }), { minted: 1, known: 23 })
      }
    )

    await t.test('a later cut has another value, another expiry and a delete → doubtful until the operator decides', async t => {
      await source.operator.restore(directory, first, { staysOpen: true })
      source.put(invoices[0]!, '2', { ttlSeconds: 5_000 })
      source.put(invoices[1]!, '', { mode: 'touch', ttlSeconds: 9_000 })
      source.client.delete('h1', keyNamed(invoices[2]!))
      const later = await source.operator.backUp(directory)
      fits(t, await operator.restore(directory, later), { known: 21, doubtful: 3 })
      for (const way of [{ asNew: true }, { keepsDeleted: true }]) {
        fits(t, await operator.restore(directory, later, { isDry: true, ...way }), { known: 21, kept: 3 })
        t.same(operator.refusals.sort(), ['kept k0', 'kept k1', 'kept k2'])
      }
      t.same(target.read(invoices), all('1'))
      await operator.restore(directory, later, { isMirror: true })
      t.same(target.read(invoices), source.read(invoices))
    })
  })
