import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { drive } from '../peers/load.ts'
import { median } from '../peers/figures.ts'
import { atMost, judged, short } from './judgement.ts'
import { rawBytes, type StoredPairs, storedPairs } from './pairs.ts'
import { diskBytes, memoryMb } from './processes.ts'
import { askTargets, say } from './setting.ts'

/*
 * `node build/bench/targets/growth.js [--quick] [--pairs 1000000] [--data DIR] [--json]`
 * Runs real hosts with pairs of 100-byte values. Memory is measured after a restart, random reads and a comparison of all Merkle
 * trees. So it includes caches and trees, but not what storing the pairs left behind. A cluster of 10,000 pairs goes through the
 * same steps for comparison.
 */
const pairsFew = 10_000
const pairsFewQuick = 2_000
const inFlight = 64
/** Time for the garbage collectors to run. */
const settleMs = 3_000
/** The hot-value cache has 16 MB by default. The rest is for garbage. */
const heapGrowthMb = 64

interface RestartFigures {
  readonly startMs: readonly number[]
  readonly startCpuS: number
  readonly anonymousMb: number
}

await askTargets('How much disk, memory and start time does a host with a million pairs need?', async (bench, setting) => {
  const measureAfterRestart = async (stored: StoredPairs): Promise<RestartFigures> => {
    const { cluster } = stored
    const startMs: number[] = []
    const startCpu: number[] = []
    for (const host of cluster.hosts) {
      say(`restarting ${host.name} with ${stored.keys.length} pairs`)
      await host.stop()
      host.start()
      await cluster.ready()
      startMs.push(host.readyMs)
      startCpu.push(host.readyCpuUs / 1e6)
    }
    say('reading random keys')
    await drive(() => stored.get(), { inFlight, rate: 0, seconds: setting.seconds * 2 })
    say('comparing the Merkle trees')
    await cluster.compareReplicas()
    await wait(setting.isQuick ? 0 : settleMs)
    const anonymous = cluster.hosts.map(host => memoryMb(host.pids, 'Pss_Anon') ?? Number.NaN)
    return { startMs, startCpuS: median(startCpu), anonymousMb: median(anonymous) }
  }

  const few = await storedPairs(setting, setting.isQuick ? pairsFewQuick : pairsFew)
  const before = await measureAfterRestart(few)
  await few.stop()
  const many = await storedPairs(setting, setting.pairs)
  const count = setting.pairs.toLocaleString('en')
  const diskUse = many.cluster.hosts.map(({ place }) => diskBytes(place.data))
  const tableUse = many.cluster.hosts.map(({ place }) => diskBytes(join(place.data, 'table')))
  const raw = rawBytes(many)
  bench.row(
    judged(`disk space for ${count} pairs, per replica`, Math.max(...diskUse) / raw, atMost(2, '× raw'), {
      table_bytes_a_pair: Math.max(...tableUse) / setting.pairs,
      logs_mb: (Math.max(...diskUse) - Math.max(...tableUse)) / 2 ** 20
    })
  )
  const after = await measureAfterRestart(many)
  bench.row(
    judged(`time to start a host with ${count} pairs, after a clean stop`, median(after.startMs) / 1_000, atMost(3, 's'), {
      cpu_s: after.startCpuS,
      with_few_pairs_s: median(before.startMs) / 1_000
    })
  )
  const growth = after.anonymousMb - before.anonymousMb
  bench.row(
    judged(`memory that ${count} pairs add to a host’s heaps, caches and trees`, growth, atMost(heapGrowthMb, 'MB'), {
      from_to_mb: `${short(before.anonymousMb)} … ${short(after.anonymousMb)}`
    })
  )
  // A host that was killed replays its log when it restarts.
  const killed = many.cluster.hosts.at(-1)!
  await killed.stop('SIGKILL')
  killed.start()
  await many.cluster.ready()
  bench.row(judged(`time to start a host with ${count} pairs, after a kill`, killed.readyMs / 1_000, atMost(3, 's')))
})
