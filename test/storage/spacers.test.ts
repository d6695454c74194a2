import t from 'tap'
import { keyOfText, type Key } from '../../model/key.ts'
import { openTableForWriting, tablePrefix, type Table } from '../../storage/table/table.ts'
import { Outcome, scanAll } from '../contract/store-harness.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const partitions = 8
const recordBytes = 140
const keyAt = (number: number): Key => keyOfText('bench', `key-${String(number).padStart(8, '0')}`)

interface Shape {
  readonly entryCount: number
  readonly pageSize: number
  readonly treeLeafPageCount: number
}

/** Writes pairs in key order, to each partition in turn, over several segments. @returns the shape of the table afterwards */
async function fill(harness: LmdbHarness, pairs: number, from = 0): Promise<Shape> {
  const store = await harness.open()
  const steps = 10
  for (let step = 0; step < steps; step++) {
    const writes: Promise<Outcome>[] = []
    for (let number = (pairs / steps) * step; number < (pairs / steps) * (step + 1); number++) {
      const outcome = new Outcome()
      store.write(number % partitions, keyAt(from + number), Buffer.alloc(recordBytes, 1), 'committed', outcome)
      writes.push(outcome.done)
    }
    for (const outcome of await Promise.all(writes)) if (outcome.fault !== undefined) throw new Error(outcome.fault.detail)
    await harness.settled(store)
  }
  await store.close()
  await harness.writer!.close()
  harness.writer = undefined
  const table = openTableForWriting(harness.directory)
  const shape = shapeOf(table)
  await table.close()
  return shape
}

function shapeOf(table: Table): Shape {
  return table.getStats() as unknown as Shape
}

void t.test('table: 16,000 pairs in key order over 8 partitions → pages are full, and no scan returns a spacer', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 5 })
  t.teardown(() => harness.end())
  const pairs = 16_000
  const { entryCount, pageSize, treeLeafPageCount } = await fill(harness, pairs)
  t.equal(entryCount, pairs + 2 * partitions + 2)
  // Bytes of a pair: 8 for the node, 2 for its offset, the key with its partition, and the record with its frame.
  const bytesOfPairs = pairs * (10 + 2 + keyAt(0).length + recordBytes + 6)
  const skip = pageSize > 4_096 && 'optional: spacers fill only pages of 4 KiB'
  t.ok(treeLeafPageCount * pageSize < bytesOfPairs * 1.15, `${treeLeafPageCount} leaf pages for ${bytesOfPairs} bytes`, { skip })
  const store = await harness.open()
  for (let partition = 0; partition < partitions; partition++) {
    const found = scanAll(store, partition, 100)
    t.equal(found.length, pairs / partitions)
    t.equal(store.scan(partition, found.at(-1)![0], 100).next, undefined)
  }
  t.same(scanAll(store, partitions, 100), [])
})

void t.test('table: partitions have pairs but no spacers, as older versions left them → they get none', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 5 })
  t.teardown(() => harness.end())
  await fill(harness, 80)
  const table = openTableForWriting(harness.directory)
  for (let partition = 1; partition < partitions; partition++)
    for (const name of ['0', '1']) await table.remove(`${tablePrefix(partition)}\xff${name}`)
  await table.close()
  const { entryCount } = await fill(harness, 80, 80)
  t.equal(entryCount, 160 + 2 + 2)
  const store = await harness.open()
  for (let partition = 0; partition < partitions; partition++) t.equal(scanAll(store, partition, 7).length, 160 / partitions)
})
