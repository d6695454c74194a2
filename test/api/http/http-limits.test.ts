import { get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { fits } from '../../patterns.ts'
import { httpRig, problemOf } from './http-rig.ts'
import { clusterToken, gateFor, userWith } from '../user-tokens.ts'

const url = '/api/v1/store/k?bucket=b'

t.test('HTTP limits: a user at two addresses → one allowance; other users and the cluster’s token have their own', async t => {
  const [shop, other] = [await userWith('shop', 'writer', 'b'), await userWith('other', 'writer', 'b')]
  const metrics = new MetricRegistry()
  const settings = { token: clusterToken, rateLimitPerSecond: 3 }
  const { app } = await httpRig(t, { settings, gate: gateFor(shop, other), metrics })
  const ask = async (headers: Record<string, string>, remoteAddress: string) =>
    await app.inject({ method: 'GET', url, headers, remoteAddress })
  const sinceMs = performance.now()
  let served = 0
  let answer = await ask(shop.headers, '10.0.0.1')
  for (; answer.statusCode === 404 && served < 100; answer = await ask(shop.headers, `10.0.0.${1 + (served % 2)}`)) served++
  // The allowance grows again meanwhile.
  const servedMax = 3 + Math.ceil(((performance.now() - sinceMs) * 3) / 1_000)
  t.ok(served >= 3 && served <= servedMax, `${served} requests were served`)
  const problem = problemOf(answer)
  fits(t, problem, {
    code: 'rate_limited',
    limit: 3,
    outcome: 'refused',
    detail: /^the user shop is limited to 3 requests per second/
  })
  t.equal((await ask(other.headers, '10.0.0.1')).statusCode, 404)
  t.equal((await ask({ authorization: `Bearer ${clusterToken}` }, '10.0.0.1')).statusCode, 404)
  const exceeded = metrics.snapshot().find(({ name }) => name === 'limits_exceeded_total')
  fits(t, exceeded?.series, [{ labels: { scope: 'client', limit: 'requests' }, value: 1 }])
})

t.test('HTTP limits: 2 in flight → the third is refused at once; replies make room, also after a client has gone', async t => {
  let release: () => void = () => {}
  const released = new Promise<void>(resolve => (release = resolve))
  let arrived = 0
  const wait = async (): Promise<object> => {
    arrived++
    await released
    return {}
  }
  const { app, ask } = await httpRig(t, {
    settings: { requestsInFlight: 2 },
    extend: app => void app.get('/slow', { config: { need: 'open' } }, wait)
  })
  await app.listen({ port: 0, host: '127.0.0.1' })
  const left = get({ port: portOf(app.server.address()), host: '127.0.0.1', path: '/slow' }).on('error', () => {})
  await until('the first request waits', () => arrived === 1)
  // It is only sent once somebody waits for it.
  const slow = ask('GET', '/slow').then(answer => answer)
  const refused = async (): Promise<boolean> => (await ask('GET', url)).statusCode === 429
  await until('the second request waits', () => arrived === 2)
  fits(t, problemOf(await ask('GET', url)), { limit: 2, detail: /^one address is limited to 2 requests in flight/ })
  t.equal((await ask('GET', '/healthz')).statusCode, 200)
  left.destroy()
  await until('there is room again', async () => !(await refused()))
  release()
  t.equal((await slow).statusCode, 200)
})

t.test('HTTP limits: 1,000 bytes a second → a large value passes, and what follows waits for it', async t => {
  const { ask } = await httpRig(t, { settings: { bytesPerSecond: 1_000 } })
  t.equal((await ask('PUT', url, { value: 'x'.repeat(5_000) })).statusCode, 201)
  const answer = await ask('GET', url)
  t.equal(answer.statusCode, 429)
  fits(t, problemOf(answer), { limit: 1_000, detail: /\(limits\.bytesPerSecond\)/ })
  t.ok(Number(answer.headers['retry-after']) >= 4)
})

t.test('HTTP limits: one stream of events allowed → the second is refused until the first has ended', async t => {
  const { app } = await httpRig(t, { settings: { watchers: 1 } })
  await app.listen({ port: 0, host: '127.0.0.1' })
  const port = portOf(app.server.address())
  const open = () =>
    new Promise<IncomingMessage>(resolve => void get({ port, host: '127.0.0.1', path: '/api/v1/events' }, resolve))
  const first = await open()
  t.equal(first.statusCode, 200)
  const second = await open()
  t.equal(second.statusCode, 429)
  second.resume()
  first.destroy()
  await until('the first stream has ended', async () => {
    const again = await open()
    again.destroy()
    return again.statusCode === 200
  })
})

function portOf(address: string | AddressInfo | null): number {
  return (address as AddressInfo).port
}
