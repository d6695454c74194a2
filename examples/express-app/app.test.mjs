// node --test examples/express-app/app.test.mjs
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { testStore } from 'carillon/testing'
import { boxOffice } from './app.mjs'

await test('two apps sell each seat once, share sessions, and limit calls together', async t => {
  // For a new cluster: await (await import('carillon')).connect({ servers: 'nats://127.0.0.1:7421' })
  const store = await testStore()
  t.after(() => store.close())
  const urls = []
  for (const app of [boxOffice(store, 'secret'), boxOffice(store, 'secret')]) {
    const server = app.listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    urls.push(`http://127.0.0.1:${server.address().port}`)
  }
  const call = async (turn, path, options) => {
    const response = await fetch(urls[turn % 2] + path, options)
    return { status: response.status, cookie: response.headers.get('set-cookie')?.split(';')[0], text: await response.text() }
  }

  const buyers = await Promise.all([0, 1, 2, 3, 4].map(turn => call(turn, '/shows/tosca/tickets', { method: 'POST' })))
  const served = buyers.filter(({ status }) => status === 201)
  assert.deepEqual(new Set(served.map(({ text }) => JSON.parse(text).seat)), new Set([1, 2, 3]))
  assert.equal(buyers.filter(({ status }) => status === 409).length, 2)

  const [{ cookie, text }] = served
  for (const turn of [0, 1]) assert.equal((await call(turn, '/tickets', { headers: { cookie } })).text, `[${text}]`)

  // 7 of 20 calls are used.
  const more = await Promise.all(Array.from({ length: 20 }, (_, turn) => call(turn, '/tickets')))
  assert.equal(more.filter(({ status }) => status === 429).length, 7)
})
