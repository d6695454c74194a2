import { once } from 'node:events'
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { buildOpsPort } from '../../../api/http/http-door.ts'
import type { HttpSettings } from '../../../api/http/settings.ts'
import { claimBasePort } from '../../../bench/peers/free-ports.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { httpRig, rawAnswer } from './http-rig.ts'

const token = 'the-token'
const base = await claimBasePort(2)
const [httpPort, opsPort] = [base + 1, base + 2]

async function rig(t: Test, settings: Partial<HttpSettings>) {
  const options = { settings: { opsPort, ...settings }, metrics: new MetricRegistry() }
  const { app, store } = await httpRig(t, options)
  const ops = buildOpsPort(app, { core: store.core, ...options })
  t.teardown(() => ops.close())
  await app.listen({ host: '127.0.0.1', port: httpPort })
  await ops.listen({ host: '127.0.0.1', port: opsPort })
  return { app, ops, metrics: options.metrics }
}

async function statusAt(port: number, route: string, headers: Record<string, string> = {}): Promise<number> {
  const [method = '', path = ''] = route.split(' ')
  const request = { method, headers: { connection: 'close', ...headers }, body: method === 'GET' ? null : Buffer.from('1') }
  const reply = await fetch(`http://127.0.0.1:${port}${path}`, request)
  await reply.arrayBuffer()
  return reply.status
}

t.test('port for operations: a token is set → it needs the token like the main port, and serves no applications', async t => {
  await rig(t, { token })
  for (const [route, withoutToken, withToken] of [
    ['GET /healthz?ready', 200, 200],
    ['GET /console', 200, 200],
    ['GET /readyz', 401, 200],
    ['GET /metrics', 401, 200],
    ['GET /api/v1/cluster', 401, 200],
    ['PUT /api/v1/buckets/b/keys/k', 401, 201],
    ['GET /api/v1/buckets/b/keys/k', 401, 200],
    ['GET /api/v1/buckets/b/keys', 401, 200],
    ['GET /api/v1/store/k?bucket=b', 401, 404],
    ['POST /api/v1/buckets/b/batch', 401, 404],
    ['POST /api/v1/buckets/b/jobs', 401, 404],
    ['GET /api/v1/buckets/b/changes', 401, 404],
    ['GET /api/v1/%zz', 401, 400]
  ] as const) {
    const statuses = [await statusAt(opsPort, route), await statusAt(opsPort, route, { authorization: `Bearer ${token}` })]
    t.same(statuses, [withoutToken, withToken], route)
  }
  t.equal(await statusAt(httpPort, 'GET /api/v1/store/k?bucket=b', { authorization: `Bearer ${token}` }), 200)
})

t.test('port for operations: another origin, broken or slow headers → refused as at the main port', async t => {
  const { app, ops } = await rig(t, { headersTimeoutMs: 100 })
  t.equal(await statusAt(opsPort, 'GET /api/v1/cluster', { origin: 'https://other.example' }), 403)
  for (const [text, status] of [
    ['nonsense\r\n\r\n', 400],
    [`GET /healthz HTTP/1.1\r\nx: ${'x'.repeat(20_000)}\r\n\r\n`, 431],
    ['GET /healthz HTTP/1.1\r\n', 408]
  ] as const)
    for (const port of [app, ops])
      t.match(await rawAnswer(port, send => send(text)), new RegExp(`^HTTP/1.1 ${status} .*problem`, 's'))
})

t.test('port for operations: a client has used its allowance at the main port → it has no second one', async t => {
  const { app } = await rig(t, { requestsInFlight: 1 })
  const writer = connect(httpPort, '127.0.0.1')
  t.teardown(() => writer.destroy())
  writer.write('PUT /api/v1/buckets/b/keys/k HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n1')
  await once(app.server, 'request')
  t.same([await statusAt(opsPort, 'GET /api/v1/cluster'), await statusAt(opsPort, 'GET /healthz')], [429, 200])
})

t.test('port for operations: all connections of the main port are busy → it still answers', async t => {
  const { metrics } = await rig(t, { connectionsMax: 2 })
  for (let at = 0; at < 2; at++) {
    const stream = connect(httpPort, '127.0.0.1')
    t.teardown(() => stream.destroy())
    stream.write('GET /api/v1/events HTTP/1.1\r\nHost: a\r\n\r\n')
    await once(stream, 'data')
  }
  await t.rejects(statusAt(httpPort, 'GET /healthz'))
  t.equal(await statusAt(opsPort, 'GET /healthz'), 200)
  t.equal(metrics.snapshot().find(({ name }) => name === 'http_connections')?.series[0]?.value, 2)
})
