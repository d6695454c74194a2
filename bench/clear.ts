import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '../api/client/client.ts'
import { ask } from './question.ts'
import { TargetCluster } from './targets/target-cluster.ts'

/*
 * `node build/bench/clear.js [--keys 200000] [--hosts 3] [--json]`
 * Fills a bucket on hosts of this machine, and clears it. Meanwhile one client reads a key of another bucket, again and again.
 */
const putsInFlight = 128

await ask('How many keys a second does a clear delete, and what do other requests notice?', async bench => {
  const [keys, hosts] = [bench.option('keys', 200_000), bench.option('hosts', 3)]
  const data = await mkdtemp(join(tmpdir(), 'carillon-clear-'))
  const cluster = await TargetCluster.start(data, hosts)
  const store = await connect({ servers: cluster.servers, timeoutMs: 20_000 })
  try {
    const [bucket, other] = [store.bucket('cleared'), store.bucket('other')]
    const value = Buffer.alloc(100)
    const perSecond = (fromMs: number): number => (1_000 * keys) / (performance.now() - fromMs)
    let [next, startedMs] = [0, performance.now()]
    const fill = async (): Promise<void> => {
      while (next < keys) await bucket.put(`session:${next++}`, value)
    }
    await Promise.all([other.put('k', 1), ...Array.from({ length: putsInFlight }, fill)])
    bench.row({ what: `put, ${putsInFlight} in flight`, hosts, keys, keys_per_second: perSecond(startedMs) })

    startedMs = performance.now()
    const result = { deleted: -1, keys_per_second: 0 }
    const getsMs: number[] = []
    const read = async (): Promise<void> => {
      while (result.deleted < 0) {
        const askedMs = performance.now()
        await other.get('k')
        getsMs.push(performance.now() - askedMs)
      }
    }
    const clear = async (): Promise<void> => {
      const { deleted } = await bucket.clear({ prefix: 'session:' })
      Object.assign(result, { deleted, keys_per_second: perSecond(startedMs) })
    }
    await Promise.all([clear(), read()])
    getsMs.sort((a, b) => a - b)
    const [p50, p99] = [0.5, 0.99].map(share => getsMs[Math.floor(share * getsMs.length)])
    bench.row({ what: 'clear', hosts, ...result, get_p50_ms: p50, get_p99_ms: p99 })
  } finally {
    await store.close()
    await cluster.stop()
    await rm(data, { recursive: true, force: true })
  }
})
