import type { AddressInfo } from 'node:net'
import t from 'tap'
import { fits } from '../../patterns.ts'
import { httpRig, rawAnswer } from './http-rig.ts'

t.test('refused bodies: 12 MB sent by fetch → the client receives the status, not a connection error', async t => {
  const { app } = await httpRig(t, { settings: { token: 'abcdefgh' } })
  await app.listen({ port: 0, host: '127.0.0.1' })
  const base = `http://127.0.0.1:${(app.server.address() as AddressInfo).port}`
  const body = new Uint8Array(12_000_000)
  const ask = async (method: string, path: string, headers: Record<string, string>): Promise<number> => {
    const answer = await fetch(base + path, { method, body, headers: { authorization: 'Bearer abcdefgh', ...headers } })
    fits(t, await answer.json(), { status: answer.status })
    return answer.status
  }
  const bytes = { 'content-type': 'application/octet-stream' }
  const json = { 'content-type': 'application/json' }
  for (let round = 0; round < 2; round++) {
    t.equal(await ask('PUT', '/api/v1/buckets/b/keys/k', bytes), 413)
    t.equal(await ask('PUT', '/api/v1/buckets/b/keys/k', { ...bytes, connection: 'close' }), 413)
    t.equal(await ask('POST', '/api/v1/buckets/b/batch', json), 413)
    t.equal(await ask('PUT', '/api/v1/store/k', json), 413)
    t.equal(await ask('PUT', '/api/v1/store/k', bytes), 415)
    t.equal(await ask('PUT', '/api/v1/buckets/b/keys/k', { ...bytes, 'content-encoding': 'zstd' }), 415)
    t.equal(await ask('PATCH', '/api/v1/store/k', json), 405)
    t.equal(await ask('PUT', '/api/v1/store/a/b', json), 400)
    t.equal(await ask('PUT', '/nothing', json), 404)
    t.equal(await ask('PUT', '/api/v1/store/k', { ...json, authorization: 'Bearer wrong' }), 401)
  }
})

t.test('refused bodies: the client sends everything before it reads → it still receives the 413', async t => {
  const { app } = await httpRig(t)
  await app.listen({ port: 0, host: '127.0.0.1' })
  const piece = Buffer.alloc(1_000_000)
  const answer = await rawAnswer(app, send => {
    send(`PUT /api/v1/buckets/b/keys/k HTTP/1.1\r\nHost: x\r\nContent-Length: ${12 * piece.length}\r\n\r\n`)
    for (let index = 0; index < 12; index++) send(piece)
  })
  t.match(answer, /^HTTP\/1\.1 413 .*"size":12000000.*\}$/s)
})

t.test('refused bodies: the client stops sending, or never stops → the connection is closed', async t => {
  const { app } = await httpRig(t)
  await app.listen({ port: 0, host: '127.0.0.1' })
  const head = 'PUT /api/v1/buckets/b/keys/k HTTP/1.1\r\nHost: x\r\n'
  const stopped = await rawAnswer(app, send => send(`${head}Content-Length: 1000000\r\n\r\nabc`), 20_000)
  t.match(stopped, /^HTTP\/1\.1 413 /)
  t.notMatch(stopped, /still open/)
  const piece = Buffer.alloc(1024 * 1024)
  const endless = await rawAnswer(
    app,
    send => {
      send(`${head}Transfer-Encoding: chunked\r\n\r\n`)
      for (let index = 0; index < 80; index++) {
        send('100000\r\n')
        send(piece)
        send('\r\n')
      }
    },
    20_000
  )
  t.notMatch(endless, /still open/)
})

t.test('unexpected body: GET with a body → the body is skipped, and the connection serves the next request', async t => {
  const { app } = await httpRig(t)
  await app.listen({ port: 0, host: '127.0.0.1' })
  const answer = await rawAnswer(app, send => {
    send('GET /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nab')
    send('cGET /api/v1/store/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n')
  })
  t.match(answer, /^HTTP\/1\.1 200 .*"alive"\}HTTP\/1\.1 404 .*"not found"/s)
})
