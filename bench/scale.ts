import { hasFlag } from './flag-value.ts'
import type { Row } from './question.ts'
import { callerKinds, chosenCallers } from './scale/callers.ts'
import { LoadedCluster, type Totals } from './scale/loaded-cluster.ts'
import { type MixedFigures, warmUp } from './scale/mixed-load.ts'
import { chosenShapes, dataThreadsOf } from './scale/shaped-cluster.ts'
import { short } from './targets/judgement.ts'
import { failuresOf } from './targets/paced-load.ts'
import { askTargets } from './targets/setting.ts'

/*
 * `node build/bench/scale.js [--quick] [--plain] [--clusters 12,24,3x4,12/3,kv12,kv12-flushed] [--callers owners,client,nats,
 * http,light-nats,light-clients] [--seconds 0.25] [--rounds 4] [--warm-up 2] [--json]`
 * Each cluster takes turns with three new hosts of the same system, so that both meet the machine in the same state. `cost` is the
 * ratio of their CPU for a request, with the same kind of caller. The other figures are for one request, and those that begin with
 * `three_` are of the three hosts. `--seconds` of a turn and `--warm-up` are for each data thread.
 *
 * Hosts that share cores behave unlike hosts with cores of their own. So Carillon's clusters are changed into a model of those,
 * unless `--plain` is given. The model needs `chrt` of util-linux. It does not slow the disk, the network or the nats-servers.
 */
const baseHosts = 3
/** The first callers also warm up the code that all of them use. */
const firstWarmUps = 3
/** Smaller clusters get turns as long as one of this size, so that their CPU at rest counts for little. */
const turnThreadsMin = 8

await askTargets('How much more does a request cost with more hosts or threads?', async (bench, setting) => {
  const { isQuick } = setting
  const [isPlain, kinds] = [hasFlag('--plain'), chosenCallers()]
  const rounds = bench.option('rounds', isQuick ? 1 : 4)
  const seconds = bench.option('seconds', isQuick ? 0.05 : 0.25)
  const warmUpSeconds = bench.option('warm-up', isQuick ? 0.05 : 2)
  for (const shape of await chosenShapes(bench, isQuick ? '3x2,kv4' : '12,24,3x4,12/3,kv12')) {
    const isCarillon = shape.system === 'Carillon'
    const larger = await LoadedCluster.start(shape, setting, isCarillon && !isPlain)
    const base = await LoadedCluster.start(
      { ...shape, hosts: baseHosts, threads: 1, clusters: 1 },
      setting,
      isCarillon && !isPlain
    )
    // A door spares new hosts for a while after its first request. That time passes while the other callers are measured.
    for (const kind of isCarillon ? (['nats', 'http'] as const) : []) await larger.open(kind).then(() => larger.load(seconds))
    for (const kind of isCarillon ? kinds : (['nats'] as const)) {
      const nameOf = ({ cluster }: LoadedCluster): string => `${cluster.name}: ${callerKinds[kind].name}`
      for (const each of [larger, base]) {
        const times = isCarillon ? dataThreadsOf(each.cluster) * (kind === kinds[0] ? firstWarmUps : 1) : firstWarmUps
        await each.open(kind)
        await warmUp(nameOf(each), times * warmUpSeconds, step => each.load(step))
      }
      const [ofLarger, ofBase] = await takeTurns([larger, base], seconds, rounds)
      bench.row(rowOf(nameOf(larger), ofLarger!, ofBase!))
    }
    await Promise.all([larger.stop(), base.stop()])
  }
})

interface Measured {
  readonly turns: readonly MixedFigures[]
  /** It includes the time between the turns, in which hosts catch up with their tables. */
  readonly perRequest: Totals
}

async function takeTurns(clusters: readonly LoadedCluster[], seconds: number, rounds: number): Promise<Measured[]> {
  const countsBefore = await Promise.all(clusters.map(each => each.counts()))
  const usageBefore = clusters.map(each => each.usage())
  const turns = clusters.map((): MixedFigures[] => [])
  for (let round = 0; round < rounds; round++)
    for (const [at, each] of clusters.entries())
      turns[at]!.push(await each.load(seconds * Math.max(turnThreadsMin, dataThreadsOf(each.cluster))))
  return await Promise.all(
    clusters.map(async (each, at) => {
      const before = { ...usageBefore[at], ...countsBefore[at] }
      const after = Object.entries({ ...each.usage(), ...(await each.counts()) })
      const served = turns[at]!.reduce((sum, turn) => sum + turn.served, 0)
      return {
        turns: turns[at]!,
        perRequest: Object.fromEntries(after.map(([name, total]) => [name, (total - before[name]!) / served]))
      }
    })
  )
}

function rowOf(what: string, larger: Measured, base: Measured): Row {
  return {
    what,
    cost: larger.perRequest['cost_us']! / base.perRequest['cost_us']!,
    rounds: larger.turns.map(({ costUs }, round) => short(costUs / base.turns[round]!.costUs)).join(' '),
    ...larger.perRequest,
    ...Object.fromEntries(Object.entries(base.perRequest).map(([name, figure]) => [`three_${name}`, figure])),
    ...failuresOf([...larger.turns, ...base.turns])
  }
}
