import type { Stored } from '../api/client/values/found.ts'
import { connect } from '../api/client/client.ts'
import { median } from './peers/figures.ts'
import { drive } from './peers/load.ts'
import { keysOf, valuesOf } from './peers/workload.ts'
import { cpuUs } from './targets/processes.ts'
import { askTargets } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'

/*
 * `node build/bench/everyday.js [--quick] [--seconds 3] [--rounds 3] [--json]`
 * Three hosts, and a bucket with the default properties. Each write replaces a value of 100 bytes: a put by the context of the last
 * write, a set by itself. The operations take turns, and the CPU time is that of all hosts and nats-servers.
 */
const keys = keysOf(5_000)
const inFlight = 64

await askTargets('What do a set and a touch cost beside a put?', async (bench, { data, seconds, rounds, atEnd }) => {
  const cluster = await TargetCluster.start(data, 3)
  atEnd(() => cluster.stop())
  const store = await connect({ servers: cluster.servers })
  atEnd(() => store.close())
  const value = valuesOf(100, Math.random)
  const [puts, sets] = [store.bucket('puts'), store.bucket('sets')]
  const last = new Map<string, Stored>()
  const operations = {
    put: async (key: string) => last.set(key, await puts.put(key, value(), { context: last.get(key)?.context })),
    set: (key: string) => sets.set(key, value()),
    touch: (key: string) => sets.touch(key, 3_600)
  }
  const runs = Object.entries(operations).map(([what, write]) => ({
    what,
    write,
    next: 0,
    us: [] as number[],
    rates: [] as number[]
  }))
  // Round 0 warms up.
  for (let round = 0; round <= rounds; round++) {
    for (const run of runs) {
      const from = cpuUs(cluster.pids)
      const done = await drive(() => run.write(keys[run.next++ % keys.length]!), { inFlight, rate: 0, seconds })
      if (round === 0) continue
      run.us.push((cpuUs(cluster.pids) - from) / done.operations)
      run.rates.push(done.operations / done.seconds)
    }
  }
  for (const { what, us, rates } of runs)
    bench.row({ what, cpu_ns: 1_000 * median(us), per_second: median(rates), cpu_to_put: median(us) / median(runs[0]!.us) })
})
