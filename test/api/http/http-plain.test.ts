// test: slow
import { once } from 'node:events'
import { Agent, createServer, request, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { useMemory } from '../../../model/load/use-table.ts'
import { DoorTraces } from '../../../api/door-traces.ts'
import type { HttpOptions } from '../../../api/http/http-door.ts'
import { httpDate } from '../../../api/http/raw-routes.ts'
import type { Refusal } from '../../../model/audit/audit.ts'
import { LoadCounts } from '../../../model/busiest/load-counts.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { systemRandom } from '../../../runtime/random.ts'
import fc from '../../properties.ts'
import { fits } from '../../patterns.ts'
import { httpRig, problemOf } from './http-rig.ts'
import { clusterToken, gateFor, userWith } from '../user-tokens.ts'
import { refusalOf } from '../memory-hosts.ts'

type Headers = Readonly<Record<string, string>>
type Asked = readonly [method: string, path: string, body?: string | Buffer | undefined, headers?: Headers]

const raw = '/api/v1/buckets/b/keys'
const json = { 'content-type': 'application/json' }
const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'

/** A door on a port. @param isFastifyOnly all requests go straight to Fastify */
async function door(t: Test, isFastifyOnly: boolean, options: Partial<HttpOptions>) {
  const metrics = new MetricRegistry()
  const clients = new LoadCounts(8)
  const noted: unknown[] = []
  const sink = { add: ({ name, attributes }: { name: string; attributes: unknown }) => void noted.push([name, attributes]) }
  const traces = new DoorTraces({ sink, share: 0, random: systemRandom(), now: () => 0 })
  const audit = { act() {}, refused: (refusal: Refusal) => void noted.push(refusal) }
  const passed = { fastify: 0 }
  const { app, store } = await httpRig(t, { metrics, clients, traces, audit, ...options }, undefined, { hosts: ['a', 'b'] })
  const { routing } = app
  app.routing = (incoming, response) => {
    passed.fastify++
    routing(incoming, response)
  }
  const server: Server = isFastifyOnly ? createServer({ keepAliveTimeout: app.server.keepAliveTimeout }, routing) : app.server
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const agent = new Agent({ keepAlive: true })
  t.teardown(() => {
    agent.destroy()
    server.close()
  })
  const { port } = server.address() as AddressInfo
  const ask = async ([method, path, body, headers]: Asked) => {
    const length = body === undefined || headers?.['transfer-encoding'] ? {} : { 'content-length': Buffer.byteLength(body) }
    const sent = request({ host: '127.0.0.1', port, method, path, agent, headers: { ...length, ...headers } }).end(body)
    const [reply] = await once(sent, 'response')
    const { date, 'last-modified': modified, 'retry-after': retry, 'carillon-writers': writers, ...others } = reply.headers
    const text = (await buffer(reply)).toString('latin1').replaceAll(/"retry_after_ms":\d+|in \d+ ms/g, '')
    const times = [typeof date, typeof modified, typeof retry, writers?.replaceAll(/@\d+/g, '')]
    return { status: reply.statusCode as number, ...others, times, text }
  }
  const counted = () =>
    metrics
      .snapshot()
      .filter(({ name }) => !name.startsWith('http_connections'))
      .flatMap(({ name, series }) =>
        series.map(each => [name, each.labels, each.buckets?.reduce((sum, n) => sum + n) ?? each.value])
      )
  return { ask, store, passed, effects: () => ({ counted: counted(), noted, load: clients.countOf('127.0.0.1') }) }
}

/** Two doors that get the same requests: one as a host runs it, and one with Fastify alone. */
async function doors(t: Test, options: Partial<HttpOptions> = {}) {
  const [usual, fastify] = [await door(t, false, options), await door(t, true, options)]
  return {
    stores: [usual.store, fastify.store],
    /** @returns the status, and whether the request was served without Fastify */
    async same(...asked: Asked): Promise<readonly [number, boolean]> {
      const before = usual.passed.fastify
      const [found, wanted] = await Promise.all([usual.ask(asked), fastify.ask(asked)])
      t.strictSame(found, wanted, `${asked[0]} ${asked[1]}`)
      return [found.status, usual.passed.fastify === before]
    },
    sameEffects: () => t.strictSame(usual.effects(), fastify.effects(), 'metrics, loads, spans and audit')
  }
}

t.test('everyday requests for a key → served without Fastify, with the replies and effects that Fastify gives', async t => {
  const { same, sameEffects, stores } = await doors(t, { settings: { corsOrigins: ['https://shop.example'] } })
  const plain = async (status: number, ...asked: Asked) => t.same(await same(...asked), [status, true])
  await plain(404, 'GET', `${raw}/k`)
  await plain(201, 'PUT', `${raw}/k?ttl=600&w=2`, Buffer.from([0, 255, 10]), { 'content-type': 'image/png' })
  await plain(200, 'GET', `${raw}/k`, undefined, { traceparent })
  await plain(304, 'GET', `${raw}/k`, undefined, { 'if-none-match': '*' })
  await plain(412, 'GET', `${raw}/k`, undefined, { 'if-match': '"1"' })
  await plain(412, 'PUT', `${raw}/k`, 'x', { 'if-none-match': '*', traceparent })
  await plain(201, 'PUT', `${raw}/k`, '')
  await plain(300, 'GET', `${raw}/k`, undefined, { accept: 'application/json', 'carillon-client': 'orders' })
  await plain(204, 'DELETE', `${raw}/k`, undefined, json)
  await plain(400, 'DELETE', `${raw}/k`, '{"x":1}')
  await plain(400, 'GET', `${raw}/k?r=1&r=2`)
  await plain(400, 'GET', `${raw}/k?__proto__=1`)
  await plain(400, 'GET', `${raw}/k`, undefined, { 'carillon-r': 'two' })
  await plain(413, 'PUT', `${raw}/k`, 'x'.repeat(10_240))
  await plain(201, 'POST', '/api/v1/store', '\ufeff{"key":"größe","value":"é"}', json)
  await plain(409, 'POST', '/api/v1/store', '{"key":"größe","value":2}', { 'content-type': 'application/json; charset=UTF-8' })
  await plain(200, 'GET', '/api/v1/store/gr%C3%B6%C3%9Fe')
  await plain(400, 'PUT', '/api/v1/store/k', '{\0}\0', json)
  await plain(400, 'PUT', '/api/v1/store/k')
  await plain(204, 'DELETE', '/api/v1/store?bucket=b', '{"key":"k"}', json)
  for (const contentType of ['', 'text', 'text/plain ; a=b', 'application/json']) {
    const key = `type-${encodeURIComponent(contentType).length}`
    const put = { key: keyOfText('b', key), value: Buffer.from('1'), contentType, context: undefined, ttlSeconds: 0 }
    for (const { core } of stores) await core.put({ ...put, mode: 'put', ifMatch: '' }, {}, 1_000)
    await plain(200, 'GET', `${raw}/${key}`)
  }
  for (const store of stores)
    store.onRequest = () => refusalOf(fault('storage_full', 'the disk is full', { outcome: 'refused', requestId: 'r-1' }))
  await plain(507, 'PUT', `${raw}/k`, 'x')
  sameEffects()
})

t.test('unusual requests for a key → left to Fastify', async t => {
  const { same, sameEffects } = await doors(t, { settings: { corsOrigins: ['https://shop.example'] } })
  const unusual = async (status: number, ...asked: Asked) => t.same(await same(...asked), [status, false])
  await unusual(201, 'PUT', `${raw}/a`, gzipSync('x'), { 'content-encoding': 'gzip' })
  await unusual(201, 'PUT', `${raw}/b`, 'x', { 'transfer-encoding': 'chunked' })
  await unusual(400, 'PUT', `${raw}/c`, 'x', { 'content-range': 'bytes 0-0/2' })
  await unusual(415, 'PUT', `${raw}/c`, 'x', { 'content-type': 'text' })
  await unusual(415, 'PUT', '/api/v1/store/c', '{"value":1}')
  await unusual(415, 'PUT', '/api/v1/store/c', '{"value":1}', { 'content-type': 'application/jsonl' })
  await unusual(413, 'PUT', `${raw}/c`, 'x'.repeat(10_241))
  await unusual(200, 'GET', `${raw}/a`, undefined, { origin: 'https://shop.example' })
  await unusual(403, 'DELETE', `${raw}/a`, undefined, { origin: 'https://blog.example', 'sec-fetch-site': 'cross-site' })
  await unusual(200, 'GET', `${raw}/a`, 'x')
  await unusual(200, 'GET', `${raw}/a?%72=1`)
  await unusual(200, 'HEAD', `${raw}/a`)
  await unusual(400, 'GET', `${raw}/%ff`)
  await unusual(400, 'GET', `${raw}/a/b`)
  await unusual(405, 'OPTIONS', `${raw}/a`)
  sameEffects()
})

t.test('any spelling of a key in the path → the key that Fastify reads', async t => {
  const { same } = await doors(t)
  const piece = fc.constantFrom(
    ..."a Z 0 . _ ~ ! $ & ' ( * + , = : @ - ; # ? % / %25 %2F %2f %23 %3F %20 %00 %C3%A9 25 2F".split(' ')
  )
  for (const pieces of fc.sample(fc.array(piece, { minLength: 1, maxLength: 5 }), 200))
    await same('GET', `/api/v1/store/${pieces.join('')}`)
})

t.test('plain requests with tokens, grants and limits → admitted and refused as by Fastify, and counted once', async t => {
  const user = await userWith('shop', 'writer', 'b:eu-')
  const gate = gateFor(user)
  const { same, sameEffects } = await doors(t, { gate, settings: { token: clusterToken, bytesPerSecond: 500 } })
  t.same(await same('GET', `${raw}/eu-1`), [401, false])
  t.same(await same('GET', `${raw}/eu-1`, undefined, { authorization: 'Bearer wrong' }), [401, false])
  t.same(await same('GET', `${raw}/us-1`, undefined, { authorization: `Bearer ${clusterToken}` }), [404, true])
  t.same(await same('PUT', `${raw}/us-1`, 'x'.repeat(9_000), user.headers), [403, true])
  t.same(await same('PUT', `${raw}/eu-1`, 'x', user.headers), [429, false])
  sameEffects()
})

t.test('Last-Modified: any times in turn → the text that Date gives', async t => {
  const edges = [0, 999, 86_399_999, 86_400_000]
  const times = [...edges, ...fc.sample(fc.integer({ min: 0, max: 2 ** 42 }), 200).flatMap(ms => [ms, ms + 3_599_000])]
  t.same(
    times.map(httpDate),
    times.map(ms => new Date(ms).toUTCString())
  )
})

t.test('a door for keys only, whose limits two ports share → one allowance, and other paths name the main port', async t => {
  const memory = useMemory(4, 2)
  const port = (thread: number) =>
    httpRig(t, { operations: undefined, settings: { use: { memory, thread, clockOffsetMs: 0 }, bytesPerSecond: 500 } })
  const [{ ask }, other] = [await port(0), await port(1)]
  fits(t, problemOf(await ask('GET', '/api/v1/cluster')), { status: 404, detail: /use the host's http\.port$/ })
  t.equal((await ask('PUT', `${raw}/k`, 'x'.repeat(9_000))).statusCode, 201)
  const waitMs = problemOf(await other.ask('GET', `${raw}/k`))['retry_after_ms'] as number
  t.ok(waitMs > 9_000 && waitMs < 20_000, `9,000 bytes at 500 a second: ${waitMs} ms`)
})
