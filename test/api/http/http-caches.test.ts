import t from 'tap'
import { fits } from '../../patterns.ts'
import { httpRig } from './http-rig.ts'

const raw = '/api/v1/buckets/default/keys/k'

t.test('cache headers: replies with data, of any status → no-cache, so that caches revalidate', async t => {
  const { ask } = await httpRig(t)
  const check = async (url: string, status: number, headers: Record<string, string> = {}) => {
    for (const method of ['GET', 'HEAD']) {
      const answer = await ask(method, url, undefined, headers)
      t.equal(answer.statusCode, status, `${method} ${url}`)
      t.equal(answer.headers['cache-control'], 'no-cache', `${method} ${url} ${status}`)
    }
  }
  await check('/api/v1/store/k', 404)
  await ask('PUT', '/api/v1/store/k', { value: 1 })
  const etag = String((await ask('GET', raw)).headers['etag'])
  for (const url of [raw, '/api/v1/store/k']) {
    await check(url, 200)
    await check(url, 304, { 'if-none-match': etag })
  }
  await check('/api/v1/buckets/default/keys?values=true', 200)
  await ask('PUT', '/api/v1/store/k', { value: 2 })
  await check(raw, 300)
})

t.test('cache headers: administration, writes and refusals → no-store', async t => {
  const { ask } = await httpRig(t, { settings: { token: 'abcdefgh' } })
  const authorization = 'Bearer abcdefgh'
  for (const [method, url, body] of [
    ['GET', '/healthz'],
    ['GET', '/readyz'],
    ['GET', '/metrics'],
    ['GET', '/api/v1/cluster'],
    ['GET', '/api/v1/ring'],
    ['GET', '/api/v1/buckets/default'],
    ['GET', '/openapi.json'],
    ['GET', '/nothing'],
    ['GET', '/api/v1/store/k?r=x'],
    ['PATCH', '/api/v1/store/k'],
    ['PUT', '/api/v1/store/k', { value: 1 }]
  ] as const) {
    t.equal((await ask(method, url, body, { authorization })).headers['cache-control'], 'no-store', `${method} ${url}`)
  }
  t.equal((await ask('GET', raw)).headers['cache-control'], 'no-store', 'without a token')
})

t.test('browser headers: without TLS → replies and errors forbid framing and sniffing, but do not demand HTTPS', async t => {
  const { ask } = await httpRig(t)
  for (const url of ['/healthz', raw, '/no-such-path']) {
    const { headers } = await ask('GET', url)
    fits(t, headers, {
      'cross-origin-opener-policy': 'same-origin',
      'cross-origin-resource-policy': 'same-origin',
      'referrer-policy': 'no-referrer',
      'x-content-type-options': 'nosniff',
      'x-frame-options': 'SAMEORIGIN'
    })
    t.match(headers['content-security-policy'], /^default-src 'self';/)
    t.notMatch(headers['content-security-policy'], /upgrade-insecure-requests/)
    t.equal(headers['strict-transport-security'], undefined)
  }
})
