import { setTimeout as wait } from 'node:timers/promises'
import { uniformKeys, valuesOf } from '../peers/workload.ts'
import type { Row } from '../question.ts'
import { PacedLoad } from '../targets/paced-load.ts'
import { writeAll } from '../targets/pairs.ts'
import { until } from '../targets/waiting.ts'
import { type Door, openMeasured } from './measured-store.ts'
import { bucketName, keyOf, type TableShape } from './prepared-tables.ts'
import { tableFlushes } from './slow-flushes.ts'
import { highestRate, type Times } from './sustained-rate.ts'

export type Task =
  | ({ readonly kind: 'rate' } & Times)
  | { readonly kind: 'flushes'; readonly rate: number; readonly seconds: number }
  | { readonly kind: 'memory'; readonly cycles: number; readonly fillBytes: number }

/** The argument of this process, in JSON. It sends its parent the figures of each row, and then `done`. */
export interface Measurement {
  readonly folder: string
  readonly flushFile: string
  readonly door: Door
  readonly shape: TableShape
  readonly task: Task
}

export type Figures = Omit<Row, 'what'>

const settleMsMax = 600_000
/** An idle store writes a few bytes, to check that its disk works. */
const idleBytesMax = 2_048
/** Parts begin to compact themselves within this time after a clear. */
const upkeepMs = 5_000

process.once('disconnect', () => process.exit(1))
const { folder, flushFile, door, shape, task } = JSON.parse(process.argv[2]!) as Measurement
const measured = await openMeasured(door, folder)
const bucket = measured.store.bucket<Uint8Array>(bucketName)
const [value, anyNumber] = [valuesOf(shape.valueBytes, Math.random), uniformKeys(shape.pairs, Math.random)]
const set = (number = anyNumber()): Promise<unknown> => bucket.set(keyOf(number), value())
const report = (figures: Figures): unknown => process.send!({ ...figures, ...measured.resources() })
const drain = (): Promise<number> =>
  until('all writes are in the table', async () => (await measured.backlog()).bytes < idleBytesMax, settleMsMax)

async function countFlushes(rate: number, seconds: number): Promise<void> {
  const before = tableFlushes(flushFile)
  const load = new PacedLoad(set, rate)
  await wait(seconds * 1_000)
  const { operations, failed, failures, p99Ms } = await load.end()
  const { bytes } = await measured.backlog()
  await drain()
  const flushes = tableFlushes(flushFile) - before
  report({ flushes_per_set: flushes / operations, p99_ms: p99Ms, backlog_mib: bytes / 2 ** 20, failed, failures })
}

async function fillAndClear(cycles: number, fillBytes: number): Promise<void> {
  const hasSteadySize = async (): Promise<boolean> => {
    const before = measured.resources().table_mb
    await wait(upkeepMs)
    return measured.resources().table_mb === before
  }
  report({ cycle: 0 })
  for (let cycle = 1; cycle <= cycles; cycle++) {
    await writeAll({ length: Math.ceil(fillBytes / shape.valueBytes), at: index => index }, set)
    await drain()
    const filled = measured.resources()
    await bucket.clear()
    await drain()
    await until('the table has stopped shrinking', hasSteadySize, settleMsMax)
    report({ cycle, filled_rss_anon_mib: filled.rss_anon_mib, filled_table_mb: filled.table_mb })
  }
}

try {
  const lastKey = keyOf(Math.max(0, shape.pairs - 1))
  if (!(await bucket.has(lastKey))) throw new Error(`the prepared table lacks ${lastKey}: delete it`)
  if (task.kind === 'rate') report(await highestRate(measured, set, shape.valueBytes, task))
  else if (task.kind === 'flushes') await countFlushes(task.rate, task.seconds)
  else await fillAndClear(task.cycles, task.fillBytes)
} finally {
  await measured.killHost()
}
process.send!('done')
