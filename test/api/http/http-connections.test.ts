import { connect, type AddressInfo, type Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { HttpSettings } from '../../../api/http/settings.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { httpRig, rawAnswer } from './http-rig.ts'

const whole = 'GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n'

interface Client {
  readonly socket: Socket
  readonly text: () => string
  /** Resolves when the host has closed the connection. */
  readonly closed: Promise<void>
}

async function door(t: Test, settings: Partial<HttpSettings>): Promise<{ app: FastifyInstance; metrics: MetricRegistry }> {
  const metrics = new MetricRegistry()
  const { app } = await httpRig(t, { settings, metrics })
  await app.listen({ port: 0, host: '127.0.0.1' })
  return { app, metrics }
}

async function client(app: FastifyInstance, first = ''): Promise<Client> {
  const socket = connect({ port: (app.server.address() as AddressInfo).port, host: '127.0.0.1' })
  let text = ''
  socket.on('data', chunk => {
    text += chunk.toString('latin1')
  })
  socket.on('error', () => {})
  const closed = new Promise<void>(resolve => socket.once('close', () => resolve()))
  await new Promise(resolve => socket.once('connect', resolve))
  if (first !== '') socket.write(first)
  return { socket, text: () => text, closed }
}

/** Sends a request, and waits for the first bytes of the reply. */
async function answered(app: FastifyInstance, request = whole): Promise<Client> {
  const one = await client(app, request)
  await new Promise(resolve => one.socket.once('data', resolve))
  return one
}

t.test(
  'HTTP connections at their limit, some without a whole request → the oldest of these makes room for a new one',
  async t => {
    const { app, metrics } = await door(t, { connectionsMax: 3 })
    const used = await answered(app)
    const silent = await client(app)
    const slow = await client(
      app,
      'PUT /api/v1/store/k HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 99\r\n\r\n{'
    )
    t.match((await answered(app)).text(), /^HTTP\/1\.1 200 /)
    await silent.closed
    t.match((await answered(app)).text(), /^HTTP\/1\.1 200 /)
    await slow.closed
    used.socket.write(whole)
    await new Promise(resolve => used.socket.once('data', resolve))
    t.match(used.text(), /200 .*200 /s, 'a connection that has sent a request stays')
    const figures = metrics.snapshot().find(({ name }) => name === 'http_connections_closed_total')
    t.match(JSON.stringify(figures), /waiting.*2/)
  }
)

t.test('HTTP connections at their limit, all idle → they make room; all busy → the new one is closed', async t => {
  const { app } = await door(t, { connectionsMax: 2 })
  const idle = [await answered(app), await answered(app)]
  const stream = 'GET /api/v1/events HTTP/1.1\r\nHost: x\r\n\r\n'
  const busy = [await answered(app, stream), await answered(app, stream)]
  await Promise.all(idle.map(({ closed }) => closed))
  const late = await client(app, whole)
  await late.closed
  t.equal(late.text(), '')
  busy[0]!.socket.destroy()
  await busy[0]!.closed
  // The server learns of it a moment later.
  await until('there is room again', async () => {
    const next = await client(app, whole)
    await Promise.race([new Promise(resolve => next.socket.once('data', resolve)), next.closed])
    return next.text().startsWith('HTTP/1.1 200 ')
  })
})

t.test('HTTP headers or a body that come too slowly → 408 after their time, whatever still arrives', async t => {
  const { app } = await door(t, { headersTimeoutMs: 200, wholeRequestTimeoutMs: 300 })
  const begins = [
    '',
    'GET /healthz HTTP/1.1\r\nHost: ',
    'PUT /api/v1/store/k HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 9999\r\n\r\n'
  ]
  const timers: NodeJS.Timeout[] = []
  const answers = await Promise.all(
    begins.map(begin =>
      rawAnswer(app, send => {
        send(begin)
        if (begin !== '') timers.push(setInterval(send, 50, 'x'))
      })
    )
  )
  timers.forEach(clearInterval)
  for (const answer of answers) t.match(answer, /^HTTP\/1\.1 408 .*"timeout"/s)
  t.equal((await app.inject('/healthz')).statusCode, 200)
})

t.test('HTTP requests that are invalid, too large or too slow → their replies have the headers for browsers', async t => {
  const { app } = await door(t, { headersTimeoutMs: 200 })
  const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`
  for (const [request, status] of [
    ['nonsense\r\n\r\n', 400],
    [get('/api/v1/store/%zz'), 400],
    [get(`/${'x'.repeat(20_000)}`), 431],
    ['GET /', 408]
  ] as const) {
    const answer = await rawAnswer(app, send => send(request))
    t.match(answer, new RegExp(`^HTTP/1.1 ${status} .*\r\nx-content-type-options: nosniff\r\n`, 's'))
  }
})

t.test('HTTP client gets 408, keeps its side open and sends the rest → nothing is stored, and the host disconnects', async t => {
  const { app } = await door(t, { headersTimeoutMs: 100, wholeRequestTimeoutMs: 100 })
  const request = 'PUT /api/v1/buckets/b/keys/k HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\nlate'
  const sendLate = async (cut: number): Promise<void> => {
    const socket = connect({ port: (app.server.address() as AddressInfo).port, host: '127.0.0.1', allowHalfOpen: true })
    t.teardown(() => void socket.destroy())
    socket.on('error', () => {}).write(request.slice(0, cut))
    t.match(String(await new Promise(resolve => socket.once('data', resolve))), /^HTTP\/1\.1 408 /)
    socket.write(request.slice(cut))
    // A client notices that the other side is gone only when it writes. Empty lines between requests are valid.
    await until('the host has disconnected', () => {
      socket.write('\r\n')
      return socket.destroyed
    })
  }
  await Promise.all([sendLate(request.indexOf('Host')), sendLate(request.indexOf('ate'))])
  t.equal((await app.inject('/api/v1/buckets/b/keys/k')).statusCode, 404)
})

t.test('HTTP requests time out together → each gets 408, and another request is served before the last of them', async t => {
  const { app } = await door(t, { headersTimeoutMs: 500 })
  const other = await answered(app)
  const slow = await Promise.all(Array.from({ length: 200 }, () => client(app, 'GET /healthz HTTP/1.1\r\n')))
  await Promise.race(slow.map(({ closed }) => closed))
  other.socket.write(whole)
  await new Promise(resolve => other.socket.once('data', resolve))
  const answeredBefore = slow.filter(({ text }) => text() !== '').length
  await Promise.all(slow.map(({ closed }) => closed))
  t.ok(answeredBefore < 50, `${answeredBefore} were answered before it`)
  t.same(new Set(slow.map(({ text }) => text().slice(0, 12))), new Set(['HTTP/1.1 408']))
})

t.test('HTTP connections grow to 256, and close again → Node checks their time-outs ten times as often meanwhile', async t => {
  const { app } = await door(t, {})
  const timerName = Object.getOwnPropertySymbols(app.server).find(each => /connectionsCheckingInterval/.test(String(each)))!
  const intervalMs = (): unknown => Reflect.get(Reflect.get(app.server, timerName), '_repeat')
  t.equal(intervalMs(), 1_000)
  const many = await Promise.all(Array.from({ length: 256 }, () => answered(app)))
  t.equal(intervalMs(), 100)
  for (const { socket } of many) socket.destroy()
  await until('the longer interval', async () => {
    ;(await answered(app)).socket.destroy()
    return intervalMs() === 1_000
  })
})
