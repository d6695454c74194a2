import { execFileSync } from 'node:child_process'
import {
  closeSync,
  ftruncateSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync
} from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { keyOfText, type Key } from '../../model/key.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import {
  batchEnd,
  batchHeaderBytes,
  endMark,
  headerDamage,
  sealBatch,
  segmentFile,
  segmentHeader,
  segmentNameOf,
  segmentSeed,
  writeEntry,
  type SegmentName
} from '../../storage/log/log-segment.ts'
import { tableDamage, walkTable, newestMeta } from '../../storage/table/table-check.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import { isStepFile } from '../../storage/log/log-position.ts'
import { isSeedFile } from '../../storage/table/table-summaries.ts'
import { put, scanAll } from '../contract/store-harness.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'
import { LmdbHarness, tableWriterOf } from './lmdb-harness.ts'

type Write = readonly [key: string, value: string | undefined]

function key(name: string): Key {
  return keyOfText('b', name)
}

/** A segment file as the log writes it, with one batch for each list of writes. `starts` has the offsets of the batches. */
function segment(
  name: SegmentName,
  batches: readonly (readonly Write[])[],
  sealed: boolean
): { bytes: Buffer; starts: number[] } {
  const parts = [segmentHeader(name)]
  const starts: number[] = []
  let at = parts[0]!.length
  for (const writes of batches) {
    const buffer = Buffer.alloc(100_000)
    let end = batchHeaderBytes
    for (const [written, value] of writes)
      end = writeEntry(buffer, end, 1, key(written), value === undefined ? undefined : Buffer.from(value))
    sealBatch(buffer, end, segmentSeed(name), at)
    parts.push(buffer.subarray(0, end))
    starts.push(at)
    at += end
  }
  starts.push(at)
  if (sealed) parts.push(endMark(segmentSeed(name), at))
  return { bytes: Buffer.concat(parts), starts }
}

async function recover(
  t: Test,
  files: ReadonlyMap<SegmentName, Buffer>
): Promise<{ contents: Record<string, string>; report: Awaited<ReturnType<typeof startTableWriter>>['report']; left: string[] }> {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-recovery-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  mkdirSync(join(directory, 'log'))
  for (const [name, bytes] of files) writeFileSync(join(directory, 'log', segmentFile(name)), bytes)
  const { writer, report } = await startTableWriter({ directory })
  const store = LmdbStore.open({ directory, thread: 9, generation: 9, tableWriter: tableWriterOf(writer) })
  const contents = Object.fromEntries(scanAll(store, 1, 100).map(([name, value]) => [name.slice(2), value]))
  await store.close()
  await writer.close()
  return { contents, report, left: readdirSync(join(directory, 'log')).filter(file => !isSeedFile(file) && !isStepFile(file)) }
}

const first = { generation: 1, thread: 0, number: 1 }
const second = { generation: 1, thread: 0, number: 2 }

void t.test('recovery: several segments → applied by generation, thread and number; the newest write wins', async t => {
  const later = { generation: 2, thread: 0, number: 1 }
  const { contents, report, left } = await recover(
    t,
    new Map([
      [
        later,
        segment(
          later,
          [
            [
              ['a', 'newest'],
              ['c', undefined]
            ]
          ],
          false
        ).bytes
      ],
      [
        second,
        segment(
          second,
          [
            [
              ['a', 'newer'],
              ['b', '2']
            ]
          ],
          true
        ).bytes
      ],
      [
        first,
        segment(
          first,
          [
            [
              ['a', 'old'],
              ['c', '1']
            ],
            [
              ['b', '1'],
              ['b', undefined]
            ]
          ],
          true
        ).bytes
      ]
    ])
  )
  t.same(contents, { a: 'newest', b: '2' })
  t.same(report, { segments: 3, batches: 4, entries: 8, tornTails: 0, damage: [] })
  t.same(left, [], 'the segments are deleted')
})

void t.test('recovery: a tail torn at any byte → dropped; all batches before it are kept', async t => {
  const batches: Write[][] = [
    [['a', '1']],
    [
      ['b', '2'],
      ['c', '3']
    ],
    [['d', '4']]
  ]
  const { bytes, starts } = segment(first, batches, false)
  for (const cut of [starts[2]! + 1, starts[2]! + batchHeaderBytes, starts[3]! - 1]) {
    const { contents, report } = await recover(t, new Map([[first, bytes.subarray(0, cut)]]))
    t.same(contents, { a: '1', b: '2', c: '3' })
    t.same(report.damage, [])
  }
  const { contents } = await recover(t, new Map([[first, bytes.subarray(0, 10)]]))
  t.same(contents, {}, 'a file that ends within its header has no batches')
})

void t.test(
  'recovery: damage in the middle of a segment → reported, the file is kept, and intact batches are applied',
  async t => {
    const { bytes, starts } = segment(first, [[['a', '1']], [['b', '2']], [['c', '3']]], true)
    bytes[starts[1]! + batchHeaderBytes + 12]! ^= 0x40
    const { contents, report, left } = await recover(
      t,
      new Map([
        [first, bytes],
        [second, segment(second, [[['d', '4']]], false).bytes]
      ])
    )
    t.same(contents, { a: '1', c: '3', d: '4' })
    t.equal(report.damage.length, 1)
    t.match(report.damage[0], /damaged from byte \d+ to \d+/)
    t.same(left, [`${segmentFile(first)}.damaged`])
  }
)

void t.test('recovery: a sealed segment lost its end → reported, since others follow it', async t => {
  const { bytes, starts } = segment(first, [[['a', '1']], [['b', '2']]], true)
  const { contents, report } = await recover(
    t,
    new Map([
      [first, bytes.subarray(0, starts[1])],
      [second, segment(second, [[['c', '3']]], false).bytes]
    ])
  )
  t.same(contents, { a: '1', c: '3' })
  fits(t, report.damage, [/its end is missing/])
})

void t.test('recovery: a reused file still has batches of an earlier segment → they are not applied', async t => {
  const old = segment(first, [[['a', 'old']], [['b', 'old']], [['c', 'old']]], true).bytes
  const fresh = segment(second, [[['a', 'new']]], false).bytes
  fresh.copy(old)
  const { contents, report } = await recover(t, new Map([[second, old]]))
  t.same(contents, { a: 'new' })
  t.same(report.damage, [])
  t.not(segmentSeed(first), segmentSeed(second))
})

void t.test('recovery: a damaged header → no loss; the batches after it are applied', async t => {
  const { bytes } = segment(first, [[['a', '1']]], false)
  bytes[5]! ^= 1
  const { contents, report } = await recover(t, new Map([[first, bytes]]))
  t.same(contents, { a: '1' })
  t.same(report.damage, [])
})

void t.test('recovery: a segment with any bytes changed → no crash, and no value that was never written', async t => {
  const { bytes } = segment(
    first,
    [
      [
        ['a', '1'],
        ['b', '2']
      ],
      [['a', '3']],
      [['c', '4']]
    ],
    true
  )
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.record({ at: fc.nat(bytes.length - 1), flip: fc.integer({ min: 1, max: 255 }) }), {
        minLength: 1,
        maxLength: 4
      }),
      fc.nat(bytes.length),
      async (changes, cut) => {
        const damaged = Buffer.from(bytes)
        for (const { at, flip } of changes) damaged[at]! ^= flip
        const { contents } = await recover(t, new Map([[first, damaged.subarray(0, cut)]]))
        const possible: Record<string, string[]> = { a: ['1', '3'], b: ['2'], c: ['4'] }
        for (const [name, value] of Object.entries(contents))
          if (!possible[name]?.includes(value)) throw new Error(`${name} is ${value}`)
      }
    ),
    { numRuns: 30 }
  )
  t.pass()
})

void t.test('segment: any name → its file name and header agree; the header of another segment is reported', async t => {
  fc.assert(
    fc.property(
      fc.record({
        generation: fc.integer({ min: 1, max: 2 ** 31 }),
        thread: fc.nat(65_535),
        number: fc.integer({ min: 1, max: 10 ** 11 })
      }),
      name => {
        return (
          JSON.stringify(segmentNameOf(segmentFile(name))) === JSON.stringify(name) &&
          headerDamage(segmentHeader(name), name) === undefined
        )
      }
    )
  )
  t.match(headerDamage(segmentHeader(first), second), /identify different segments/)
  t.equal(batchEnd(segment(first, [[['a', '1']]], false).bytes, 64, segmentSeed(second)), -1)
  t.equal(segmentNameOf('../x.log'), undefined)
})

void t.test('store: some segments were not recovered → it does not open', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 60_000 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  await put(store, 1, key('a'), Buffer.from('1'))
  await harness.kill()
  const options = { directory: harness.directory, thread: 0, generation: 5, tableWriter: { seal() {}, recount() {} } }
  t.throws(() => LmdbStore.open(options), /left over from an earlier run/)
  t.throws(() => LmdbStore.open({ ...options, directory: join(harness.directory, 'missing') }), /there is no table/)
})

/** LMDB takes the size of its pages from the system. */
async function pageBytesOf(path: string): Promise<number> {
  const file = await open(path)
  const { pageBytes } = await newestMeta(file)
  await file.close()
  return pageBytes
}

void t.test('table: the file is cut off, or lost a meta page → reported without mapping it', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 10 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  for (let number = 0; number < 300; number++) await put(store, 1, key(`k${number}`), Buffer.alloc(500))
  await harness.settled(store)
  await store.close()
  await harness.writer!.close()
  t.equal(tableDamage(harness.directory), undefined)
  t.equal(await walkTable(harness.directory), undefined)
  const path = join(harness.directory, 'table', 'data.mdb')
  const whole = readFileSync(path)
  const pageBytes = await pageBytesOf(path)
  truncateSync(path, whole.length >> 1)
  t.match(await walkTable(harness.directory), /ended with/)
  await t.rejects(startTableWriter({ directory: harness.directory }), /is truncated/)
  const fd = openSync(path, 'r+')
  writeSync(fd, whole)
  writeSync(fd, Buffer.alloc(pageBytes), 0, pageBytes, 0)
  t.match(tableDamage(harness.directory), /lost one of its two meta pages/)
  writeSync(fd, Buffer.alloc(2 * pageBytes), 0, 2 * pageBytes, 0)
  t.match(tableDamage(harness.directory), /no intact meta page/)
  ftruncateSync(fd, 0)
  closeSync(fd)
  writeFileSync(path, whole)
  t.equal(tableDamage(harness.directory), undefined)
})

void t.test('table: its last pages were never written, since nothing needs them → it opens and keeps its records', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 10 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  for (let number = 0; number < 300; number++) await put(store, 1, key(`k${number}`), Buffer.alloc(500, number & 0xff))
  await harness.settled(store)
  await store.close()
  await harness.writer!.close()
  const path = join(harness.directory, 'table', 'data.mdb')
  const { length } = readFileSync(path)
  const pageBytes = await pageBytesOf(path)
  // LMDB leaves this state if a transaction takes pages at the end of the file and gives them back.
  const fd = openSync(path, 'r+')
  const metas = [0, pageBytes].map(at => {
    const meta = Buffer.alloc(16)
    readSync(fd, meta, 0, 16, at + 144)
    return { at, lastPage: meta.readBigUInt64LE(0), transaction: meta.readBigUInt64LE(8) }
  })
  const [newest] = metas.sort((a, b) => Number(b.transaction - a.transaction))
  const more = Buffer.alloc(8)
  more.writeBigUInt64LE(newest!.lastPage + 15n)
  writeSync(fd, more, 0, 8, newest!.at + 144)
  closeSync(fd)
  const { writer } = await startTableWriter({ directory: harness.directory })
  await writer.close()
  t.equal(statSync(path).size, length + 15 * pageBytes, 'the file now includes all pages')
  t.equal(await walkTable(harness.directory), undefined)
  const reopened = await harness.open()
  for (let number = 0; number < 300; number++)
    t.ok(Buffer.from(reopened.read(1, key(`k${number}`))!).equals(Buffer.alloc(500, number & 0xff)))
  for (let number = 0; number < 300; number++) await put(reopened, 1, key(`more-${number}`), Buffer.alloc(900, number & 0xff))
  await harness.settled(reopened)
  t.equal(await walkTable(harness.directory), undefined)
})

void t.test('table check: its process hangs while it exits → the result counts', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 10 })
  t.teardown(() => harness.end())
  await (await harness.open()).close()
  await harness.writer!.close()
  // The only kind of preload that the process inherits.
  const [preload, mark] = [join(harness.directory, '.pnp.cjs'), join(harness.directory, 'preloaded')]
  writeFileSync(
    preload,
    `require('node:fs').writeFileSync(${JSON.stringify(mark)}, '')
    process.on('exit', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))`
  )
  t.intercept(process, 'env', { value: { ...process.env, NODE_OPTIONS: `--require ${preload}` } })
  t.equal(await walkTable(harness.directory), undefined)
  t.ok(statSync(mark).isFile())
})

void t.test('table check: run as a process on a missing table → it fails and says so', t => {
  t.throws(
    () =>
      execFileSync(process.execPath, [fileURLToPath(new URL('../../storage/table/table-walk.js', import.meta.url)), '/nowhere'], {
        stdio: 'pipe'
      }),
    /there is no table/
  )
  t.end()
})

void t.test(
  'recovery: a thread is replaced after its first segment was moved → the first segment of the next is moved too',
  async t => {
    const harness = new LmdbHarness({ sealAfterMs: 20, lazyFlushMs: 5 })
    t.teardown(() => harness.end())
    const before = await harness.open()
    await put(before, 1, key('a'), Buffer.from('before'), 'committed')
    await harness.settled(before)
    const after = await harness.replaceThread()
    await put(after, 1, key('a'), Buffer.from('after'), 'committed')
    await harness.settled(after)
    await harness.kill()
    t.same(scanAll(await harness.open(), 1, 100), [[key('a'), 'after']])
  }
)
