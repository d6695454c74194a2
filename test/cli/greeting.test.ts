import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Test } from 'tap'
import t from 'tap'
import { greetingOf, greetingServers, tlsFor } from '../../bus/nats/server-search.ts'
import { ownPorts } from '../bus/nats-fixture.ts'
import { fits, rejectsWith } from '../patterns.ts'

/** Starts a TCP server on loopback. @returns its address */
async function listener(t: Test, greet: (socket: Socket) => void): Promise<string> {
  const sockets = new Set<Socket>()
  const server = createServer(socket => {
    sockets.add(socket)
    socket.on('error', () => {})
    greet(socket)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

const soon = (): AbortSignal => AbortSignal.timeout(10_000)

t.test('server greeting: received in two chunks → the host’s name and the addresses of the other servers', async t => {
  const info = JSON.stringify({ server_name: 'north', connect_urls: ['127.0.0.1:4001', '[::1]:4002'], max_payload: 1 })
  const server = await listener(t, socket => {
    socket.write(`INFO ${info.slice(0, 20)}`)
    setImmediate(() => socket.write(`${info.slice(20)}\r\nPING\r\n`))
  })
  t.same(await greetingOf(`nats://${server}`, soon()), { host: 'north', others: ['nats://127.0.0.1:4001', 'nats://[::1]:4002'] })
  fits(t, await greetingOf(`tls://${server}`, soon()), { others: ['tls://127.0.0.1:4001', 'tls://[::1]:4002'] })
  fits(t, await greetingOf(server, soon()), { host: 'north' })
})

t.test('server greeting: none, or not one of NATS → the error says what the server does instead', async t => {
  const frozen = await listener(t, () => {})
  await rejectsWith(t, greetingOf(`nats://${frozen}`, AbortSignal.timeout(300)), {
    message: 'it accepts connections but does not answer'
  })
  const web = await listener(t, socket => socket.write('HTTP/1.1 400 Bad Request\r\n\r\n'))
  await rejectsWith(t, greetingOf(`nats://${web}`, soon()), { message: 'it is not a NATS server' })
  const broken = await listener(t, socket => socket.write('INFO {"server_name":\r\n'))
  await rejectsWith(t, greetingOf(`nats://${broken}`, soon()), { message: 'it is not a NATS server' })
  const closing = await listener(t, socket => socket.end())
  await rejectsWith(t, greetingOf(`nats://${closing}`, soon()), { message: 'it closed the connection without a greeting' })
  await rejectsWith(t, greetingOf(`nats://127.0.0.1:${(await ownPorts()).client}`, soon()), { code: 'ECONNREFUSED' })
})

t.test('search: a frozen server, a web server and two that greet → those two, each once', async t => {
  const greeting = (socket: Socket) => void socket.write('INFO {}\r\n')
  const [left, other] = [await listener(t, greeting), await listener(t, greeting)]
  const [frozen, web] = [await listener(t, () => {}), await listener(t, socket => socket.write('HTTP/1.1 400\r\n'))]
  const found: string[] = []
  for await (const server of greetingServers(left, [left, frozen], [web, other])) found.push(server)
  t.strictSame(found.toSorted(), [other, left].toSorted())
})

t.test('certificates: a configured server → any configured name; another server → only its own', async t => {
  const given = ['tls://north:7420', '[::1]:7420']
  t.strictSame(tlsFor('[::1]:7420', given, { names: ['west'] })?.names, ['west', 'north', '::1'])
  fits(t, tlsFor('tls://south:7420', given, { ca: 'authority', names: ['west'] }), { ca: 'authority', names: { length: 0 } })
})
