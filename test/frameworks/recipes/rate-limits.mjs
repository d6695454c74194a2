// Two servers share each limit: of many requests at once, exactly the allowed number pass.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import fastifyRateLimit from '@fastify/rate-limit'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { rateLimiter } from 'hono-rate-limiter'
import { until } from '../programs.mjs'

const range = count => Array.from({ length: count }, (_, at) => at)
const ascending = (a, b) => a - b
const briefMs = 3_000

/** @param call gets the index of a server, and resolves to a `Response` with the headers of a window of 60 s */
async function assertLimit(limit, call) {
  const replies = await Promise.all(range(limit + 20).map(at => call(at % 2)))
  const remaining = replies
    .filter(({ status }) => status === 200)
    .map(({ headers }) => Number(headers.get('x-ratelimit-remaining') ?? headers.get('ratelimit-remaining')))
  assert.deepEqual(remaining.sort(ascending), range(limit))
  for (const { status, headers } of replies.filter(reply => reply.status !== 200)) {
    const seconds = Number(headers.get('retry-after'))
    assert.ok(status === 429 && seconds > 45 && seconds <= 61, `status ${status}, retry after ${seconds} s`)
  }
}

/** @param passes makes a request under a limit of one in `briefMs` */
async function assertWindowEnds(passes) {
  assert.deepEqual([await passes(0), await passes(1)], [true, false])
  await until('the window ends, although refused requests continue', () => passes(1), 4 * briefMs)
}

export async function flexibleWorks(modules) {
  const limitersOf = options => modules.map(({ RateLimiterCarillon }) => new RateLimiterCarillon(options))
  /** A refusal rejects with a result, and a failure with an error. */
  const outcomeOf = consuming =>
    consuming.then(
      result => ({ passed: true, ...result.toJSON() }),
      result => {
        if (result instanceof Error) throw result
        return { passed: false, ...result.toJSON() }
      }
    )
  const limiters = limitersOf({ points: 30, duration: 60 })
  const [one, other] = limiters
  const outcomes = await Promise.all(range(40).map(at => outcomeOf(limiters[at % 2].consume('ann', 2))))
  const remaining = outcomes.filter(({ passed }) => passed).map(({ remainingPoints }) => remainingPoints / 2)
  assert.deepEqual(remaining.sort(ascending), range(15))
  assert.equal(outcomes.filter(({ isFirstInDuration }) => isFirstInDuration).length, 1)
  assert.ok(outcomes.every(({ msBeforeNext }) => msBeforeNext > 45_000 && msBeforeNext <= 61_000))

  await one.reward('ann', 70)
  await other.penalty('ann', 5)
  assert.equal((await one.get('ann')).consumedPoints, 15)
  assert.deepEqual([await other.delete('ann'), await one.delete('ann'), await one.get('ann')], [true, false, null])
  await one.set('ann', 29, 0)
  assert.deepEqual([(await other.get('ann')).msBeforeNext, (await other.consume('ann')).remainingPoints], [-1, 0])

  await one.block('bob', 600)
  const blocked = await outcomeOf(other.consume('bob'))
  assert.ok(!blocked.passed && blocked.msBeforeNext > 500_000)

  const brief = limitersOf({ keyPrefix: 'brief', points: 1, duration: briefMs / 1_000 })
  await assertWindowEnds(async at => (await outcomeOf(brief[at].consume('ann'))).passed)
}

export async function fastifyLimitWorks(modules) {
  const apps = []
  for (const { RouteHits } of modules) {
    const app = Fastify()
    await app.register(fastifyRateLimit, { store: RouteHits, max: 30, timeWindow: 60_000 })
    app.get('/', async () => 'ok')
    app.get('/own', { config: { rateLimit: { max: 5 } } }, async () => 'ok')
    app.get('/brief', { config: { rateLimit: { max: 1, timeWindow: briefMs } } }, async () => 'ok')
    apps.push(app)
  }
  const call = async (at, url, remoteAddress) => {
    const { statusCode, headers } = await apps[at].inject({ url, remoteAddress })
    return { status: statusCode, headers: new Headers(headers) }
  }
  await assertLimit(30, at => call(at, '/'))
  await assertLimit(5, at => call(at, '/own'))
  assert.equal((await call(0, '/', '192.0.2.2')).status, 200)
  await assertWindowEnds(async at => (await call(at, '/brief')).status === 200)
}

/** @returns a function that makes a user's request at a server */
function honoServers(limiters) {
  const logIn = (context, next) => {
    context.set('userId', context.req.query('user'))
    return next()
  }
  const apps = limiters.map(limiter => new Hono().use(logIn, limiter).get('/', context => context.text('ok')))
  return (at, user) => apps[at].request(`/?user=${user}`)
}

export async function honoWorks(modules) {
  const call = honoServers(modules.map(({ limiter }) => limiter))
  await assertLimit(100, at => call(at, 'ann'))
  assert.equal((await call(0, 'bob')).status, 200)
}

export async function manyServersWork(modules, store) {
  const servers = modules.map(({ hitStore }) => {
    const limiterOf = (prefix, options) => rateLimit({ store: hitStore(prefix), windowMs: 60_000, ...options })
    const limiter = limiterOf('api:', { limit: 30 })
    return express()
      .get('/', limiter, (_, response) => response.end())
      .get('/reset', async (request, response) => response.json(await limiter.resetKey(request.ip)))
      .get('/brief', limiterOf('brief:', { limit: 1, windowMs: briefMs }), (_, response) => response.end())
      .get('/failing', limiterOf('failing:', { limit: 1, skipFailedRequests: true }), (_, response) => response.sendStatus(400))
      .listen(0, '127.0.0.1')
  })
  await Promise.all(servers.map(server => once(server, 'listening')))
  const call = (at, path) => fetch(`http://127.0.0.1:${servers[at].address().port}${path}`)
  await assertLimit(30, at => call(at, '/'))
  await call(0, '/reset')
  await assertLimit(30, at => call(at, '/'))
  await assertWindowEnds(async at => (await call(at, '/brief')).status === 200)
  assert.equal((await call(0, '/failing')).status, 400)
  await until('the hit is taken back', async () => (await store.bucket('hits').get('failing:127.0.0.1')).value === 0, 10_000)
  assert.equal((await call(1, '/failing')).status, 400)
  for (const server of servers) server.close().closeAllConnections()

  const options = { windowMs: 60_000, limit: 10, keyGenerator: context => context.get('userId') }
  const callHono = honoServers(modules.map(({ hitStore }) => rateLimiter({ store: hitStore('hono:'), ...options })))
  await assertLimit(10, at => callHono(at, 'ann'))
}
