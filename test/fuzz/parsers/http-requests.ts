import assert from 'node:assert/strict'
import { Duplex } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { buildHttp } from '../../../api/http/http-door.ts'
import { encodeContext } from '../../../model/causal-context.ts'
import { operationRoutes } from '../../../ops/admin-routes.ts'
import { MemoryHosts } from '../../api/memory-hosts.ts'
import type { Draw } from '../draw.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { jsonLike } from '../hostile-json.ts'

const lineEnd = '\r\n'
const context = encodeContext({ vector: [2 ** 20, 7], cloud: [] })

interface Door {
  readonly store: MemoryHosts
  readonly app: FastifyInstance
}

let opened: Promise<Door> | undefined

/** Everything that a stranger can send to the HTTP port, up to the reply. */
export const httpParsers: readonly FuzzedParser[] = [
  fuzzed<Buffer>({
    name: 'HTTP request',
    share: 0.05,
    covers: ['api/http/http-door.ts', 'api/http/plain-requests.ts', 'api/http/content-coding.ts', 'api/listing/cursor.ts'],
    make: request,
    seal: withLength,
    async call(bytes) {
      opened ??= open()
      const { app, store } = await opened
      store.empty()
      const reply = await replyTo(app, bytes)
      const status = /^HTTP\/1\.1 (\d{3}) /.exec(reply)?.[1]
      assert.ok(status !== undefined || reply === '', `a reply begins with its status: ${reply.slice(0, 80)}`)
      assert.ok(status === undefined || Number(status) < 500, `the host failed: ${reply.slice(0, 400)}`)
      return Number(status) < 400 ? status : undefined
    },
    async close() {
      const door = await opened
      opened = undefined
      await door?.app.close()
      await door?.store.close()
    }
  })
]

async function open(): Promise<Door> {
  const store = new MemoryHosts()
  const app = await buildHttp({ core: store.core, operations: operationRoutes(store.admin) })
  await app.ready()
  // So that requests are answered although the connection has ended behind them.
  Object.assign(app.server, { httpAllowHalfOpen: true })
  return { store, app }
}

/** Sends bytes as a connection does that ends behind them. */
function replyTo(app: FastifyInstance, bytes: Buffer): Promise<string> {
  let reply = ''
  const socket = new Duplex({
    read() {},
    write(chunk: Buffer, _, done) {
      if (reply.length < 65_536) reply += chunk.toString('latin1')
      done()
    }
  })
  return new Promise(resolve => {
    socket.once('close', () => resolve(reply))
    socket.on('error', () => {})
    app.server.emit('connection', socket)
    socket.push(bytes)
    socket.push(null)
  })
}

function request(draw: Draw): Buffer {
  const [method, path, body] = draw.pick<readonly [string, string, object?]>([
    ['GET', '/api/v1/store/k'],
    ['GET', `/api/v1/store/${encodeURIComponent(draw.token(9))}`],
    ['PUT', '/api/v1/store/k', { value: { a: 1 }, context }],
    ['POST', '/api/v1/store', { key: draw.text(), value: draw.text() }],
    ['DELETE', '/api/v1/store/k'],
    ['GET', '/api/v1/buckets/users'],
    ['PUT', '/api/v1/buckets/users', { n: 3, r: 2, w: 2, ttl_seconds: 60 }],
    ['GET', `/api/v1/buckets/users/keys?limit=5&prefix=a&cursor=${cursor(draw)}`],
    ['GET', `/api/v1/buckets/users/keys?from=a&to=b&cursor=${cursor(draw)}`],
    ['PUT', '/api/v1/buckets/users/keys/k', { a: 1 }],
    ['POST', '/api/v1/buckets/users/keys/k', { increment: 1, id: 'a:1' }],
    ['POST', '/api/v1/buckets/users/jobs', { op: 'write', key: 'a', value: 1, jobs: { mail: { delay: 1 } } }],
    ['POST', '/api/v1/buckets/users/batch', { operations: [{ op: 'get', key: 'a' }] }],
    ['GET', '/api/v1/explain/users/k'],
    ['GET', '/api/v1/cluster'],
    ['GET', '/healthz']
  ])
  const query = draw.chance(0.3)
    ? `${path.includes('?') ? '&' : '?'}${draw.pick(['r=1', 'w=9', 'timeout=50', 'ttl=60', 'encoding=base64url'])}`
    : ''
  const headers = draw.list(2, () =>
    draw.pick([
      `If-Match: "abc012"`,
      'If-None-Match: *',
      `Carillon-Context: ${context}`,
      'Content-Encoding: gzip',
      'Accept: multipart/mixed;q=0.5, application/json',
      'Range: bytes=0-1',
      'Expect: 100-continue',
      'Transfer-Encoding: chunked',
      `traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01`,
      `X-${draw.token(9)}: ${draw.token(20)}`
    ])
  )
  const text = body === undefined ? '' : jsonLike(draw, body)
  const type = text === '' ? [] : ['Content-Type: application/json', `Content-Length: ${Buffer.byteLength(text)}`]
  const head = [`${method} ${path}${query} HTTP/1.1`, 'Host: a', ...headers, ...type, 'Connection: close']
  return Buffer.from(head.join(lineEnd) + lineEnd + lineEnd + text)
}

function cursor(draw: Draw): string {
  const fields = draw.pick<readonly unknown[]>([
    [1, 'users', 'YQ==', 3, 0, 'dXNlcnMAYQ=='],
    [2, '["users","","YQ==","Yg=="]', 0, 'dXNlcnMAYQ==']
  ])
  return Buffer.from(jsonLike(draw, fields)).toString('base64url')
}

/** Makes the length in the header that of the body. */
function withLength(bytes: Buffer): Buffer {
  const text = bytes.toString('latin1')
  const end = text.indexOf(lineEnd + lineEnd)
  if (end < 0) return bytes
  const head = text.slice(0, end).replace(/^(Content-Length: )\d+/im, `$1${text.length - end - 4}`)
  return Buffer.from(head + text.slice(end), 'latin1')
}
