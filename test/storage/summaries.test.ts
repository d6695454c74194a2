// test: gate
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { type Key, keyOfText } from '../../model/key.ts'
import { MerkleTree } from '../../model/repair/merkle-tree.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import { frameRecord, recordHeaderBytes } from '../../storage/records/record.ts'
import { RecordCipher } from '../../storage/records/record-cipher.ts'
import type { RecordStore } from '../../storage/record-store.ts'
import { summariesStart } from '../../storage/table/table-summaries.ts'
import { openTableForWriting, type Table, tablePrefix } from '../../storage/table/table.ts'
import { recordOf } from '../actors/records.ts'
import { isSummaryRight, Outcome, put, recounted } from '../contract/store-harness.ts'
import { fits } from '../patterns.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const keyAt = (number: number): Key => keyOfText(number % 3 === 0 ? 'a' : 'b', `key-${number}`)

/** Writes these keys to each partition, and erases every seventh. The values can be compressed. */
async function write(store: RecordStore, from: number, to: number, counter: number, partitions = [1, 2]): Promise<void> {
  const outcomes: Promise<Outcome>[] = []
  for (let number = from; number < to; number++) {
    for (const partition of partitions) {
      const outcome = new Outcome()
      const record = recordOf(5, counter, { value: Buffer.alloc(number % 50 === 0 ? 900 : 9) })
      if ((number + counter) % 7 === 0) store.erase(partition, keyAt(number), outcome)
      else store.write(partition, keyAt(number), record, 'committed', outcome)
      outcomes.push(outcome.done)
    }
  }
  await Promise.all(outcomes)
}

/** Fills a table, lets `change` work on it while the host is stopped, and opens it again. */
async function changed(harness: LmdbHarness, change: (table: Table) => unknown): Promise<RecordStore> {
  const store = await harness.open()
  await write(store, 0, 1_500, 1)
  await store.close()
  const table = openTableForWriting(harness.directory)
  await change(table)
  await table.close()
  return await harness.open()
}

void t.test('summary: values, tombstones, expiry and a system key → the counts and the root of the users’ keys', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 60_000 })
  t.teardown(() => harness.end())
  let store = await harness.open()
  const records = [recordOf(5, 1), recordOf(5, 2, { expiresMs: 7_000 }), recordOf(6, 3, { tombstone: true })]
  const tree = new MerkleTree(1)
  for (const [at, record] of records.entries()) {
    await put(store, 1, keyOfText('b', `k${at}`), record)
    tree.add(keyOfText('b', `k${at}`), digestOf(record))
  }
  await put(store, 1, '\0hint' as Key, Buffer.from('other bytes'))
  const [one, two, three] = records.map(record => record.length) as [number, number, number]
  const counts = { records: 3, bytes: 12 + one + two + three, live: 2, liveBytes: 4 + one + two, tombstones: 1, expiring: 1 }
  for (const place of ['memory table', 'table']) {
    const { buckets } = store.summary(1)!
    const bucket = buckets.get('b')!
    t.same([...buckets.keys()], ['b'], place)
    fits(t, bucket, { ...counts, expiresMs: 7_000 })
    t.same([bucket.tree.high(0), bucket.tree.low(0), bucket.tree.seen], [tree.high(0), tree.low(0), [5, 2, 6, 3]])
    await harness.kill()
    store = await harness.open()
  }
  harness.setFull(true)
  t.ok(await put(store, 1, keyOfText('b', 'refused'), recordOf(5, 9)))
  t.equal(store.summary(1)?.total('records'), 3, 'a refused write is not counted')
})

void t.test('summary: encrypted and compressed records, many in one segment → it matches a scan', async t => {
  const format = new RecordCipher([Buffer.alloc(32, 1)])
  const harness = new LmdbHarness({ sealAfterMs: 500, format }, undefined, { format, compression: 'deflate' })
  t.teardown(() => harness.end())
  const store = await harness.open()
  await write(store, 0, 500, 1)
  await harness.settled(store)
  await write(store, 0, 8_300, 2, [1])
  t.ok(isSummaryRight(store, 1), 'while the segment is on its way')
  await store.close()
  t.equal(await recounted(await harness.open(), 1), 'right')
})

void t.test('summary: a table of an earlier release, writes and a crash during the recount → completed ones stay', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 5 })
  t.teardown(() => harness.end())
  let store = await changed(harness, table =>
    Promise.all([...table.getKeys({ start: summariesStart })].map(key => table.remove(key)))
  )
  const step = (partition: number) => new Promise(resolve => store.recount(partition, resolve))
  t.same([store.summary(1), store.summary(2), store.summary(3)?.buckets.size], [undefined, undefined, 0])
  t.same([await step(1), await step(2)], ['more', 'more'])
  await write(store, 0, 1_600, 2)
  await harness.settled(store)
  t.equal(await recounted(store, 1), 'missing')
  await write(store, 0, 100, 3)
  await harness.kill()
  store = await harness.open()
  t.ok(isSummaryRight(store, 1))
  t.equal(store.summary(2), undefined)
  t.equal(await recounted(store, 2), 'missing')
  t.ok(isSummaryRight(store, 2))
})

const harms: Record<string, [outcome: string, harm: (table: Table, harness: LmdbHarness) => unknown]> = {
  'an earlier release has written to the table': [
    'missing',
    (table, { directory }) => {
      // Its recovery begins like this.
      for (const file of readdirSync(join(directory, 'log'))) if (file.endsWith('.spare')) rmSync(join(directory, 'log', file))
      const record = recordOf(7, 1)
      const packed = Buffer.alloc(recordHeaderBytes + record.length)
      frameRecord(packed, 0, 1, keyAt(1), record)
      return table.put(tablePrefix(1) + keyAt(1), packed)
    }
  ],
  'its entry is damaged': ['missing', table => table.put(`${summariesStart}${tablePrefix(1)}a`, Buffer.alloc(40, 1))],
  'a record has vanished': ['wrong', table => table.remove(tablePrefix(1) + keyAt(1))],
  'a record is damaged': ['wrong', table => table.put(tablePrefix(1) + keyAt(1), Buffer.alloc(40, 1))]
}

for (const [what, [outcome, harm]] of Object.entries(harms)) {
  void t.test(`summary: ${what} → a recount finds it ${outcome}, and replaces it`, async t => {
    const harness = new LmdbHarness({ sealAfterMs: 5 })
    t.teardown(() => harness.end())
    const store = await changed(harness, table => harm(table, harness))
    t.equal(store.summary(1) === undefined, outcome === 'missing')
    t.equal(await recounted(store, 1), outcome)
    t.ok(isSummaryRight(store, 1))
    await put(store, 1, keyAt(1), recordOf(5, 9))
    await harness.settled(store)
    t.equal(await recounted(store, 1), what === 'a record is damaged' ? 'missing' : 'right', 'after the key is written again')
    t.ok(isSummaryRight(store, 1))
  })
}
