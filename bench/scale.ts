import { median } from './peers/figures.ts'
import type { Row } from './question.ts'
import { type MixedFigures, mixedLoad, warmUp } from './scale/mixed-load.ts'
import { chosenShapes, type ShapedCluster, startShape } from './scale/shaped-cluster.ts'
import { short } from './targets/judgement.ts'
import { failuresOf } from './targets/paced-load.ts'
import { askTargets } from './targets/setting.ts'

/*
 * `node build/bench/scale.js [--quick] [--clusters 6,12,3x4,kv6,kv12] [--seconds 1.5] [--rounds 5] [--warm-up 5] [--json]`
 * Each cluster takes turns with three hosts of the same system, so that both meet the machine in the same state. `cost` is the
 * median ratio of their CPU for a request. `throughput` follows from it, if cores grow with the data threads.
 */
const baseHosts = 3

interface Round {
  readonly base: MixedFigures
  readonly larger: MixedFigures
}

await askTargets('How much more does a request cost with more hosts or threads?', async (bench, setting) => {
  const shapes = chosenShapes(setting.isQuick ? '3x2,kv4' : '6,12,3x4,kv6,kv12')
  const seconds = bench.option('seconds', setting.isQuick ? 0.3 : 1.5)
  const roundCount = bench.option('rounds', setting.isQuick ? 1 : 5)
  for (const system of new Set(shapes.map(shape => shape.system))) {
    const base = await startShape({ system, hosts: baseHosts, threads: 1 }, setting)
    await warmUp(base, bench, setting)
    for (const shape of shapes.filter(each => each.system === system)) {
      const larger = await startShape(shape, setting)
      const coldUs = await warmUp(larger, bench, setting)
      // The three hosts were idle meanwhile, so their first turn does not count.
      await mixedLoad(base, seconds)
      const rounds: Round[] = []
      while (rounds.length < roundCount)
        rounds.push({ base: await mixedLoad(base, seconds), larger: await mixedLoad(larger, seconds) })
      bench.row(rowOf(larger, rounds, coldUs))
      await larger.stop()
    }
    await base.stop()
  }
})

function rowOf({ name, hosts, threads }: ShapedCluster, rounds: readonly Round[], coldUs: number): Row {
  const ratios = rounds.map(({ base, larger }) => larger.costUs / base.costUs)
  const warmUs = median(rounds.map(({ larger }) => larger.costUs))
  return {
    what: name,
    cost: median(ratios),
    throughput: (hosts * threads) / baseHosts / median(ratios),
    rounds: ratios.map(short).join(' '),
    cost_us: warmUs,
    three_hosts_us: median(rounds.map(({ base }) => base.costUs)),
    cold_to_warm: coldUs / warmUs,
    ...failuresOf(rounds.flatMap(({ base, larger }) => [base, larger]))
  }
}
