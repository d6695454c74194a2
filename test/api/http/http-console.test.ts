import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { gunzipSync } from 'node:zlib'
import fastify from 'fastify'
import t from 'tap'
import { consoleRoutes } from '../../../api/http/console-routes.ts'
import { fits } from '../../patterns.ts'
import { httpRig, problemOf } from './http-rig.ts'

/** What the page loads when it opens, compressed. */
const zippedBytesMax = 100_000

t.test('GET /console, without credentials → a page whose files load, revalidated, under a strict policy', async t => {
  const { ask } = await httpRig(t, { settings: { token: 'secret' } })
  const page = await ask('GET', '/console', undefined, { 'accept-encoding': 'gzip' })
  fits(t, page, { statusCode: 200, headers: { 'content-type': /^text\/html/, 'cache-control': 'no-cache' } })
  t.match(page.headers['content-security-policy'], /default-src 'none'; script-src 'self';/)
  const html = gunzipSync(page.rawPayload).toString()
  const links = [...html.matchAll(/(?:src|href)="(console\/[^"]+)"/g)].map(([, path]) => path!)
  t.equal(links.length, 2, 'a script and a style sheet')
  let bytes = page.rawPayload.length
  for (const path of links) {
    const file = await ask('GET', `/${path}`, undefined, { 'accept-encoding': 'br, gzip' })
    fits(t, file, { statusCode: 200, headers: { 'cache-control': /immutable/, 'content-encoding': 'gzip' } }, path)
    fits(t, file.headers['content-type'], path.endsWith('.js') ? /^text\/javascript/ : /^text\/css/)
    const plain = await ask('GET', `/${path}`, undefined, { 'accept-encoding': 'gzip;q=0' })
    t.notOk('content-encoding' in plain.headers)
    t.ok(gunzipSync(file.rawPayload).equals(plain.rawPayload), 'the same file')
    bytes += file.rawPayload.length
  }
  t.ok(bytes < zippedBytesMax, `${bytes} bytes`)
  const again = await ask('GET', '/console', undefined, { 'if-none-match': String(page.headers.etag) })
  fits(t, again, { statusCode: 304, body: '' })
})

t.test('other paths of the console: a slash at the end → the page; a missing file → 404; a write → 401 or 405', async t => {
  const { ask } = await httpRig(t, { settings: { token: 'secret' } })
  fits(t, await ask('GET', '/console/'), { statusCode: 308, headers: { location: '../console' } })
  const missing = await ask('GET', '/console/main-GONE.js')
  t.equal(missing.statusCode, 404)
  fits(t, problemOf(missing), { code: 'not_found', detail: /reload the page/ })
  t.equal((await ask('POST', '/console', {})).statusCode, 401)
  t.equal((await ask('POST', '/console', {}, { authorization: 'Bearer secret' })).statusCode, 405)
})

t.test('console: first opened while a build replaces its files → 404, and the page once the build is complete', async t => {
  const folder = t.testdir()
  const app = fastify()
  t.teardown(() => app.close())
  consoleRoutes(app, pathToFileURL(`${folder}/`))
  t.equal((await app.inject('/console')).statusCode, 404)
  writeFileSync(join(folder, 'index.html'), 'the page')
  t.equal((await app.inject('/console')).body, 'the page')
})
