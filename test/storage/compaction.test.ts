// test: gate
import { EventEmitter, once } from 'node:events'
import { chmodSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import type { CompactionOptions } from '../../storage/table/compaction.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { segmentFile } from '../../storage/log/log-segment.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import type { StoreOrder } from '../../storage/table/table-writer-protocol.ts'
import { openTableForReading, tableDirectory, rootFile } from '../../storage/table/table.ts'
import { WrittenFile } from '../../storage/table/written-table.ts'
import { unlessMounting } from '../abilities.ts'
import { fillDisk, mounted } from '../cluster/storage/full-disk.ts'
import { Outcome, scanAll } from '../contract/store-harness.ts'
import { tableWriterOf } from './lmdb-harness.ts'

const partitions = 4
const keyAt = (number: number): Key => keyOfText('b', `key-${String(number).padStart(6, '0')}`)
const numbers = (length: number, from = 0): number[] => Array.from({ length }, (_, at) => from + at)

/** A store with its table writer, and what it should hold. */
async function openStorage(t: Test, sealAfterMs = 2, directory = t.testdir()) {
  const { writer } = await startTableWriter({ directory, retryMs: 5 })
  let obey: (order: StoreOrder) => Promise<void> = () => Promise.resolve()
  const tableWriter = { ...tableWriterOf(writer), onOrder: (given: typeof obey) => void (obey = given) }
  const store = LmdbStore.open({ directory, thread: 0, generation: 1, tableWriter, sealAfterMs })
  const expected = new Map<number, Buffer>()
  t.teardown(() => store.close().then(() => writer.close()))
  return {
    directory,
    writer,
    store,
    size: () => statSync(rootFile(directory).data).size,
    files: () => readdirSync(tableDirectory(directory)).sort(),
    compact: (options: Partial<CompactionOptions> = {}) =>
      writer.compact({ tellStores: obey, stalled: why => t.fail(why.detail), ...options }),
    /** Resolves when the changes are in the table. @param record undefined: erase */
    async change(changed: readonly number[], record: Buffer | undefined): Promise<void> {
      const outcomes = changed.map(number => {
        const outcome = new Outcome()
        if (record === undefined) store.erase(number % partitions, keyAt(number), outcome)
        else store.write(number % partitions, keyAt(number), record, 'committed', outcome)
        if (record === undefined) expected.delete(number)
        else expected.set(number, record)
        return outcome.done
      })
      await Promise.all(outcomes)
      while (store.figures().memoryTablePairs > 0) await new Promise(resolve => setTimeout(resolve, 2))
    },
    /** Numbers of the keys that differ from what is expected. */
    wrong(): number[] {
      const held = numbers(partitions).flatMap(partition => scanAll(store, partition, 500).map(([key]) => Number(key.slice(-6))))
      const read = (number: number): Buffer => Buffer.from(store.read(number % partitions, keyAt(number)) ?? [])
      return [...held, ...expected.keys()].filter(number => expected.get(number)?.equals(read(number)) !== true)
    }
  }
}

t.test('compaction: 9 of 10 records are erased → the file shrinks, keeps its permissions, and has every other entry', async t => {
  const storage = await openStorage(t)
  await storage.change(numbers(5_000), Buffer.alloc(1_000, 1))
  await storage.change(
    numbers(5_000).filter(number => number % 10 > 0),
    undefined
  )
  chmodSync(rootFile(storage.directory).data, 0o600)
  const entries = async () => {
    const table = openTableForReading(storage.directory)
    const all = [...table.getRange({ start: '\0' })].map(({ key, value }) => key + value.toString('latin1')).join()
    await table.close()
    return all
  }
  const [before, entriesBefore] = [storage.size(), await entries()]
  const compaction = storage.compact()
  t.equal(storage.compact(), compaction, 'a second one joins the first')
  await compaction.done
  t.ok(storage.size() < before / 5, `${before} bytes before, ${storage.size()} after`)
  t.ok((await entries()) === entriesBefore)
  t.equal(statSync(rootFile(storage.directory).data).mode & 0o777, 0o600)
  t.same(storage.files(), ['data.mdb', 'lock.mdb'])
})

t.test('I1: a compaction begins while writes wait for their commit → the new file has them', async t => {
  const storage = await openStorage(t)
  const files = new Set<WrittenFile>()
  const changed = t.capture(WrittenFile.prototype, 'changed', function (this: WrittenFile) {
    files.add(this)
  })
  await storage.change(numbers(50), Buffer.alloc(300, 1))
  changed.restore()
  const { table } = [...files][0]!
  const put = table.put.bind(table)
  const [passed, slowCommit] = [new EventEmitter(), new EventEmitter()]
  const committing = once(slowCommit, 'go')
  table.put = (key: string, value: Buffer) => (passed.emit('put'), committing.then(() => put(key, value)))
  const [isPassed, overwritten] = [once(passed, 'put'), storage.change(numbers(50), Buffer.alloc(300, 2))]
  await isPassed
  // The commit comes once the compaction queues behind it, whether or not that has read anything yet.
  const queued = storage.writer.figures().queued
  const compaction = storage.compact({ tellStores: () => Promise.resolve() })
  await until('the compaction is queued', () => storage.writer.figures().queued > queued)
  slowCommit.emit('go')
  await Promise.all([compaction.done, overwritten])
  const copy = openTableForReading(storage.directory)
  const values = [...copy.getRange({ start: '\0' })].map(({ value }) => Buffer.from(value))
  await copy.close()
  t.equal(values.filter(value => value.includes(Buffer.alloc(300, 2))).length, 50)
})

t.test('compaction: records change between all rounds, three times in a row → the store reads the latest of each', async t => {
  const storage = await openStorage(t)
  await storage.change(numbers(2_000), Buffer.alloc(300, 1))
  let rounds = 0
  const some = (): number[] => numbers(30).map(() => Math.floor(Math.random() * 2_500))
  const churn = async (): Promise<void> => {
    await storage.change(some(), Buffer.alloc(300, ++rounds))
    await storage.change(some(), undefined)
    await storage.change(some().slice(0, 2), Buffer.alloc(40_000, rounds))
  }
  for (let time = 0; time < 3; time++) {
    let late: Promise<void> | undefined
    // At the other points the writer is held, so these changes reach only the new file.
    const reached = (point: string) => (point === 'round' ? churn() : void (late ??= churn()))
    await storage.compact({ roundBytes: 200_000, reached }).done
    await late
    t.same(storage.wrong(), [])
  }
  t.ok(rounds > 9, `${rounds} rounds`)
})

t.test(
  'compaction: the latest writes are only in the log → they reach the table first, so an erased value is not copied',
  async t => {
    const { store, compact, size } = await openStorage(t, 3_600_000)
    const [written, erased] = [new Outcome(), new Outcome()]
    store.write(0, keyAt(0), Buffer.alloc(1_000_000), 'committed', written)
    await written.done
    await compact().done
    t.ok(size() > 1_000_000)
    store.erase(0, keyAt(0), erased)
    await erased.done
    await compact().done
    t.ok(size() < 200_000)
  }
)

t.test('compaction: keys in ascending order before and after it → pages stay full', async t => {
  const storage = await openStorage(t)
  const record = Buffer.alloc(140, 1)
  await storage.change(numbers(1_000), record)
  await storage.compact().done
  for (let step = 1; step < 8; step++) await storage.change(numbers(1_000, 1_000 * step), record)
  const used = storage.size() - storage.writer.reusableBytes
  t.ok(used < 1.2 * 8_000 * (18 + keyAt(0).length + record.length), `${used} bytes are used`)
})

t.test('compaction: the writer fails meanwhile → it gives up its copy, and a later one succeeds', async t => {
  const storage = await openStorage(t)
  await storage.change(numbers(1_000), Buffer.alloc(300, 1))
  const blocked = `${storage.directory}/log/${segmentFile({ generation: 1, thread: 7, number: 1 })}`
  const reached = (): void => {
    // The writer cannot read a folder, and retries for as long as it is there.
    mkdirSync(blocked, { recursive: true })
    void tableWriterOf(storage.writer).recover(7)
  }
  await t.rejects(storage.compact({ roundBytes: 10_000, reached }).done, /a write to the table failed/)
  t.same(storage.files(), ['data.mdb', 'lock.mdb'])
  rmSync(blocked, { recursive: true })
  await storage.change([1], Buffer.alloc(300, 2))
  await storage.compact().done
  t.same(storage.wrong(), [])
})

t.test('compaction: the writer is closed meanwhile → the copy is deleted', async t => {
  const storage = await openStorage(t)
  await storage.change(numbers(1_000), Buffer.alloc(300, 1))
  await storage.store.close()
  let closed: Promise<void> | undefined
  const reached = (): void => void (closed = storage.writer.close())
  await t.rejects(storage.compact({ roundBytes: 10_000, reached }).done, /the host is stopping/)
  await closed
  t.same(storage.files(), ['data.mdb', 'lock.mdb'])
})

t.test(
  'compaction: the disk fills before or during the copy → it gives up, and a later one succeeds',
  { skip: unlessMounting() },
  async t => {
    const storage = await openStorage(t, 2, mounted(t, 'size=16m'))
    await storage.change(numbers(1_000), Buffer.alloc(300, 1))
    const others = `${storage.directory}/others`
    const fill = async (): Promise<void> => fillDisk(others)
    for (const options of [{ tellStores: fill }, { roundBytes: 10_000, reached: fill }]) {
      await t.rejects(storage.compact(options).done, /free some space/)
      t.same(storage.files(), ['data.mdb', 'lock.mdb'])
      rmSync(others)
    }
    await storage.compact().done
    t.same(storage.wrong(), [])
  }
)
