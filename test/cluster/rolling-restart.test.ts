import { join } from 'node:path'
import { connect as connectToNats, headers } from 'nats'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { connect } from '../../api/client/client.ts'
import { TargetCluster } from '../../bench/targets/target-cluster.ts'
import type { TargetHost } from '../../bench/targets/target-host.ts'
import { pauseLoad, temporaryDirectory } from './cluster-rig.ts'

const writers = 6
const timeoutMs = 10_000

/**
 * Callers that create new keys, so that each request goes to the first owner of its key. A TypeScript client knows only the host
 * that restarts; a plain NATS client and HTTP use another.
 * @returns a function that ends them
 */
async function createKeys(restarting: TargetHost, other: TargetHost, failures: string[]): Promise<() => Promise<void>> {
  const store = await connect({ servers: restarting.nats, timeoutMs })
  const plain = await connectToNats({ servers: other.nats })
  const patient = headers()
  patient.set('Carillon-Timeout', String(timeoutMs))
  const callers: Record<string, (key: string) => Promise<string | undefined>> = {
    client: async key => void (await store.bucket('created').create(key, 1)),
    async nats(key) {
      const reply = await plain.request(`carillon.kv.create.created.${key}`, '1', { timeout: timeoutMs, headers: patient })
      return reply.headers?.has('Nats-Service-Error') === true ? reply.headers.get('Nats-Service-Error') : undefined
    },
    async http(key) {
      const request = { method: 'PUT', body: '1', headers: { 'if-none-match': '*' } }
      const reply = await other.ask(`/api/v1/buckets/created/keys/${key}?timeout=${timeoutMs}`, request)
      const text = await reply.text()
      return reply.ok ? undefined : text
    }
  }
  const over = new AbortController()
  const load = Object.entries(callers).map(async ([caller, create]) => {
    for (let turn = 0; !over.signal.aborted && failures.length === 0; turn++, await pauseLoad()) {
      const why = await create(`${caller}-${restarting.name}-${turn}`).catch(String)
      if (why !== undefined) failures.push(`${caller}, while ${restarting.name} restarts: ${why}`)
    }
  })
  return async () => {
    over.abort()
    await Promise.all(load)
    await Promise.all([store.close(), plain.close()])
  }
}

t.test('3 hosts under load, each restarted in turn → no request fails at any door, and no read is stale', async t => {
  const cluster = await TargetCluster.start(join(temporaryDirectory(t), 'data'), 3)
  t.teardown(() => cluster.stop())
  const store = await connect({ servers: cluster.servers })
  t.teardown(() => store.close())
  const bucket = store.bucket<number>('restarts')
  const failures: string[] = []
  const stop = new AbortController()
  t.teardown(() => stop.abort())
  let writes = 0
  const load = Array.from({ length: writers }, async (_, writer) => {
    for (let turn = 1; !stop.signal.aborted; turn++, writes++, await pauseLoad()) {
      try {
        const found = await bucket.get(`k-${writer}`, { timeoutMs })
        if ((found?.value ?? 0) !== turn - 1) failures.push(`${writer} read ${found?.value}, not ${turn - 1}`)
        await bucket.put(`k-${writer}`, turn, { timeoutMs, ...(found === undefined ? {} : { context: found.context }) })
      } catch (error) {
        failures.push(`${writer}: ${String(error)}`)
        return
      }
    }
  })
  const untilMoreWrites = async (): Promise<void> => {
    const before = writes
    await until('the load continues', () => failures.length > 0 || writes > before + 200, 30_000)
  }
  await untilMoreWrites()
  for (const [index, host] of cluster.hosts.entries()) {
    const end = await createKeys(host, cluster.hosts.at(index - 1)!, failures)
    t.teardown(end)
    await host.stop()
    host.start()
    await cluster.ready()
    await untilMoreWrites()
    await end()
  }
  stop.abort()
  await Promise.all(load)
  t.same(failures, [])
})
