import t from 'tap'
import type { Log, LogFields } from '../../../runtime/log.ts'
import { fits } from '../../patterns.ts'
import { httpRig, problemOf, rawAnswer } from './http-rig.ts'

const token = 'correct horse battery staple'
const paths = [
  '/',
  '/healthz/',
  '/healthz/x',
  '/HEALTHZ',
  '//healthz',
  '/readyz',
  '/metrics',
  '/openapi.json',
  '/docs/json',
  '/docs/yaml',
  '/docs/static/..%2fjson',
  '/docs/static/theme/other.js',
  '/console/a/b',
  '/consoles',
  '/console/..%2freadyz',
  '/console/%2e%2e',
  '/api/v1/store',
  '/api/v1/store/k',
  '/api/v1/store/%ff',
  '/api/v1/buckets/b',
  '/api/v1/buckets/b/keys',
  '/api/v1/buckets/b/keys/k',
  '/api/v1/buckets/b/batch',
  '/api/v1/cluster',
  '/api/v1/ring',
  '/api/v1/actors',
  '/api/v1/work',
  '/api/v1/explain/b/k',
  '/api/v1/events',
  '/nothing',
  '/healthz%2f..%2freadyz',
  `/${'x'.repeat(5000)}`
]

t.test(
  'I25: a token is set, the request has none → 401 for every path and method except GET of /healthz and of static files',
  async t => {
    const { ask, store } = await httpRig(t, { settings: { token } })
    for (const path of paths) {
      for (const method of ['GET', 'POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS', 'HEAD']) {
        const answer = await ask(
          method,
          path,
          ['POST', 'PUT', 'PATCH', 'DELETE'].includes(method) ? '{"key":"k","value":1}' : undefined
        )
        t.equal(answer.statusCode, 401, `${method} ${path.slice(0, 40)}`)
      }
    }
    const refused = await ask('GET', '/api/v1/store/k')
    fits(t, problemOf(refused), { code: 'unauthorized', detail: /Authorization: Bearer/ })
    t.match(refused.headers['www-authenticate'], /^Bearer/)
    t.equal((await ask('GET', '/healthz')).statusCode, 200)
    for (const path of ['/docs', '/docs/', '/docs/static/swagger-ui.css', '/docs/static/theme/token.js']) {
      const file = await ask('GET', path)
      t.equal(file.statusCode, 200, path)
      t.notMatch(file.headers['content-security-policy'], /upgrade-insecure-requests/, 'it also opens without TLS')
    }
    t.equal((await ask('POST', '/healthz', {})).statusCode, 401)
    t.equal(store.requests.length, 0)
  }
)

t.test('I25: wrong credentials → 401; the right token → accepted', async t => {
  const { ask } = await httpRig(t, { settings: { token } })
  for (const authorization of [
    '',
    'Bearer',
    'Bearer ',
    `Bearer ${token}x`,
    `Bearer ${token.slice(1)}`,
    `Basic ${token}`,
    token,
    `Bearer ${token.toUpperCase()}`
  ]) {
    t.equal((await ask('GET', '/api/v1/store/k', undefined, { authorization })).statusCode, 401, authorization)
  }
  for (const authorization of [`Bearer ${token}`, `bearer ${token}`]) {
    t.equal((await ask('GET', '/api/v1/store/k', undefined, { authorization })).statusCode, 404)
    t.equal((await ask('GET', '/docs/json', undefined, { authorization })).statusCode, 200)
  }
})

t.test('I25: requests with credentials fail → the credentials appear in no reply and no log', async t => {
  const lines: string[] = []
  const addLine = (fields: LogFields, text: string): void => void lines.push(`${JSON.stringify(fields)} ${text}`)
  const log: Log = { debug: addLine, info: addLine, warn: addLine, error: addLine }
  const { ask, app, store } = await httpRig(t, { settings: { token }, log })
  store.admin.cluster = () => Promise.reject(new Error('an internal problem'))
  const headers = { authorization: `Bearer ${token}` }
  const bodies = [
    await ask('GET', '/api/v1/cluster', undefined, headers),
    await ask('GET', '/nothing?x=1', undefined, headers),
    await ask('PUT', '/api/v1/store', '{', headers)
  ].map(answer => answer.body)
  t.equal(JSON.parse(bodies[0]!).code, 'internal')
  t.notMatch(bodies[0], /an internal problem/, 'internal errors appear only in the log')
  t.match(lines.join('\n'), /an internal problem/)
  await app.listen({ port: 0, host: '127.0.0.1' })
  bodies.push(await rawAnswer(app, send => send(`GET /\0 HTTP/1.1\r\nAuthorization: Bearer ${token}\r\n\r\n`)))
  for (const text of [...bodies, ...lines]) t.notOk(text.includes('horse'), 'no credentials')
})

t.test('cross-origin requests: no origins configured → none permitted; configured → only those', async t => {
  const closed = await httpRig(t)
  const origin = 'https://example.org'
  t.notOk('access-control-allow-origin' in (await closed.ask('GET', '/healthz', undefined, { origin })).headers)
  const open = await httpRig(t, { settings: { corsOrigins: [origin] } })
  t.equal((await open.ask('GET', '/healthz', undefined, { origin })).headers['access-control-allow-origin'], origin)
  const preflight = await open.ask('OPTIONS', '/api/v1/store/k', undefined, { origin, 'access-control-request-method': 'PUT' })
  t.equal(preflight.statusCode, 204)
  t.match(preflight.headers['access-control-allow-methods'], /PUT/)
  t.not(
    (await open.ask('GET', '/healthz', undefined, { origin: 'https://evil.example' })).headers['access-control-allow-origin'],
    'https://evil.example'
  )
})

t.test('rate limit: 20 requests at a limit of 3/s → 429 rate_limited', async t => {
  const { ask } = await httpRig(t, { settings: { rateLimitPerSecond: 3 } })
  const answers = await Promise.all(Array.from({ length: 20 }, () => ask('GET', '/api/v1/store/k')))
  const refused = answers.find(answer => answer.statusCode === 429)
  t.ok(refused)
  t.equal(problemOf(refused!)['code'], 'rate_limited')
})
