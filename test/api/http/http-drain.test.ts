import { once } from 'node:events'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { connect as connectTls } from 'node:tls'
import type { FastifyInstance } from 'fastify'
import t, { type Test } from 'tap'
import { HttpDrain } from '../../../api/http/drain.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { silentLog } from '../../../runtime/log.ts'
import { issue } from '../../deploy/certificate-files.ts'
import { rejectsWith } from '../../patterns.ts'
import { httpRig } from './http-rig.ts'
import { doubleLocalhost } from '../two-addresses.ts'

const largeBytes = 32 * 2 ** 20
const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`
const halfPut = 'PUT /api/v1/buckets/b/keys/k HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n1'

/** A door whose route `/held` answers when the test releases it. */
async function rig(
  t: Test,
  { host = '127.0.0.1', finishMsMax = 60_000, quietMs = 250, hasTls = false, headersTimeoutMs = 60_000 } = {}
) {
  const warnings: object[] = []
  const drain = new HttpDrain({ ...silentLog, warn: fields => void warnings.push(fields) }, finishMsMax, quietMs)
  const held: (() => void)[] = []
  const extend = (app: FastifyInstance): void => {
    app.get('/held', { config: { need: 'open' } }, () => new Promise(resolve => held.push(() => resolve('released'))))
    app.get('/large', { config: { need: 'open' } }, async () => Buffer.alloc(largeBytes, 'x'))
  }
  const issued = hasTls ? await issue(t, 'a.example') : undefined
  const tls = issued && { tls: { cert: issued.cert, key: issued.key } }
  const settings = { headersTimeoutMs, wholeRequestTimeoutMs: 60_000, ...tls }
  const { app } = await httpRig(t, { drain, extend, settings })
  const accepted: Socket[] = []
  app.server.on('connection', socket => accepted.push(socket))
  await app.listen({ host, port: 0 })
  const { port } = app.server.address() as AddressInfo
  const dial = async (address = '127.0.0.1') => {
    const socket = connect(port, address)
    await once(socket, 'connect')
    t.teardown(() => socket.destroy())
    return socket
  }
  /** Sends the text, after a handshake if the port has TLS. */
  const send = (text: string, transport: Duplex) => {
    const socket = issued === undefined ? transport : connectTls({ socket: transport, ca: issued.ca, servername: 'a.example' })
    let received = ''
    socket.on('data', chunk => (received += chunk.toString('latin1'))).write(text)
    return { socket, received: () => received, all: once(socket, 'close').then(() => received) }
  }
  const open = async (text: string, address?: string) => send(text, await dial(address))
  /** A connection that has had a reply. The drain closes it when it stops waiting for idle connections. */
  const openIdle = async () => {
    const caller = await open(get('/healthz'))
    await until('it has its reply', () => caller.received() !== '')
    return caller
  }
  const closing = () => until('the port is closed', () => !app.server.listening)
  return { app, drain, held, warnings, accepted, dial, send, open, openIdle, closing }
}

/** The status and the `Connection` header of each reply. */
function repliesIn(text: string): string[] {
  return [...text.matchAll(/HTTP\/1\.1 (\d+).*?\r\nconnection: (\S+)/gis)].map(
    ([, status, connection]) => `${status} ${connection}`
  )
}

t.test('drain: during the notice → new connections are served, and kept', async t => {
  const { drain, open } = await rig(t)
  t.notOk(drain.hasBegun)
  const drained = drain.run(2_000)
  t.ok(drain.hasBegun)
  const caller = await open(get('/healthz'))
  await drained
  t.same(repliesIn(await caller.all), ['200 keep-alive'])
})

t.test(
  'drain: requests in flight, an idle connection, a stream → the port closes first, and each request is answered',
  async t => {
    const { app, drain, held, warnings, open, closing } = await rig(t)
    const [idle, unused, stream] = [await open(get('/healthz')), await open(''), await open(get('/api/v1/events'))]
    const begun = once(app.server, 'connection').then(([socket]) => until('the put has begun', () => socket.bytesRead > 0))
    const [writer, reader] = [await open(halfPut), await open(get('/held'))]
    await until('all have begun', () => held.length === 1 && idle.received() !== '' && stream.received() !== '')
    await begun
    const drained = drain.run(0)
    await closing()
    await rejectsWith(t, open(''), { code: 'ECONNREFUSED' })
    idle.socket.write(get('/healthz'))
    t.same(repliesIn(await idle.all), ['200 keep-alive', '200 close'])
    writer.socket.write('2')
    t.same(repliesIn(await writer.all), ['201 close'])
    held[0]!()
    t.same(repliesIn(await reader.all), ['200 close'])
    await Promise.all([drained, unused.all, stream.all])
    t.same(warnings, [])
  }
)

t.test('drain: pipelined requests → each one that begins is answered, and none begins after the last reply', async t => {
  const { drain, held, open, closing } = await rig(t)
  const caller = await open(get('/held').repeat(2))
  await until('both have begun', () => held.length === 2)
  const drained = drain.run(0)
  await closing()
  caller.socket.write(get('/held').repeat(2))
  await until('the next has begun', () => held.length > 2)
  for (const release of held) release()
  t.same(repliesIn(await caller.all), ['200 keep-alive', '200 keep-alive', '200 close'])
  t.equal(held.length, 3)
  await drained
})

t.test('drain: a large reply is still being sent → it arrives completely', async t => {
  const { drain, open, closing } = await rig(t)
  const caller = await open(get('/large'))
  await once(caller.socket, 'data')
  caller.socket.pause()
  const drained = drain.run(0)
  await closing()
  caller.socket.resume()
  await drained
  t.equal((await caller.all).split('\r\n\r\n')[1]?.length, largeBytes)
})

t.test('drain: a request does not finish → it is cut off at the limit, with a warning', async t => {
  const { drain, held, warnings, open } = await rig(t, { finishMsMax: 50 })
  const caller = await open(get('/held'))
  await until('it has begun', () => held.length === 1)
  await drain.run(0)
  t.equal(await caller.all, '')
  t.same(warnings, [{ requests: 1, limitMs: 50 }])
})

t.test('drain: the ports never become quiet → idle connections close while there is time left for requests', async t => {
  const { drain, held, warnings, open, openIdle } = await rig(t, { finishMsMax: 4_000 })
  const [busy, idle] = [await open(get('/held')), await openIdle()]
  await until('it has begun', () => held.length === 1)
  const drained = drain.run(0)
  await idle.all
  held[0]!()
  await drained
  t.same([repliesIn(await busy.all), warnings], [['200 close'], []])
})

t.test('drain: localhost has two addresses, and only the second has a request → it is answered', async t => {
  doubleLocalhost(t)
  const { drain, held, open, closing } = await rig(t, { host: 'localhost' })
  const caller = await open(get('/held'), '127.0.0.2')
  await until('it has begun', () => held.length === 1)
  const drained = drain.run(0)
  await closing()
  await rejectsWith(t, open('', '127.0.0.2'), { code: 'ECONNREFUSED' })
  held[0]!()
  t.same(repliesIn(await caller.all), ['200 close'])
  await drained
})

for (const hasTls of [false, true]) {
  const port = hasTls ? 'HTTPS' : 'HTTP'

  t.test(`drain: ${port}, the headers of a first and a second request are incomplete → both are answered`, async t => {
    const { drain, warnings, accepted, open, openIdle } = await rig(t, { hasTls })
    const [start, rest] = [get('/healthz').slice(0, 10), get('/healthz').slice(10)]
    const first = await open(start)
    if (hasTls) await once(first.socket, 'secureConnect')
    await until('it has arrived', () => (accepted[0]?.bytesRead ?? 0) > 0)
    const second = await openIdle()
    second.socket.write(start)
    const idle = await openIdle()
    const drained = drain.run(0)
    await idle.all
    for (const { socket } of [first, second]) socket.write(rest)
    t.same(repliesIn(await first.all), ['200 close'])
    t.same(repliesIn(await second.all), ['200 keep-alive', '200 close'])
    await drained
    t.same(warnings, [])
  })

  t.test(`drain: ${port}, an accepted connection sends its first byte after the port has closed → it is answered`, async t => {
    const { drain, accepted, dial, send, closing } = await rig(t, { hasTls, quietMs: 60_000 })
    const socket = await dial()
    await until('it is accepted', () => accepted.length === 1)
    const drained = drain.run(0)
    await closing()
    t.same(repliesIn(await send(get('/healthz'), socket).all), ['200 close'])
    await drained
  })

  t.test(`drain: ${port}, connections that send no request → they are closed long before the limit`, async t => {
    const { drain, warnings, accepted, dial, open } = await rig(t, { hasTls })
    const closed = once((await dial()).resume(), 'close')
    const unused = await open('')
    if (hasTls) await once(unused.socket, 'secureConnect')
    await until('both are accepted', () => accepted.length === 2)
    await Promise.all([drain.run(0), closed, unused.all])
    t.same(warnings, [])
  })

  t.test(`drain: ${port}, a client stops after its first byte → it is cut off at the limit, with a warning`, async t => {
    const { drain, warnings, accepted, dial } = await rig(t, { hasTls, finishMsMax: 100, quietMs: 20 })
    const socket = await dial()
    // 0x16 begins the record of a handshake.
    socket.resume().write(hasTls ? '\x16' : 'G')
    await until('it has arrived', () => accepted[0]?.bytesRead === 1)
    await Promise.all([drain.run(0), once(socket, 'close')])
    t.same(warnings, [{ requests: 1, limitMs: 100 }])
  })
}

t.test('drain: a handshake takes longer than idle connections are kept → its request is answered', async t => {
  const { drain, accepted, dial, send, openIdle } = await rig(t, { hasTls: true })
  const socket = await dial()
  const delayed = new Duplex({ read() {}, write: (chunk, _, done) => void socket.write(chunk, () => done()) })
  const caller = send(get('/healthz'), delayed)
  await until('the handshake has begun', () => (accepted[0]?.bytesRead ?? 0) > 0)
  const idle = await openIdle()
  const drained = drain.run(0)
  await idle.all
  socket.on('data', chunk => delayed.push(chunk)).on('end', () => delayed.push(null))
  await drained
  await until('the reply has arrived', () => caller.received() !== '')
  t.same(repliesIn(caller.received()), ['200 close'])
})

t.test('HTTPS: a connection never begins its handshake → it is closed after the timeout for headers', async t => {
  const { accepted, dial } = await rig(t, { hasTls: true, headersTimeoutMs: 100 })
  await once((await dial()).resume(), 'close')
  await until('the host has released it', () => accepted[0]!.destroyed)
  t.equal(accepted[0]!.bytesWritten, 0)
})
