import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createConnection, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { connect as connectByTls } from 'node:tls'
import { connect, type NatsConnection } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { natsTls, type ServerTlsFiles, type TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { issueAll } from '../deploy/certificate-files.ts'
import { folderFor, natsServerFor, peersOf } from './nats-fixture.ts'
import { ServerProbe } from '../../bus/nats/server-probe.ts'

interface Authority {
  readonly ca: string
  files(host: string, asksClients?: boolean): ServerTlsFiles
  material(host: string): TlsMaterial
}

async function authorityFor(t: Test, hosts: readonly string[]): Promise<Authority> {
  const directory = await folderFor(t)
  await issueAll({ directory, hosts, names: [], days: 2 })
  const text = (name: string): string => readFileSync(join(directory, name), 'utf8')
  const ca = text('ca.pem')
  return {
    ca,
    files: (host, asksClients = false) => ({
      caFile: join(directory, 'ca.pem'),
      certFile: join(directory, `${host}.pem`),
      keyFile: join(directory, `${host}-key.pem`),
      asksClients
    }),
    material: host => ({ ca, cert: text(`${host}.pem`), key: text(`${host}-key.pem`) })
  }
}

interface Varz {
  readonly server_id: string
}

async function monitored<T>({ ports }: NatsServer, page: string): Promise<T> {
  return (await (await fetch(`http://127.0.0.1:${ports.monitor}/${page}`)).json()) as T
}

const application = { user: 'app', password: 'a-token-for-applications' }

function attempt(url: string, tls: TlsMaterial | undefined, login = application): Promise<NatsConnection> {
  return connect({
    servers: url,
    user: login.user,
    pass: login.password,
    reconnect: false,
    timeout: 10_000,
    ...(tls === undefined ? {} : natsTls(tls, url))
  })
}

/** Writes to a socket, and returns what it receives until it closes, or for 15 s. */
async function replyOf(socket: Socket, text: string): Promise<string> {
  let received = ''
  socket.on('data', (data: Buffer) => void (received += data.toString('latin1')))
  socket.on('error', () => {})
  socket.write(text)
  const timeout = setTimeout(() => socket.destroy(), 15_000)
  // `once` of node:events would reject on an error.
  await new Promise(resolve => socket.once('close', resolve))
  clearTimeout(timeout)
  return received
}

t.test(
  'I25: nats-server with TLS: a client that has the CA and the token → connected; one that lacks either → refused',
  async t => {
    const good = await authorityFor(t, ['127.0.0.1', 'other.example'])
    const other = await authorityFor(t, ['127.0.0.1'])
    const server = await natsServerFor(t, { tls: good.files('127.0.0.1'), application, routeSecrets: ['between-the-hosts'] })
    t.match(server.url, /^tls:\/\/127\.0\.0\.1:/)
    t.equal(server.ports.monitor, 0, 'no monitor port: it would need no credentials')
    await (await attempt(server.url, { ca: good.ca })).close()
    await t.rejects(attempt(server.url, undefined), /certificate|issuer|self/i, 'a CA that Node does not trust')
    await t.rejects(attempt(server.url, { ca: other.ca }), /certificate|signature|issuer|self/i, 'another CA')
    await t.rejects(
      attempt(server.url, { ca: good.ca }, { ...application, password: 'a-token-for-applicationz' }),
      /authorization/i
    )
    await t.rejects(attempt(server.url, { ca: good.ca }, { user: 'internal', password: application.password }), /authorization/i)
    await t.rejects(connect({ servers: server.url, reconnect: false, ...natsTls({ ca: good.ca }, server.url) }), /authorization/i)

    const plain = createConnection(server.ports.client, '127.0.0.1')
    const received = await replyOf(plain, `CONNECT {"user":"app","pass":"${application.password}","verbose":true}\r\nPING\r\n`)
    t.match(received, /"tls_required":true/, 'the greeting says that TLS is required')
    t.notMatch(received, /\+OK|PONG/, 'no command works without TLS')
    const route = await replyOf(createConnection(server.ports.route, '127.0.0.1'), 'CONNECT {"verbose":true}\r\nPING\r\n')
    t.notMatch(route, /\+OK|PONG/)
  }
)

t.test('server probe: a server with TLS and a token → it answers pings; a wrong name or token, or its end → closed', async t => {
  const authority = await authorityFor(t, ['127.0.0.1'])
  const server = await natsServerFor(t, {
    tls: authority.files('127.0.0.1', true),
    application,
    routeSecrets: ['between-the-hosts']
  })
  const terms = { url: server.url, name: 'a', credentials: application, tls: authority.material('127.0.0.1') }
  const answers = (probe: ServerProbe) => Promise.race([probe.ping().then(() => true), probe.closed.then(() => false)])
  const probe = new ServerProbe(terms)
  t.strictSame([await answers(probe), await answers(probe)], [true, true])
  t.notOk(await answers(new ServerProbe({ ...terms, name: 'b' })))
  t.notOk(await answers(new ServerProbe({ ...terms, credentials: undefined })))
  await Promise.all([server.stop(), probe.closed])
})

t.test('I25: a server with a certificate for another host → refused, unless the client expects that name', async t => {
  const authority = await authorityFor(t, ['other.example'])
  // Every certificate of `issueAll` is also valid for 127.0.0.1.
  const server = await natsServerFor(t, { tls: authority.files('other.example'), application })
  await (await attempt(server.url, { ca: authority.ca })).close()
  const url = server.url.replace('127.0.0.1', '127.0.0.2')
  const far = await natsServerFor(t, { tls: authority.files('other.example'), application, bindHost: '127.0.0.2' })
  t.equal(new URL(far.url).hostname, new URL(url).hostname)
  await t.rejects(attempt(far.url, { ca: authority.ca }), /127\.0\.0\.2|altnames/i)
  await (await attempt(far.url, { ca: authority.ca, names: ['other.example'] })).close()
})

t.test('nats client: a `tls:` address, a server without TLS → no credentials are sent', async t => {
  const seen: string[] = []
  const greeting = { server_id: 'x', version: '2.9.10', proto: 1, headers: true, max_payload: 1_048_576 }
  const impostor = createServer(socket => {
    socket.on('error', () => {})
    socket.on('data', (data: Buffer) => void seen.push(data.toString('latin1')))
    socket.write(`INFO ${JSON.stringify(greeting)}\r\n`)
  })
  impostor.listen(0, '127.0.0.1')
  await once(impostor, 'listening')
  t.teardown(() => impostor.close())
  const { port } = impostor.address() as { port: number }
  await t.rejects(attempt(`tls://127.0.0.1:${port}`, {}), /does not support 'tls'/)
  t.notMatch(seen.join(''), /a-token/)
})

t.test('nats-server that asks for client certificates: none, or one of another CA → refused', async t => {
  const good = await authorityFor(t, ['127.0.0.1'])
  const other = await authorityFor(t, ['127.0.0.1'])
  const server = await natsServerFor(t, { tls: good.files('127.0.0.1', true), application })
  await (await attempt(server.url, good.material('127.0.0.1'))).close()
  await t.rejects(attempt(server.url, { ca: good.ca }))
  await t.rejects(attempt(server.url, { ...other.material('127.0.0.1'), ca: good.ca }))
})

t.test('I25: routes with TLS: another CA, no TLS or a wrong secret → refused; the right ones → connected', async t => {
  const good = await authorityFor(t, ['127.0.0.1'])
  const other = await authorityFor(t, ['127.0.0.1'])
  const tls = good.files('127.0.0.1')
  const first = await natsServerFor(t, { name: 'a', tls, routeSecrets: ['right'], advertise: '127.0.0.1' })
  const routes = [`127.0.0.1:${first.ports.route}`]
  const lines = new Map<string, string[]>()
  const start = (name: string, more: Partial<Parameters<typeof natsServerFor>[1]>): Promise<NatsServer> => {
    const own: string[] = []
    lines.set(name, own)
    return natsServerFor(t, { name, routes, routeSecrets: ['right'], onLog: line => own.push(line), ...more })
  }
  await start('other-ca', { tls: other.files('127.0.0.1') })
  await start('no-tls', {})
  await start('bad-secret', { tls, routeSecrets: ['wrong'] })
  const peer = await start('peer', { tls })
  const hasLogged = (name: string, what: RegExp): boolean => lines.get(name)?.some(line => what.test(line)) === true
  await until(
    'the reasons of both refusals',
    () => hasLogged('other-ca', /TLS.*(handshake|certificate)/i) && hasLogged('bad-secret', /Authorization Violation/),
    20_000
  )
  await until('the refusal of the server without TLS', () => hasLogged('no-tls', /rid:.*(closed|error|TLS)/i), 20_000)
  let routesOfPeer: readonly string[] = []
  for (const end = performance.now() + 20_000; performance.now() < end && routesOfPeer.length === 0; ) {
    routesOfPeer = await peersOf(peer)
  }
  t.same(routesOfPeer, [(await monitored<Varz>(first, 'varz')).server_id])
  const idOfPeer = (await monitored<Varz>(peer, 'varz')).server_id
  await until('a route from the first server only to its peer', async () => (await peersOf(first)).join() === idOfPeer)
  const text = [...lines.values()].flat().join('\n')
  t.notMatch(text, /right|wrong(?! )/, 'no secret is logged')

  const uncertified = connectByTls({ port: first.ports.route, host: '127.0.0.1', ca: good.ca, rejectUnauthorized: false })
  uncertified.on('error', () => {})
  const received = await replyOf(uncertified, 'CONNECT {"user":"route","pass":"right","verbose":true}\r\nPING\r\n')
  t.notMatch(received, /\+OK|PONG/, 'the secret without a certificate is not enough')
})
