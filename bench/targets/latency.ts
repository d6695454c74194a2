import { setTimeout as wait } from 'node:timers/promises'
import { connect } from '../../api/client/client.ts'
import { during, judgeTails, loadText, peakOf } from './load.ts'
import { type StoredPairs, storedPairs } from './pairs.ts'
import { askTargets, say } from './setting.ts'
import { until } from './waiting.ts'

/*
 * `node build/bench/targets/latency.js [--quick] [--pairs 1000000] [--data DIR] [--json]`
 * Runs real hosts under random puts and gets, half of each. Operations start at a fixed rate: half of the throughput reached with
 * 256 in flight. `targets/join.js` measures latency while a host joins.
 */
const staleDefault = 20_000
const staleQuick = 300
const writersOfStale = 128
const marginMs = 1_000
const repairMsMax = 60_000
/** Share of the missed writes that anti-entropy must repair. Read repair and new writes repair the others. */
const repairedShare = 0.8

await askTargets('How far is p99 from p50 at half of peak load, even during restarts and repairs?', async (bench, setting) => {
  const stored = await storedPairs(setting, setting.pairs)
  const { cluster } = stored
  const peak = await peakOf(stored, setting.seconds)
  const load = loadText(peak)
  const judge = async (when: string, event: () => Promise<unknown>): Promise<void> => {
    say(when)
    judgeTails(bench, when, await during(stored, peak / 2, event), load)
    await cluster.settle()
  }
  const restart = async (signal: 'SIGTERM' | 'SIGKILL'): Promise<void> => {
    const host = cluster.hosts.at(-1)!
    await wait(marginMs)
    await host.stop(signal)
    host.start()
    await cluster.ready()
    await wait(marginMs)
  }
  await judge('undisturbed', () => wait(setting.seconds * 2_000))
  await judge('a replica restarts after a clean stop', () => restart('SIGTERM'))
  await judge('a replica is killed and restarts', () => restart('SIGKILL'))
  const stale = await missWrites(stored, setting.isQuick ? staleQuick : staleDefault)
  await judge(`anti-entropy repairs ${stale.toLocaleString('en')} pairs`, async () => {
    await cluster.hosts[0]!.repair()
    const repaired = (): Promise<number> => cluster.metric('exchange_keys_repaired_total')
    await until('most of them are repaired', async () => (await repaired()) >= stale * repairedShare, repairMsMax)
  })
})

/** Stops the last host, writes keys that it misses, and restarts it. @returns the number of keys */
async function missWrites({ cluster, keys, value }: StoredPairs, wanted: number): Promise<number> {
  const count = Math.min(wanted, keys.length)
  say(`a host misses ${count} writes`)
  const host = cluster.hosts.at(-1)!
  await host.stop()
  const store = await connect({ servers: cluster.hosts.slice(0, -1).map(each => each.nats), timeoutMs: 20_000 })
  const bucket = store.bucket<Uint8Array>('bench')
  let next = 0
  const writer = async (): Promise<void> => {
    for (let index = next++; index < count; index = next++) await bucket.put(keys[index]!, value())
  }
  await Promise.all(Array.from({ length: writersOfStale }, writer))
  await store.close()
  host.start()
  await cluster.ready()
  return count
}
