import t from 'tap'
import { fits } from '../../patterns.ts'
import { httpClusterRig, problemOf } from './http-rig.ts'

const raw = '/api/v1/buckets/b/keys/k'

t.test('every route of the API, with a parameter or header that it does not know → 400 that names it', async t => {
  const { ask, store } = await httpClusterRig(t)
  const { paths } = (await ask('GET', '/openapi.json')).json<{ paths: Record<string, object> }>()
  const routes = Object.entries(paths).filter(([path]) => path.startsWith('/api/'))
  t.ok(routes.length > 40)
  for (const [path, methods] of routes) {
    const url = path.replaceAll(/\{\w+\}/g, 'a')
    for (const method of Object.keys(methods).map(each => each.toUpperCase())) {
      fits(t, problemOf(await ask(method, `${url}?dry=true`)), { status: 400, detail: /"dry" is unknown/ }, `${method} ${path}`)
      fits(t, problemOf(await ask(method, url, undefined, { 'carillon-dry': 'true' })), { status: 400, detail: /carillon-dry/ })
    }
  }
  t.same([store.requests, store.table], [[], {}], 'nothing was carried out')
})

t.test('options as headers, as over NATS → they take effect', async t => {
  const { ask, store } = await httpClusterRig(t)
  const headers = { 'carillon-ttl': '90', 'carillon-w': '3', 'carillon-durability': 'committed' }
  t.equal((await ask('PUT', `${raw}?ttl=90`, '1', headers)).statusCode, 201)
  fits(t, store.requests.at(-1), { ttlSeconds: 90, options: { replicas: 3, durability: 'committed' } })
  const etag = String((await ask('GET', raw)).headers.etag)
  t.equal((await ask('DELETE', raw, undefined, { 'carillon-if-match': '"1"' })).statusCode, 412)
  t.equal((await ask('DELETE', raw, undefined, { 'carillon-if-match': etag.slice(1, -1) })).statusCode, 204)
})

t.test('a delete with a context in its body, or with receipt=true → they take effect at both doors', async t => {
  const { ask } = await httpClusterRig(t)
  for (const url of [raw, '/api/v1/store/k']) {
    const { context } = (await ask('PUT', '/api/v1/store/k' + (url === raw ? '?bucket=b' : ''), { value: 'seen' })).json()
    await ask('PUT', url, { value: 'unseen' })
    const deleted = await ask('DELETE', `${url}?receipt=true`, { context })
    fits(t, JSON.parse(String(deleted.headers['carillon-receipt'])), { needed: 2 })
    fits(t, (await ask('GET', url)).json(), { value: 'unseen' })
  }
})

t.test('input that would have no effect → 400 that says what to send, and nothing is carried out', async t => {
  const { ask, store } = await httpClusterRig(t)
  const wrong: [method: string, url: string, body: unknown, headers: Record<string, string>, detail: RegExp][] = [
    ['GET', `${raw}?ttl=60`, undefined, {}, /ttl has no effect on a get/],
    ['DELETE', `${raw}?ttl=60`, undefined, {}, /ttl has no effect on a delete/],
    ['DELETE', raw, { if_match: '1' }, {}, /unknown member "if_match"/],
    ['PUT', `${raw}?ttl=60`, '1', { 'carillon-ttl': '5' }, /differ/],
    ['PUT', `${raw}?context=a`, '1', { 'carillon-context': 'b' }, /differ/],
    ['PUT', raw, '1', { 'if-match': '"1"', 'carillon-if-match': '"2"' }, /send only one/],
    ['PUT', raw, '1', { 'carillon-etag': '"1"' }, /use If-Match/],
    ['PUT', raw, '1', { etag: '"1"' }, /in If-Match/],
    ['PUT', raw, '1', { 'if-unmodified-since': 'Thu, 01 Jan 2026 00:00:00 GMT' }, /in If-Match/],
    ['GET', raw, undefined, { 'carillon-key': 'YQ' }, /in the path/],
    ['PUT', '/api/v1/buckets/b', { ttl: 1 }, { 'if-none-match': '*' }, /if-none-match has no effect/],
    ['DELETE', '/api/v1/buckets/b', { ttl: null }, {}, /takes no body/],
    ['POST', '/api/v1/actors/a/restart', { host: 'b' }, {}, /send host as parameters/],
    ['POST', '/api/v1/plan', { change: 'join', host: 'd', weight: 2 }, {}, /"weight" is unknown/],
    ['POST', '/api/v1/plan/throttle', { bytes_per_second: 1, host: 'b' }, {}, /"host" is unknown/],
    ['PUT', '/api/v1/log/levels', { levels: { all: 'debug' }, host: 'b' }, {}, /"host" is unknown/],
    ['PUT', '/api/v1/users/ann', { user: 'bob', role: 'admin' }, {}, /cannot be renamed/],
    ['GET', '/api/v1/slow?host=a&host=b', undefined, {}, /given 2 times/]
  ]
  for (const [method, url, body, headers, detail] of wrong)
    fits(t, problemOf(await ask(method, url, body, headers)), { status: 400, detail }, `${method} ${url}`)
  t.same([store.requests, store.table], [[], {}])
})

t.test('batch: members of each operation → a ttl takes effect, and those of another operation are refused', async t => {
  const { ask, store } = await httpClusterRig(t)
  const operations = [
    { op: 'put', key: 'own', value: 1, ttl: 30 },
    { op: 'put', key: 'shared', value: 1 },
    { op: 'get', key: 'k', value: null },
    { op: 'delete', key: 'k', value: 1 },
    { op: 'delete', key: 'k', ifMatch: '1' },
    { op: 'get', key: 'k', ttl: 30 },
    { op: 'put', key: 'k', value: 1, ttl: '30' }
  ]
  const { results } = (await ask('POST', '/api/v1/buckets/b/batch?ttl=600', { operations })).json()
  const refused = (detail: RegExp) => ({ status: 400, detail })
  const expected = [refused(/"value"/), refused(/if_match/), refused(/"ttl"/), refused(/number of seconds/)]
  fits(t, results, [{ status: 201 }, { status: 201 }, { status: 404 }, ...expected])
  const ttls = store.requests.flatMap(request => (request.kind === 'put' ? [[request.key.slice(2), request.ttlSeconds]] : []))
  t.same(Object.fromEntries(ttls), { own: 30, shared: 600 })
})
