// test: seconds 700
import { execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, existsSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath, endProcess } from '../../../deploy/host-process.ts'
import { connect, openStore, type Store } from '../../../index.ts'
import { stateFile } from '../../../storage/directory/state-files.ts'
import { bytesIn } from '../../../storage/table/table-map.ts'
import { partFile, partPathsIn, partsDirectory } from '../../../storage/table/table.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, checksumsIn, libraryOf, unlessInHistory } from './earlier-build.ts'

/** 0.6.0, the last release whose table is always one file. */
const beforeParts = '5d7bdd92'
/** The first commit of the divided format. */
const firstParts = 'acf3cb69'
/** 0.7.0, which gives each of 256 partitions a part. */
const manyParts = '4711f044'
const patient = { timeoutMs: 30_000 }
const waitMs = 90_000
const keys = Array.from({ length: 1_500 }, (_, at) => `k${at}`)
const valueOf = (key: string) => ({ key, venue: 'Concertgebouw', category: 'balcony', refundable: false })
const run = (...words: string[]) => promisify(execFile)(process.execPath, words, { timeout: waitMs })

async function eachKey(some: readonly string[], act: (key: string) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < some.length; at += 100) await Promise.all(some.slice(at, at + 100).map(act))
}

const fill = (store: Store, some = keys) => eachKey(some, key => store.bucket('b').set(key, valueOf(key), patient))

async function wrongIn(store: Store, options = {}): Promise<string[]> {
  const wrong: string[] = []
  await eachKey(keys, async key => {
    const found = await store.bucket('b').get(key, { ...patient, ...options })
    if (JSON.stringify(found?.value) !== JSON.stringify(valueOf(key))) wrong.push(key)
  })
  return wrong
}

/** @param meanwhile is repeated until the compaction is done */
async function compact(store: Store, terms: { divide?: true }, meanwhile = async (): Promise<void> => {}): Promise<void> {
  await store.admin('compact', terms)
  const isDone = async (): Promise<boolean> => {
    await meanwhile()
    // A busy machine takes seconds to create the parts, and no call is answered meanwhile.
    const last = await store.admin('compaction').catch(() => undefined)
    if (last?.state === 'failed') throw new Error(last.error)
    return last?.state === 'done'
  }
  await until('the compaction is done', isDone, waitMs)
}

async function entriesIn(store: Store, bucket: string): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {}
  for await (const { key, value } of store.bucket(bucket).entries()) found[key] = value
  return found
}

await t.test(
  `a directory of ${beforeParts} → it divides only on command, is then refused by that release, and never reads as empty`,
  { skip: await unlessInHistory(beforeParts) },
  async t => {
    const data = join(temporaryDirectory(t), 'store')
    const earlier = await libraryOf(beforeParts)
    {
      await using store = await earlier.openStore({ data })
      await fill(store)
    }
    {
      await using store = await openStore({ data, storageDivideBytes: 1 })
      t.same(await wrongIn(store), [])
      await rejectsWith(t, store.admin('compaction'), { code: 'not_found' })
    }
    await (await earlier.openStore({ data })).close()
    fits(t, JSON.parse((await run(carillonPath, 'compact', '--divide', '--json', '--data', data)).stdout), {
      state: 'done',
      divide: true
    })
    fits(t, JSON.parse((await run(carillonPath, 'status', '--json', '--data', data)).stdout), {
      hosts: [{ table_parts: Number }]
    })

    const before = checksumsIn(data)
    const message = /has version 4.*use the release that wrote it/
    await rejectsWith(t, earlier.openStore({ data }), { message })
    await rejectsWith(t, run(await buildOf(beforeParts), 'host', '--data', data), { message })
    t.strictSame(checksumsIn(data), before)
    {
      await using store = await openStore({ data })
      t.same(await wrongIn(store), [])
    }
    rmSync(partFile(data, 3).data)
    await rejectsWith(t, openStore({ data }), { code: 'data_refused', message: /003\.mdb is missing.*accept-loss$/ })
    rmSync(stateFile(data, 'cluster'))
    await rejectsWith(t, run(await buildOf(beforeParts), 'status', '--data', data), { message: /needs >0\.6/ })
  }
)

await t.test(
  `a table that ${firstParts} has divided, with later writes → every key is there`,
  { skip: await unlessInHistory(firstParts) },
  async t => {
    const data = join(temporaryDirectory(t), 'store')
    {
      await using earlier = await (await libraryOf(firstParts)).openStore({ data })
      await fill(earlier, keys.slice(0, 1_200))
      await compact(earlier, { divide: true })
      await fill(earlier, keys.slice(1_200))
    }
    await using store = await openStore({ data })
    t.same([await wrongIn(store), existsSync(partFile(data, 0).data)], [[], true])
  }
)

await t.test(
  `a table that ${manyParts} has divided into 256 parts → it opens whole, takes writes, and compacts each part`,
  { skip: await unlessInHistory(manyParts) },
  async t => {
    const data = join(temporaryDirectory(t), 'store')
    const inodes = (): number[] => partPathsIn(data).map(path => statSync(path).ino)
    {
      await using earlier = await (await libraryOf(manyParts)).openStore({ data })
      await fill(earlier, keys.slice(0, 500))
      await compact(earlier, { divide: true })
      await fill(earlier, keys.slice(500, 900))
    }
    const before = inodes()
    {
      await using store = await openStore({ data })
      t.same((await wrongIn(store)).sort(), keys.slice(900).sort())
      await fill(store, keys.slice(900, 1_200))
      await compact(store, {})
      await fill(store, keys.slice(1_200))
    }
    t.equal(inodes().filter((inode, part) => inode !== before[part]).length, 256, 'each part is a new file')
    await using store = await openStore({ data })
    t.same(await wrongIn(store), [])
  }
)

await t.test(
  'a host divides during a backup, and stops → the restored backup and a copy of its directory have every key',
  async t => {
    const top = temporaryDirectory(t)
    const [backup, restored, copy] = [join(top, 'backup'), join(top, 'restored'), join(top, 'copy')]
    const cluster = await TargetCluster.start(join(top, 'data'), 1)
    t.teardown(() => cluster.stop())
    const host = cluster.hosts[0]!
    const large = Object.fromEntries(keys.map(key => [key, randomBytes(6_000).toString('base64')]))
    const wrongLargeIn = async (store: Store): Promise<string[]> => {
      const found = await entriesIn(store, 'large')
      return Object.keys({ ...large, ...found }).filter(key => found[key] !== large[key])
    }
    {
      await using store = await connect({ servers: host.nats, ...patient })
      await fill(store)
      await eachKey(keys, key => store.bucket('large').set(key, large[key]))
      const backingUp = run(carillonPath, 'backup', backup, '--rate', '1', '--servers', host.nats)
      const hasBegun = (): boolean => existsSync(backup) && readdirSync(backup, { recursive: true }).length > 3
      await until('the backup has its first files', hasBegun, waitMs)
      t.equal(backingUp.child.exitCode, null, 'the backup is still running')
      await Promise.all([backingUp, compact(store, { divide: true }, () => fill(store, keys.slice(0, 20)))])
    }
    await host.stop()
    await run(carillonPath, 'restore', backup, '--data', restored)
    cpSync(host.place.data, copy, { recursive: true })
    t.ok(partPathsIn(copy).length > 0, 'the copy is divided')
    for (const data of [restored, copy]) {
      await using store = await openStore({ data, ...patient })
      t.same([await wrongIn(store), await wrongLargeIn(store)], [[], []], data)
      await store.bucket('b').delete('k7')
    }
    await using changed = await openStore({ data: copy })
    await using original = await openStore({ data: host.place.data })
    t.same([await wrongIn(changed), await wrongIn(original)], [['k7'], []], 'only the copy has changed')
  }
)

await t.test(
  'a shared store divides while a second process writes, and its holder is killed → that process has every key',
  async t => {
    const options = { data: join(temporaryDirectory(t), 'store'), shared: true, ...patient }
    const program = `const { openStore } = await import('${new URL('../../../index.js', import.meta.url).href}')
    await openStore(${JSON.stringify(options)})
    console.log('open')`
    const holder = spawn(process.execPath, ['--input-type=module', '--eval', program], { stdio: ['ignore', 'pipe', 'inherit'] })
    t.teardown(() => endProcess(holder, 'SIGKILL'))
    await once(holder.stdout, 'data', { signal: AbortSignal.timeout(waitMs) })
    await using store = await openStore(options)
    await fill(store, keys.slice(0, 1_200))
    const during: Record<string, number> = {}
    await compact(store, { divide: true }, async () => {
      const number = Object.keys(during).length
      await store.bucket('during').set(`k${number}`, number)
      during[`k${number}`] = number
    })
    await fill(store, keys.slice(1_200))
    await endProcess(holder, 'SIGKILL')
    t.same([await wrongIn(store), await entriesIn(store, 'during')], [[], during])
    t.ok(partPathsIn(options.data).length > 0, 'the table is divided')
  }
)

await t.test(
  'two encrypted hosts divide while they serve; eight threads, a new key, a lost part and expiries → no key is wrong',
  async t => {
    const [first, second] = [1, 2].map(byte => Buffer.alloc(32, byte).toString('base64'))
    const settings = {
      CARILLON_PARTITIONS: '16',
      CARILLON_REPLICAS: '2',
      CARILLON_STORAGE_DIVIDE_BYTES: '150000',
      CARILLON_STORAGE_KEYS: first
    }
    const cluster = await TargetCluster.start(join(temporaryDirectory(t), 'data'), 2, undefined, undefined, '', settings)
    t.teardown(() => cluster.stop())
    const [host, other] = [cluster.hosts[0]!, cluster.hosts[1]!]
    const { data } = host.place
    await using store = await connect({ servers: other.nats })
    const restart = async (changed: NodeJS.ProcessEnv, meanwhile = (): void => {}): Promise<void> => {
      await host.stop()
      meanwhile()
      host.environment = { ...settings, ...changed }
      host.start()
      await cluster.ready()
    }
    await fill(store)
    await until(
      'both are divided',
      async () => (
        await fill(store, keys.slice(0, 50)), (await host.metric('table_parts')) > 0 && (await other.metric('table_parts')) > 0
      ),
      waitMs
    )

    await restart({ CARILLON_THREADS: '8', CARILLON_STORAGE_KEYS: `${second},${first}` })
    await until('the old key is not needed', async () => (await host.metric('records_under_other_keys')) === 0, waitMs)
    t.same([await wrongIn(store, { r: 2 }), await host.metric('corrupt_records_total')], [[], 0])

    await restart({ CARILLON_STORAGE_KEYS: second }, () => rmSync(partFile(data, 1).data))
    t.ok((await store.admin('findings')).findings.some(({ code }) => code === 'parts_lost'))
    t.ok(existsSync(`${partFile(data, 1).data}.damaged`))

    const bulk = store.bucket('bulk')
    await bulk.configure({ ttl: 12 })
    const bytes = () => bytesIn([partsDirectory(data)])
    const noise = randomBytes(10_000)
    await eachKey([...keys, ...keys.map(key => `${key}+`)], key => bulk.set(key, noise, patient))
    await until('the parts have grown', () => bytes() > 25e6, waitMs)
    await until('they have shrunk again', () => bytes() < 12e6, waitMs)

    await other.stop('SIGKILL')
    await using alone = await connect({ servers: host.nats })
    t.same(await wrongIn(alone, { r: 1 }), [], 'the host that lost a part has every key again')
  }
)
