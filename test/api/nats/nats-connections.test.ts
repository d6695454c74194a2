// test: gate
import { connect, type Socket } from 'node:net'
import t from 'tap'
import { Endpoint } from '../../../bus/links/endpoint.ts'
import { natsRig } from './nats-rig.ts'

interface Client {
  readonly socket: Socket
  /** What the other end has said when it closed the connection. */
  readonly end: Promise<string>
  /** Resolves when it has said this. */
  heard(what: string): Promise<void>
}

/** A connection that has been greeted. */
async function client(port: number): Promise<Client> {
  const socket = connect({ port, host: '127.0.0.1' })
  let text = ''
  socket.on('error', () => {})
  const end = new Promise<string>(resolve => socket.once('close', () => resolve(text)))
  const heard = (what: string) =>
    new Promise<void>(resolve => {
      const look = (): void => void (text.includes(what) && (socket.off('data', look), resolve()))
      socket.on('data', look)
      look()
    })
  socket.on('data', chunk => {
    text += chunk.toString('latin1')
  })
  await heard('INFO ')
  return { socket, end, heard }
}

t.test('data thread’s port at its limit of connections → the oldest without credentials makes room, clients stay', async t => {
  const endpoint = await Endpoint.open({ name: 'a', bindHost: '127.0.0.1', port: 0, connectionsMax: 2, onError: () => {} })
  t.teardown(() => endpoint.close())
  endpoint.admit({ credentials: undefined, subject: 'x', isInbox: () => false, isOpen: () => false, take: () => {} })
  const known = await client(endpoint.port)
  known.socket.write('CONNECT {}\r\nPING\r\n')
  await known.heard('PONG')
  const silent = await client(endpoint.port)
  const next = await client(endpoint.port)
  t.match(await silent.end, /maximum connections exceeded/)
  next.socket.write('CONNECT {}\r\nPING\r\n')
  await next.heard('PONG')
  const late = connect({ port: endpoint.port, host: '127.0.0.1' }).on('error', () => {})
  await new Promise(resolve => late.once('close', resolve))
  t.equal(endpoint.connections, 2)
  known.socket.destroy()
  next.socket.destroy()
})

t.test(
  'NATS ports: a client that never says who it is, or says it a byte at a time → closed within seconds, others are served',
  async t => {
    const { server, endpoint, client: other } = await natsRig(t)
    const slow = [await client(server.ports.client), await client(endpoint.port)]
    const silent = [await client(server.ports.client), await client(endpoint.port)]
    let sent = 0
    const timer = setInterval(() => {
      const byte = 'CONNECT {"name":"a very slow client"}'[sent++]!
      for (const { socket } of slow) if (socket.writable) socket.write(byte)
    }, 500)
    const ends = await Promise.all([...slow, ...silent].map(({ end }) => end))
    clearInterval(timer)
    for (const end of ends) t.match(end, /-ERR '(?:Authentication Timeout|Stale Connection)'/)
    t.equal((await other.request('carillon.kv.get.b.none')).headers.get('nats-service-error-code')?.[0], '404')
  }
)

t.test(
  'data thread’s port: wrong credentials, then right ones in the same packet → nothing after the refusal counts',
  async t => {
    const endpoint = await Endpoint.open({ name: 'a', bindHost: '127.0.0.1', port: 0, onError: () => {} })
    t.teardown(() => endpoint.close())
    let frames = 0
    const credentials = { user: 'u', password: 'right' }
    endpoint.admit({ credentials, subject: 'x', isInbox: () => true, isOpen: () => true, take: () => void frames++ })
    const guesser = await client(endpoint.port)
    const login = (pass: string): string => `CONNECT ${JSON.stringify({ user: 'u', pass })}\r\n`
    guesser.socket.write(`${login('wrong')}${login('right')}SUB _INBOX.a 1\r\nPUB x 1\r\n1\r\n`)
    t.match(await guesser.end, /Authorization Violation/)
    t.same({ frames, inboxes: endpoint.inboxes }, { frames: 0, inboxes: 0 })
  }
)
