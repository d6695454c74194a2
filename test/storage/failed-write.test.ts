import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { keyOfText } from '../../model/key.ts'
import type { LmdbStore } from '../../storage/lmdb-store.ts'
import type { TableWriterReply } from '../../storage/table/table-writer-protocol.ts'
import { Outcome, put } from '../contract/store-harness.ts'
import { fits } from '../patterns.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const slow = { sealAfterMs: 60_000, lazyFlushMs: 20 }

function begin(store: LmdbStore, name: string, value: string): Promise<Outcome> {
  const outcome = new Outcome()
  store.write(1, keyOfText('b', name), Buffer.from(value), 'flushed', outcome)
  return outcome.done
}

function read(store: LmdbStore, name: string): string | undefined {
  const record = store.read(1, keyOfText('b', name))
  return record === undefined ? undefined : Buffer.from(record).toString()
}

async function putUntilAccepted(store: LmdbStore, name: string, value: string): Promise<void> {
  await until('the disk accepts writes again', async () => (await begin(store, name, value)).fault === undefined)
}

for (const durability of ['flushed', 'committed'] as const) {
  t.test(
    `store: a ${durability} write reaches the disk but fails → indeterminate, it may come back; the one queued behind it never does`,
    async t => {
      const harness = new LmdbHarness(slow)
      t.teardown(() => harness.end())
      const store = await harness.open()
      await put(store, 1, keyOfText('b', 'first'), Buffer.from('kept'), 'flushed')
      harness.files.falseErrorsAfter = 0
      const outcome = new Outcome()
      store.write(1, keyOfText('b', 'failed'), Buffer.from('on the disk'), durability, outcome)
      await new Promise(setImmediate)
      const behind = begin(store, 'behind', 'only in memory')
      fits(t, (await outcome.done).fault, { code: 'storage_failed', outcome: 'indeterminate' })
      fits(t, (await behind).fault, { code: 'storage_failed', outcome: 'refused' })
      t.same([read(store, 'first'), read(store, 'failed'), read(store, 'behind')], ['kept', undefined, undefined])
      t.ok(store.failures > 0, 'a counted failure makes the thread start a new epoch')
      await harness.kill()
      const reopened = await harness.open()
      t.same([read(reopened, 'first'), read(reopened, 'failed'), read(reopened, 'behind')], ['kept', 'on the disk', undefined])
    }
  )
}

t.test(
  'store: a failed write reached the disk, then others to its key succeed → after a crash the last acknowledged one is read',
  async t => {
    const harness = new LmdbHarness(slow)
    t.teardown(() => harness.end())
    const store = await harness.open()
    await put(store, 1, keyOfText('b', 'k'), Buffer.from('old'), 'flushed')
    harness.files.falseErrorsAfter = 0
    t.equal((await begin(store, 'k', 'failed, and much longer than what follows')).fault?.outcome, 'indeterminate')
    harness.files.falseErrorsAfter = Number.POSITIVE_INFINITY
    await putUntilAccepted(store, 'k', 'new')
    await harness.kill()
    const reopened = await harness.open()
    t.same(harness.report?.damage, [])
    t.equal(read(reopened, 'k'), 'new')
  }
)

t.test('store: the failed write cannot be cut off → it is indeterminate, though the file held nothing else', async t => {
  const harness = new LmdbHarness(slow)
  t.teardown(() => harness.end())
  const store = await harness.open()
  harness.files.failing.set('ftruncate', 1)
  // The segment's header is the first write.
  harness.files.falseErrorsAfter = 1
  fits(t, (await begin(store, 'k', 'x')).fault, { code: 'storage_failed', outcome: 'indeterminate' })
  t.equal(harness.files.failing.get('ftruncate'), 0)
  harness.files.falseErrorsAfter = Number.POSITIVE_INFINITY
  await putUntilAccepted(store, 'k', 'new')
  await harness.kill()
  t.equal(read(await harness.open(), 'k'), 'new')
})

t.test('store: an abandoned segment file cannot be deleted → its old records never replace newer ones', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 1_000, lazyFlushMs: 20 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  await put(store, 1, keyOfText('b', 'k'), Buffer.from('old'), 'committed')
  harness.files.failing.set('fdatasync', 1)
  harness.files.failing.set('unlink', 4)
  await until('the file was abandoned', () => store.failures > 0)
  await putUntilAccepted(store, 'k', 'new')
  await harness.settled(store)
  t.equal(harness.files.failing.get('unlink'), 0, 'deletion was retried until it succeeded')
  await harness.kill()
  t.equal(read(await harness.open(), 'k'), 'new')
})

t.test('table writer: a segment is sent again after its file was recycled → the same reply', async t => {
  const harness = new LmdbHarness(slow)
  t.teardown(() => harness.end())
  const store = await harness.open()
  await put(store, 1, keyOfText('b', 'k'), Buffer.from('v'), 'flushed')
  const log = join(harness.directory, 'log')
  const path = join(log, readdirSync(log).find(file => file.endsWith('.log'))!)
  const { writer } = harness
  const bytes = statSync(path).size
  const move = (id: number): Promise<TableWriterReply> =>
    new Promise(resolve => writer!.handle({ kind: 'seal', id, path, bytes, recycle: true }, resolve))
  const first = await move(1)
  fits(t, first, { kind: 'applied', spare: path.replace(/log$/, 'spare') })
  t.same(await move(2), { ...first, id: 2 })
})
