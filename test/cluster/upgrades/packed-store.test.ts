// test: seconds 300
import { execFile } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { openStore, type Store } from '../../../index.ts'
import { hasTableFlag } from '../../../storage/directory/table-flags.ts'
import { stateFile } from '../../../storage/directory/state-files.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, checksumsIn, libraryOf, unlessInHistory } from './earlier-build.ts'

/** 0.4.0, the last release that cannot unpack. */
const beforePacking = '92f3f40d'
/** The first commit of the packed format. */
const firstPacking = '90f2ddcf'
const count = 2_000
const valueOf = (key: string) => ({ key, venue: 'Concertgebouw', category: 'balcony', refundable: false })
const run = (...words: string[]) => promisify(execFile)(process.execPath, words, { timeout: 60_000 })

async function fill(opened: Promise<Store>): Promise<void> {
  await using store = await opened
  for (let from = 0; from < count; from += 200)
    await Promise.all(Array.from({ length: 200 }, (_, at) => store.bucket('b').set(`k${from + at}`, valueOf(`k${from + at}`))))
}

async function intactIn(opened: Promise<Store>): Promise<number> {
  await using store = await opened
  let intact = 0
  for await (const { key, value } of store.bucket('b').entries())
    if (JSON.stringify(value) === JSON.stringify(valueOf(key))) intact++
  return intact
}

await t.test(
  'a packed directory → 0.4.0 refuses it unchanged, and opens it after the way back',
  { skip: await unlessInHistory(beforePacking) },
  async t => {
    const data = join(temporaryDirectory(t), 'data')
    const earlier = await libraryOf(beforePacking)
    await fill(earlier.openStore({ data }))
    await fill(openStore({ data }))
    await run(carillonPath, 'compact', '--data', data)
    t.equal(await intactIn(earlier.openStore({ data })), count, 'an upgrade does not lock it out')
    {
      await using store = await openStore({ data })
      fits(t, await store.admin('compact', { packing: 'on' }), { state: 'running', packing: 'on' })
      await rejectsWith(t, store.admin('compact', { packing: 'off' }), { code: 'bad_request', message: /wait for it to finish/ })
      await until('it is packed', async () => (await store.admin('compaction')).state === 'done', 60_000)
    }
    t.match(
      (await run(carillonPath, 'status', '--data', data)).stdout,
      /RECLAIMABLE +SAVED.*\n.*B +[\d.]+ \w*B +1\d\d(\.\d)? KiB/
    )

    const before = checksumsIn(data)
    const message = /has version 2.*use the release that wrote it/
    await rejectsWith(t, earlier.openStore({ data }), { message })
    await rejectsWith(t, run(await buildOf(beforePacking), 'host', '--data', data), { message })
    t.strictSame(checksumsIn(data), before)

    rmSync(stateFile(data, 'cluster'))
    await rejectsWith(t, run(await buildOf(beforePacking), 'status', '--data', data), { message: /needs >0\.4/ })

    // Without that file, the next start founds a new cluster.
    await (await openStore({ data, placement: 'spread' })).close()
    await run(carillonPath, 'compact', '--packing', 'off', '--data', data)
    t.equal(await intactIn(earlier.openStore({ data })), count)
  }
)

await t.test(
  'a new, encrypted directory → packs by itself; after a rotation it needs only the new key, even without compression',
  async t => {
    const data = join(temporaryDirectory(t), 'data')
    const [old, next] = [Buffer.alloc(32, 1).toString('base64'), Buffer.alloc(32, 2).toString('base64')]
    await fill(openStore({ data, storageKeys: old }))
    {
      await using store = await openStore({ data, storageKeys: `${next},${old}` })
      t.ok((await store.admin('cluster')).hosts[0]!.data_saved_bytes! > 20 * count)
      await until('one key is needed', () => !readFileSync(stateFile(data, 'record-keys'), 'utf8').includes(','), 60_000)
    }
    const opened = openStore({ data, storageKeys: next, storageCompression: 'none' })
    await rejectsWith(t, (await opened).admin('compact', { packing: 'on' }), {
      code: 'bad_request',
      message: /compression is none/
    })
    t.equal(await intactIn(opened), count)
  }
)

for (const keys of [{}, { storageKeys: Buffer.alloc(32, 3).toString('base64') }])
  await t.test(
    `records that ${firstPacking} has packed${'storageKeys' in keys ? ' and encrypted' : ''} → all are read with its dictionary`,
    { skip: await unlessInHistory(firstPacking) },
    async t => {
      const options = { data: join(temporaryDirectory(t), 'data'), ...keys }
      const earlier = await libraryOf(firstPacking)
      await fill(earlier.openStore(options))
      {
        await using store = await earlier.openStore(options)
        // The values are too small to be deflated, so only a dictionary saves anything.
        t.ok((await store.admin('cluster')).hosts[0]!.data_saved_bytes! > 20 * count, 'they are packed')
      }
      t.ok(hasTableFlag(options.data, 'packed'))
      t.equal(await intactIn(openStore(options)), count)
    }
  )
