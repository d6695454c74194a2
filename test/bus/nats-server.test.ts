// test: gate
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { createConnection, createServer } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { connect, type NatsConnection } from 'nats'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { addressOf, threadAddressOf } from '../../bus/bus.ts'
import { canSpareSenders, findNatsServer } from '../../bus/server/nats-binary.ts'
import { NatsBus } from '../../bus/nats/nats-bus.ts'
import { type NatsExit, NatsServer } from '../../bus/server/nats-server.ts'
import { subjectScheme } from '../../bus/subjects/subject.ts'
import { contractCodec, envelopeTo, numberedMessage, Recorder } from '../contract/bus-harness.ts'
import { issueAll } from '../deploy/certificate-files.ts'
import { rejectsWith } from '../patterns.ts'
import { anyPorts, folderFor, natsBinary, natsServerFor, ownPorts, routesOf } from './nats-fixture.ts'

function listens(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = createConnection(port, '127.0.0.1')
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

const refusal = 'Authorization Violation'

/** A server that is refused counts its attempt as a route for a moment, and tries again all the time. */
async function untilRoutes(servers: readonly NatsServer[], counts: readonly number[]): Promise<void> {
  await until(`${counts.join(', ')} routes`, async () => isDeepStrictEqual(await Promise.all(servers.map(routesOf)), counts))
}

t.test('nats-server: started → ready on free ports, its files private; stopped → ports closed', async t => {
  const folder = await folderFor(t)
  const server = await natsServerFor(t, { directory: folder })
  t.equal((await stat(join(folder, 'nats-server.conf'))).mode & 0o777, 0o600)
  t.equal((await stat(folder)).mode & 0o777, 0o700)
  for (const port of Object.values(server.ports)) t.ok(await listens(port))
  await server.stop()
  t.equal(server.pid, undefined)
  for (const port of Object.values(server.ports)) t.notOk(await listens(port))
  await server.stop()
})

t.test('nats-server: a client stops reading, and is sent 80 MB → the sender is never stalled', async t => {
  const server = await natsServerFor(t)
  if (!canSpareSenders(server.version)) {
    t.pass(`nats-server ${server.version} lacks the setting, and has started without it`)
    return
  }
  const stuck = createConnection(server.ports.client, '127.0.0.1').on('error', () => {})
  t.teardown(() => stuck.destroy())
  let received = ''
  stuck.on('data', chunk => (received += String(chunk)))
  stuck.write('CONNECT {"verbose":false}\r\nSUB _INBOX.stuck 1\r\nPING\r\n')
  await until('the subscription', async () => received.includes('PONG'))
  stuck.pause()
  const door = await connect({ servers: server.url, user: server.door.user, pass: server.door.password })
  for (let at = 0; at < 800; at++) door.publish('_INBOX.stuck', Buffer.alloc(100_000))
  await door.flush()
  await door.close()
  const figures = (await (await fetch(`http://127.0.0.1:${server.ports.monitor}/varz`)).json()) as { stalled_clients?: number }
  t.equal(figures.stalled_clients ?? 0, 0)
})

t.test('nats-server: a token with any printable characters → logs in; a different token → refused', async t => {
  for (const password of ['quo"te"s-and-\\back\\slashes', '$DOLLAR-in-front', "#hash;{braces}[more]'=:,", '~'.repeat(512)]) {
    const server = await natsServerFor(t, { application: { user: 'app', password } })
    const nc = await connect({ servers: server.url, user: 'app', pass: password })
    await nc.close()
    await t.rejects(connect({ servers: server.url, user: 'app', pass: `${password}x`, reconnect: false }))
    await server.stop()
  }
})

t.test('nats-server: its host is killed by SIGKILL → the server exits, too', async t => {
  const host = spawn(process.execPath, [fileURLToPath(new URL('nats-host.fixture.js', import.meta.url)), await folderFor(t)], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  t.teardown(() => host.kill('SIGKILL'))
  const [line] = (await once(host.stdout, 'data')) as [Buffer]
  const { port } = JSON.parse(line.toString()) as { port: number }
  t.ok(await listens(port))
  host.kill('SIGKILL')
  await until('the end of the server', async () => !(await listens(port)))
})

t.test('nats-server: killed → the host learns the signal, and restarts it with the same ports and credentials', async t => {
  const exits: NatsExit[] = []
  const server = await natsServerFor(t, { ports: await ownPorts(), onExit: exit => exits.push(exit) })
  const before = server.ports
  process.kill(server.pid ?? 0, 'SIGKILL')
  await until('a notice to the host', () => exits.length === 1)
  t.equal(exits[0]?.signal, 'SIGKILL')
  await server.restart()
  t.strictSame(server.ports, before)
  const nc = await connect({ servers: server.url, user: server.internal.user, pass: server.internal.password })
  await nc.close()
  await server.restart()
  await server.stop()
  t.equal(exits.length, 1, 'a requested stop is not reported')
})

t.test('nats-server: a port in use → start fails with the reason', async t => {
  const occupied = createServer()
  occupied.listen(0, '127.0.0.1')
  await once(occupied, 'listening')
  t.teardown(() => occupied.close())
  const { port } = occupied.address() as { port: number }
  const options = {
    binary: await natsBinary(),
    name: 'a',
    cluster: 'carillon',
    directory: await folderFor(t),
    ports: { ...anyPorts, client: port }
  }
  await t.rejects(NatsServer.start(options), /address already in use/)
})

t.test('nats-server: bound to all addresses without TLS, application credentials or a route secret → refused', async t => {
  const directory = await folderFor(t)
  const base = { binary: await natsBinary(), name: 'a', cluster: 'carillon', directory, ports: anyPorts, bindHost: '0.0.0.0' }
  const certificates = await folderFor(t)
  await issueAll({ directory: certificates, hosts: ['a'], names: [], days: 2 })
  const file = (name: string): string => join(certificates, name)
  const whole = {
    application: { user: 'app', password: 'a-token' },
    routeSecrets: ['secret'],
    tls: { caFile: file('ca.pem'), certFile: file('a.pem'), keyFile: file('a-key.pem'), asksClients: false }
  }
  for (const missing of [['application'], ['routeSecrets'], ['tls'], ['application', 'routeSecrets', 'tls']]) {
    const parts = Object.fromEntries(Object.entries(whole).filter(([name]) => !missing.includes(name)))
    await t.rejects(NatsServer.start({ ...base, ...parts }), /without TLS or without credentials/, missing.join())
  }
  const server = await natsServerFor(t, { ...base, ...whole })
  t.match(server.url, /^tls:\/\/127\.0\.0\.1:/)
  t.equal(server.publicUrl, undefined, '0.0.0.0 is never announced to clients')
  t.ok(await listens(server.ports.client))
  const named = await natsServerFor(t, { ...base, ...whole, directory: await folderFor(t), advertise: 'a.example' })
  t.equal(named.publicUrl, `tls://a.example:${named.ports.client}`)
})

for (const routeSecret of [undefined, 'open/sesame+&?@:']) {
  t.test(
    `nats-server: three servers, two know only the first, ${routeSecret === undefined ? 'no route secret' : 'a route secret'} → all connect, and the two stay connected without it`,
    async t => {
      const secret = routeSecret === undefined ? {} : { routeSecrets: [routeSecret] }
      const first = await natsServerFor(t, { name: 'a', ...secret })
      const routes = [`127.0.0.1:${first.ports.route}`]
      const second = await natsServerFor(t, { name: 'b', routes, ...secret })
      const third = await natsServerFor(t, { name: 'c', ...secret })
      await third.setRoutes(routes)
      await untilRoutes([first, second, third], [2, 2, 2])
      await first.stop()
      const [threadB, threadC] = [threadAddressOf('b', 'data-0'), threadAddressOf('c', 'data-0')]
      const scheme = subjectScheme('carillon')
      const busB = await NatsBus.connect({
        servers: second.url,
        ...second.internal,
        scheme,
        thread: threadB,
        codec: contractCodec
      })
      const busC = await NatsBus.connect({ servers: third.url, ...third.internal, scheme, thread: threadC, codec: contractCodec })
      t.teardown(() => Promise.all([busB.close(), busC.close()]))
      const [atB, atC] = [new Recorder(), new Recorder()]
      busB.listen(atB)
      busC.listen(atC)
      await busC.ready()
      // The other server learns of a subscription a moment after it is made.
      await until('a message from b at c', () => {
        if (atC.envelopes.length > 0) return true
        busB.send(envelopeTo({ address: addressOf(threadC, 'x') }, numberedMessage(0, 1)))
        busB.flush()
        return false
      })
      await third.stop()
      await until('a notice to b that c is unreachable', () => {
        busB.send(envelopeTo({ address: addressOf(threadC, 'x') }, numberedMessage(0, 2)))
        busB.flush()
        return atB.unreachableThreads.includes(threadC)
      })
    }
  )
}

t.test('nats-server: a route without the secret, or with a wrong one → refused', async t => {
  const first = await natsServerFor(t, { name: 'a', routeSecrets: ['right'] })
  const lines: string[] = []
  const onLog = (line: string): number => lines.push(line)
  const routes = [`127.0.0.1:${first.ports.route}`]
  const second = await natsServerFor(t, { name: 'b', routes, onLog })
  const third = await natsServerFor(t, { name: 'c', routes, routeSecrets: ['wrong'], onLog })
  await until('both refusals', () => lines.filter(line => line.includes(refusal)).length >= 2)
  await untilRoutes([first, second, third], [0, 0, 0])
})

t.test(
  'nats-server: the secret of the routes is replaced on one server after the other → each has routes to all others',
  async t => {
    const names = ['a', 'b', 'c']
    const servers = new Map<string, NatsServer>()
    const refused = new Set<string>()
    const start = async (name: string, ...routeSecrets: string[]): Promise<void> => {
      const onLog = (line: string): unknown => line.includes(refusal) && refused.add(`${name} with ${routeSecrets.join()}`)
      const ports = servers.get(name)?.ports ?? (await ownPorts())
      await servers.get(name)?.stop()
      const others = names.flatMap(each => (each === name ? [] : (servers.get(each)?.ports.route ?? [])))
      const routes = others.map(port => `127.0.0.1:${port}`)
      servers.set(name, await natsServerFor(t, { name, ports, routes, routeSecrets, onLog }))
    }
    for (const name of names) await start(name, 'former')
    for (const secrets of [['present', 'former'], ['present']]) {
      for (const name of names) {
        await start(name, ...secrets)
        await untilRoutes([...servers.values()], [2, 2, 2])
      }
    }
    await start('a', 'other')
    await until('the refusal of a server with another secret alone', () => refused.has('a with other'))
    await untilRoutes([...servers.values()], [0, 1, 1])
  }
)

t.test('nats-server: an invalid route → refused, and the server continues', async t => {
  const server = await natsServerFor(t)
  await t.rejects(server.setRoutes(['127.0.0.1:1"\nauthorization: {}']), /is not a route/)
  await server.setRoutes([])
  t.ok(await listens(server.ports.client))
})

t.test('nats-server: concurrent reloads, also during a restart or while stopped → the last routes apply', async t => {
  const directory = await folderFor(t)
  const first = await natsServerFor(t, { name: 'a', directory, ports: await ownPorts() })
  const second = await natsServerFor(t, { name: 'b' })
  const route = `127.0.0.1:${second.ports.route}`
  const pid = first.pid
  await Promise.all([first.reload(), first.reload({ routes: [route] }), first.reload({ routes: [] })])
  t.equal(first.pid, pid, 'a reload does not restart the server')
  // Check the file only: a route that was open in between may stay open.
  t.notOk((await readFile(join(directory, 'nats-server.conf'), 'utf8')).includes(route))
  const starting = first.restart()
  await Promise.all([starting, first.reload({ routes: [route] })])
  await until('the route', async () => (await routesOf(first)) === 1)
  await first.reload({ routes: [] })
  await first.stop()
  await first.reload({ routes: [route] })
  t.equal(first.pid, undefined, 'a reload does not start the server')
  await first.restart()
  await until('the route again', async () => (await routesOf(first)) === 1)
})

async function isDenied(nc: NatsConnection, act: (nc: NatsConnection) => void): Promise<boolean> {
  let violation = false
  const watched = nc.status()
  const watching = (async () => {
    for await (const status of watched)
      if (status.type === 'error' && /Permissions Violation/i.test(status.error.message)) violation = true
  })()
  act(nc)
  await nc.flush()
  await nc.flush()
  await nc.close()
  await watching
  return violation
}

for (const application of [undefined, { user: 'app', password: 'a-token' }]) {
  const how = application === undefined ? 'without credentials' : 'with a token'
  t.test(`I26: nats-server, an application ${how} → only the subjects for applications are allowed`, async t => {
    const server = await natsServerFor(t, application === undefined ? {} : { application })
    const login = application === undefined ? {} : { user: application.user, pass: application.password }
    const open = (): Promise<NatsConnection> => connect({ servers: server.url, reconnect: false, ...login })
    const publish: [string, boolean][] = [
      ['carillon.kv.get.users.alice', true],
      ['carillon.kv.put.users', true],
      ['carillon.c.a.data-0.~', true],
      ['carillon.ring', true],
      ['carillon.admin.status', true],
      ['$SRV.PING', true],
      ['_INBOX.client', true],
      ['carillon.a.a.data-0.~', false],
      ['carillon.a.a.data-0.vnode-1', false],
      ['carillon.c.a.data-0.vnode-1', false],
      ['carillon.c.a.data-0.!.b.data-0', false],
      ['carillon.event.users.alice', false],
      ['other.kv.get.users.alice', false],
      ['$SYS.REQ.SERVER.PING', false],
      ['$JS.API.INFO', false],
      ['anything', false]
    ]
    for (const [subject, allowed] of publish) {
      t.equal(await isDenied(await open(), nc => nc.publish(subject, 'x')), !allowed, `publish ${subject}`)
    }
    const subscribe: [string, boolean][] = [
      ['_INBOX.mine', true],
      ['carillon.event.users.>', true],
      ['carillon.event.>', true],
      ['>', false],
      ['carillon.>', false],
      ['carillon.a.>', false],
      ['carillon.c.>', false],
      ['carillon.c.a.data-0.~', false],
      ['carillon.kv.>', false],
      ['$SYS.>', false],
      ['$SRV.PING', false]
    ]
    for (const [subject, allowed] of subscribe) {
      t.equal(await isDenied(await open(), nc => nc.subscribe(subject, { callback: () => {} })), !allowed, `subscribe ${subject}`)
    }
    await t.rejects(connect({ servers: server.url, reconnect: false, user: 'internal', pass: 'guess' }), /Authorization/i)
    if (application !== undefined) {
      await t.rejects(connect({ servers: server.url, reconnect: false }), /Authorization/i)
      await t.rejects(connect({ servers: server.url, reconnect: false, ...login, pass: 'b-token' }), /Authorization/i)
    }
  })
}

t.test('nats-server: clients of the door account and of the internal one → neither receives messages of the other', async t => {
  const server = await natsServerFor(t)
  const internal = await connect({ servers: server.url, user: server.internal.user, pass: server.internal.password })
  const door = await connect({ servers: server.url, user: server.door.user, pass: server.door.password })
  t.teardown(() => Promise.all([internal.close(), door.close()]))
  const received: string[] = []
  internal.subscribe('>', { callback: (_, message) => void received.push(`internal ${message.subject}`) })
  door.subscribe('>', { callback: (_, message) => void received.push(`door ${message.subject}`) })
  await Promise.all([internal.flush(), door.flush()])
  internal.publish('carillon.a.x')
  door.publish('carillon.c.x')
  await Promise.all([internal.flush(), door.flush()])
  await until('the messages of each account', () => received.length === 2)
  t.strictSame(received.sort(), ['door carillon.c.x', 'internal carillon.a.x'])
})

t.test(
  'nats-server binary, named or on the PATH: recent enough → used; too old or not a nats-server → refused with the reason',
  async t => {
    const folder = await folderFor(t)
    const script = async (name: string, text: string): Promise<string> => {
      const file = join(folder, name)
      await writeFile(file, `#!/bin/sh\n${text}\n`)
      await chmod(file, 0o755)
      return file
    }
    const old = await script('old', 'echo nats-server: v2.8.4')
    const newer = await script('nats-server', 'echo nats-server: v2.11.3')
    const odd = await script('odd', 'echo hello')
    await t.rejects(findNatsServer(old, ''), /2\.8\.4; 2\.9 or later is needed/)
    await t.rejects(findNatsServer(odd, ''), /does not report a nats-server version/)
    await t.rejects(findNatsServer(join(folder, 'none'), ''), /the nats-server binary .* could not be run/)
    t.strictSame(await findNatsServer(newer, ''), { path: newer, version: '2.11.3' })
    t.strictSame(await findNatsServer(undefined, `/nowhere:${folder}`), { path: newer, version: '2.11.3' })

    const soundFolder = join(folder, 'sound')
    await mkdir(soundFolder)
    const sound = await script('sound/nats-server', 'echo nats-server: v2.12.8')
    t.strictSame(await findNatsServer(undefined, `${folder}:${soundFolder}`), { path: sound, version: '2.12.8' })
  }
)

t.test('nats-server: its program has another name → it starts, and its ports are known', async t => {
  const [installed, path] = [await natsBinary(), join(await folderFor(t), 'our broker_2.x')]
  await symlink(installed.path, path)
  const server = await natsServerFor(t, { binary: await findNatsServer(path, '') })
  t.ok(await listens(server.ports.client))
})

t.test('nats-server: its folder is removed → a reload writes it again, unless `prepare` fails', async t => {
  const directory = await folderFor(t)
  let prepared = (): Promise<void> => Promise.resolve()
  const server = await natsServerFor(t, { directory, prepare: () => prepared() })
  await rm(directory, { recursive: true })
  await server.reload()
  t.equal((await stat(directory)).mode & 0o777, 0o700)
  await rm(directory, { recursive: true })
  prepared = () => Promise.reject(new Error('moved'))
  await rejectsWith(t, server.reload(), { message: 'moved' })
  await rejectsWith(t, stat(directory), { code: 'ENOENT' })
})
