// test: gate
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { keyOfText } from '../../model/key.ts'
import { isStepFile } from '../../storage/log/log-position.ts'
import { put } from '../contract/store-harness.ts'
import fc from '../properties.ts'
import { LmdbHarness } from './lmdb-harness.ts'

type Files = ReadonlyMap<string, Buffer>

const table = 'table/data.mdb'
const refusal = /come from different times.*docs\/recovery\.md/
const keyOf = (name: number | string) => keyOfText('b', String(name))

/** The directory at several moments of three runs, with the number of writes until then. */
const moments: { readonly files: Files; readonly written: number }[] = []

/** Each write has a key of its own, and also replaces `last`. So both a missing and a repeated segment show. */
async function recordMoments(): Promise<void> {
  const harness = new LmdbHarness({ segmentBytes: 4_096, sealAfterMs: 600_000 })
  let written = 0
  const note = (): void => {
    const paths = [table, ...readdirSync(join(harness.directory, 'log')).map(file => `log/${file}`)]
    moments.push({ files: new Map(paths.map(path => [path, readFileSync(join(harness.directory, path))])), written })
  }
  for (const end of ['kill', 'close', 'kill']) {
    const store = await harness.open()
    for (let count = 0; count < 7; count++) {
      await put(store, 0, keyOf(++written), Buffer.alloc(1_500))
      await put(store, 0, keyOf('last'), Buffer.from(String(written)))
      for (const untilMs = Date.now() + 30_000; harness.writer!.figures().queued > 0; await new Promise(setImmediate))
        if (Date.now() > untilMs) throw new Error('the table writer has not emptied its queue')
      note()
    }
    if (end === 'close') await store.close()
    await harness.kill()
    note()
  }
  await harness.end()
}

/** @returns the number of writes that the files hold, which must be all up to some moment */
async function writesIn(files: Iterable<readonly [string, Buffer]>): Promise<number | 'refused'> {
  const harness = new LmdbHarness()
  try {
    for (const folder of ['log', 'table']) mkdirSync(join(harness.directory, folder))
    for (const [path, bytes] of files) writeFileSync(join(harness.directory, path), bytes)
    const store = await harness.open()
    const last = Number(Buffer.from(store.read(0, keyOf('last')) ?? []).toString())
    for (let write = 1; write <= moments.at(-1)!.written; write++)
      if ((store.read(0, keyOf(write)) !== undefined) !== write <= last) throw new Error(`write ${write} does not fit ${last}`)
    return last
  } catch (error) {
    if (refusal.test(String(error))) return 'refused'
    throw error
  } finally {
    await harness.end()
  }
}

const logOf = (files: Files) => [...files].filter(([path]) => path !== table)

void t.test('mixed files: all files are from one moment, as after a crash → every write is there', async t => {
  await recordMoments()
  for (const { files, written } of moments) t.equal(await writesIn(files), written)
})

void t.test('mixed files: one copy is laid over another, or table and log are copied apart → whole or refused', async t => {
  const moment = fc.nat(moments.length - 1)
  await fc.assert(
    fc.asyncProperty(moment, fc.integer({ min: -9, max: 9 }), fc.boolean(), async (at, apart, isLaidOver) => {
      const [a, b] = [moments[at]!, moments[at + apart] ?? moments[at]!]
      const found = await writesIn(isLaidOver ? [...a.files, ...b.files] : [...logOf(a.files), [table, b.files.get(table)!]])
      return found === 'refused' || found >= Math.min(a.written, b.written)
    }),
    { numRuns: 60 }
  )
  t.pass()
})

void t.test('mixed files: an open store is copied file by file, in any order → whole or refused', async t => {
  const delays = fc.array(fc.nat(3), { minLength: 8, maxLength: 8 })
  await fc.assert(
    fc.asyncProperty(fc.nat(moments.length - 4), delays, async (at, delays) => {
      const copied = [...moments[at]!.files.keys()].flatMap((path, index) => {
        const bytes = moments[at + (delays[index] ?? 0)]!.files.get(path)
        return bytes === undefined ? [] : [[path, bytes] as const]
      })
      // If a segment vanishes before its turn, the copy reports that, and may be of an earlier moment.
      const lacksSegment = [...moments[at]!.files.keys()].some(path => path.endsWith('.log') && !new Map(copied).has(path))
      const found = await writesIn(copied)
      return found === 'refused' || lacksSegment || found >= moments[at]!.written
    }),
    { numRuns: 60 }
  )
  t.pass()
})

void t.test('mixed files: a clean copy is laid over a later run → refused, until the later segments are gone', async t => {
  const [copy, later] = [moments[15]!, moments.at(-1)!]
  const mixed = [...later.files, ...copy.files]
  t.equal(await writesIn(mixed), 'refused')
  t.equal(await writesIn(mixed.filter(([path]) => !path.endsWith('.log'))), copy.written)
  t.equal(await writesIn(mixed.filter(([path]) => path === table)), copy.written)
})

void t.test('mixed files: an earlier release has used the directory → it opens, and is marked again', async t => {
  const harness = new LmdbHarness()
  t.teardown(() => harness.end())
  await put(await harness.open(), 0, keyOf(1), Buffer.from('kept'))
  await harness.kill()
  const log = join(harness.directory, 'log')
  for (const file of readdirSync(log).filter(isStepFile)) rmSync(join(log, file))
  t.ok((await harness.open()).read(0, keyOf(1)))
  t.equal(readdirSync(log).filter(isStepFile).length, 2)
})
