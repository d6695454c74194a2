// test: gate
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { keyOfText, type Key } from '../../model/key.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { frameRecord, recordHeaderBytes } from '../../storage/records/record.ts'
import type { TableWriterPort } from '../../storage/table/table-writer-protocol.ts'
import { openTableForWriting, tablePrefix } from '../../storage/table/table.ts'
import { isStepFile } from '../../storage/log/log-position.ts'
import { isSeedFile } from '../../storage/table/table-summaries.ts'
import { Outcome, put, scanAll } from '../contract/store-harness.ts'
import { LmdbHarness } from './lmdb-harness.ts'

void t.test('store: segments move from memory to the table → no read or scan misses a pair or finds an older one', async t => {
  const harness = new LmdbHarness({ segmentBytes: 3_000, sealAfterMs: 5 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  const keys: Key[] = Array.from({ length: 40 }, (_, number) => keyOfText('b', `k${String(number).padStart(3, '0')}`))
  const newest = new Map<Key, number>()
  let missed = 0
  let reads = 0
  let round = 0
  let isDone = false
  const watch = (): void => {
    for (const [key, number] of newest) {
      const record = store.read(1, key)
      reads++
      if (record === undefined || Number.parseInt(Buffer.from(record).toString(), 10) !== number) missed++
    }
    if (reads % 7 === 0 && scanAll(store, 1, 9).length !== newest.size) missed++
    if (!isDone) setImmediate(watch)
  }
  watch()
  while (harness.writer!.figures().segments < 150) {
    round++
    const writes: Promise<Outcome>[] = []
    for (const [at, key] of keys.entries()) {
      if ((at + round) % 4 !== 0) continue
      const outcome = new Outcome()
      store.write(1, key, Buffer.from(`${round}:`.padEnd(150, '.')), at % 2 === 0 ? 'committed' : 'flushed', outcome)
      newest.set(key, round)
      writes.push(outcome.done)
    }
    for (const outcome of await Promise.all(writes)) if (outcome.fault !== undefined) throw new Error(outcome.fault.detail)
  }
  isDone = true
  await harness.settled(store)
  t.equal(missed, 0, `${reads} reads`)
  t.equal(await put(store, 2, keys[0]!, Buffer.from('end')), undefined)
})

void t.test(
  'store: memory drops a segment while a reader has an older view of the table → the reader still finds the pair',
  async t => {
    const harness = new LmdbHarness()
    t.teardown(() => harness.end())
    await (await harness.open()).close()
    const table = openTableForWriting(harness.directory)
    type SealCallback = Parameters<TableWriterPort['seal']>[2]
    let sealed: (callback: SealCallback) => void = () => {}
    const isSealed = new Promise<SealCallback>(resolve => (sealed = resolve))
    const tableWriter: TableWriterPort = { seal: (_segment, _recycle, callback) => sealed(callback), recount: () => {} }
    const store = LmdbStore.open({ directory: harness.directory, thread: 1, generation: 1, tableWriter, sealAfterMs: 5 })
    const key = keyOfText('b', 'moving')
    const record = Buffer.from('record')
    await put(store, 1, key, record)
    // The store's own timers do not keep a process alive.
    const alive = setInterval(() => {}, 1_000)
    const callback = await isSealed
    clearInterval(alive)
    // All in one turn, so that the view of the table is not renewed in between.
    store.read(1, keyOfText('b', 'other'))
    const packed = Buffer.alloc(recordHeaderBytes + record.length)
    frameRecord(packed, 0, 1, key, record)
    table.putSync(tablePrefix(1) + key, packed)
    callback(undefined, undefined)
    t.equal(store.figures().memoryTablePairs, 0)
    t.same(store.read(1, key), record)
    await store.close()
    await table.close()
  }
)

void t.test('log files: writes continue → several are kept for reuse; everything is in the table → only one', async t => {
  const harness = new LmdbHarness({ segmentBytes: 2_000, sealAfterMs: 10 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  const files = (): string[] => readdirSync(join(harness.directory, 'log')).filter(file => !isSeedFile(file) && !isStepFile(file))
  const key = keyOfText('b', 'again')
  const put = (round: number): Promise<Outcome> => {
    const outcome = new Outcome()
    store.write(1, key, Buffer.from(`${round}:`.padEnd(900, '.')), 'flushed', outcome)
    return outcome.done
  }
  for (let round = 0, spares = 0; spares < 2; round++) {
    if (round > 100) throw new Error('two files were never kept for reuse at once')
    const outcomes = await Promise.all(Array.from({ length: 10 }, () => put(round)))
    t.ok(outcomes.every(({ fault }) => fault === undefined))
    for (; spares < 2 && store.figures().memoryTablePairs > 0; await new Promise(setImmediate))
      spares = Math.max(spares, files().filter(file => file.endsWith('.spare')).length)
  }
  await harness.settled(store)
  const isTrimmed = (): boolean => files().length === 1 && files()[0]!.endsWith('.spare')
  for (const untilMs = Date.now() + 5_000; !isTrimmed(); await new Promise(setImmediate))
    if (Date.now() > untilMs) throw new Error(`left over: ${files().join(' ')}`)
  t.equal((await put(-1)).fault, undefined)
  t.match(Buffer.from(store.read(1, key)!).toString(), /^-1:/, 'writes still work')
})

void t.test('table: all segments were applied, then the process died → the table has every pair', async t => {
  const harness = new LmdbHarness({ segmentBytes: 2_000, sealAfterMs: 5 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  const keys = Array.from({ length: 60 }, (_, number) => keyOfText('b', `k${String(number).padStart(3, '0')}`))
  for (const key of keys) t.equal(await put(store, 1, key, Buffer.from(key.padEnd(150, '.'))), undefined)
  await harness.settled(store)
  await harness.kill()
  const reopened = await harness.open()
  t.equal(harness.report!.segments, 0)
  t.same(
    scanAll(reopened, 1, 100).map(([key]) => key),
    keys
  )
})

void t.test('table writer: a small segment for a large table → many small commits', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 500 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  const table = openTableForWriting(harness.directory)
  t.teardown(() => table.close())
  const stats = () => table.getStats() as { readonly lastTxnId: number; readonly pageSize: number }
  const filler = Buffer.alloc(1_900)
  await Promise.all(
    Array.from({ length: 1.2 * stats().pageSize }, (_, at) => table.put(`${tablePrefix(999)}b\0${1e6 + at}`, filler))
  )
  const before = stats().lastTxnId
  await Promise.all(Array.from({ length: 480 }, (_, at) => put(store, at % 30, keyOfText('b', `k${at}`), Buffer.from('v'))))
  await harness.settled(store)
  t.ok(stats().lastTxnId - before >= 30)
})
