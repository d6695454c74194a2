import { execFileSync } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { hasFlag } from './flag-value.ts'
import type { Row } from './question.ts'
import { type MixedFigures, mixedLoad, warmUp } from './scale/mixed-load.ts'
import { chosenShapes, dataThreadsOf, type ShapedCluster, startShape } from './scale/shaped-cluster.ts'
import { short } from './targets/judgement.ts'
import { failuresOf } from './targets/paced-load.ts'
import { askTargets } from './targets/setting.ts'

/*
 * `node build/bench/scale.js [--quick] [--plain] [--clusters 6,12,3x4,6/3,kv6,kv12] [--seconds S] [--rounds 5] [--warm-up 5] [--json]`
 * Each cluster takes turns with three new hosts of the same system, so that both meet the machine in the same state. `cost` is the
 * ratio of their CPU for a request. `throughput` follows from it, if cores grow with the data threads.
 *
 * Hosts that share cores behave unlike hosts with cores of their own. So after the plain figure, both clusters are changed step by
 * step into a model of those, unless `--plain` is given. The model needs `chrt` of util-linux.
 */
const baseHosts = 3
/** The load takes the rest. */
const hostsShareOfCores = 0.75

/** With `batch`, a thread that wakes up does not interrupt the one that runs. @see sched(7) */
type Scheduler = 'other' | 'batch'

interface Stage {
  /** What happens to both clusters first. It lasts for the later stages. */
  prepare(cluster: ShapedCluster): Promise<void>
  /** The methods that take turns. Without a scheduler, the processes keep theirs. */
  readonly methods: readonly (readonly [name: string, scheduler?: Scheduler])[]
}

interface Round {
  readonly base: MixedFigures
  readonly larger: MixedFigures
}

await askTargets('How much more does a request cost with more hosts or threads?', async (bench, setting) => {
  const isPlain = hasFlag('--plain')
  const roundCount = bench.option('rounds', setting.isQuick ? 1 : 5)
  const coldUs = new Map<ShapedCluster, number>()
  const plain: Stage = {
    prepare: async cluster => void coldUs.set(cluster, await warmUp(cluster, bench, setting)),
    methods: [['']]
  }
  const warmer: Stage = {
    prepare: async cluster => void (await warmUp(cluster, bench, setting)),
    methods: [
      ['warmer', 'other'],
      ['warmer, SCHED_BATCH', 'batch']
    ]
  }
  const slower: Stage = {
    prepare: cluster => cluster.slowClocks!(Math.max(1, dataThreadsOf(cluster) / (hostsShareOfCores * availableParallelism()))),
    methods: [
      ['warmer, slow clocks', 'other'],
      ['the model', 'batch']
    ]
  }
  for (const shape of chosenShapes(setting.isQuick ? '3x2,kv4' : '6,12,3x4,6/3,kv6,kv12')) {
    const isModelled = shape.system === 'Carillon' && !isPlain
    const larger = await startShape(shape, setting, isModelled)
    const base = await startShape({ ...shape, hosts: baseHosts, threads: 1, clusters: 1 }, setting, isModelled)
    // A turn is as long for both, so that the same share of their postponed work falls outside it.
    const seconds = bench.option('seconds', setting.isQuick ? 0.3 : dataThreadsOf(shape) / baseHosts)
    for (const { prepare, methods } of isModelled ? [plain, warmer, slower] : [plain]) {
      for (const cluster of [larger, base]) await prepare(cluster)
      // The first turn after a change or a long rest does not count.
      await takeTurns(larger, base, seconds / 2)
      const rounds = methods.map((): Round[] => [])
      for (let round = 0; round < roundCount; round++)
        for (const [at, [, scheduler]] of methods.entries()) rounds[at]!.push(await takeTurns(larger, base, seconds, scheduler))
      for (const [at, [name]] of methods.entries()) bench.row(rowOf(larger, name, rounds[at]!, coldUs.get(larger)!))
    }
    await Promise.all([larger.stop(), base.stop()])
  }
})

async function takeTurns(larger: ShapedCluster, base: ShapedCluster, seconds: number, scheduler?: Scheduler): Promise<Round> {
  if (scheduler !== undefined)
    for (const pid of [...larger.pids, ...base.pids])
      execFileSync('chrt', ['--all-tasks', `--${scheduler}`, '--pid', '0', String(pid)])
  return { larger: await mixedLoad(larger, seconds), base: await mixedLoad(base, seconds) }
}

/** CPU for a request in all turns together. A median would leave out the turns in which hosts write their tables. */
function costUsOf(turns: readonly MixedFigures[]): number {
  return turns.reduce((sum, { costUs, served }) => sum + costUs * served, 0) / turns.reduce((sum, { served }) => sum + served, 0)
}

function rowOf(cluster: ShapedCluster, method: string, rounds: readonly Round[], coldUs: number): Row {
  const largerUs = costUsOf(rounds.map(({ larger }) => larger))
  const baseUs = costUsOf(rounds.map(({ base }) => base))
  return {
    what: method === '' ? cluster.name : `${cluster.name}: ${method}`,
    cost: largerUs / baseUs,
    throughput: dataThreadsOf(cluster) / baseHosts / (largerUs / baseUs),
    rounds: rounds.map(({ base, larger }) => short(larger.costUs / base.costUs)).join(' '),
    cost_us: largerUs,
    three_hosts_us: baseUs,
    cold_to_warm: method === '' ? coldUs / largerUs : undefined,
    ...failuresOf(rounds.flatMap(({ base, larger }) => [base, larger]))
  }
}
