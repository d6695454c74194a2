import { until } from '../../bench/targets/waiting.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import type { CompactionOptions } from '../../storage/table/compaction.ts'
import type { StoreOrder } from '../../storage/table/table-writer-protocol.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import { drop, put } from '../contract/store-harness.ts'
import { writerRecord } from './continuous-writer.ts'
import { tableWriterOf } from './lmdb-harness.ts'

/** At `written`, the work has ended, and the table has taken later writes. */
export type Step = Parameters<NonNullable<CompactionOptions['reached']>>[0] | 'written'

/**
 * The argument of this process, in JSON. It writes at each step of its work. At `last` it sends its parent all `Write`s, which are
 * flushed by then, and waits to be killed. Unlike `ContinuousWriter`, it writes most keys only once, so that the log cannot make up
 * for what the table loses.
 */
export interface Life {
  readonly directory: string
  readonly generation: number
  readonly partitions: number
  readonly work: 'division' | 'part' | 'none'
  readonly last: Step
}

/** The number is that of `writerRecord`, or null if the key was erased. */
export type Write = readonly [partition: number, key: Key, number: number | null]

process.once('disconnect', () => process.exit(1))
const { directory, generation, partitions, work, last } = JSON.parse(process.argv[2]!) as Life
const { writer, report } = await startTableWriter({ directory, generation, compression: 'none' })
if (report.damage.length > 0) throw new Error(report.damage.join('; '))
let obey: (order: StoreOrder) => unknown = () => {}
const tableWriter = { ...tableWriterOf(writer), onOrder: (given: typeof obey) => void (obey = given) }
const store = LmdbStore.open({ directory, thread: 0, generation, tableWriter, sealAfterMs: 10 })
const all = Array.from({ length: partitions }, (_, partition) => partition)
/** A commit flushes its whole file. Writes to these leave part 0 alone, so they do not hide a flush that it has missed. */
const odd = all.filter(partition => partition % 2 === 1)
const writes: Write[] = []
let batch = 0

/** Adds keys to each partition. Also replaces one key of the first batch, and erases another. */
async function write(some: readonly number[], count = 4): Promise<void> {
  const keyOf = (inBatch: number, at: number): Key => keyOfText('steps', `${at}-${inBatch}-${generation}`)
  const keys = [keyOf(0, 2 * batch), ...Array.from({ length: count }, (_, at) => keyOf(batch, at))]
  const outcomes = some.flatMap(partition => {
    const erased = keyOf(0, 2 * batch + 1)
    writes.push([partition, erased, null])
    return [
      drop(store, partition, erased),
      ...keys.map(key => {
        const number = writes.length
        writes.push([partition, key, number])
        return put(store, partition, key, writerRecord(number), 'flushed')
      })
    ]
  })
  batch++
  for (const fault of await Promise.all(outcomes)) if (fault !== undefined) throw new Error(fault.detail)
}

async function writeToTable(some: readonly number[], count?: number): Promise<void> {
  await write(some, count)
  await until('the table has all writes', () => store.figures().memoryTablePairs === 0)
}

const passed = new Set<Step>()

async function reached(step: Step): Promise<void> {
  if (passed.has(step)) return
  passed.add(step)
  if (step === 'begun' || step === 'round') await writeToTable(all)
  // From `copied` to `replaced`, the table writer is held.
  else await write(odd)
  if (step === last) await new Promise(() => process.send!(writes))
}

function compact(options: Partial<CompactionOptions>): Promise<void> {
  return writer.compact({ tellStores: async order => obey(order), stalled: console.error, ...options }).done
}

if (work !== 'none') {
  // So each part holds several partitions.
  const division = { partitions: partitions / 2, restateVersion: () => Promise.resolve() }
  await writeToTable(all, 30)
  if (work === 'part') await compact({ division })
  await compact({ roundBytes: 30_000, reached, ...(work === 'part' ? { part: 0 } : { division }) })
  await writeToTable(all)
}
// This also makes sure that the earlier segments are durably gone.
await writeToTable(odd)
await reached('written')
throw new Error(`the step ${last} was never reached`)
