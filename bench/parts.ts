import { fork } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { endProcess } from '../deploy/host-process.ts'
import { flagValue, hasFlag } from './flag-value.ts'
import { doors } from './parts/measured-store.ts'
import type { Figures, Measurement, Task } from './parts/measurement.ts'
import { type Layout, layouts, pairsIn, PreparedTables, type TableShape } from './parts/prepared-tables.ts'
import { slowFlushes } from './parts/slow-flushes.ts'
import { askTargets, type TargetSetting } from './targets/setting.ts'

/*
 * `node build/bench/parts.js [--quick] [--steps rate,flushes,memory] [--layouts single,divided,other] [--doors host,embedded]
 * [--sizes 100,1000,60000] [--table-mb 1000] [--flush-ms 5] [--seconds 40] [--warm-up 12] [--rounds 1] [--rates 50,500]
 * [--cycles 10] [--fill-mb 420] [--tables DIR] [--divide-again] [--other OTHER/build/deploy/carillon.js] [--data DIR] [--json]`
 * - `rate`: the highest rate of sets to random keys that the table sustains, for each size of values.
 * - `flushes`: flushes of the table for each set, at fixed `--rates` of the first size. A long run also confirms a highest rate.
 * - `memory`: an embedded store is filled and cleared in cycles. Its flushes are not delayed.
 * - `prepare`: only makes the tables.
 * Each measurement has its own process, and its own copy of a table in `--data`. `--tables` keeps the originals for later runs, and
 * `--divide-again` renews those that this build has divided. The layout `other` is divided by `--other`, and run by this build.
 * The delay adds to the disk's own time, so `--data` on a tmpfs gives exact flushes. Needs Linux and `cc`.
 */
const cycleValueBytes = 10_000

await askTargets('What does a divided table cost, beside a single file?', async (bench, setting) => {
  const option = (name: string, usual: number, quick: number): number => bench.option(name, setting.isQuick ? quick : usual)
  const other = flagValue('--other')
  const steps = choices('--steps', ['prepare', 'rate', 'flushes', 'memory'], ['rate', 'flushes', 'memory'])
  const chosenLayouts = choices('--layouts', layouts, other === undefined ? ['single', 'divided'] : layouts)
  const chosenDoors = choices('--doors', doors)
  const tableBytes = option('table-mb', 1_000, 10) * 1e6
  const shapes = numbers('--sizes', '100,1000,60000').map(valueBytes => ({ valueBytes, pairs: pairsIn(tableBytes, valueBytes) }))
  const times = { seconds: option('seconds', 40, 1), warmUpSeconds: option('warm-up', 12, 0.5) }
  const tables = new PreparedTables(flagValue('--tables') ?? join(setting.data, 'tables'), other)
  if (hasFlag('--divide-again')) tables.remove('divided')
  const [folder, flushFile] = [resolve(setting.data, 'run'), resolve(setting.data, 'run', 'flushes')]
  const delayed = slowFlushes(setting, bench.option('flush-ms', 5), flushFile)

  /** @param figure is also given as a multiple of the single file's */
  const compare = async (what: string, door: Measurement['door'], shape: TableShape, task: Task, figure = ''): Promise<void> => {
    for (let round = 0; round < bench.option('rounds', 1); round++) {
      const found: Partial<Record<Layout, number>> = {}
      for (const layout of chosenLayouts) {
        rmSync(folder, { recursive: true, force: true })
        await tables.copy(shape, layout, folder)
        await measure(setting, { folder, flushFile, door, shape, task }, task.kind === 'memory' ? {} : delayed, figures => {
          found[layout] = Number(figures[figure])
          const ratio = layout !== 'single' && found.single ? found[layout] / found.single : undefined
          bench.row({ what: `${what}, ${door}, ${layout}`, to_single: ratio, ...figures })
        })
      }
    }
  }
  setting.atEnd(async () => rmSync(folder, { recursive: true, force: true }))

  if (steps.includes('prepare'))
    for (const shape of shapes) for (const layout of chosenLayouts) await tables.prepare(shape, layout)
  if (steps.includes('rate'))
    for (const shape of shapes)
      for (const door of chosenDoors)
        await compare(`sets of ${shape.valueBytes} B`, door, shape, { kind: 'rate', ...times }, 'sustained_per_second')
  if (steps.includes('flushes'))
    for (const rate of numbers('--rates', '50,500'))
      for (const door of chosenDoors)
        await compare(`${rate} sets a second`, door, shapes[0]!, { kind: 'flushes', rate, ...times }, 'flushes_per_set')
  if (steps.includes('memory')) {
    const task = { kind: 'memory', cycles: option('cycles', 10, 1), fillBytes: option('fill-mb', 420, 5) * 1e6 } as const
    await compare('fill and clear', 'embedded', { valueBytes: cycleValueBytes, pairs: 0 }, task)
  }
})

function choices<Word extends string>(flag: string, all: readonly Word[], usual = all): readonly Word[] {
  const words = (flagValue(flag)?.split(',') ?? usual) as readonly Word[]
  if (words.every(word => all.includes(word))) return words
  throw new RangeError(`${flag} is ${flagValue(flag)}: choose among ${all.join(',')}`)
}

function numbers(flag: string, usual: string): number[] {
  const all = (flagValue(flag) ?? usual).split(',').map(Number)
  if (all.every(each => each > 0)) return all
  throw new RangeError(`${flag} is ${flagValue(flag)}: use numbers above 0`)
}

/** The process is killed at its end, since an exit would wait until the table has taken the backlog. */
async function measure(
  setting: TargetSetting,
  measurement: Measurement,
  environment: NodeJS.ProcessEnv,
  report: (figures: Figures) => void
): Promise<void> {
  const program = new URL('./parts/measurement.js', import.meta.url)
  const child = fork(program, [JSON.stringify(measurement)], { env: { ...process.env, ...environment } })
  setting.atEnd(() => endProcess(child, 'SIGKILL'))
  child.on('message', (message: Figures | 'done') => (message === 'done' ? child.kill('SIGKILL') : report(message)))
  await once(child, 'exit')
  if (!child.killed) throw new Error(`a measurement failed (${child.signalCode ?? child.exitCode}): see its output above`)
}
