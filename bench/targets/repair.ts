import { setTimeout as wait } from 'node:timers/promises'
import { connect } from '../../api/client/client.ts'
import { atMost, judged } from './judgement.ts'
import { storedPairs, valueBytes } from './pairs.ts'
import { askTargets, say } from './setting.ts'
import { until } from './waiting.ts'

/*
 * `node build/bench/targets/repair.js [--quick] [--pairs 1000000] [--differing 1000] [--data DIR] [--json]`
 * Runs three real hosts. One is down while some keys are written, and there is no fourth host to store hints for it. After it
 * restarts, the bytes of all exchanges between any two hosts are counted until a full comparison finds no more differences.
 */
const differingDefault = 1_000
const differingQuick = 200
const repairMsMax = 120_000
/** Time for the other two hosts to finish comparing what was written. Those bytes do not count. */
const settleMs = 3_000
const allowanceBytes = 64 * 1_024
const sentBytes = 'exchange_bytes_total{direction="out"'
const repairedKeys = 'exchange_keys_repaired_total'

await askTargets('How many bytes does it take to repair a replica that missed writes?', async (bench, setting) => {
  const { cluster, keys, value } = await storedPairs(setting, setting.pairs)
  const differing = bench.option('differing', setting.isQuick ? differingQuick : differingDefault)
  const downHost = cluster.hosts.at(-1)!
  say('comparing the Merkle trees')
  await cluster.compareReplicas()
  say(`writing ${differing} of ${keys.length} keys while ${downHost.name} is down`)
  await downHost.stop()
  const others = cluster.hosts.filter(host => host !== downHost)
  const sumOf = async (metric: string): Promise<number> => {
    const figures = await Promise.all(others.map(host => host.metric(metric)))
    return figures.reduce((sum, each) => sum + each, 0)
  }
  const store = await connect({ servers: others.map(host => host.nats) })
  setting.atEnd(() => store.close())
  const bucket = store.bucket<Uint8Array>('bench')
  const stride = Math.max(1, Math.floor(keys.length / differing))
  const written = keys.filter((_, index) => index % stride === 0).slice(0, differing)
  for (const key of written) await bucket.put(key, value(), { timeoutMs: 20_000 })
  await wait(settleMs)
  // The metrics of the host that was down restart at zero, so the baseline includes only the other hosts.
  const before = { bytes: await sumOf(sentBytes), repaired: await sumOf(repairedKeys) }
  const repairedSince = async (): Promise<number> => (await cluster.metric(repairedKeys)) - before.repaired
  downHost.start()
  await cluster.ready()
  await until(`${written.length} keys are repaired`, async () => (await repairedSince()) >= written.length, repairMsMax)
  await cluster.compareReplicas()
  const size = written.reduce((sum, key) => sum + key.length + valueBytes, 0)
  const bytes = (await cluster.metric(sentBytes)) - before.bytes
  const bound = 3 * size + allowanceBytes
  bench.row(
    judged(
      `bytes to repair ${written.length.toLocaleString('en')} of ${keys.length.toLocaleString('en')} keys, at most 3 × their size + 64 KB`,
      bytes / 1_024,
      atMost(Math.floor(bound / 1_024), 'KB'),
      { keys_kb: size / 1_024, mended: await repairedSince(), hints: await cluster.metric('hints_created_total') }
    )
  )
})
