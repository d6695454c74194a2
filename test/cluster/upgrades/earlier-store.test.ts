// test: own process, seconds 300
import { readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import SessionStore from '../../../api/adapters/express-session.ts'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { connect, KeyExists, openStore, type Store } from '../../../index.ts'
import { runScript } from '../../project/checkout.ts'
import { fits } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, lastRelease, libraryOf, unlessInHistory } from './earlier-build.ts'

const skip = await unlessInHistory(lastRelease)
const patient = { timeoutMs: 30_000 }
const plain = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`k${at}`, `value ${at} `.repeat(at + 1)]))

async function fill(store: Store): Promise<void> {
  for (const type of ['counter', 'set', 'consistent'] as const)
    await store.admin('bucket-set', { bucket: type, properties: { type } }, patient)
  await store.admin('bucket-set', { bucket: 'forks', properties: { resolver: 'siblings' } }, patient)
  await store.admin('bucket-set', { bucket: 'latest', properties: { resolver: 'last-write-wins' } }, patient)
  const first = Object.entries({ ...plain, k0: 'outdated', gone: 'deleted' })
  await Promise.all(first.map(([key, value]) => store.bucket('plain').set(key, value, patient)))
  await store.bucket('counter').apply('k', { increment: 2 }, patient)
  await store.bucket('set').apply('k', { add: ['a', 'b'] }, patient)
  await store.bucket('consistent').create('k', 'taken', patient)
  await store.bucket('brief').set('k', 'for a day', { ttl: 86_400, ...patient })
  for (const bucket of ['forks', 'latest']) for (const value of ['x', 'y']) await store.bucket(bucket).put('k', value, patient)
}

/** @returns a context that covers the siblings in `forks` */
async function change(store: Store): Promise<string> {
  await store.bucket('plain').set('k0', plain['k0'], patient)
  await store.bucket('plain').delete('gone', patient)
  await store.bucket('counter').apply('k', { increment: 3 }, patient)
  return (await store.bucket('forks').get('k', patient))!.context
}

/** Checks all that `fill` and `change` have written, and writes on top of it. */
async function check(t: Test, store: Store, context: string): Promise<void> {
  const get = (bucket: string, key = 'k') => store.bucket(bucket).get(key, patient)
  const found: Record<string, unknown> = {}
  for await (const key of store.bucket('plain').keys()) found[String(key)] = (await get('plain', String(key)))?.value
  t.strictSame(found, plain)
  await store.bucket('counter').apply('k', { increment: 1 }, patient)
  t.equal((await get('counter'))?.value, 6)
  await store.bucket('set').apply('k', { add: ['c'] }, patient)
  t.same((await get('set'))?.value, ['a', 'b', 'c'])
  await t.rejects(store.bucket('consistent').create('k', 'again', patient), KeyExists)
  t.equal((await get('consistent'))?.value, 'taken')
  fits(t, await get('brief'), { value: 'for a day', siblings: [{ expiresMs: Number }] })
  t.equal((await get('forks'))?.siblings.length, 2)
  await store.bucket('forks').put('k', 'both', { context, ...patient })
  fits(t, await get('forks'), { value: 'both', siblings: { length: 1 } }, 'a context of the earlier release replaces them')
  await replaceLatest(t, store, 'y', 'z')
}

async function replaceLatest(t: Test, store: Store, held: string, next: string): Promise<void> {
  const latest = store.bucket('latest')
  const { value, context } = (await latest.get('k', patient))!
  await latest.put('k', next, { context, ...patient })
  t.strictSame([value, (await latest.get('k', patient))?.value], [held, next])
}

/** The last release whose files of state had the ending `.json`. */
const withJsonFiles = 'a0afe6ae'
/** The first commit whose contexts name a stamp if the last write wins. */
const withSeenStamps = '8f301bdd'

for (const commit of [withJsonFiles, '92f3f40d', '06064cdf', '5d7bdd92', '4711f044', '62bc5e00', lastRelease, withSeenStamps]) {
  const title = `a directory of openStore in ${commit} → every kind of value is there and can be changed, and that release opens it again`
  await t.test(title, { skip: await unlessInHistory(commit) }, async t => {
    const data = join(temporaryDirectory(t), 'store')
    const openEarlier = async () => await (await libraryOf(commit)).openStore({ data })
    const earlier = await openEarlier()
    t.teardown(() => earlier.close())
    await fill(earlier)
    const context = await change(earlier)
    await earlier.close()
    await using store = await openStore({ data })
    await check(t, store, context)
    await store.close()

    if (commit === withJsonFiles) {
      await t.rejects(openEarlier(), /use the release that wrote it/)
      for (const file of readdirSync(data)) renameSync(join(data, file), join(data, file.replace(/\.state$/, '.json')))
    }
    await using back = await openEarlier()
    t.equal((await back.bucket('counter').get('k', patient))?.value, 6)
    await replaceLatest(t, back, 'z', 'after the rollback')
  })
}

for (const commit of ['4711f044', '62bc5e00', lastRelease])
  await t.test(
    `sessions of ${commit} → they stay, and each adapter sees the other's saves and logouts`,
    { skip: await unlessInHistory(commit) },
    async t => {
      const data = join(temporaryDirectory(t), 'store')
      const module = new URL('../api/adapters/express-session.js', pathToFileURL(await buildOf(commit)))
      const { default: EarlierSessions } = (await import(module.href)) as { default: typeof SessionStore }
      const session = (visits: number) => ({ cookie: { originalMaxAge: null }, visits })
      const save = (sessions: SessionStore, id: string, visits: number) =>
        sessions.set(id, sessions.createSession({ sessionID: id } as never, session(visits)))
      const visitsIn = async (sessions: SessionStore) =>
        Object.fromEntries((await sessions.all()).map(({ id, visits }) => [id, visits]))

      await using earlier = await (await libraryOf(commit)).openStore({ data, ...patient })
      const written = new EarlierSessions({ store: earlier })
      for (const id of ['new', 'saved', 'touched', 'ended', 'reused']) await written.set(id, session(1))
      await Promise.all([
        save(written, 'saved', 2),
        written.touch('touched', session(1)),
        written.destroy('ended'),
        written.destroy('reused')
      ])
      await written.set('reused', session(3))
      await earlier.close()

      await using store = await openStore({ data, ...patient })
      const [before, now] = [new EarlierSessions({ store }), new SessionStore({ store })]
      t.strictSame(await visitsIn(now), { new: 1, saved: 2, touched: 1, reused: 3 })
      await Promise.all([before.destroy('new'), now.destroy('touched')])
      await Promise.all([save(now, 'new', 4), save(before, 'touched', 4), save(before, 'saved', 5), save(now, 'reused', 6)])
      for (const sessions of [before, now]) t.strictSame(await visitsIn(sessions), { saved: 5, reused: 6 })
    }
  )

await t.test(
  'a full and an incremental backup of the last release → restored whole; both releases verify a new one',
  { skip },
  async t => {
    const folder = temporaryDirectory(t)
    const [backup, earlier] = [join(folder, 'backup'), await buildOf(lastRelease)]
    const start = async (name: string, program: string): Promise<string> => {
      const cluster = await TargetCluster.start(join(folder, name), 1, undefined, program, '', { CARILLON_PARTITIONS: '8' })
      t.teardown(() => cluster.stop())
      return cluster.servers[0]!
    }
    const run = async (program: string, ...words: string[]): Promise<string> => {
      const { status, stdout, stderr } = await runScript(program, words)
      t.equal(status, 0, stderr)
      return stdout
    }
    const source = await start('source', earlier)
    await using written = await connect({ servers: source })
    await fill(written)
    await run(earlier, 'backup', backup, '--servers', source)
    const context = await change(written)
    await run(earlier, 'backup', backup, '--incremental', '--servers', source)

    const target = await start('target', carillonPath)
    await run(carillonPath, 'restore', backup, '--servers', target)
    await using restored = await connect({ servers: target })
    await check(t, restored, context)

    await written.bucket('plain').set('later', 1, patient)
    fits(t, JSON.parse(await run(carillonPath, 'backup', backup, '--incremental', '--json', '--servers', source)), {
      parent: String
    })
    for (const program of [carillonPath, earlier])
      t.match(await run(program, 'backup', 'verify', backup), /3 (backups|cuts), .*no damage/)
  }
)
