// test: own process, seconds 300
import { once } from 'node:events'
import { connect as dial, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import SessionStore from '../../../api/adapters/express-session.ts'
import { KeyvCarillon } from '../../../api/adapters/keyv.ts'
import RateLimitStore from '../../../api/adapters/rate-limit.ts'
import { connect } from '../../../api/client/client.ts'
import { claimBasePort } from '../../../bench/peers/free-ports.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { connectCluster } from '../../../cli/connection/nats-cluster.ts'
import { startHost } from '../../../deploy/host.ts'
import { unsteadyFront } from '../../bus/unsteady-front.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { askTls, securedFiles, startHosts } from '../security/secured-rig.ts'

const patientMs = 60_000

/** A way to a port that the test can cut and restore. */
async function relayTo(t: Test, target: number, port: number) {
  const sockets = new Set<Socket>()
  const kept = (socket: Socket): Socket => (sockets.add(socket), socket.on('error', () => {}))
  const relay = createServer(socket =>
    kept(socket)
      .pipe(kept(dial(target, '127.0.0.1')))
      .pipe(socket)
  )
  const restore = () => once(relay.listen(port, '127.0.0.9'), 'listening')
  const cut = (): void => {
    relay.close()
    for (const socket of sockets) socket.destroy()
  }
  await restore()
  t.teardown(cut)
  // From this address the client does not follow the ring to 127.0.0.1, so it has no other way.
  return { url: `nats://127.0.0.9:${port}`, cut, restore }
}

t.test('a client starts', async t => {
  const base = (await claimBasePort(8)) + 1
  const ports = { httpPort: base, natsPort: base + 1, routePort: base + 2, monitorPort: base + 3, opsPort: base + 4 }
  const [linksPort, relayPort, cluster] = [base + 5, base + 7, 'depot']
  const [host] = await startHosts(t, [{ ...ports, linksPort, cluster, threads: 2, partitions: 16 }])
  const at = (port: number): string => `nats://127.0.0.1:${port}`
  const command = (server: string, name = cluster) =>
    connectCluster({ servers: [server], cluster: name, token: '', tls: undefined, connectTimeoutMs: patientMs })
  const program = (server: string, name = cluster) => connect({ servers: server, cluster: name, connectTimeoutMs: patientMs })

  await t.test('another port of the host → programs and commands say which, without waiting for their timeout', async t => {
    const kinds = { httpPort: 'an HTTP', opsPort: 'an HTTP', monitorPort: 'an HTTP', routePort: 'a route' } as const
    const checks = Object.entries(kinds).flatMap(([name, kind]) => {
      const server = at(ports[name as keyof typeof kinds])
      const message = `${server} is ${kind} port: use the NATS port of a host (nats.port, 7420 by default)`
      return [program, command].map(start => rejectsWith(t, start(server), { code: 'unavailable', message }))
    })
    await Promise.all(checks)
  })

  await t.test('a wrong and a silent address → the error names the wrong one; with a right one, it connects', async t => {
    const servers = [
      at(ports.httpPort),
      await unsteadyFront(
        t,
        1,
        Array(100).fill(() => {})
      )
    ]
    await rejectsWith(t, connect({ servers, cluster, connectTimeoutMs: 7_000 }), { message: /: nats:\S+ is an HTTP port$/ })
    const store = await connect({ servers: [...servers, at(linksPort), host!.nats], cluster })
    await store.close()
  })

  await t.test('a wrong name of the cluster → the error has the right one', async t => {
    const message = /^the cluster at \S+ is named depot, not yard: set the "cluster" option to depot$/
    for (const start of [program, command])
      for (const port of [ports.natsPort, linksPort]) await rejectsWith(t, start(at(port), 'yard'), { message })
  })

  await t.test('the port of a data thread → programs and commands move to the nats-server', async t => {
    const warnings = t.capture(process, 'emitWarning')
    const store = await program(at(linksPort))
    t.teardown(() => store.close())
    await Promise.all(
      Array.from({ length: 30 }, (_, key) => store.bucket('parts').set(`part-${key}`, key, { timeoutMs: patientMs }))
    )
    t.same(
      warnings().map(({ args }) => args[1]),
      [{ code: 'CARILLON_THREAD_PORT' }]
    )
    const hosts = await command(at(linksPort + 1))
    t.teardown(() => hosts.close())
    fits(t, await hosts.admin('bucket-get', { bucket: 'parts' }, patientMs), { bucket: 'parts' })
  })

  await t.test('null as options → an error that says so', async t => {
    const store = await host!.store()
    const message = 'options must be an object, not null'
    for (const call of [
      connect(null!),
      store.bucket('b').set('k', 1, null!),
      store.bucket('b').put('k', 1, null!),
      startHost(null!)
    ])
      await rejectsWith(t, call, { message })
  })

  await t.test('an outage → adapters fail at once; consumers that begin wait; all work once it is over', async t => {
    const relay = await relayTo(t, ports.natsPort, relayPort)
    const store = await connect({ servers: relay.url, cluster, timeoutMs: 1_500, connectTimeoutMs: patientMs })
    t.teardown(() => store.close())
    const [keyv, sessions, hits] = [new KeyvCarillon(store), new SessionStore({ store }), new RateLimitStore({ store })]
    await until('a set', () => keyv.set('page', 'old').catch(() => false))
    relay.cut()
    const noConnection = { code: 'unavailable', outcome: 'refused', message: /^there has been no connection to the store for/ }
    await until('a refusal', () => keyv.get('x').then(Boolean, (error: Error) => noConnection.message.test(error.message)))

    const { requests } = store.figures()
    const calls = [
      keyv.set('page', 'new'),
      keyv.getMany(['a']),
      keyv.delete('b'),
      keyv.clear(),
      sessions.get('id'),
      hits.increment('ip')
    ]
    await Promise.all(calls.map(call => rejectsWith(t, call, noConnection)))
    t.equal(store.figures().requests, requests, 'no request has waited')

    const seen = new Set<string>()
    const orders = store.bucket('orders')
    for (const [name, events] of Object.entries({
      group: orders.changes({ group: 'g' }),
      feed: orders.changes(),
      watch: orders.watch()
    }))
      void events[Symbol.asyncIterator]()
        .next()
        .then(() => seen.add(name))
    void store.withJobs('mails').work({ send: () => void seen.add('worker') }, { onError() {} })
    await rejectsWith(t, orders.get('x', { timeoutMs: 4_000 }), { message: /^get: there is no connection to the cluster: tried/ })
    await relay.restore()
    await orders.get('x', { timeoutMs: patientMs })
    t.equal(await keyv.get('page'), undefined, 'the first call is sent, and does not serve what a failed set has left')
    const own = await host!.store()
    await own.withJobs('mails').update('m', (_, jobs) => (jobs.set('send', null), 1))
    await until(
      'all consumers',
      () =>
        own
          .bucket('orders')
          .set('o', 1)
          .then(() => seen.size === 4),
      patientMs
    )
  })

  await t.test('a host has another port in join → its log says which', async t => {
    const warnings: string[] = []
    const none = (): void => {}
    const log = { debug: none, info: none, error: none, warn: (_: object, text: string) => void warnings.push(text) }
    const seeds = [ports.httpPort, ports.natsPort].map(port => `127.0.0.1:${port}`)
    const anyPorts = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0 }
    const data = join(temporaryDirectory(t), 'late')
    const late = await startHost({ name: 'late', cluster, data, join: seeds, threads: 1, log, ...anyPorts })
    t.teardown(() => late.stop())
    const named = () => warnings.flatMap(text => /because (.*): use that host’s route.port/.exec(text)?.[1] ?? [])
    await until('the warnings', () => named().length === 2, patientMs)
    t.same(named(), [`${seeds[0]} is an HTTP port`, `${seeds[1]} is a port for NATS clients`])
  })
})

t.test('a client starts in a secured cluster', async t => {
  const { ca, token, optionsOf } = await securedFiles(t, ['127.0.0.1'])
  const [host] = await startHosts(t, [optionsOf('127.0.0.1')])
  const terms = { tls: { ca }, timeoutMs: patientMs, connectTimeoutMs: patientMs }
  const body = JSON.stringify({ user: 'shop', role: 'writer', grants: ['visits'] })
  const writer = JSON.parse((await askTls(`${host!.http}/api/v1/users`, { ca, token, method: 'POST', body })).body) as {
    token: string
  }

  await t.test('another port, or another name of the cluster → the error names that, not TLS or credentials', async t => {
    const start = (server: string, cluster = 'carillon') =>
      connectCluster({ servers: [server], cluster, token: writer.token, tls: { ca }, connectTimeoutMs: patientMs })
    await rejectsWith(t, start(host!.http.replace('https', 'tls')), { message: /is an HTTP port/ })
    await rejectsWith(t, start(`tls://${host!.route}`), { message: /is a route port/ })
    await rejectsWith(t, start(host!.nats, 'yard'), { message: /is named carillon, not yard/ })
  })

  await t.test('a writer configures a bucket → only a call that changes nothing succeeds', async t => {
    const store = await connect({ servers: host!.nats, token: writer.token, ...terms })
    t.teardown(() => store.close())
    const visits = store.bucket('visits')
    const refusal = { code: 'forbidden', message: /needs the role operator/ }
    await rejectsWith(t, visits.configure({ type: 'counter' }), refusal)
    const set = await (await host!.store()).bucket('visits').configure({ type: 'counter', ttl: 60 })
    for (const same of [{ type: 'counter' }, { ttl: 60, jobs: 'off', n: undefined }, { preset: 'balanced' }, set] as const)
      t.same(await visits.configure(same), set)
    for (const other of [{ type: 'counter', ttl: 61 }, { ttl: null }, { preset: 'read-fast' }, { tll: 60 } as object] as const)
      await rejectsWith(t, visits.configure(other), refusal)
    await rejectsWith(t, store.bucket('foreign').configure({ ttl: 0 }), refusal)
    t.same(await visits.properties(), set)
  })
})
