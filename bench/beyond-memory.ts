import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connect } from '../api/client/client.ts'
import { carillonPath } from '../deploy/host-process.ts'
import { NumberedPairs } from './beyond-memory/numbered-pairs.ts'
import { diskCountsOf, SmallMachine } from './beyond-memory/small-machine.ts'
import { flagValue } from './flag-value.ts'
import type { Row } from './question.ts'
import { PacedLoad } from './targets/paced-load.ts'
import { cpuUs, diskBytes, evictFiles, memoryMb } from './targets/processes.ts'
import { askTargets } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'
import { until } from './targets/waiting.ts'

/*
 * `node build/bench/beyond-memory.js [--quick] [--pairs 2000000] [--value-bytes 1000] [--scattered PAIRS] [--memory 1200]
 * [--iops 3000] [--mib 125] [--rate 200] [--steps fill,copy,get,set,rest,backup,join,clear,check] [--data DIR]
 * [--program OTHER/build/deploy/carillon.js] [--json]`
 * Fills one real host, and starts it again on an imitated machine with `--memory` MiB and a cloud volume. Each step begins with no
 * file cached. `get` and `set` have 64 in flight, and the steps from `rest` to `clear` run beside `--rate` requests a second. `clear`
 * deletes half of the keys, and ends when the files have shrunk by a quarter. MB are those of keys and values. With `--data`, one run
 * can fill and a later one measure. Needs Linux, and for the limits root and cgroup v1.
 */
const inFlight = 64
const stepMsMax = 3_600_000
const run = ([program, ...words]: readonly string[]) => promisify(execFile)(program!, words, { timeout: stepMsMax })
const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    () => false
  )

await askTargets('How fast does a table of many times its memory join, back up and shrink?', async (bench, setting) => {
  const count = bench.option('pairs', setting.isQuick ? setting.pairs : 2_000_000)
  const limit = (flag: string, usual: number): number => Number(flagValue(flag) ?? usual)
  const limits = { memoryMib: limit('--memory', 1_200), iops: limit('--iops', 3_000), mibPerSecond: limit('--mib', 125) }
  const [program, steps] = [flagValue('--program') ?? carillonPath, flagValue('--steps')?.split(',')]
  const [folder, spare] = [join(setting.data, 'hosts'), join(setting.data, 'spare')]
  const machines = ['first', 'second'].map(name => new SmallMachine(name, setting.data, limits))
  setting.atEnd(async () => machines.forEach(machine => machine.remove()))
  // The fill has all of the real machine's memory, so the table would divide later than on the imitated one.
  const environment = program === carillonPath ? { CARILLON_STORAGE_DIVIDE_BYTES: String(setting.isQuick ? 1 : 2 ** 30) } : {}
  const cluster = await TargetCluster.start(folder, 1, undefined, program, '', environment)
  setting.atEnd(() => cluster.stop())
  const host = cluster.hosts[0]!
  const store = await connect({ servers: cluster.servers, timeoutMs: 5_000 })
  setting.atEnd(() => store.close())
  const pairs = new NumberedPairs(
    store.bucket('bench'),
    count,
    bench.option('value-bytes', 1_000),
    bench.option('scattered', count)
  )
  const rate = bench.option('rate', 200)
  const step = async (name: string, what: string, moved: number, isServing: boolean, work: () => Promise<unknown>) => {
    if (name !== '' && steps?.includes(name) === false) return
    await evictFiles(folder)
    const load = isServing ? new PacedLoad(pairs.request, rate) : undefined
    bench.row({ what, ...(await figuresOf(work, { cluster, moved, pairBytes: pairs.pairBytes, load })) })
    rmSync(spare, { recursive: true, force: true })
  }

  await step('fill', 'fill', count, false, () => pairs.setAll().then(() => cluster.settle()))
  const isDividing = async (): Promise<boolean> => (await store.admin('compaction').catch(() => undefined))?.state === 'running'
  await until('the division has ended', async () => !(await isDividing()), stepMsMax)
  await host.stop()
  host.launcher = machines[0]!.launcher
  const copy = [...host.launcher, 'sh', '-c', 'cp -a --reflink=never "$0" "$1" && sync -f "$1"', host.place.data, spare]
  await step('copy', 'plain copy', count, false, () => run(copy))
  await step('', 'start', 0, false, async () => {
    host.start()
    await cluster.ready()
  })
  await until('the client has reconnected', () => succeeds(pairs.request()))
  const each = Math.ceil(setting.seconds * (setting.isQuick ? 10 : 150))
  const inTurn = async (request: () => Promise<unknown>): Promise<void> => {
    for (let left = each; left > 0; left--) await request()
  }
  for (const [name, request] of Object.entries({ get: pairs.getAny, set: pairs.setAny }))
    await step(name, `${name}s`, each * inFlight, false, () =>
      Promise.all(Array.from({ length: inFlight }, () => inTurn(request)))
    )
  await step('rest', 'at rest', 0, true, () => wait(5_000 * setting.seconds))
  const backUp = [process.execPath, program, 'backup', 'create', spare, '--rate', '1024', '--servers', host.nats]
  await step('backup', 'backup', count, true, () => run(backUp))
  await step('join', 'a second host joins', count, true, async () => {
    const second = cluster.join(program, { environment, launcher: machines[1]!.launcher })
    await until('it has joined', () => cluster.allUp().catch(() => (second.assertRunning(), false)), stepMsMax)
  })
  await step('clear', 'half of the keys are cleared', count / 2, true, async () => {
    const before = diskBytes(host.place.data)
    await pairs.clearHalf()
    // The parts of a quick run are too small to compact themselves.
    if (!setting.isQuick)
      await until('the files have shrunk', () => wait(1_000, diskBytes(host.place.data) < 0.75 * before), stepMsMax)
  })
  await step('check', 'every key is checked', count, false, () => pairs.checkAll(steps?.includes('clear') !== false))
})

interface Watched {
  readonly cluster: TargetCluster
  /** Number of pairs that the work handles. */
  readonly moved: number
  readonly pairBytes: number
  readonly load: PacedLoad | undefined
}

/** If the work fails, its figures say why. */
async function figuresOf(work: () => Promise<unknown>, { cluster, moved, pairBytes, load }: Watched): Promise<Omit<Row, 'what'>> {
  const { place } = cluster.hosts[0]!
  const before = { ms: performance.now(), cpuUs: cpuUs(cluster.pids), ...diskCountsOf(place.data) }
  const why = await work().then(
    () => undefined,
    (error: Error) => error.message
  )
  const [seconds, after] = [(performance.now() - before.ms) / 1_000, diskCountsOf(place.data)]
  const [reads, writes] = [after.reads - before.reads, after.writes - before.writes]
  const { p50Ms, p99Ms, failed } = (await load?.end()) ?? {}
  const costs = moved > 0 && {
    pairs_per_second: moved / seconds,
    mb_per_second: (moved * pairBytes) / seconds / 1e6,
    reads_per_pair: reads / moved,
    writes_per_pair: writes / moved,
    cpu_us_per_pair: (cpuUs(cluster.pids) - before.cpuUs) / moved
  }
  const sizes = { files_mb: diskBytes(place.data) / 1e6, heaps_mb: memoryMb(cluster.hosts[0]!.pids, 'Pss_Anon') }
  return { seconds, ...costs, reads_per_second: reads / seconds, p50_ms: p50Ms, p99_ms: p99Ms, failed, ...sizes, why }
}
