import t from 'tap'
import * as errors from '../../api/requests/errors.ts'
import { emptyContext } from '../../model/causal-context.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { keyOfText } from '../../model/key.ts'
import { fits } from '../patterns.ts'
import { Coordinators, putOf, rejection, ringOf, written } from './client/client-coordinators.ts'
import { httpRig } from './http/http-rig.ts'
import { natsRig } from './nats/nats-rig.ts'
import { header } from './nats/raw-nats-client.ts'
import { refusalOf } from './memory-hosts.ts'

const hosts = ['a', 'b', 'c']
const view = ringOf(hosts)
const key = keyOfText('b', 'k')

const limited = (retryAfterMs: number): Fault =>
  fault('rate_limited', 'bucket b takes 10 requests a second', { limit: 10, retryAfterMs, outcome: 'refused' })
const overloaded = fault('overloaded', 'too much to do', { retryAfterMs: 100, outcome: 'refused' })

for (const why of [limited(100), overloaded]) {
  t.test(`client: refused as ${why.code}, with a pause → it retries twice, after that pause and a longer one`, async t => {
    const cluster = new Coordinators(hosts, () => ({ kind: 'refused', fault: why, epoch: view.epoch }))
    const core = cluster.core({ view })
    const error = await cluster.settle(rejection(core.put(putOf(key), {}, 2_000)))
    fits(t, error, { code: why.code, retryAfterMs: 100, outcome: 'refused' })
    const times = cluster.requests.map(each => each.nowMs)
    t.equal(times.length, 3)
    t.ok(times[1]! - times[0]! >= 100)
    t.ok(times[2]! - times[1]! >= 200)
    await core.close()
  })
}

t.test('client: rate-limited, with a pause beyond its deadline → rejected at once, with the figures', async t => {
  const cluster = new Coordinators(hosts, () => ({ kind: 'refused', fault: limited(900), epoch: view.epoch }))
  const core = cluster.core({ view })
  const error = await cluster.settle(rejection(core.get(key, {}, 500)))
  t.ok(error instanceof errors.RateLimited)
  fits(t, error, { limit: 10, retryAfterMs: 900 })
  t.equal(cluster.requests.length, 1)
  t.ok(cluster.clock.now() < 100)
  await core.close()
})

t.test('client: rate-limited once → the request is carried out after the pause', async t => {
  let calls = 0
  const cluster = new Coordinators(hosts, () =>
    ++calls === 1 ? { kind: 'refused', fault: limited(50), epoch: view.epoch } : { ...written, context: emptyContext }
  )
  const core = cluster.core({ view })
  fits(t, await cluster.settle(core.put(putOf(key), {}, 2_000)), { kind: 'written' })
  t.equal(core.figures().retries, 1)
  await core.close()
})

t.test('HTTP door: one address exceeds its rate → 429 with the limit and Retry-After', async t => {
  const { ask } = await httpRig(t, { settings: { rateLimitPerSecond: 3 } })
  const answers = await Promise.all(Array.from({ length: 8 }, () => ask('GET', '/api/v1/store/k')))
  const refused = answers.filter(answer => answer.statusCode === 429)
  // After a pause of the machine, a few more are allowed.
  t.ok(refused.length > 0 && refused.length <= 5)
  const problem = refused[0]!.json()
  fits(t, problem, { code: 'rate_limited', status: 429, limit: 3, outcome: 'refused' })
  t.ok(problem.retry_after_ms > 0 && problem.retry_after_ms <= 1_000)
  t.equal(refused[0]!.headers['retry-after'], '1')
})

t.test('HTTP door: a bucket exceeds its rate → 429 with the figures, and Retry-After in whole seconds', async t => {
  const { ask, store } = await httpRig(t)
  store.onRequest = () => refusalOf(limited(2_500))
  const answer = await ask('PUT', '/api/v1/store/k', { value: 1 })
  t.equal(answer.statusCode, 429)
  fits(t, answer.json(), { code: 'rate_limited', limit: 10, retry_after_ms: 2_500, outcome: 'refused' })
  t.equal(answer.headers['retry-after'], '3')
})

t.test('NATS door: one connection exceeds its rate → 429 with the figures; another one is served', async t => {
  const { client, newClient } = await natsRig(t, { limits: { requestsPerSecond: 2 } })
  const replies = await Promise.all(Array.from({ length: 6 }, () => client.request('carillon.kv.get.b.k')))
  const refused = replies.filter(reply => header(reply, 'Nats-Service-Error-Code') === '429')
  t.ok(refused.length > 0 && refused.length <= 4)
  t.equal(header(refused[0]!, 'Carillon-Code'), 'rate_limited')
  const problem = JSON.parse(refused[0]!.payload.toString())
  fits(t, problem, { code: 'rate_limited', limit: 2, outcome: 'refused' })
  t.equal(header(refused[0]!, 'Carillon-Retry-After-Ms'), String(problem.retry_after_ms))
  t.equal(header(await (await newClient()).request('carillon.kv.get.b.k'), 'Nats-Service-Error-Code'), '404')
})
