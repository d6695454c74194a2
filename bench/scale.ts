import { execFileSync } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { hasFlag } from './flag-value.ts'
import type { Row } from './question.ts'
import { type MixedFigures, mixedLoad, warmUp } from './scale/mixed-load.ts'
import { chosenShapes, dataThreadsOf, type Shape, type ShapedCluster, startShape } from './scale/shaped-cluster.ts'
import { short } from './targets/judgement.ts'
import { failuresOf } from './targets/paced-load.ts'
import { askTargets } from './targets/setting.ts'

/*
 * `node build/bench/scale.js [--quick] [--plain] [--clusters 6,12,3x4,6/3,kv6,kv12] [--seconds S] [--rounds 5] [--warm-up 5] [--json]`
 * Each cluster takes turns with three new hosts of the same system, so that both meet the machine in the same state. `cost` is the
 * ratio of their CPU for a request. `throughput` follows from it, if cores grow with the data threads.
 *
 * Hosts that share cores behave unlike hosts with cores of their own. So after the plain figure, both clusters are changed into a
 * model of those, unless `--plain` is given. The model needs `chrt` of util-linux. It does not slow the disk, the network or the
 * nats-servers.
 */
const baseHosts = 3
/** The load takes the rest. */
const hostsShareOfCores = 0.75

interface Round {
  readonly base: MixedFigures
  readonly larger: MixedFigures
}

await askTargets('How much more does a request cost with more hosts or threads?', async (bench, setting) => {
  const isPlain = hasFlag('--plain')
  const roundCount = bench.option('rounds', setting.isQuick ? 1 : 5)
  for (const shape of chosenShapes(setting.isQuick ? '3x2,kv4' : '6,12,3x4,6/3,kv6,kv12')) {
    const isModelled = shape.system === 'Carillon' && !isPlain
    const larger = await startShape(shape, setting, isModelled)
    const base = await startShape({ ...shape, hosts: baseHosts, threads: 1, clusters: 1 }, setting, isModelled)
    // A turn is as long for both, so that the same share of their postponed work falls outside it.
    const seconds = bench.option('seconds', setting.isQuick ? 0.3 : dataThreadsOf(shape) / baseHosts)
    const coldUs = await warmUp(larger, bench, setting)
    await warmUp(base, bench, setting)
    bench.row(rowOf(larger.name, shape, await takeTurns(larger, base, seconds, roundCount), coldUs))
    if (isModelled) {
      // With a core of its own, a thread would have had more time to compile its code.
      for (const cluster of [larger, base]) await warmUp(cluster, bench, setting)
      for (const cluster of [larger, base]) await modelOwnCores(cluster)
      bench.row(rowOf(`${larger.name}: the model`, shape, await takeTurns(larger, base, seconds, roundCount)))
    }
    await Promise.all([larger.stop(), base.stop()])
  }
})

async function modelOwnCores(cluster: ShapedCluster): Promise<void> {
  // A host with a quarter of a core gossips, hedges and ends its turns a quarter as often. This matters most with many hosts.
  await cluster.slowClocks!(Math.max(1, dataThreadsOf(cluster) / (hostsShareOfCores * availableParallelism())))
  // With SCHED_BATCH, a thread that wakes up does not interrupt the one that runs. See sched(7).
  for (const pid of cluster.pids) execFileSync('chrt', ['--all-tasks', '--batch', '--pid', '0', String(pid)])
}

async function takeTurns(larger: ShapedCluster, base: ShapedCluster, seconds: number, count: number): Promise<Round[]> {
  // The first turn after a change or a long rest does not count.
  for (const cluster of [larger, base]) await mixedLoad(cluster, seconds / 2)
  const rounds: Round[] = []
  while (rounds.length < count) rounds.push({ larger: await mixedLoad(larger, seconds), base: await mixedLoad(base, seconds) })
  return rounds
}

/** CPU for a request in all turns together. A median would leave out the turns in which hosts write their tables. */
function costUsOf(turns: readonly MixedFigures[]): number {
  return turns.reduce((sum, { costUs, served }) => sum + costUs * served, 0) / turns.reduce((sum, { served }) => sum + served, 0)
}

function rowOf(what: string, shape: Shape, rounds: readonly Round[], coldUs?: number): Row {
  const largerUs = costUsOf(rounds.map(({ larger }) => larger))
  const baseUs = costUsOf(rounds.map(({ base }) => base))
  return {
    what,
    cost: largerUs / baseUs,
    throughput: dataThreadsOf(shape) / baseHosts / (largerUs / baseUs),
    rounds: rounds.map(({ base, larger }) => short(larger.costUs / base.costUs)).join(' '),
    cost_us: largerUs,
    three_hosts_us: baseUs,
    cold_to_warm: coldUs && coldUs / largerUs,
    ...failuresOf(rounds.flatMap(({ base, larger }) => [base, larger]))
  }
}
