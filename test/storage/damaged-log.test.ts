import { readdirSync, readFileSync, renameSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import t, { type Test } from 'tap'
import { floorKeysOf } from '../../actors/ring/floor-codec.ts'
import { until } from '../../bench/targets/waiting.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { hintKeyOf } from '../../model/repair/hint.ts'
import type { LmdbStoreOptions } from '../../storage/lmdb-store.ts'
import { isStepFile, segmentsIn } from '../../storage/log/log-position.ts'
import { batchEnd, segmentFile, segmentHeaderBytes, segmentSeed } from '../../storage/log/log-segment.ts'
import type { SealedSegment } from '../../storage/log/commit-log-owner.ts'
import type { Durability } from '../../storage/record-store.ts'
import { drop, put, scanAll } from '../contract/store-harness.ts'
import { LmdbHarness, tableWriterOf } from './lmdb-harness.ts'
import { segmentContent } from '../../storage/log/segment-reader.ts'
import { segmentVerdict } from '../../storage/log/segment-verdict.ts'

/** A store whose sealed segments reach the table writer only if the test passes them on. Each write is a batch of its own. */
async function logOf(t: Test, options: Partial<LmdbStoreOptions> = {}) {
  const heard: string[] = []
  const sealed: SealedSegment[] = []
  const onDamage = { lost: () => void heard.push('lost'), repaired: () => void heard.push('repaired'), recovered() {} }
  const tableWriter = { seal: (segment: SealedSegment) => void sealed.push(segment), recount() {} }
  const harness = new LmdbHarness({ sealAfterMs: 600_000, lazyFlushMs: 600_000, tableWriter, ...options }, undefined, {
    onDamage
  })
  t.teardown(() => harness.kill().then(() => harness.end()))
  const store = await harness.open()
  const folder = join(harness.directory, 'log')
  const path = (index = 0): string => join(folder, segmentFile(segmentsIn(harness.directory)[index]!))
  const change = (edit: (bytes: Buffer) => unknown, index = 0): void => {
    const bytes = readFileSync(path(index))
    edit(bytes)
    writeFileSync(path(index), bytes)
  }
  return {
    harness,
    store,
    heard,
    sealed,
    onDamage,
    path,
    change,
    flip: (name: string) => change(bytes => (bytes[bytes.indexOf(`value ${name}`)]! ^= 4)),
    /** Each letter is a key. */
    async write(names: string, durability: Durability = 'flushed') {
      for (const name of names) await put(store, 1, key(name), Buffer.from(`value ${name}`), durability)
    },
    async restart() {
      await harness.kill()
      const keys = scanAll(await harness.open(), 1, 100).map(([name]) => name.slice(2))
      return { keys: keys.join(''), heard, kept: readdirSync(folder).filter(file => file.endsWith('.damaged')).length }
    }
  }
}

const key = (name: string): Key => keyOfText('b', name)
/** Room for two writes. */
const small = { segmentBytes: 160 }

for (const [hole, keys] of Object.entries({ b: 'a', c: 'ab', d: 'abc' }))
  t.test(`log: a power cut loses the unflushed write ${hole} of abcd → a prefix is left, and no loss is reported`, async t => {
    const log = await logOf(t)
    await log.write('a')
    await log.write('bcd', 'committed')
    log.flip(hole)
    t.same(await log.restart(), { keys, heard: [], kept: 0 })
  })

t.test('log: a write is made during a flush, and a power cut loses it → it does not count as flushed', async t => {
  const log = await logOf(t)
  const { files } = log.harness
  const { fdatasync } = files
  Object.assign(files, {
    fdatasync: (fd: number, done: () => void) =>
      fdatasync(fd, () => void log.write('c', 'committed').then(() => fdatasync(fd, done)))
  })
  await log.write('a', 'committed')
  await log.write('b')
  await log.write('d', 'committed')
  log.flip('c')
  t.same(await log.restart(), { keys: 'ab', heard: [], kept: 0 })
})

for (const durability of ['flushed', 'committed'] as const)
  t.test(`log: a ${durability} write is damaged after a flush → a loss; later values are kept`, async t => {
    const log = await logOf(t)
    await log.write('a', durability)
    await log.write('b')
    await log.write('c', 'committed')
    log.flip('a')
    t.same(await log.restart(), { keys: 'bc', heard: ['lost'], kept: 1 })
  })

t.test('log: the last batch of an idle log is damaged → a loss; writes go on over an end mark', async t => {
  const log = await logOf(t, { lazyFlushMs: 5 })
  for (const name of 'ab') {
    await log.write(name)
    await until('the end is marked', () => !readFileSync(log.path(), 'latin1').endsWith(`value ${name}`))
  }
  log.flip('b')
  t.same(await log.restart(), { keys: 'a', heard: ['lost'], kept: 1 })
})

for (const [what, end, expected] of [
  ['alone → no loss', 8, { keys: 'ab', heard: ['repaired'], kept: 0 }],
  ['with all batches → a loss', undefined, { keys: '', heard: ['lost'], kept: 1 }]
] as const)
  t.test(`log: the header is wiped ${what}`, async t => {
    const log = await logOf(t)
    await log.write('ab')
    log.change(bytes => bytes.fill(0, 0, end))
    t.same(await log.restart(), expected)
  })

for (const hasHole of [false, true])
  t.test(`log: numbered batches of 0.4.0, ${hasHole ? 'with a hole → a loss' : 'intact → whole'}`, async t => {
    const log = await logOf(t)
    await log.write('abc', 'committed')
    const seed = segmentSeed(segmentsIn(log.harness.directory)[0]!)
    log.change(bytes => {
      for (let at = segmentHeaderBytes, number = 0, end; (end = batchEnd(bytes, at, seed)) > 0; at = end) {
        bytes.writeUInt32LE(number++, at + 12)
        bytes.writeUInt32LE(crc32(bytes.subarray(at + 8, end), seed), at + 4)
      }
    })
    if (hasHole) log.flip('b')
    t.same(await log.restart(), hasHole ? { keys: 'ac', heard: ['lost'], kept: 1 } : { keys: 'abc', heard: [], kept: 0 })
  })

t.test('log: the disk refuses the end mark of a segment, and others follow → no loss', async t => {
  const log = await logOf(t, small)
  await log.write('ab')
  log.harness.files.failing.set('write', 1)
  await log.write('cd')
  t.same(await log.restart(), { keys: 'abd', heard: [], kept: 0 })
})

t.test('log: a start ends before it has recorded a loss → the next start finds it again', async t => {
  const log = await logOf(t)
  await log.write('ab')
  log.flip('a')
  const { lost } = log.onDamage
  log.onDamage.lost = crash
  await t.rejects(log.restart(), /crash/)
  log.onDamage.lost = lost
  t.same(await log.restart(), { keys: 'b', heard: ['lost'], kept: 1 })
})

t.test('log: floors and erasures follow a loss, and recovery is interrupted → they are left out, but hints are kept', async t => {
  const log = await logOf(t, small)
  const [floor, copy] = floorKeysOf(3)
  const hint = hintKeyOf(7, key('h'))
  await log.write('a')
  for (const each of [floor, copy, hint, key('b')]) await put(log.store, 1, each, Buffer.from('a note'), 'flushed')
  await drop(log.store, 1, key('b'))
  log.flip('a')
  log.change(bytes => bytes.fill(0, 0, 8), 1)
  const { repaired } = log.onDamage
  log.onDamage.repaired = crash
  await t.rejects(log.restart(), /crash/)
  log.onDamage.repaired = repaired
  const store = await log.harness.open()
  t.same(
    [floor, copy, hint, key('b')].filter(each => store.read(1, each) !== undefined),
    [hint, key('b')]
  )
})

for (const how of ['changed', 'cut off'])
  t.test(`log: a sealed segment is ${how} while its thread runs → its records come from memory`, async t => {
    const log = await logOf(t, small)
    await log.write('abc')
    if (how === 'changed') log.flip('b')
    else truncateSync(log.path(), segmentHeaderBytes)
    const result = await new Promise(resolve =>
      tableWriterOf(log.harness.writer!).seal(log.sealed[0]!, true, (...all) => resolve(all))
    )
    t.same(result, [undefined, undefined], 'no fault, and the file is not reused')
    t.same(await log.restart(), { keys: 'abc', heard: ['repaired'], kept: 0 })
  })

t.test(
  'log: a sealed segment is damaged, and its thread dies before it sends a copy → a loss; segments keep their order',
  async t => {
    const log = await logOf(t, small)
    await log.write('ab')
    await put(log.store, 1, key('b'), Buffer.from('newer b'), 'flushed')
    await log.write('cd')
    log.flip('a')
    t.equal(log.sealed.length, 2)
    await new Promise(asked => {
      for (const { path, bytes } of log.sealed)
        log.harness.writer!.handle({ kind: 'seal', id: 1, path, bytes, recycle: false }, asked)
    })
    const values = scanAll(await log.harness.replaceThread(), 1, 100).map(([, value]) => value)
    t.same([values, log.heard], [['newer b', 'value c', 'value d'], ['lost']])
  }
)

for (const how of ['removed', 'unreadable', 'replaced', 'emptied'])
  t.test(`log: the open segment is ${how} → it is sealed early, and its records come from memory`, async t => {
    const log = await logOf(t)
    await log.write('ab')
    const path = log.path()
    const bytes = readFileSync(path)
    if (how === 'emptied') truncateSync(path)
    else rmSync(path)
    if (how === 'replaced') writeFileSync(path, bytes.subarray(0, segmentHeaderBytes))
    // Even root cannot read a link to itself.
    if (how === 'unreadable') symlinkSync(path, path)
    await until('it is sealed', () => log.sealed.length > 0)
    await log.write('c')
    t.equal(await new Promise(resolve => tableWriterOf(log.harness.writer!).seal(log.sealed[0]!, true, resolve)), undefined)
    t.same(await log.restart(), { keys: 'abc', heard: ['repaired'], kept: 0 })
  })

t.test('log: a segment is removed, and its thread ends before it sends a copy → a reported loss; later writes stay', async t => {
  const log = await logOf(t, small)
  await log.write('abc')
  const { path, bytes } = log.sealed[0]!
  rmSync(path)
  await new Promise(asked => log.harness.writer!.handle({ kind: 'seal', id: 1, path, bytes, recycle: false }, asked))
  t.same(await log.restart(), { keys: 'c', heard: ['lost'], kept: 1 })
})

t.test(
  'log: all segments are removed while the table is stalled, and the store closes → the next start has every write',
  async t => {
    const harness = new LmdbHarness(small)
    t.teardown(() => harness.end())
    const store = await harness.open()
    const table = join(harness.directory, 'table')
    renameSync(table, `${table}-away`)
    for (const name of 'aabcd') await put(store, 1, key(name), Buffer.from(`value ${name}`), 'flushed')
    for (const name of segmentsIn(harness.directory)) rmSync(join(harness.directory, 'log', segmentFile(name)))
    await store.close()
    await harness.kill()
    renameSync(`${table}-away`, table)
    t.strictSame([scanAll(await harness.open(), 1, 100).length, harness.report?.damage], [4, []])
  }
)

t.test('log: a file with an end mark, as an idle one has too → it does not pass for a copy from memory', async t => {
  const log = await logOf(t, small)
  await log.write('abc')
  const { path, copy } = log.sealed[0]!
  const read = (bytes: Uint8Array) => segmentContent(Buffer.from(bytes), path, segmentsIn(log.harness.directory)[0]!)
  t.same([(await read(readFileSync(path))).isCopy, (await read(copy())).isCopy], [false, true])
})

t.test('log: a segment returns after its thread was replaced → it does not undo a later write', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 600_000 })
  t.teardown(() => harness.end())
  await put(await harness.open(), 1, key('a'), Buffer.from('old'), 'flushed')
  const path = join(harness.directory, 'log', segmentFile(segmentsIn(harness.directory)[0]!))
  const bytes = readFileSync(path)
  await put(await harness.replaceThread(), 1, key('a'), Buffer.from('new'), 'flushed')
  await harness.kill()
  writeFileSync(path, bytes)
  t.same(scanAll(await harness.open(), 1, 100), [[key('a'), 'new']])
})

for (const ending of ['', '.log'])
  for (const next of ['open', 'replaceThread'] as const)
    t.test(`log: log/*${ending} is taken away and put back after a later write, then ${next} → that write stays`, async t => {
      const harness = new LmdbHarness({ sealAfterMs: 50 })
      t.teardown(() => harness.end())
      const store = await harness.open()
      await put(store, 1, key('a'), Buffer.from('old'), 'flushed')
      const folder = join(harness.directory, 'log')
      const files = readdirSync(folder).filter(file => file.endsWith(ending))
      for (const file of files) renameSync(join(folder, file), join(harness.directory, file))
      await harness.settled(store)
      await put(store, 1, key('a'), Buffer.from('new'), 'flushed')
      await store.close()
      if (next === 'open') await harness.kill()
      for (const file of files) renameSync(join(harness.directory, file), join(folder, file))
      t.same(scanAll(await harness[next](), 1, 100), [[key('a'), 'new']])
    })

for (const index of [0, 1])
  t.test(`log: mark ${index} is removed while the table is idle → the next start is not refused`, async t => {
    const log = await logOf(t)
    await log.write('a')
    const folder = join(log.harness.directory, 'log')
    rmSync(join(folder, readdirSync(folder).filter(isStepFile).sort()[index]!))
    t.same(await log.restart(), { keys: 'a', heard: [], kept: 0 })
  })

t.test('verdict on a segment: every case → damage is never silent, a loss keeps its file, and no bad file is reused', async t => {
  const whole = { flaws: [], damage: [] }
  const damaged = { ...whole, damage: ['hole'] }
  for (const thread of ['running', 'ended', 'recovering'] as const)
    for (const evidence of [whole, { ...whole, flaws: ['header'] }, damaged, { ...damaged, isMissing: true }]) {
      const { records, report, file } = segmentVerdict(evidence, thread)
      const isLost = records === 'file' && evidence.damage.length > 0
      t.same([report === 'lost', file === 'keep'], [isLost, isLost])
      t.equal(report === undefined, evidence === whole || records === 'later')
      t.equal(file === 'reuse', evidence === whole && thread === 'running')
      t.equal(records === 'memory', evidence.damage.length > 0 && thread === 'running')
    }
})

function crash(): never {
  throw new Error('a crash')
}
