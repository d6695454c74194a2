import t, { type Test } from 'tap'
import type { BackupDirectory } from '../../../ops/backup/backup-directory.ts'
import type { Manifest } from '../../../ops/backup/manifest.ts'
import { fits } from '../../patterns.ts'
import { backupDirectory } from './backup-rig.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { namesIn, Site } from './restore-site.ts'

/** For each bucket: its properties, and two writes. */
const buckets: Readonly<Record<string, readonly [object, string, string]>> = {
  plain: [{ n: 2 }, '1', '2'],
  latest: [{ resolver: 'last-write-wins' }, '1', '2'],
  voted: [{ type: 'consistent' }, '1', '2'],
  counter: [{ type: 'counter' }, '{"increment":4}', '{"increment":3}'],
  set: [{ type: 'set' }, '{"add":["b"]}', '{"add":["a"]}'],
  map: [{ type: 'map' }, '{"set":{"list":[2,1,2]},"add":{"s":[9,10]}}', '{"increment":{"n":1}}'],
  register: [{ type: 'register' }, '{"set":1}', '{"set":[2,1]}'],
  flag: [{ type: 'flag' }, '{"set":true}', '{"set":false}']
}
const named = (key: string): string[] => Object.keys(buckets).map(bucket => `${bucket}/${key}`)
const names = [...['same', 'changed', 'touched', 'deleted', 'added'].flatMap(named), 'plain/two']
const isMirror = true

async function filled(seed: number): Promise<Site> {
  const site = new Site(seed)
  for (const [bucket, [properties, first]] of Object.entries(buckets)) {
    await site.operator.setBucket(bucket, properties)
    for (const key of ['same', 'changed', 'deleted']) site.put(`${bucket}/${key}`, first)
    site.put(`${bucket}/touched`, first, { ttlSeconds: 50_000 })
  }
  site.put('plain/two', '1')
  site.put('plain/two', '2', { ttlSeconds: 70_000 })
  return site
}

function change(site: Site): void {
  for (const [bucket, [, , second]] of Object.entries(buckets)) {
    for (const key of ['changed', 'added']) site.put(`${bucket}/${key}`, second, { ttlSeconds: 60_000 })
    site.put(`${bucket}/touched`, '', { mode: 'touch', ttlSeconds: 90_000 })
  }
  site.put('plain/two', '3', { mode: 'set' })
  site.purge(named('deleted'))
}

async function stateOf(site: Site) {
  const expiries = names.flatMap(name => site.versions(name).map(({ expiresMs }) => expiresMs))
  return { values: site.read(names), buckets: await site.buckets(), expiries }
}

async function checkMirror(
  t: Test,
  site: Site,
  directory: BackupDirectory,
  cut: Manifest,
  wanted: Awaited<ReturnType<typeof stateOf>>
) {
  const figures = await site.operator.restore(directory, cut, { isMirror })
  t.equal(figures.failed, 0, site.operator.refusals.join())
  site.purge([])
  const state = await stateOf(site)
  t.same([state.values, state.buckets], [wanted.values, wanted.buckets])
  t.same(
    state.expiries.filter((ms, at) => Math.abs(ms - wanted.expiries[at]!) > 1_000),
    []
  )
  const { writes } = site
  fits(t, await site.operator.restore(directory, cut, { isMirror }), { known: figures.records, removed: 0, bucketsSet: 0 })
  t.equal(site.writes, writes, 'a second run writes nothing')
  t.same(crashesOf(site.cluster), [])
  return figures
}

t.test(
  'mirror into the same cluster, every type, clocks that differ → later writes, deletes and properties are undone',
  async t => {
    const [site, directory] = [await filled(471), backupDirectory(t)]
    const [wanted, cut] = [await stateOf(site), await site.operator.backUp(directory)]
    change(site)
    await site.operator.setBucket('plain', { writes: 'replace', ttl: 5 })
    await site.operator.setBucket('fresh', { ttl: 5 })
    for (const { name } of site.cluster.machines) site.cluster.host(name).skew(4_000)
    const changed = await stateOf(site)
    const dry = await site.operator.restore(directory, cut, { isMirror, isDry: true })
    fits(t, dry, { known: 8, new: 8, replaced: 17, removed: 8, bucketsSet: 2 })
    t.same(await stateOf(site), changed)
    t.same(await checkMirror(t, site, directory, cut, wanted), dry)
  }
)

t.test(
  'mirror into a standby with other partitions and types, forwards, backwards and home again → equal to each cut',
  async t => {
    const [source, standby, directory] = [await filled(472), new Site(473, 16), backupDirectory(t)]
    await standby.operator.setBucket('plain', { type: 'consistent' })
    for (const name of ['plain/added', 'counter/same']) standby.put(name, '7')
    const [first, firstCut] = [await stateOf(source), await source.operator.backUp(directory)]
    await checkMirror(t, standby, directory, firstCut, first)
    await standby.operator.restore(directory, firstCut)
    t.same(standby.read(names), first.values, 'a merge of the same cut adds nothing')
    change(source)
    await checkMirror(
      t,
      standby,
      directory,
      await source.operator.backUp(directory, { isIncremental: true }),
      await stateOf(source)
    )
    await checkMirror(t, standby, directory, firstCut, first)
    await checkMirror(t, source, directory, await standby.operator.backUp(directory), first)
  }
)

t.test('mirror of one bucket, with a host down → other buckets stay, and the host brings nothing back', async t => {
  const [site, directory] = [new Site(474), backupDirectory(t)]
  const { operator, cluster } = site
  const keys = namesIn('a', 8)
  for (const name of keys.slice(0, 4)) site.put(name, '1')
  const cut = await operator.backUp(directory, { bucket: 'a' })
  await operator.setBucket('ab', { ttl: 9_000 })
  for (const name of [...keys, 'ab/k']) site.put(name, '2', { mode: 'set' })
  await t.rejects(operator.restore(directory, { ...cut, isPartial: true }, { isMirror }), /is partial/)
  await t.rejects(operator.restore(directory, cut, { isMirror, bucket: 'ab' }), /holds only the bucket a/)
  cluster.kill('h3', false)
  cluster.clock.advance(15_000)
  fits(t, await operator.restore(directory, cut, { isMirror }), { replaced: 4, removed: 4, failed: 0 })
  cluster.kill('h2', false)
  await t.rejects(operator.restore(directory, cut, { isMirror }), /down or behind \(h2, h3\)/)
  site.restart()
  site.purge([])
  t.same(site.read([...keys, 'ab/k']), ['1', '1', '1', '1', '', '', '', '', '2'])
  t.same(await site.buckets(), { ab: { ttl: 9_000 } })
})

t.test('mirror: a key has siblings from before the last write won again → it gets the one that readers saw', async t => {
  const [site, directory] = [new Site(480, 8, 1), backupDirectory(t)]
  for (const resolver of ['last-write-wins', 'siblings'] as const) await site.operator.setBucket('b', { resolver })
  for (const value of ['1', '2']) site.put('b/k', value)
  await site.operator.setBucket('b', { resolver: 'last-write-wins' })
  const cut = await site.operator.backUp(directory)
  site.put('b/k', '3')
  fits(t, await site.operator.restore(directory, cut, { isMirror }), { replaced: 1, failed: 0 })
  t.same(site.read(['b/k']), ['2'])
})

t.test('mirror: numbers that were incremented, changed or deleted since → each returns, and counting continues', async t => {
  const [site, directory] = [new Site(481), backupDirectory(t)]
  const keys = ['same', 'counted', 'set', 'deleted'].map(key => `numbers/${key}`)
  for (const name of keys) site.put(name, '{"count":4}', { ttlSeconds: 50_000 })
  const cut = await site.operator.backUp(directory)
  site.put('numbers/counted', '{"count":3}')
  site.put('numbers/set', '9', { mode: 'set' })
  site.purge(['numbers/deleted'])
  fits(t, await site.operator.restore(directory, cut, { isMirror }), { known: 1, replaced: 2, new: 1, failed: 0 })
  fits(t, await site.operator.restore(directory, cut, { isMirror }), { known: 4, failed: 0 })
  for (const name of keys) site.put(name, '{"count":1}')
  t.same(site.read(keys), ['5', '5', '5', '5'])
})
