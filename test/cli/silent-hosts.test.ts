// test: gate
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { connect } from 'nats'
import type { Test } from 'tap'
import t from 'tap'
import { StoreError } from '../../api/requests/errors.ts'
import { connectCluster } from '../../cli/connection/nats-cluster.ts'
import type { SilentHost } from '../../cli/text/silent-host.ts'
import { mayRepeat } from '../../ops/operations.ts'
import { ringOfHosts } from '../actors/host-views.ts'
import { natsServerFor, ownPorts } from '../bus/nats-fixture.ts'
import { fits } from '../patterns.ts'

const options = { token: '', cluster: 'carillon', connectTimeoutMs: 1_500 }

/** Acts like the server of a frozen host: connections are accepted, but get no reply. */
async function frozenServer(t: Test): Promise<string> {
  const sockets: Socket[] = []
  const server = createServer(socket => void sockets.push(socket))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return `nats://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/**
 * Starts a server that replies to ring requests and to some admin requests, and ignores the others.
 * @param replies by the name of the admin request
 * @param others addresses of further hosts in its ring
 */
async function hostWith(t: Test, name: string, replies: Readonly<Record<string, unknown>>, others: readonly string[] = []) {
  const server = await natsServerFor(t, { name, cluster: 'carillon' })
  const { ports, door } = server
  const address = `nats://127.0.0.1:${ports.client}`
  const connection = await connect({ servers: address, user: door.user, pass: door.password })
  t.teardown(() => connection.close())
  const requests: string[] = []
  const view = ringOfHosts([name, ...others.map((_, at) => `other-${at}`)])
  const ring = { ...view, hosts: view.hosts.map((host, at) => ({ ...host, nats: [address, ...others][at] })) }
  connection.subscribe('carillon.ring', { callback: (_, message) => void message.respond(JSON.stringify(ring)) })
  connection.subscribe('carillon.admin.>', {
    callback: (_, message) => {
      const request = message.subject.slice('carillon.admin.'.length)
      requests.push(request)
      if (Object.hasOwn(replies, request)) message.respond(JSON.stringify(replies[request]))
    }
  })
  await connection.flush()
  return { address, requests, server }
}

t.test(
  'connect: one server frozen, one absent, one alive → the last one answers, the others are named with the reason',
  async t => {
    const frozen = await frozenServer(t)
    const absent = `nats://127.0.0.1:${(await ownPorts()).client}`
    const { address } = await hostWith(t, 'alive', { buckets: { buckets: ['x'] } })
    const silent: SilentHost[] = []
    const cluster = await connectCluster({ ...options, servers: [frozen, absent, address], onSilent: host => silent.push(host) })
    t.teardown(() => cluster.close())
    t.same(await cluster.admin('buckets', {}, 1_000), { buckets: ['x'] })
    const byServer = silent.toSorted((a, b) => a.why.localeCompare(b.why))
    fits(t, byServer, [
      { server: absent, why: /ECONNREFUSED/ },
      { server: frozen, why: 'it accepts connections but does not answer' }
    ])
    t.same(new Set(cluster.silent), new Set(silent))
  }
)

t.test('connect: four frozen servers → the fifth is reached; without it → a timeout within 10 s', async t => {
  const silent = await Promise.all([1, 2, 3, 4].map(() => frozenServer(t)))
  const { address } = await hostWith(t, 'last', {})
  const cluster = await connectCluster({ ...options, servers: [...silent, address] })
  t.same(cluster.silent.map(({ server }) => server).sort(), silent.sort())
  await cluster.close()
  const startedMs = performance.now()
  const why = await connectCluster({ ...options, servers: silent }).catch((error: unknown) => error)
  t.ok(why instanceof StoreError && why.code === 'timeout')
  t.match((why as Error).message, /list more hosts of the cluster, as in --servers/)
  t.ok(performance.now() - startedMs < 10_000, 'less than the sum of all timeouts')
})

t.test(
  'admin requests: a host stops answering after it gave its ring → reads go to another host, changes are not repeated',
  async t => {
    const silentHost = await hostWith(t, 'silent', {})
    const cluster = await connectCluster({ ...options, servers: [silentHost.address] })
    t.teardown(() => cluster.close())
    const why = await cluster.admin('plan.commit', {}, 800).catch((error: unknown) => error)
    fits(t, why, { code: 'timeout', outcome: 'indeterminate' })
    t.equal(silentHost.requests.filter(name => name === 'plan.commit').length, 1)

    const healthy = await hostWith(t, 'healthy', { cluster: { hosts: [] }, 'bucket-get': {} })
    const both = await connectCluster({ ...options, servers: [silentHost.address, healthy.address] })
    t.teardown(() => both.close())
    for (let turn = 0; turn < 3; turn++) t.same(await both.admin('cluster', {}, 5_000), { hosts: [] })
    const before = [...silentHost.requests, ...healthy.requests].filter(name => name === 'bucket-set').length
    await both.admin('bucket-set', { bucket: 'b', properties: { n: 3 } }, 800).catch(() => {})
    t.equal([...silentHost.requests, ...healthy.requests].filter(name => name === 'bucket-set').length, before + 1)
  }
)

t.test('admin requests: the asked host and 20 more of its ring have left → the one that stays answers', async t => {
  const staying = await hostWith(t, 'staying', { plan: { plan: null } })
  const ports = await Promise.all([1, 2, 3, 4, 5].map(ownPorts))
  const gone = ports.flatMap(each => Object.values(each).map(port => `nats://127.0.0.1:${port}`))
  const asked = await hostWith(t, 'asked', {}, [...gone, staying.address])
  const cluster = await connectCluster({ ...options, connectTimeoutMs: 10_000, servers: [asked.address] })
  t.teardown(() => cluster.close())
  await asked.server.stop()
  t.same(await cluster.admin('plan', {}, 2_000), { plan: null })
})

t.test('admin requests: reads and idempotent ones → may be repeated; other changes → may not', async t => {
  for (const name of ['cluster', 'explain', 'keys', 'plan', 'repair', 'backup-page']) t.ok(mayRepeat(name, {}), name)
  for (const name of ['plan.stage', 'plan.commit', 'plan.abort', 'bucket-set', 'remove-datacenter', 'profile-begin', 'unknown'])
    t.notOk(mayRepeat(name, {}), name)
  for (const name of ['leave', 'remove']) {
    t.ok(mayRepeat(name, { host: 'a', order: 'tell' }))
    t.notOk(mayRepeat(name, { host: 'a', order: 'begin' }))
  }
  t.notOk(mayRepeat('restore-records', { as_new: true }))
})
