// test: seconds 240
import t from 'tap'
import { connect } from '../../../api/client/client.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { connectCluster } from '../../../cli/connection/nats-cluster.ts'
import type { ActorDescription } from '../../../runtime/actor.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'
import { rejectsWith } from '../../patterns.ts'
import { ask, inject, pauseLoad, startCluster } from '../cluster-rig.ts'
import { allActors } from '../doors/door-shapes.ts'

const crashes = 20

t.test('three hosts under load: each feed server crashes twenty times → no call fails, and consumers catch up', async t => {
  const cluster = await startCluster(t)
  const store = await connect({ servers: cluster.servers, timeoutMs: 20_000 })
  t.teardown(() => store.close())
  const bucket = store.bucket<number>('orders')
  const stop = new AbortController()
  const consumers = [{}, { group: 'billing' }].map(options => {
    const consumer = { latest: new Map<string, unknown>(), gaps: 0 }
    const feed = bucket.changes({ signal: stop.signal, onGap: () => void consumer.gaps++, ...options })
    const follow = async (): Promise<void> => {
      for await (const { key, value } of feed) consumer.latest.set(String(key), value)
    }
    return Object.assign(consumer, { ended: follow() })
  })
  await until('both consumers follow', async () => {
    await bucket.set('first', 0)
    return consumers.every(({ latest }) => latest.has('first'))
  })

  const written = new Map<string, number>()
  const failures: string[] = []
  const load = { isOver: false }
  const call = async (key: string, value: number): Promise<void> => {
    await bucket.set(key, value)
    written.set(key, value)
    const found = [(await bucket.get(key))?.value]
    for await (const entry of bucket.entries({ prefix: key })) found.push(entry.value)
    if (found.join() !== `${value},${value}`) throw new Error(`${key} is ${value}, but was read as ${found.join()}`)
  }
  const callers = ['a', 'b', 'c', 'd'].map(async caller => {
    for (let turn = 0; !load.isOver; turn++) {
      await call(`${caller}${turn % 300}.`, turn).catch((error: Error) => failures.push(error.message))
      await pauseLoad()
    }
  })
  const crashing = cluster.hosts.map(async ({ name, httpPort }) => {
    for (let crash = 1; crash <= crashes; crash++) {
      inject(cluster, name, 'data-0', { kind: 'crash', actor: 'feed-server' })
      const shown = () => ask<ActorDescription>(httpPort, '/api/v1/actors/feed-server')
      await until('the feed server runs again', async () => (await shown()).restarts === crash)
    }
  })
  await Promise.all(crashing).finally(() => (load.isOver = true))
  await Promise.all(callers)
  t.same(failures, [])

  const connection = { servers: cluster.servers, token: '', cluster: 'carillon', connectTimeoutMs: 5_000 }
  const terminal = new TestTerminal(await connectCluster(connection))
  t.equal(await run(terminal, 'doctor', '--json'), 1)
  t.match(terminal.out, /actor data-0\.feed-server keeps crashing: Error: an injected fault/)
  for (const { httpPort } of cluster.hosts) {
    const { tree } = await ask<{ tree: ActorDescription }>(httpPort, '/api/v1/actors')
    t.same(
      allActors(tree).flatMap(({ name, restarts }) => (restarts > 0 ? name : [])),
      ['feed-server']
    )
  }

  for (const { latest } of consumers)
    await until('a consumer has caught up', async () => [...written].every(([key, value]) => latest.get(key) === value), 60_000)
  stop.abort()
  await Promise.all(consumers.map(({ ended }) => rejectsWith(t, ended, { name: 'AbortError' })))
  t.same(
    consumers.map(({ gaps }) => gaps),
    [0, 0]
  )
})
