import { rmSync } from 'node:fs'
import { setTimeout as wait } from 'node:timers/promises'
import { median } from '../peers/figures.ts'
import type { Work } from '../peers/load.ts'
import type { Row } from '../question.ts'
import { atLeast, atMost, judged } from './judgement.ts'
import { type PacedFigures, PacedLoad } from './paced-load.ts'
import { pairsFolder, rawBytes, type StoredPairs, storedPairs } from './pairs.ts'
import { diskReadMb, evictFiles, memoryMb } from './processes.ts'
import { askTargets, say } from './setting.ts'
import type { TargetCluster } from './target-cluster.ts'
import { until } from './waiting.ts'

/*
 * `node build/bench/targets/much-data.js [--quick] [--pairs 1000000] [--value-bytes 500] [--rate 500] [--seconds 15] [--json]`
 * Stores the pairs on three real hosts, once. A client then sends requests at a fixed rate: at rest, while one host restarts,
 * after all have restarted, and while a fourth joins. Hosts restart with none of their files in the page cache. Needs Linux.
 */
const joinMsMax = 1_800_000
const replicas = 3

await askTargets(
  'How long do starts and joins take with much data, and how much slower are requests?',
  async (bench, setting) => {
    const valueBytes = bench.option('value-bytes', 500)
    const rate = bench.option('rate', 500)
    const watchMs = 1_000 * bench.option('seconds', setting.isQuick ? 0.5 : 15)
    // After the join, no other benchmark can use these pairs.
    setting.atEnd(async () => rmSync(pairsFolder(setting, setting.pairs, valueBytes), { recursive: true, force: true }))
    const stored = await storedPairs(setting, setting.pairs, valueBytes)
    const mixed: Work = () => (Math.random() < 0.5 ? stored.put() : stored.get())
    const watch = (): Promise<void> => wait(watchMs)

    say('warming up')
    await during(mixed, rate, () => wait(watchMs / 2))
    const atRest = await during(mixed, rate, watch)
    bench.row(judged('at rest', atRest.p99Ms / atRest.p50Ms, atMost(5, '× p50'), cellsOf(atRest)))
    const judge = async (what: string, bound: number, work: Work, event: () => Promise<void>): Promise<void> => {
      const figures = await during(work, rate, event)
      bench.row(judged(what, figures.p99Ms / atRest.p99Ms, atMost(bound, '× p99 at rest'), cellsOf(figures)))
    }

    await judge('one host restarts, with no file cached', 2, mixed, async () => {
      const host = stored.cluster.hosts.at(-1)!
      await host.stop()
      await evictFiles(host.place.data)
      host.start()
      await stored.cluster.ready()
      await watch()
    })

    bench.row(await restartAll(stored.cluster))
    await until('the client has reconnected', () => stored.get().then(Boolean, () => false))
    await judge('gets just after all hosts have started', 3, stored.get, watch)

    say('warming up')
    await during(mixed, rate, watch)
    await judge('a fourth host joins', 2, mixed, async () => bench.row(await joinHost(stored)))
  }
)

/** Starts operations at a fixed rate for as long as `event` takes. */
async function during(work: Work, rate: number, event: () => Promise<void>): Promise<PacedFigures> {
  const load = new PacedLoad(work, rate)
  try {
    await event()
  } catch (error) {
    await load.end()
    throw error
  }
  return load.end()
}

function cellsOf({ p50Ms, p99Ms, ...counts }: PacedFigures) {
  return { p50_ms: p50Ms, p99_ms: p99Ms, ...counts }
}

/** Stops all hosts, and starts them together with no file cached. Reads and heaps are those of the median host. */
async function restartAll(cluster: TargetCluster): Promise<Row> {
  const { hosts } = cluster
  await cluster.stop()
  for (const host of hosts) await evictFiles(host.place.data)
  for (const host of hosts) host.start()
  await cluster.ready()
  return judged('all three ready, with no file cached', Math.max(...hosts.map(host => host.readyMs)) / 1_000, atMost(3, 's'), {
    read_mb: median(hosts.map(host => diskReadMb(host.pids))),
    heaps_mb: median(hosts.map(host => memoryMb(host.pids, 'Pss_Anon') ?? Number.NaN))
  })
}

/** Adds a host to the cluster. Measures the time from its launch until it is up. */
async function joinHost(stored: StoredPairs): Promise<Row> {
  const first = stored.cluster.hosts[0]!
  const host = stored.cluster.join()
  const isUp = async (): Promise<boolean> => {
    host.assertRunning()
    return (await first.cluster()).hosts.some(each => each.name === host.name && each.state === 'up' && each.partitions > 0)
  }
  const seconds = (await until(`${host.name} is up`, isUp, joinMsMax)) / 1_000
  const { hosts } = await first.cluster()
  const partitions = hosts.reduce((sum, each) => sum + each.partitions, 0) / replicas
  const share = hosts.find(each => each.name === host.name)!.partitions / partitions
  return judged('keys and values that reach the fourth host', (share * rawBytes(stored)) / 1e6 / seconds, atLeast(5, 'MB/s'), {
    seconds,
    pairs_per_second: (share * stored.keys.length) / seconds
  })
}
