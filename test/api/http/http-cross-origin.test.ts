import t from 'tap'
import { fits } from '../../patterns.ts'
import { httpRig } from './http-rig.ts'

const origin = 'https://shop.example.org:8443'
const preflight = {
  origin,
  'access-control-request-method': 'DELETE',
  'access-control-request-headers': 'authorization,carillon-context,if-match'
}

t.test('preflight requests: a token is set → answered without it on every path, for permitted origins', async t => {
  const { ask, store } = await httpRig(t, { settings: { token: 'abcdefgh', corsOrigins: ['https://a.example', origin] } })
  for (const path of ['/api/v1/store/k', '/api/v1/buckets/b/keys/k', '/api/v1/buckets/b/batch', '/api/v1/cluster']) {
    const answer = await ask('OPTIONS', path, undefined, preflight)
    t.equal(answer.statusCode, 204, path)
    t.equal(answer.headers['access-control-allow-origin'], origin)
    t.match(answer.headers['access-control-allow-methods'], /DELETE/)
    t.equal(answer.headers['access-control-allow-headers'], preflight['access-control-request-headers'])
    t.match(answer.headers['vary'], /Origin/)
  }
  for (const other of ['https://shop.example.org', 'http://shop.example.org:8443', 'https://evil.example', 'null']) {
    const answer = await ask('OPTIONS', '/api/v1/store/k', undefined, { ...preflight, origin: other })
    t.equal(answer.statusCode, 401, other)
    t.notOk('access-control-allow-origin' in answer.headers)
  }
  t.equal(store.requests.length, 0)
})

t.test('permitted origin: without the token → a 401 that the page can read; with it → the reply and its headers', async t => {
  const { ask } = await httpRig(t, { settings: { token: 'abcdefgh', corsOrigins: [origin] } })
  const refused = await ask('GET', '/api/v1/store/k', undefined, { origin })
  t.equal(refused.statusCode, 401)
  t.equal(refused.headers['access-control-allow-origin'], origin)
  const put = await ask('PUT', '/api/v1/store/k', { value: 1 }, { origin, authorization: 'Bearer abcdefgh' })
  t.equal(put.statusCode, 201)
  t.match(put.headers['access-control-expose-headers'], /carillon-context.*etag/)
})

t.test('permitted origin *: any origin → permitted, but the token is still required', async t => {
  const { ask } = await httpRig(t, { settings: { token: 'abcdefgh', corsOrigins: ['*'] } })
  const answer = await ask('OPTIONS', '/api/v1/store/k', undefined, preflight)
  fits(t, [answer.statusCode, answer.headers['access-control-allow-origin']], [204, '*'])
  t.equal((await ask('GET', '/api/v1/store/k', undefined, { origin })).statusCode, 401)
})

t.test('no token: requests of web pages → only those of the host’s own or a listed origin reach the store', async t => {
  const { app, ask, store } = await httpRig(t, { settings: { corsOrigins: [origin] } })
  const other = 'http://blog.example'
  const pages: readonly (readonly [string, Record<string, string>, boolean])[] = [
    ['another site', { origin: other, 'sec-fetch-site': 'cross-site' }, false],
    ['a form that a user sends', { origin: other, 'sec-fetch-site': 'cross-site', 'sec-fetch-user': '?1' }, false],
    ['another port', { origin: 'http://localhost:3000', 'sec-fetch-site': 'same-site' }, false],
    ['without TLS', { origin: other }, false],
    ['a sandbox', { origin: 'null' }, false],
    ['a listed origin', { origin, 'sec-fetch-site': 'cross-site' }, true],
    ['the own origin', { origin: other, host: 'blog.example' }, true],
    ['behind a proxy', { origin: other, 'sec-fetch-site': 'same-origin' }, true],
    ['behind a proxy without TLS', { origin: other, 'x-requested-with': 'console' }, true],
    ['a program', {}, true]
  ]
  await ask('PUT', '/api/v1/buckets/likes', { type: 'counter' })
  for (const [name, headers, isServed] of pages) {
    const before = store.requests.length
    const { statusCode } = await app.inject({
      method: 'POST',
      url: '/api/v1/buckets/likes/keys/k',
      payload: '{"increment":1}',
      headers
    })
    t.strictSame([statusCode, store.requests.length > before], [isServed ? 200 : 403, isServed], name)
  }
  const image = { 'sec-fetch-site': 'cross-site' }
  t.equal((await ask('GET', '/api/v1/profile', undefined, image)).statusCode, 403)
  t.equal((await ask('GET', '/api/v1/store/k', undefined, { ...image, 'sec-fetch-user': '?1' })).statusCode, 404, 'a link')
  const opened = async (dest: string, browser: string) => {
    const headers = {
      ...image,
      'sec-fetch-dest': dest,
      'user-agent': `Mozilla/5.0 AppleWebKit/605.1.15 ${browser} Safari/605.1.15`
    }
    return (await ask('GET', '/api/v1/store/k', undefined, headers)).statusCode
  }
  t.strictSame([await opened('document', 'Version/18.0'), await opened('iframe', 'Version/18.0')], [404, 403], 'Safari')
  t.equal(await opened('document', 'Chrome/140.0'), 403, 'a page in Chrome opens the address without a click')
  t.equal((await ask('GET', '/docs', undefined, image)).statusCode, 200)
})

t.test('a proxy adds the token: forms and images of another origin → 403; a page that may have sent it → served', async t => {
  const { ask } = await httpRig(t, { settings: { token: 'abcdefgh' } })
  const headers = { authorization: 'Bearer abcdefgh', origin, 'sec-fetch-site': 'cross-site' }
  const statusIn = async (mode: string) =>
    (await ask('GET', '/api/v1/store/k', undefined, { ...headers, 'sec-fetch-mode': mode })).statusCode
  t.strictSame([await statusIn('navigate'), await statusIn('no-cors'), await statusIn('cors')], [403, 403, 404])
})
