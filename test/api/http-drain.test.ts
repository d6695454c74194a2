import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import type { FastifyInstance } from 'fastify'
import t, { type Test } from 'tap'
import { HttpDrain } from '../../api/http/drain.ts'
import { until } from '../../bench/targets/waiting.ts'
import { silentLog } from '../../runtime/log.ts'
import { rejectsWith } from '../patterns.ts'
import { httpRig } from './http-rig.ts'
import { doubleLocalhost } from './two-addresses.ts'

const largeBytes = 32 * 2 ** 20
const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`
const halfPut = 'PUT /api/v1/buckets/b/keys/k HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n1'

/** A door whose route `/held` answers when the test releases it. */
async function rig(t: Test, { host = '127.0.0.1', finishMsMax = 60_000 } = {}) {
  const warnings: object[] = []
  const drain = new HttpDrain({ ...silentLog, warn: fields => void warnings.push(fields) }, finishMsMax)
  const held: (() => void)[] = []
  const extend = (app: FastifyInstance): void => {
    app.get('/held', { config: { need: 'open' } }, () => new Promise(resolve => held.push(() => resolve('released'))))
    app.get('/large', { config: { need: 'open' } }, async () => Buffer.alloc(largeBytes, 'x'))
  }
  const { app } = await httpRig(t, { drain, extend })
  await app.listen({ host, port: 0 })
  const { port } = app.server.address() as AddressInfo
  const open = async (text: string, address = '127.0.0.1') => {
    const socket = connect(port, address)
    await once(socket, 'connect')
    t.teardown(() => socket.destroy())
    let received = ''
    socket.on('data', chunk => (received += chunk.toString('latin1'))).write(text)
    return { socket, received: () => received, all: once(socket, 'close').then(() => received) }
  }
  const closing = () => until('the port is closed', () => !app.server.listening)
  return { app, drain, held, warnings, open, closing }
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
