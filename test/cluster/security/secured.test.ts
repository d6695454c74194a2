// test: gate, seconds 360
import { connect as connectNats } from 'nats'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { AuditShown } from '../../../ops/audit/audit.ts'
import { connect } from '../../../api/client/client.ts'
import type { Host, HostOptions } from '../../../deploy/host.ts'
import { natsTls } from '../../../bus/nats/nats-tls.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { freeBasePort, hostsUpIn, temporaryDirectory } from '../cluster-rig.ts'
import { type OpenPort, openPortsOf, ownChildren, saidTo } from './open-ports.ts'
import { hasProc } from '../processes.ts'
import { askTls, securedFiles, startHosts } from './secured-rig.ts'
import { benchAtEveryDoor } from '../doors/bench-doors.ts'
import { certificateLogins } from './certificate-logins.ts'
import {
  adminsChangeThemselves,
  groupsOfUsers,
  jobRequestsOfUsers,
  jobsOfWriter,
  removalWithoutRoom,
  unattendedBackup,
  usersAtEveryDoor
} from './user-access.ts'

interface Cluster {
  readonly hosts: readonly { readonly name: string; readonly state: string; readonly http: string; readonly nats: string }[]
}

/** Long enough for a busy machine. */
const timeoutMs = 30_000

t.test('three hosts on separate addresses with TLS and credentials → one cluster, reachable over TLS at every host', async t => {
  const addresses = ['127.0.0.2', '127.0.0.3', '127.0.0.4']
  const secured = await securedFiles(t, addresses)
  const { ca, token } = secured
  const data = temporaryDirectory(t)
  // The benchmark learns it from the ring.
  const httpPort = (await freeBasePort()) + 1
  const httpThreadsPort = httpPort + 1
  const hosts = await startHosts(
    t,
    addresses.map(bind => ({ bind, httpPort, httpThreadsPort, data: `${data}/${bind}`, ...secured.optionsOf(bind) }))
  )
  const viewOf = async (http: string): Promise<Cluster> =>
    JSON.parse((await askTls(`${http}/api/v1/cluster`, { ca, token })).body) as Cluster
  for (const host of hosts) {
    await until(`${host.name} sees all hosts as up`, async () => hostsUpIn(await viewOf(host.http)) === 3, 60_000)
    await until(
      `${host.name} reports without credentials that it is ready`,
      async () => (await askTls(`${host.http}/healthz?ready`, { ca })).status === 200,
      60_000
    )
  }
  const { hosts: seen } = await viewOf(hosts[0]!.http)
  t.same(seen.map(each => each.nats).toSorted(), hosts.map(each => each.nats).toSorted())
  t.ok(seen.every(({ http, nats }) => http.startsWith('https://127.0.0.') && nats.startsWith('tls://127.0.0.')))

  const store = await connect({
    servers: hosts.map(host => host.nats),
    token,
    tls: { ca },
    timeoutMs,
    connectTimeoutMs: timeoutMs
  })
  t.teardown(() => store.close())
  const bucket = store.bucket<number>('secured')
  for (let turn = 0; turn < 100; turn += 10)
    await Promise.all(Array.from({ length: 10 }, (_, index) => bucket.put(`k${turn + index}`, turn + index, { w: 3 })))
  t.equal((await bucket.get('k42', { r: 3 }))?.value, 42)
  for (const host of hosts) {
    const { status, body } = await askTls(`${host.http}/api/v1/store/k7?bucket=secured&r=3&timeout=${timeoutMs}`, { ca, token })
    fits(t, [status, JSON.parse(body)], [200, { value: 7 }], host.name)
  }
  await until(
    'hosts have direct TLS links to each other’s threads',
    async () => {
      await Promise.all(Array.from({ length: 10 }, (_, index) => bucket.put(`near-${index}`, index, { w: 3 })))
      const pages = await Promise.all(hosts.map(host => askTls(`${host.http}/metrics`, { ca, token })))
      return pages.every(({ body }) => /^carillon_bus_direct_links\S* [1-9]/m.test(body))
    },
    60_000
  )

  const open = async (url: string, pass: string) => {
    const connection = await connectNats({ servers: url, user: 'app', pass, ...natsTls({ ca }, url), reconnect: false })
    t.teardown(() => connection.close())
    return connection
  }
  const atServer = await open(hosts[1]!.nats, token)
  const { url } = (await atServer.request('carillon.c.h2.data-0-link.~', '', { timeout: timeoutMs })).json<{ url: string }>()
  t.match(url, /^tls:\/\/127\.0\.0\.3:/)
  await t.rejects(open(url, 'guess'), /Authorization Violation/)
  const atThread = await open(url, token)
  const found = await atThread.request('carillon.kv.get.secured.k42', '', { timeout: timeoutMs })
  t.equal(found.string(), '42', 'any NATS client can use the port of a data thread, with TLS and the token')

  await t.test('the HTTP port of a data thread → the same TLS, tokens and grants as the main one', async t => {
    const url = (key: string) =>
      `https://${addresses[0]}:${httpThreadsPort}/api/v1/buckets/secured/keys/${key}?timeout=${timeoutMs}`
    const users = `${hosts[0]!.http}/api/v1/users`
    const body = JSON.stringify({ user: 'thread', role: 'writer', grants: ['secured:k'] })
    const user = { ca, token: JSON.parse((await askTls(users, { ca, token, method: 'POST', body })).body).token as string }
    t.equal((await askTls(url('k42'), { ca })).status, 401)
    fits(t, await askTls(url('k42'), user), { status: 200, body: /^42$/ })
    t.equal((await askTls(url('near-1'), user)).status, 403)
    t.equal((await askTls(`${url('k-new')}&w=3`, { method: 'PUT', body: '5', ...user })).status, 201)
    t.equal((await bucket.get('k-new'))?.value, 5)
    await askTls(`${users}/thread`, { ca, token, method: 'DELETE' })
    await until(
      'the removed user is refused',
      async () => (await askTls(url('k42'), user).catch(() => undefined))?.status === 401
    )
  })
  await t.test('users with roles and grants, at every door', t => usersAtEveryDoor(t, { hosts, ca, token }))
  await t.test('since in a group, at every door → only its owner or an operator moves it', t =>
    groupsOfUsers(t, { hosts, ca, token })
  )
  await t.test('a backup by a user → a reader sees its time at every host', t => unattendedBackup(t, { hosts, ca, token }))
  await t.test('jobs of a writer → they run after the set-up and with two grants; errors name what is missing', t =>
    jobsOfWriter(t, { hosts, ca, token })
  )
  await t.test('requests for jobs, at every door → a grant for a prefix reaches no other key', t =>
    jobRequestsOfUsers(t, { hosts, ca, token })
  )
  await t.test('the benchmark, as a user, at every door', t => benchAtEveryDoor(t, hosts[0]!, ca, token))
  await t.test('admins that change themselves', t => adminsChangeThemselves(t, { hosts, ca, token }))
  await t.test('a host cannot replace its files → it refuses a removed user at once, and saves that later', t =>
    removalWithoutRoom(t, { hosts, ca, token }, `${data}/${addresses[1]}`)
  )
})

t.test(
  'the founder restarts with seeds that include itself → the same cluster; without its data → it founds no second one',
  async t => {
    const addresses = ['127.0.0.2', '127.0.0.3']
    const secured = await securedFiles(t, addresses)
    const { ca, token } = secured
    const base = await freeBasePort()
    const ports = [base + 1, base + 2]
    const seeds = addresses.map((address, index) => `tls://${address}:${ports[index]}`)
    const data = temporaryDirectory(t)
    const optionsOf = (index: number, from: readonly string[]): HostOptions => {
      const bind = addresses[index]!
      return { bind, data: `${data}/h${index + 1}`, routePort: ports[index]!, seeds: from, ...secured.optionsOf(bind) }
    }
    const sees = async (host: Host | undefined): Promise<number> =>
      hostsUpIn(JSON.parse((await askTls(`${host?.http}/api/v1/cluster`, { ca, token })).body))
    const [founder, second] = await startHosts(t, [optionsOf(0, []), optionsOf(1, seeds)])
    await until('both hosts are up', async () => (await sees(second)) === 2, 60_000)
    await founder!.stop()
    const [restarted] = await startHosts(t, [optionsOf(0, seeds)])
    await until('the founder is back', async () => (await sees(restarted)) === 2, 60_000)
    await restarted!.stop()
    await second!.stop()
    const [wiped] = await startHosts(t, [{ ...optionsOf(0, seeds), data: `${data}/wiped` }])
    const { status } = await askTls(`${wiped!.http}/healthz?ready`, { ca })
    t.equal(status, 503, 'without data, it waits for seeds that know the cluster')
  }
)

t.test('I25: a host with TLS and a token → its ports tell callers without credentials only that it is alive', async t => {
  const secured = await securedFiles(t, ['127.0.0.2'])
  const strangers = await securedFiles(t, ['127.0.0.2'])
  const { ca, token } = secured
  const monitorPort = (await freeBasePort()) + 1
  const logged: string[] = []
  const keep = (fields: object, text: string): void => void logged.push(`${text} ${JSON.stringify(fields)}`)
  const log = { debug: keep, info: keep, warn: keep, error: keep }
  const opsPort = monitorPort + 1
  const options = { bind: '127.0.0.2', ...secured.optionsOf('127.0.0.2'), monitorPort, opsPort, logLevel: 'debug', log } as const
  const [host] = await startHosts(t, [options])
  if (host === undefined) throw new Error('no host')
  for (const http of [host.http, `https://127.0.0.2:${opsPort}`]) {
    t.equal((await askTls(`${http}/healthz`, { ca })).status, 200)
    t.same(Object.keys(JSON.parse((await askTls(`${http}/healthz?ready`, { ca })).body)), ['status'], 'no details')
    for (const path of ['/', '/readyz', '/metrics', '/docs/json', '/openapi.json', '/api/v1/cluster', '/api/v1/store/k']) {
      for (const method of ['GET', 'PUT', 'POST', 'DELETE']) {
        t.equal((await askTls(http + path, { ca, method })).status, 401, `${method} ${path}`)
        t.equal(
          (await askTls(http + path, { ca, method, token: strangers.token })).status,
          401,
          `${method} ${path}, with a wrong token`
        )
      }
    }
    await t.rejects(askTls(`${http}/healthz`, { ca: strangers.ca }), 'another authority')
    await t.rejects(fetch(http.replace('https', 'http') + '/healthz'), 'no TLS')
  }

  const login = { servers: host.nats, reconnect: false, ...natsTls({ ca }, host.nats) }
  await t.rejects(connectNats(login), /authorization/i)
  await t.rejects(connectNats({ ...login, user: 'app', pass: strangers.token }), /authorization/i)
  for (const user of ['internal', 'door', 'system', 'route'])
    await t.rejects(connectNats({ ...login, user, pass: token }), /authorization/i, `the token is not ${user}’s password`)
  await (await connectNats({ ...login, user: 'app', pass: token })).close()

  const monitor = `http://127.0.0.1:${monitorPort}`
  t.same(await (await fetch(`${monitor}/healthz`)).json(), { status: 'alive' })
  for (const page of ['', 'varz', 'connz', 'routez', 'subsz', 'accountz', 'jsz', 'debug/vars', 'nothing']) {
    const answer = await fetch(`${monitor}/${page}`)
    t.equal(answer.status, 401, `the monitor, /${page}`)
    t.notMatch(await answer.text(), /server_id|version/)
  }
  const headers = { authorization: `Bearer ${token}` }
  for (const page of ['varz', 'connz', 'routez', 'subsz']) {
    const answer = await fetch(`${monitor}/${page}`, { headers })
    t.equal(answer.status, 200, `the monitor with the token, /${page}`)
    t.type(await answer.json(), 'object')
  }
  fits(t, await (await fetch(`${monitor}/varz`, { headers })).json(), { server_name: 'h1' })
  t.equal((await fetch(`${monitor}/jsz`, { headers })).status, 404)

  // Whatever else the host listens on: found by the system, so that no new port is forgotten.
  const ports = hasProc ? [process.pid, ...ownChildren()].flatMap(openPortsOf) : []
  t.ok(!hasProc || ports.length >= 7, 'HTTP, operations, NATS, direct links, routes, the monitor, and subscriptions of events')
  const check = async (port: OpenPort): Promise<void> => {
    const where = `${port.address}:${port.port}`
    t.notMatch(await saidTo('GET /varz HTTP/1.1\r\nHost: x\r\n\r\n', port), / 200 /, where)
    const received = await saidTo('CONNECT {"verbose":true}\r\nPING\r\n', port)
    t.notMatch(received, /\+OK|PONG/, where)
    if (!received.startsWith('INFO ')) return
    const how = received.includes('"tls_required":true') ? login : { reconnect: false }
    await t.rejects(connectNats({ ...how, servers: where, timeout: 2_000 }), `${where}, without credentials`)
  }
  await Promise.all(ports.map(check))

  t.ok(logged.some(line => line.includes('authentication error')))
  const audit = JSON.parse((await askTls(`${host.http}/api/v1/audit?limit=1000`, { ca, token })).body) as AuditShown
  const refused = audit.entries.filter(({ kind }) => kind === 'refusal')
  for (const door of ['http', 'nats', 'monitor'])
    t.ok(
      refused.some(entry => entry.door === door && entry.address !== null),
      door
    )
  t.equal(audit.entries.length, refused.length, 'nothing was changed')
  const kept = await askTls(`${host.http}/api/v1/log?limit=1000`, { ca, token })
  fits(t, JSON.parse(kept.body).lines[0], { host: 'h1' })
  for (const secret of [token, secured.clusterSecret, strangers.token])
    t.same(
      [...logged, kept.body, JSON.stringify(audit)].filter(text => text.includes(secret)),
      [],
      'no secret is logged'
    )
})

t.test('a host that requires client certificates → HTTP and NATS refuse clients without one', async t => {
  const secured = await securedFiles(t, ['127.0.0.2', 'client.example'])
  const { ca, token } = secured
  // Clients learn it from the ring.
  const httpPort = (await freeBasePort()) + 1
  const opsPort = httpPort + 1
  const options = { bind: '127.0.0.2', httpPort, opsPort, ...secured.optionsOf('127.0.0.2'), tlsClients: 'certificate' } as const
  const [host] = await startHosts(t, [options])
  const { cert, key } = secured.certificateOf('client.example')
  for (const http of [host!.http, `https://127.0.0.2:${opsPort}`]) {
    await t.rejects(askTls(`${http}/healthz`, { ca }))
    t.equal((await askTls(`${http}/healthz`, { ca, cert, key })).status, 200)
    t.equal((await askTls(`${http}/readyz`, { ca, cert, key })).status, 401, 'the token is still required')
  }

  const login = { servers: host!.nats, token, connectTimeoutMs: timeoutMs, timeoutMs }
  await rejectsWith(t, connect({ ...login, tls: { ca } }), { code: 'unavailable' })
  const store = await connect({ ...login, tls: { ca, cert, key } })
  await store.bucket('b').put('k', 1)
  await store.close()

  await t.test('a certificate of a user → it logs in without a token, at every door, until the user is removed', t =>
    certificateLogins(t, { host: host!, secured, admin: { ca, cert, key, token } })
  )
})
