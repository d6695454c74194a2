import { setTimeout as wait } from 'node:timers/promises'
import { drive, type Work } from '../peers/load.ts'
import { median } from '../peers/figures.ts'
import { atMost, judged, short } from './judgement.ts'
import { type StoredPairs, storedPairs } from './pairs.ts'
import { cpuUs } from './processes.ts'
import { askTargets, say, type TargetSetting } from './setting.ts'

/*
 * `node build/bench/targets/cost.js [--quick] [--pairs 1000000] [--data DIR] [--json]`
 * Runs two clusters of three hosts, one with few pairs and one with many, and measures them alternately. Keys are chosen
 * uniformly, so those of the larger cluster do not fit into its caches. The CPU time of hosts and nats-servers is counted until
 * all writes are in the tables. What they use when idle is subtracted.
 */
const pairsFew = 10_000
const pairsFewQuick = 2_000
const inFlight = 64
const idleMs = 2_000

/** CPU per operation on all hosts, in µs. */
async function costOf({ cluster }: StoredPairs, work: Work, idleUsPerMs: number, seconds: number): Promise<number> {
  const { pids } = cluster
  const [fromMs, from] = [performance.now(), cpuUs(pids)]
  const { operations } = await drive(work, { inFlight, rate: 0, seconds })
  if (operations === 0) throw new Error(`no operation completed in ${seconds} s`)
  await cluster.settle()
  return (cpuUs(pids) - from - idleUsPerMs * (performance.now() - fromMs)) / operations
}

async function measureIdle({ cluster }: StoredPairs, setting: TargetSetting): Promise<number> {
  const ms = setting.isQuick ? idleMs / 10 : idleMs
  const { pids } = cluster
  const from = cpuUs(pids)
  await wait(ms)
  return (cpuUs(pids) - from) / ms
}

await askTargets('What do a put and a get cost as the data grows?', async (bench, setting) => {
  const many = await storedPairs(setting, setting.pairs)
  const few = await storedPairs(setting, setting.isQuick ? pairsFewQuick : pairsFew)
  const idle = new Map<StoredPairs, number>()
  for (const stored of [few, many]) idle.set(stored, await measureIdle(stored, setting))
  for (const op of ['put', 'get'] as const) {
    const costs = new Map<StoredPairs, number[]>([
      [few, []],
      [many, []]
    ])
    const warmUp = 0
    for (let round = warmUp; round <= setting.rounds; round++) {
      for (const [stored, list] of costs) {
        say(`${op}, ${stored.keys.length} pairs, ${round === warmUp ? 'warming up' : `round ${round} of ${setting.rounds}`}`)
        const cost = await costOf(stored, () => stored[op](), idle.get(stored)!, setting.seconds)
        if (round > warmUp) list.push(cost)
      }
    }
    const ratios = costs.get(many)!.map((cost, round) => cost / costs.get(few)![round]!)
    bench.row(
      judged(
        `CPU of a ${op} with ${short(setting.pairs)} pairs, relative to ${short(few.keys.length)} pairs`,
        median(ratios),
        atMost(1.5, '×'),
        {
          from_to_us: `${short(median(costs.get(few)!))} … ${short(median(costs.get(many)!))}`,
          spread: `${short(Math.min(...ratios))} … ${short(Math.max(...ratios))}`
        }
      )
    )
  }
})
