// test: own process
import { readFileSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { keyOfText } from '../../model/key.ts'
import type { Durability } from '../../storage/record-store.ts'
import { openTableForReading, tableRecord } from '../../storage/table/table.ts'
import { FileCalls } from './file-calls.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const segmentBytes = 4_000
const neverMs = 3_600_000
const keyOf = (name: string) => keyOfText('b', name)
const valueOf = (name: string, bytes = 100) => Buffer.alloc(bytes, `<${name}>`)

/** A store whose timers never flush or seal. */
async function recordedStore(t: Test) {
  const calls = new FileCalls(t)
  const harness = new LmdbHarness({ segmentBytes, sealAfterMs: neverMs, lazyFlushMs: neverMs })
  t.teardown(() => harness.end())
  const store = await harness.open()
  const writeOf = (name: string) => calls.of('write').find(({ bytes }) => bytes!.includes(valueOf(name)))!
  /** What a power cut could now undo, of a write and of the log before it. */
  const atRisk = (name: string): string[] =>
    [...calls.of('write'), ...calls.of('name', '.log')]
      .filter(call => call.began <= writeOf(name).began && !calls.isDurable(call))
      .map(({ kind }) => kind)
  /** Resolves to what was at risk when the write was acknowledged. */
  const write = (name: string, durability: Durability, bytes?: number) =>
    new Promise<string[]>(resolve => {
      store.write(1, keyOf(name), valueOf(name, bytes), durability, {
        settled: why => resolve(why ? [why.detail] : atRisk(name))
      })
    })
  return { calls, harness, store, write, writeOf }
}

t.test('flushed write: alone, after a committed one, in a new segment → acknowledged with the whole log durable', async t => {
  const { write } = await recordedStore(t)
  t.strictSame(await write('alone', 'flushed'), [])
  t.strictSame(await write('hasty', 'committed'), ['write'])
  t.strictSame(await write('after', 'flushed'), [])
  await write('last', 'committed')
  t.strictSame(await write('next', 'flushed', segmentBytes), [])
})

t.test('flushed write: it reaches the file while a flush runs → it waits for the next flush', async t => {
  const { calls, write } = await recordedStore(t)
  await write('opening', 'flushed')
  let release = (): void => {}
  const held = new Promise<void>(resolve => (release = resolve))
  calls.afterFlush = () => held
  // A committed write takes its batch to the file at once.
  const first = write('first', 'flushed')
  await write('beside first', 'committed')
  const second = write('second', 'flushed')
  await write('beside second', 'committed')
  release()
  t.strictSame(await Promise.all([first, second]), [[], []])
})

t.test(
  'segments: moved to the table and reused → a removal is durable before the next step, a header before its name',
  async t => {
    const { calls, store, write } = await recordedStore(t)
    for (let number = 0; number < 4; number++) {
      t.strictSame(await write(`k${number}`, 'flushed', segmentBytes), [])
      await until('the sealed segment is in the table', () => store.hasMoved(store.segment - 1), 10_000)
      t.equal(calls.of('remove', '.log').filter(call => calls.isDurable(call)).length, number)
    }
    const headers = calls.of('write', '.spare')
    t.equal(headers.length, 2)
    for (const header of headers) t.ok(calls.isDurable(header, calls.of('remove', header.path)[0]!.began))
  }
)

t.test('recovery: a segment was never flushed → the table gets its records only after a flush', async t => {
  const { calls, harness, write, writeOf } = await recordedStore(t)
  await write('hasty', 'committed')
  await harness.kill()
  calls.afterFlush = path => (path === writeOf('hasty').path ? Promise.reject(new Error('no flush')) : undefined)
  await t.rejects(harness.open(), /no flush/)
  const table = openTableForReading(harness.directory)
  t.equal(tableRecord(table, 1, keyOf('hasty')), undefined)
  await table.close()

  calls.afterFlush = () => undefined
  t.same((await harness.open()).read(1, keyOf('hasty')), valueOf('hasty'))
})

t.test('sealed segment: a bit has flipped in its file → the store keeps all its records', async t => {
  const { harness, store, write, writeOf } = await recordedStore(t)
  const names = ['before', 'damaged', 'after']
  for (const name of names) await write(name, 'flushed')
  const { path } = writeOf('damaged')
  const bytes = readFileSync(path)
  bytes[bytes.indexOf(valueOf('damaged'))]! ^= 1
  writeFileSync(path, bytes)
  await write('next', 'flushed', segmentBytes)
  await until('the table writer has read it', () => harness.writer!.figures().failures > 0 || store.hasMoved(1), 10_000)
  for (const name of names) t.same(store.read(1, keyOf(name)), valueOf(name), name)
})
