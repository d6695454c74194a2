import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { Fault } from '../../model/fault.ts'
import { keyOfText, type Key } from '../../model/key.ts'
import type { LmdbStore } from '../../storage/lmdb-store.ts'
import type { Durability } from '../../storage/record-store.ts'
import { isStepFile } from '../../storage/log/log-position.ts'
import { isSeedFile } from '../../storage/table/table-summaries.ts'
import { unlessMounting } from '../abilities.ts'
import { Outcome, put, scanAll } from '../contract/store-harness.ts'
import { fits } from '../patterns.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const slow = { sealAfterMs: 60_000, lazyFlushMs: 20 }

function key(name: string): Key {
  return keyOfText('b', name)
}

function begin(store: LmdbStore, name: string, value: string, durability: Durability): Promise<Outcome> {
  const outcome = new Outcome()
  store.write(1, key(name), Buffer.from(value), durability, outcome)
  return outcome.done
}

function contentsOf(store: LmdbStore): Record<string, string> {
  return Object.fromEntries(scanAll(store, 1, 100).map(([name, value]) => [name.slice(2), value]))
}

function segments(harness: LmdbHarness): string[] {
  return readdirSync(join(harness.directory, 'log')).filter(file => file.endsWith('.log'))
}

void t.test(
  'store: a flush fails → writes that wait for it are refused; committed ones move to a new segment and survive a crash',
  async t => {
    const harness = new LmdbHarness(slow)
    t.teardown(() => harness.end())
    const store = await harness.open()
    await put(store, 1, key('before'), Buffer.from('flushed'), 'flushed')
    harness.files.failing.set('fdatasync', 1)
    const committed = begin(store, 'committed', 'kept', 'committed')
    const both = begin(store, 'both', 'refused', 'flushed')
    const over = begin(store, 'both', 'kept', 'committed')
    const refused = begin(store, 'refused', 'x', 'flushed')
    t.equal((await committed).fault, undefined)
    t.equal((await over).fault, undefined)
    for (const { fault } of [await both, await refused]) {
      t.equal(fault?.code, 'storage_failed')
      t.equal(fault?.outcome, 'indeterminate', 'the file that could not be flushed may survive a crash')
    }
    const expected = { before: 'flushed', committed: 'kept', both: 'kept' }
    t.same(contentsOf(store), expected)
    t.equal(await put(store, 1, key('after'), Buffer.from('new'), 'flushed'), undefined)
    await until('the old segment is gone', () => segments(harness).length === 1)
    await harness.kill()
    const reopened = await harness.open()
    t.same(harness.report?.damage, [])
    t.same(contentsOf(reopened), { ...expected, after: 'new' })
  }
)

void t.test('store: flushes and writes keep failing → no committed write is lost; writes resume once the disk works', async t => {
  const harness = new LmdbHarness(slow)
  t.teardown(() => harness.end())
  const store = await harness.open()
  await put(store, 1, key('first'), Buffer.from('kept'), 'committed')
  harness.files.failing.set('fdatasync', 3)
  harness.files.failing.set('write', 2)
  for (let number = 0; number < 5; number++) await begin(store, `n${number}`, 'x', 'flushed')
  harness.files.failing.clear()
  await until('a write is accepted again', () => store.figures().memoryTablePairs > 0)
  let fault: Fault | undefined
  do fault = await put(store, 1, key('last'), Buffer.from('new'), 'flushed')
  while (fault !== undefined)
  t.equal(contentsOf(store)['first'], 'kept')
  await until('the old segments are gone', () => segments(harness).length === 1)
  await harness.kill()
  const reopened = await harness.open()
  t.equal(contentsOf(reopened)['first'], 'kept')
  t.equal(contentsOf(reopened)['last'], 'new')
})

void t.test('store: a write fails → cut off the log, and the one queued behind it is refused; earlier ones stay', async t => {
  const harness = new LmdbHarness(slow)
  t.teardown(() => harness.end())
  const store = await harness.open()
  await put(store, 1, key('a'), Buffer.from('old'), 'flushed')
  harness.files.failing.set('write', 1)
  const first = begin(store, 'a', 'refused', 'flushed')
  await new Promise(setImmediate)
  const behind = begin(store, 'a', 'queued behind the failed one', 'flushed')
  t.equal((await first).fault?.outcome, 'indeterminate', 'the disk may have stored it')
  const { fault } = await behind
  fits(t, fault, { code: 'storage_failed', outcome: 'refused' }, 'it never reached the disk')
  t.same(contentsOf(store), { a: 'old' })
  t.equal(await put(store, 1, key('b'), Buffer.from('new'), 'flushed'), undefined)
  await harness.kill()
  t.same(contentsOf(await harness.open()), { a: 'old', b: 'new' })
})

for (const operation of ['open', 'write', 'rename', 'fsync'] as const) {
  void t.test(`store: ${operation} fails for a new segment → its writes are refused, the next attempt starts over`, async t => {
    const harness = new LmdbHarness({ segmentBytes: 1_000, sealAfterMs: 60_000, lazyFlushMs: 20 })
    t.teardown(() => harness.end())
    const store = await harness.open()
    const record = Buffer.alloc(600, 'x')
    for (let number = 0; number < 6; number++) await put(store, 1, key(`n${number}`), record, 'flushed')
    await until('there is a spare file', () =>
      readdirSync(join(harness.directory, 'log')).some(file => file.endsWith('.spare') && !isSeedFile(file) && !isStepFile(file))
    )
    harness.files.failing.set(operation, operation === 'write' ? 2 : 1)
    const faults: (Fault | undefined)[] = []
    for (let number = 0; number < 6; number++) faults.push(await put(store, 1, key(`m${number}`), record, 'flushed'))
    t.ok(faults.some(fault => fault?.code === 'storage_failed'))
    await until('writes resume', async () => (faults[5] = await put(store, 1, key('m5'), record, 'flushed')) === undefined)
    const expected = [
      ...Array.from({ length: 6 }, (_, n) => `n${n}`),
      ...faults.flatMap((fault, n) => (fault === undefined ? [`m${n}`] : []))
    ].sort()
    t.same(Object.keys(contentsOf(store)), expected)
    await harness.kill()
    t.same(Object.keys(contentsOf(await harness.open())), expected)
  })
}

void t.test(
  'store: the memory table is full → writes are refused as overloaded until the table writer has caught up',
  async t => {
    const harness = new LmdbHarness({ memoryTableBytesMax: 20_000, sealAfterMs: 50 })
    t.teardown(() => harness.end())
    const store = await harness.open()
    const outcomes = Array.from({ length: 200 }, (_, number) => begin(store, `n${number}`, 'x'.repeat(200), 'committed'))
    const codes = (await Promise.all(outcomes)).map(outcome => outcome.fault?.code)
    t.ok(codes.includes('overloaded') && codes.includes(undefined))
    t.ok(store.figures().memoryTableBytes <= 20_000 + 1_000)
    await harness.settled(store)
    t.equal(await put(store, 1, key('n199'), Buffer.from('now'), 'committed'), undefined)
    t.equal(Object.keys(contentsOf(store)).length, codes.filter(code => code === undefined).length + 1)
  }
)

const smallDiskBytes = 32 * 1024 * 1024
void t.test(
  'I3: the disk is full → log and table refuse writes, reads continue, and writes resume once there is space',
  { skip: unlessMounting() },
  async t => {
    const mount = mkdtempSync(join(tmpdir(), 'carillon-full-'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${smallDiskBytes}`, 'tmpfs', mount])
    const directory = join(mount, 'data')
    mkdirSync(directory)
    const harness = new LmdbHarness({ segmentBytes: 400_000, sealAfterMs: 30, lazyFlushMs: 20 }, directory)
    t.teardown(async () => {
      await harness.end()
      execFileSync('umount', ['-l', mount])
      rmSync(mount, { recursive: true, force: true })
    })
    const ballast = join(mount, 'ballast')
    // The log may take all the rest, and its records need twice that in the table.
    writeFileSync(ballast, Buffer.alloc(0.75 * smallDiskBytes))
    const store = await harness.open()
    const acknowledged = new Set<string>()
    let fault: Fault | undefined
    for (let number = 0; fault === undefined && number < 10_000; number++) {
      const batch = Array.from(
        { length: 50 },
        (_, at) => [`${number}-${at}`, begin(store, `${number}-${at}`, 'x'.repeat(1_000), 'flushed')] as const
      )
      for (const [name, outcome] of batch) {
        fault = (await outcome).fault ?? fault
        if ((await outcome).fault === undefined) acknowledged.add(name)
      }
    }
    t.equal(fault?.code, 'storage_full', fault?.detail ?? 'the disk never filled up')
    const missing = (): string[] => [...acknowledged].filter(name => store.read(1, key(name))?.length !== 1_000)
    t.same(missing(), [], 'every acknowledged write is read from the full disk')
    // An unhandled rejection would end this process here.
    await until(
      'the table writer failed, too, or it has finished',
      () => harness.writer!.figures().failures > 0 || store.figures().memoryTablePairs === 0
    )
    rmSync(ballast)
    await until('writes are accepted again', () => acknowledged.size > 0)
    let lastFault: Fault | undefined
    const end = Date.now() + 10_000
    do lastFault = await put(store, 1, key('again'), Buffer.from('now'), 'flushed')
    while (lastFault !== undefined && Date.now() < end)
    t.equal(lastFault, undefined)
    t.same(missing(), [])
    await harness.settled(store)
    t.same(missing(), [], 'also when everything is in the table')
  }
)

void t.test(
  'bulk writes fill their share of the memory table → no room until the table has them, which needs no timer',
  async t => {
    const harness = new LmdbHarness({ ...slow, memoryTableBytesMax: 160_000 })
    t.teardown(() => harness.end())
    const store = await harness.open()
    t.ok(store.makeRoom())
    t.equal(await put(store, 0, keyOfText('b', 'large'), Buffer.alloc(40_000)), undefined)
    t.notOk(store.makeRoom())
    await until('room', () => store.makeRoom())
    t.equal(store.figures().memoryTableBytes, 0)
  }
)

void t.test('bulk writes: a large record is erased → no room until the table has dropped it', async t => {
  const harness = new LmdbHarness({ ...slow, memoryTableBytesMax: 160_000 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  await new Promise(settled => store.erase(0, keyOfText('b', 'large'), { settled }, 40_000))
  t.notOk(store.makeRoom())
  await until('room', () => store.makeRoom())
  t.equal(store.figures().memoryTableBytes, 0)
})

void t.test(
  'store: a disk of 8 MiB → segments are sealed early and not kept, so the log leaves the room to the table',
  { skip: unlessMounting() },
  async t => {
    const mount = mkdtempSync(join(tmpdir(), 'carillon-small-'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=8m', 'tmpfs', mount])
    const directory = join(mount, 'data')
    mkdirSync(directory)
    const harness = new LmdbHarness(slow, directory)
    t.teardown(async () => {
      await harness.end()
      execFileSync('umount', ['-l', mount])
      rmSync(mount, { recursive: true, force: true })
    })
    const store = await harness.open()
    await until('the disk is measured', () => store.figures().isDiskTight === true)
    for (let number = 0; number < 50; number++) {
      const batch = Array.from({ length: 50 }, (_, at) => begin(store, `${number}-${at}`, 'x'.repeat(1_000), 'flushed'))
      for (const { fault } of await Promise.all(batch)) if (fault !== undefined) throw new Error(fault.detail)
      await until('the table has the sealed segments', () => store.hasMoved(store.segment - 1))
    }
    const log = join(directory, 'log')
    const logBytes = readdirSync(log).reduce(
      (sum, file) => sum + (statSync(join(log, file), { throwIfNoEntry: false })?.size ?? 0),
      0
    )
    t.ok(logBytes < 700_000, `${logBytes} bytes of log`)
    t.equal(scanAll(store, 1, 100).length, 2_500)
  }
)
