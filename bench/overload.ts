import { median } from './peers/figures.ts'
import type { Row } from './question.ts'
import { closeAll, openCallers } from './scale/callers.ts'
import { type MixedFigures, mixedLoad, warmUp } from './scale/mixed-load.ts'
import { chosenShapes, dataThreadsOf, type ShapedCluster, startShape } from './scale/shaped-cluster.ts'
import { short } from './targets/judgement.ts'
import { failuresOf } from './targets/paced-load.ts'
import { askTargets, say } from './targets/setting.ts'
import { until } from './targets/waiting.ts'

/*
 * `node build/bench/overload.js [--quick] [--clusters 3,6,kv3,kv3-flushed] [--seconds 5] [--rounds 3] [--warm-up 5] [--json]`
 * Each round measures the capacity of a cluster, and then sends multiples of it at a fixed rate. `served_percent` is the share of
 * the capacity that succeeds within a second. `offered` is the multiple that was really sent: it is lower if this process cannot
 * keep up, or reaches its limit of requests in flight.
 */
const multiples = [1.5, 3]
/** Time for measuring the capacity, as a share of `--seconds`. */
const capacityShare = 0.4
const probeSeconds = 0.25
const recoveredShare = 0.95
const recoveryMsMax = 60_000
const counters = { hints: 'hints_created_total', hedged_reads: 'reads_hedged_total', writes_to_disk: 'store_writes_total' }

interface Flood extends MixedFigures {
  /** Requests a second that the cluster served before. */
  readonly capacity: number
  /** The rise of each counter, by its column, for each served request. */
  readonly work: Readonly<Record<string, number>>
}

await askTargets('How much does a cluster serve when it is offered more than its capacity?', async (bench, setting) => {
  const seconds = bench.option('seconds', setting.isQuick ? 0.5 : 5)
  for (const shape of await chosenShapes(bench, setting.isQuick ? '3,kv3' : '3,6,kv3,kv3-flushed')) {
    const cluster = await startShape(shape, setting)
    // Each data thread compiles its own code.
    const compileSeconds = shape.system === 'Carillon' ? dataThreadsOf(shape) * bench.option('warm-up', 5) : 0
    await warmUp(cluster.name, setting.isQuick ? 0.5 : 5 + compileSeconds, each => load(cluster, each))
    const floods = new Map<number, Flood[]>(multiples.map(multiple => [multiple, []]))
    for (let round = 1; round <= setting.rounds; round++) {
      const capacity = (await load(cluster, seconds * capacityShare)).servedPerSecond
      if (capacity === 0) throw new Error(`${cluster.name}: no request was served, even without overload`)
      say(`round ${round} of ${setting.rounds}: the capacity is ${short(capacity)} requests a second`)
      for (const [multiple, list] of floods) {
        list.push(await flood(cluster, capacity, multiple, seconds))
        if (round === setting.rounds) bench.row(rowOf(`${cluster.name}, ${multiple} times the capacity`, list, seconds))
        await until(`${cluster.name}: requests succeed again`, () => isServing(cluster), recoveryMsMax)
      }
    }
    await cluster.stop()
  }
})

/** Each load has new connections, since a flooded server may close them. */
async function load({ site }: ShapedCluster, seconds: number, rate?: number): Promise<MixedFigures> {
  const callers = await openCallers(site, 'nats')
  try {
    return await mixedLoad(callers, site.pids, seconds, rate)
  } finally {
    await closeAll(callers)
  }
}

async function flood(cluster: ShapedCluster, capacity: number, multiple: number, seconds: number): Promise<Flood> {
  const before = await countsOf(cluster)
  const figures = await load(cluster, seconds, capacity * multiple)
  const work = await countsOf(cluster)
  for (const [column, count] of Object.entries(work)) work[column] = (count - before[column]!) / figures.served
  return { ...figures, capacity, work }
}

async function countsOf(cluster: ShapedCluster): Promise<Record<string, number>> {
  return (await cluster.metrics?.(counters)) ?? {}
}

/** Whether nearly all of a short load at full speed succeeds. A flooded server may not even accept a connection. */
function isServing(cluster: ShapedCluster): Promise<boolean> {
  return load(cluster, probeSeconds).then(
    ({ served, sent }) => served >= sent * recoveredShare,
    () => false
  )
}

function rowOf(what: string, floods: readonly Flood[], seconds: number): Row {
  const percents = floods.map(({ servedPerSecond, capacity }) => (100 * servedPerSecond) / capacity)
  const columns = Object.keys(floods[0]!.work)
  return {
    what,
    served_percent: median(percents),
    ...Object.fromEntries(columns.map(column => [column, median(floods.map(({ work }) => work[column]!))])),
    rounds: percents.map(short).join(' '),
    capacity_per_second: median(floods.map(({ capacity }) => capacity)),
    offered: median(floods.map(({ sent, capacity }) => sent / seconds / capacity)),
    ...failuresOf(floods)
  }
}
