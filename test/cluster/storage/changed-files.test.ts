// test: own process, seconds 360
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Store } from '../../../api/client/store.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { openSettings } from '../../../deploy/embedded/open-options.ts'
import { openStore } from '../../../deploy/embedded/open-store.ts'
import { useHost } from '../../../deploy/embedded/process-hosts.ts'
import { identityIn } from '../../../storage/directory/host-identity.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'
import { rejectsWith } from '../../patterns.ts'

process.env['CARILLON_FAULTS'] = 'on'

const waitMs = 30_000
const open = (data: string): Promise<Store> => openStore({ data, timeoutMs: 20_000 })
const valueIn = async (store: Store, key: string) => (await store.bucket('rooms').get(key))?.value
/** Findings are cached, so each store is asked once. */
const finds = async (store: Store, code: string) => JSON.stringify(await store.admin('findings', {})).includes(`"${code}"`)
const filesIn = (data: string): string[] =>
  readdirSync(data, { recursive: true, encoding: 'utf8' }).map(file => `${file} ${statSync(join(data, file)).mtimeMs}`)

/** An open store with one value. */
async function setUp(t: Test) {
  const top = temporaryDirectory(t)
  const data = join(top, 'data')
  const warnings: unknown[] = []
  t.capture(process, 'emitWarning', (text: string, options?: { code: string }) => void warnings.push(options?.code ?? text))
  const reopen = async (directory = data): Promise<Store> => {
    const store = await open(directory)
    t.teardown(() => store.close())
    return store
  }
  const store = await reopen()
  await store.bucket('rooms').set('attic', 'booked')
  return { top, data, store, warnings, reopen }
}

t.test('embedded store: its directory is swapped → refuses writes until it is back, and never touches the other', async t => {
  const { top, data, store, warnings, reopen } = await setUp(t)
  const [other, between] = [join(top, 'other'), join(top, 'between')]
  await (await open(other)).close()
  const untouched = filesIn(other)
  const swap = (): void => {
    renameSync(data, between)
    renameSync(other, data)
    renameSync(between, other)
  }
  const write = () => store.bucket('rooms').set('hall', 'vacant')
  swap()
  await until('it warns', () => warnings.includes('CARILLON_FILES_MOVED'), waitMs)
  t.ok(await finds(store, 'files_moved'))
  // The store may have looked between two steps of the swap.
  await rejectsWith(t, write(), { code: 'storage_failed', message: /data was (replaced|moved or removed) while in use/ })
  await rejectsWith(t, store.admin('compact', {}), { code: 'storage_failed' })
  t.same(warnings, ['CARILLON_FILES_MOVED'])
  t.match(JSON.stringify(await store.admin('metrics', {})), /carillon_table_stalled\S* 1/)
  swap()
  await until('writes resume', () => write().then(Boolean, () => false), waitMs)
  swap()
  await store.close()
  t.same(filesIn(data), untouched)
  const moved = await reopen(other)
  t.same([await valueIn(moved, 'attic'), await valueIn(moved, 'hall')], ['booked', 'vacant'])
})

for (const path of ['table/data.mdb', '.'])
  t.test(`embedded store: ${path} is deleted → refuses writes, and a backup still saves its data`, async t => {
    const { top, data, store, warnings, reopen } = await setUp(t)
    rmSync(join(data, path), { recursive: true, maxRetries: 3 })
    await until('it warns', () => warnings.includes('CARILLON_FILES_MOVED'), waitMs)
    t.ok(await finds(store, 'files_moved'))
    await rejectsWith(t, store.bucket('rooms').set('hall', 1), { code: 'storage_failed', message: /moved or removed/ })
    await store.backup(join(top, 'backup'))
    await store.close()
    t.notOk(existsSync(join(data, path)))
    t.equal(await run(new TestTerminal(), 'restore', join(top, 'backup'), '--data', join(top, 'restored')), 0)
    t.equal(await valueIn(await reopen(join(top, 'restored')), 'attic'), 'booked')
  })

t.test(
  'embedded store: a thread dies while the directory is away → the store ends, and creates nothing in its place',
  async t => {
    const { top, data, reopen } = await setUp(t)
    const { thread, release } = await useHost(openSettings({ data }))
    await release()
    renameSync(data, join(top, 'away'))
    thread.tell({ kind: 'fault', thread: 'data-0', fault: { kind: 'exit' } })
    t.match((await thread.exited)?.message, /moved or removed/)
    t.notOk(existsSync(data))
    t.equal(await valueIn(await reopen(join(top, 'away')), 'attic'), 'booked')
  }
)

t.test('embedded store: log/ and its small files are deleted or overwritten → goes on, and loses nothing', async t => {
  const { data, store, reopen } = await setUp(t)
  await store.bucket('seats').configure({ type: 'consistent' })
  const { uid } = identityIn(data)!
  const removed = ['log', 'identity.state', 'host-name', 'table/packs'].map(path => join(data, path))
  for (const path of removed) rmSync(path, { recursive: true, maxRetries: 3 })
  await until('they are back', () => removed.every(path => existsSync(path)), waitMs)
  await store.bucket('rooms').set('hall', 'vacant')
  writeFileSync(join(data, 'cluster.state'), '{}')
  await store.close()
  const next = await reopen()
  t.same([await valueIn(next, 'attic'), await valueIn(next, 'hall'), identityIn(data)!.uid], ['booked', 'vacant', uid])
  t.match(readFileSync(join(data, 'cluster.state'), 'utf8'), /consistent/)
})

for (const path of ['table/lock.mdb', 'lock.held', ...(process.platform === 'linux' ? ['.'] : [])])
  t.test(`embedded store: ${path} is moved, log/ is deleted, and the store closes → the next start has every write`, async t => {
    const { top, data, store, reopen } = await setUp(t)
    renameSync(join(data, path), join(top, 'away'))
    const directory = path === '.' ? join(top, 'away') : data
    rmSync(join(directory, 'log'), { recursive: true, maxRetries: 3 })
    await store.close()
    t.equal(await valueIn(await reopen(directory), 'attic'), 'booked')
  })

t.test('embedded store: it closes with writes that no file can take → a warning', async t => {
  const { data, store, warnings } = await setUp(t)
  rmSync(data, { recursive: true, maxRetries: 3 })
  await store.close()
  t.ok(warnings.includes('CARILLON_LOG_DAMAGED'))
})

t.test('embedded store: a start while the table is away → refused if the log has writes, otherwise a warning', async t => {
  const { top, data, store, warnings, reopen } = await setUp(t)
  const [table, away] = [join(data, 'table'), join(top, 'away')]
  renameSync(table, away)
  await store.close()
  await rejectsWith(t, open(data), { code: 'data_refused', message: /put the table back/ })
  renameSync(away, table)
  const next = await reopen()
  t.equal(await valueIn(next, 'attic'), 'booked')
  await next.close()
  renameSync(table, away)
  warnings.length = 0
  await reopen()
  t.same(warnings, ['CARILLON_FILES_MOVED'])
})

t.test('embedded store: a record is damaged → a warning and a finding in each run, until the list is deleted', async t => {
  const { data, store, warnings, reopen } = await setUp(t)
  await store.close()
  const [table, list] = [join(data, 'table', 'data.mdb'), join(data, 'lost-records')]
  writeFileSync(table, readFileSync(table, 'latin1').replaceAll('booked', 'cooked'), 'latin1')
  const damaged = await reopen()
  await valueIn(damaged, 'attic').catch(() => {})
  await until('it warns', () => warnings.length > 0, waitMs)
  t.ok(await finds(damaged, 'records_lost'))
  t.match(readFileSync(list, 'utf8'), /^\{"bucket":"rooms","key":"attic"/)
  await damaged.close()
  const next = await reopen()
  t.same(warnings, ['CARILLON_RECORDS_LOST', 'CARILLON_RECORDS_LOST'])
  rmSync(list)
  t.notOk(await finds(next, 'records_lost'))
})
