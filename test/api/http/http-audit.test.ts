// test: gate
import { setTimeout as pause } from 'node:timers/promises'
import t from 'tap'
import type { Act, Audit, Refusal } from '../../../model/audit/audit.ts'
import { adminAnswer } from '../../../ops/admin-requests.ts'
import { requests } from '../../../ops/operations.ts'
import { StoreError } from '../../../api/requests/errors.ts'
import { fits } from '../../patterns.ts'
import { httpRig } from './http-rig.ts'
import { MemoryHosts } from '../memory-hosts.ts'

class RecordedAudit implements Audit {
  readonly acts: Act[] = []
  readonly refusals: Refusal[] = []
  act(act: Act): void {
    this.acts.push(act)
  }
  refused(refusal: Refusal): void {
    this.refusals.push(refusal)
  }
}

const dataPath = /^\/api\/v1\/(?:store|buckets\/\{bucket\}\/(?:keys|batch|jobs))/

t.test('audit: every documented route that changes something but data → noted, whether it succeeds or not', async t => {
  const audit = new RecordedAudit()
  const { ask } = await httpRig(t, { audit })
  const { paths } = (await ask('GET', '/openapi.json')).json<{ paths: Record<string, Record<string, unknown>> }>()
  const routes = Object.entries(paths).flatMap(([path, methods]) => Object.keys(methods).map(method => ({ path, method })))
  const changing = routes.filter(({ path, method }) => method !== 'get' || path === '/api/v1/cluster')
  t.ok(changing.length > 25)
  for (const { path, method } of changing) {
    audit.acts.length = 0
    const answer = await ask(method.toUpperCase(), path.replaceAll(/\{\w+\}/g, 'zz'), method === 'get' ? undefined : {})
    const isAct = method !== 'get' && !dataPath.test(path)
    const wanted = isAct ? [`${method.toUpperCase()} ${path.replaceAll(/\{(\w+)\}/g, ':$1')}`] : []
    t.same(
      audit.acts.map(({ act }) => act),
      wanted,
      `${method} ${path}: ${answer.statusCode}`
    )
  }
})

/** Messages to other actors that change nothing. */
const readingMessage =
  /^(?:describe-|read-|list-|check-|collect-|inspect$|scan$|page$|plan tell$|roots$|nodes$|measure-|order-actor show|order-actor read-watch)/

t.test('audit: every admin request over NATS → noted, unless it is one that only reads', async t => {
  const store = new MemoryHosts()
  t.teardown(() => store.close())
  const sent = new Set<string>()
  const { core } = store
  const ask = core.ask.bind(core)
  core.ask = (to, message, timeoutMs) => {
    const { order } = message as { readonly order?: { readonly what?: string } }
    sent.add(`${message.kind}${order?.what === undefined ? '' : ` ${order.what}`}`)
    return ask(to, message, timeoutMs)
  }
  const members = { host: 'a', actor: 'vnode-1', bucket: 'b', key: 'k', id: 'i', partition: 0, n: 3, to: 'dc1' }
  for (const [name, { effect }] of requests) {
    const noted: string[] = []
    sent.clear()
    const isReading = effect === 'reads'
    const answer = adminAnswer(store.admin, name, Buffer.from(JSON.stringify(members)), ({ act }) => noted.push(act))
    const ended = answer.catch((error: unknown) => {
      if (!(error instanceof StoreError)) throw error
    })
    // Some ask again until a host answers.
    await (isReading && name !== 'backup-begin' ? Promise.race([ended, pause(100)]) : ended)
    // A clear writes keys, and the audit holds no writes of keys. A piece is noted with the request that uses it.
    t.same(noted, (isReading && name !== 'backup-begin') || ['clear', 'restore-piece'].includes(name) ? [] : [name], name)
    if (!isReading || name === 'log-levels-get') continue
    t.same(
      [...sent].filter(kind => !readingMessage.test(kind)),
      [],
      `${name} is listed as one that only reads`
    )
  }
})

t.test('audit: an act with its arguments and outcome; wrong credentials → a refusal, and no act', async t => {
  const audit = new RecordedAudit()
  const { ask } = await httpRig(t, { audit, settings: { token: 'secret' } })
  const headers = { authorization: 'Bearer secret' }
  await ask('PUT', '/api/v1/buckets/carts', { ttl: 60 }, headers)
  await ask('PUT', '/api/v1/buckets/carts?x=1', { ttl: -1 }, headers)
  await ask('PUT', '/api/v1/buckets/carts', { ttl: 60 })
  await ask('GET', '/api/v1/cluster?token=guess', undefined, { authorization: 'Bearer guess' })
  await ask('DELETE', '/api/v1/cluster', undefined, headers)
  const about = { door: 'http', act: 'PUT /api/v1/buckets/:bucket', address: '127.0.0.1', identity: 'token' }
  fits(t, audit.acts, [
    { ...about, arguments: { bucket: 'carts', ttl: 60 }, outcome: 'done' },
    { ...about, arguments: { bucket: 'carts', x: '1', ttl: -1 }, outcome: 'bad_request' }
  ])
  t.equal(audit.acts.length, 2, 'a method that does not exist is no act')
  t.same(audit.refusals, [
    { door: 'http', act: 'PUT /api/v1/buckets/carts', address: '127.0.0.1' },
    { door: 'http', act: 'GET /api/v1/cluster', address: '127.0.0.1' }
  ])
})
