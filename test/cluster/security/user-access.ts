import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { headers as natsHeaders, type NatsConnection } from 'nats'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { AuditShown } from '../../../ops/audit/audit.ts'
import type { UserChanged } from '../../../ops/users/users.ts'
import { leaseMs } from '../../../actors/feed/feed-protocol.ts'
import SessionStore from '../../../api/adapters/express-session.ts'
import RateLimitStore from '../../../api/adapters/rate-limit.ts'
import { connect } from '../../../api/client/client.ts'
import type { JobBucket } from '../../../api/jobs/job-bucket.ts'
import { connectToNats } from '../../../bus/nats/nats-connect.ts'
import { natsTls } from '../../../bus/nats/nats-tls.ts'
import { connectCluster } from '../../../cli/connection/nats-cluster.ts'
import type { Host } from '../../../deploy/host.ts'
import { usersFileIn } from '../../../deploy/security/users-file.ts'
import { stateFile } from '../../../storage/directory/state-files.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { askTls } from './secured-rig.ts'

interface Place {
  readonly hosts: readonly Host[]
  readonly ca: string
  /** Of the cluster. */
  readonly token: string
}

const timeoutMs = 30_000
/** A revoked token must end everywhere within this time. */
const revokedMsMax = 5_000

/** Users at every door of a running cluster: what they may, what they may not, and that a removed one is out at once. */
export async function usersAtEveryDoor(t: Test, { hosts, ca, token }: Place): Promise<void> {
  const send = async (method: string, path: string, body?: unknown): Promise<UserChanged> => {
    const text = body === undefined ? {} : { body: JSON.stringify(body) }
    return JSON.parse((await askTls(`${hosts[0]!.http}${path}`, { ca, token, method, ...text })).body) as UserChanged
  }
  const shop = await send('POST', '/api/v1/users', { user: 'shop', role: 'writer', grants: ['mine', 'secured:k4'] })
  const other = await send('POST', '/api/v1/users', { user: 'other', role: 'operator', grants: [] })
  fits(t, [shop.unconfirmed, other.unconfirmed], [[], []], 'all hosts know the users')
  const own = { ca, token: shop.token! }

  for (const { http, name } of hosts) {
    const statusOf = async (path: string): Promise<number> => (await askTls(http + path, own)).status
    t.equal(await statusOf('/api/v1/store/k42?bucket=secured&r=3'), 200, `${name}, a key of the grant`)
    t.equal(await statusOf('/api/v1/store/k7?bucket=secured'), 403, `${name}, another key of the bucket`)
    t.equal(await statusOf('/api/v1/users'), 403)
  }
  await natsDoors(t, { hosts, ca, token }, { name: 'shop', token: shop.token! }, other.token!)
  const { entries } = JSON.parse((await askTls(`${hosts[0]!.http}/api/v1/audit?limit=1000`, { ca, token })).body) as AuditShown
  for (const [kind, door, user] of [
    ['refusal', 'http', 'shop'],
    ['refusal', 'nats', 'shop'],
    ['refusal', 'link', 'shop'],
    ['refusal', 'nats', 'other'],
    ['act', 'nats', null]
  ] as const)
    t.ok(
      entries.some(entry => entry.kind === kind && entry.door === door && entry.user === user),
      `the audit has each ${kind} of ${user ?? 'the token'} over ${door}`
    )
  t.same(
    entries.filter(({ address }) => address?.startsWith('127.') !== true),
    [],
    'and from where it came'
  )

  const servers = hosts.map(host => host.nats)
  const store = await connect({ servers, token: shop.token, tls: { ca }, timeoutMs, connectTimeoutMs: timeoutMs })
  t.teardown(() => store.close())
  const mine = store.bucket<number>('mine')
  // The first requests go through the nats-servers, later ones directly to the threads.
  for (let turn = 0; turn < 20; turn++) await Promise.all([mine.put(`k${turn}`, turn, { w: 3 }), mine.put(`l${turn}`, turn)])
  t.equal((await mine.get('k7', { r: 3 }))?.value, 7)
  t.equal((await store.bucket('secured').get('k42'))?.value, 42)
  const secured = store.bucket('secured')
  await rejectsWith(t, secured.get('k7'), { code: 'forbidden' })
  await rejectsWith(t, secured.put('k7', 1), { code: 'forbidden' })
  await rejectsWith(t, store.bucket('x').delete('k'), { code: 'forbidden' })
  await rejectsWith(t, store.lock('a'), { code: 'forbidden', message: /carillon grant shop _locks/ })
  for (const grant of ['_locks', '_locks:shop-']) {
    const { token } = await send('POST', '/api/v1/users', { user: `locker${grant.length}`, role: 'writer', grants: [grant] })
    const locker = await connect({ servers, token, tls: { ca }, timeoutMs, connectTimeoutMs: timeoutMs })
    t.teardown(() => locker.close())
    const first = await locker.lock('shop-1', { ttl: 600 })
    const second = locker.lock('shop-1')
    await rejectsWith(t, locker.lock('shop-1', { waitMs: 200 }), { code: 'timeout' })
    await first.release()
    t.ok((await second).fence > first.fence, `a user with the grant ${grant} waits for a lock, and gets it`)
    await locker.close()
    await send('DELETE', `/api/v1/users/locker${grant.length}`)
  }

  const hits = new RateLimitStore({ store, bucket: 'mine' })
  const sessions = new SessionStore({ store, bucket: 'mine' })
  await sessions.set('id', { cookie: { originalMaxAge: null }, visits: 1 })
  t.same([(await hits.increment('client')).totalHits, (await sessions.get('id'))?.visits], [1, 1], 'adapters need no operator')
  await Promise.all([hits.resetAll(), sessions.clear()])
  t.same([await hits.get('client'), await sessions.length()], [undefined, 0])

  const feed = mine.changes()
  await feed.ready()
  const endings = [feed, mine.watch()].map(async events => {
    for await (const _ of events);
  })
  const ended = Promise.all(endings.map(ending => rejectsWith(t, ending, { code: 'unauthorized' })))
  const connections = await Promise.all(hosts.map(({ nats }) => login(t, nats, ca, 'shop', shop.token!)))
  const startedMs = performance.now()
  t.same((await send('DELETE', '/api/v1/users/shop')).unconfirmed, [])
  await Promise.all(connections.map(connection => connection.closed()))
  for (const { http } of hosts) t.equal((await askTls(`${http}/api/v1/store/k42?bucket=secured`, own)).status, 401)
  const tookMs = performance.now() - startedMs
  for (const { nats } of hosts) await t.rejects(login(t, nats, ca, 'shop', shop.token!), /authorization/i)
  await rejectsWith(t, mine.get('k7'), { code: 'unauthorized' })
  await ended
  await rejectsWith(t, store.admin('cluster'), { code: 'unauthorized', message: /expired or were revoked/ })
  t.ok(tookMs < revokedMsMax, `a removed user was out everywhere after ${Math.round(tookMs)} ms`)
}

export async function jobsOfWriter(t: Test, { hosts, ca, token }: Place): Promise<void> {
  const storeOf = async (token: string | undefined) => {
    const store = await connect({
      servers: hosts.map(host => host.nats),
      token,
      tls: { ca },
      timeoutMs,
      connectTimeoutMs: timeoutMs
    })
    t.teardown(() => store.close())
    return store
  }
  const tokens = []
  for (const [user, grants] of Object.entries({
    both: ['orders', '_jobs-orders'],
    values: ['orders'],
    times: ['_jobs-orders']
  })) {
    const body = JSON.stringify({ user, role: 'writer', grants })
    const added = await askTls(`${hosts[0]!.http}/api/v1/users`, { ca, token, method: 'POST', body })
    tokens.push((JSON.parse(added.body) as UserChanged).token)
  }
  const [both, values, times] = await Promise.all(tokens.map(async each => (await storeOf(each)).withJobs('orders')))
  const place = (orders: JobBucket) => orders.update('o-1', (_, jobs) => (jobs.set('mail', null), 'placed'))
  const refuses = async (orders: JobBucket, message: RegExp): Promise<void> => {
    await rejectsWith(t, place(orders), { code: 'forbidden', outcome: 'refused', message })
    await rejectsWith(t, orders.work({ mail() {} }), { code: 'forbidden', message })
  }

  await refuses(both!, /carillon bucket set orders type=consistent jobs=on/)
  const envelopes = (await storeOf(token)).bucket('orders')
  await envelopes.configure({ type: 'consistent', jobs: 'on' })
  await refuses(values!, /carillon grant values _jobs-orders/)
  await refuses(times!, /carillon grant times orders/)
  t.equal(await envelopes.get('o-1'), undefined)

  await place(both!)
  const stop = new AbortController()
  await both!.work({ mail: () => stop.abort() }, { signal: stop.signal })
  t.same([(await both!.get('o-1'))?.value, await both!.jobsOf('o-1')], ['placed', []])
}

/** The key of a request for jobs is in its payload, where no nats-server sees it. */
export async function jobRequestsOfUsers(t: Test, { hosts, ca, token }: Place): Promise<void> {
  const { http, nats } = hosts[0]!
  const store = await connect({ servers: [nats], token, tls: { ca }, timeoutMs, connectTimeoutMs: timeoutMs })
  t.teardown(() => store.close())
  const bills = store.withJobs('bills')
  const before = await bills.update('us.1', () => 'private')
  const post = (path: string, as: string, body: string) =>
    askTls(`${http}/api/v1/${path}`, { ca, token: as, method: 'POST', body })
  const requests = ['{"op":"get","key":"us.1"}', '{"op":"write","key":"us.1","value":"taken","jobs":{"mail":{"delay":3600}}}']
  const outcomesOf = async (user: string, grants: readonly string[]): Promise<string[]> => {
    const own = (JSON.parse((await post('users', token, JSON.stringify({ user, role: 'writer', grants }))).body) as UserChanged)
      .token!
    const atServer = await login(t, nats, ca, user, own)
    const { url } = (await atServer.request('carillon.link.h1.data-0', '', { timeout: timeoutMs })).json<{ url: string }>()
    const connections = [atServer, await login(t, url, ca, user, own)]
    const outcomes = new Set<string>()
    for (const body of requests) {
      outcomes.add(`http ${(await post('buckets/bills/jobs', own, body)).status}`)
      t.ok([400, 403].includes((await post('buckets/bills%00eu./jobs', own, body)).status), 'a prefix in the name of the bucket')
      for (const connection of connections)
        for (const end of ['jobs.bills', 'jobs.bills.eu.1', '@.jobs.bills', '@.jobs.bills.eu.1'])
          outcomes.add(`${end} ${await outcomeAt(connection, `carillon.kv.${end.replace('@', `@${user}`)}`, body)}`)
    }
    await Promise.all(connections.map(connection => connection.close()))
    return [...outcomes]
  }
  const refused = ['http 403', 'jobs.bills denied', 'jobs.bills.eu.1 denied', '@.jobs.bills 403', '@.jobs.bills.eu.1 400']
  t.same(await outcomesOf('prefix', ['bills:eu.', '_jobs-bills']), refused)
  t.same(await outcomesOf('prefixes', ['bills:eu.', '_jobs-bills:eu.']), refused)
  t.same(await outcomesOf('half', ['bills']), refused)
  t.equal((await bills.get('us.1'))?.etag, before.etag)
  const served = ['http 200', 'jobs.bills 200', 'jobs.bills.eu.1 denied', '@.jobs.bills 200', '@.jobs.bills.eu.1 400']
  t.same(await outcomesOf('whole', ['bills', '_jobs-bills']), served)
}

/** @returns the status of the reply, or `denied`. A server may name the mapped subject then, so the request itself stays open */
function outcomeAt(connection: NatsConnection, subject: string, body: string): Promise<string> {
  const denial = async (): Promise<string> => {
    for await (const status of connection.status()) if (status.type === 'error') return outcomeOf(status.error)
    return 'closed'
  }
  const outcomeOf = ({ message }: Error): string => (/permissions violation/i.test(message) ? 'denied' : message)
  const reply = connection.request(subject, body, { timeout: timeoutMs })
  return Promise.race([denial(), reply.then(({ headers }) => headers?.get('Nats-Service-Error-Code') || '200', outcomeOf)])
}

/** Admins that change themselves. Each step follows the reply to the one before without a pause. */
export async function adminsChangeThemselves(t: Test, { hosts, ca, token }: Place): Promise<void> {
  const { http, nats } = hosts[0]!
  const post = async (path: string, as: string, body?: object): Promise<UserChanged> => {
    const text = body === undefined ? {} : { body: JSON.stringify(body) }
    return JSON.parse(
      (await askTls(`${http}/api/v1/users${path}`, { ca, token: as, method: 'POST', ...text })).body
    ) as UserChanged
  }
  const statusesWith = (as: string): Promise<number[]> =>
    Promise.all(hosts.map(async host => (await askTls(`${host.http}/api/v1/access`, { ca, token: as })).status))
  const [accepted, refused] = [hosts.map(() => 200), hosts.map(() => 401)]
  const first = (await post('', token, { user: 'boss', role: 'admin' })).token!
  const { token: second, unconfirmed } = await post('/boss/token', first)
  t.same(unconfirmed, [])
  t.same(await Promise.all([statusesWith(first), statusesWith(second!)]), [refused, accepted], 'over HTTP the new token arrives')

  const connection = await login(t, nats, ca, 'boss', second!)
  const reply = await connection.request('carillon.admin.@boss.user-rotate', '{"user":"boss"}', { timeout: timeoutMs })
  fits(t, reply.json(), { code: 'bad_request', detail: /cannot replace its own token over NATS/ })
  t.same(await statusesWith(second!), accepted, 'the refusal changes nothing')
  connection.publish('carillon.admin.@boss.user-remove', '{"user":"boss"}', { reply: '_INBOX.boss.1' })
  await until('it has removed itself', async () => (await statusesWith(second!)).every(status => status === 401), timeoutMs)
}

/** @param data data directory of the second host */
export async function removalWithoutRoom(t: Test, { hosts, ca, token }: Place, data: string): Promise<void> {
  const [users, host] = [`${hosts[0]!.http}/api/v1/users`, hosts[1]!]
  const added = await askTls(users, { ca, token, method: 'POST', body: '{"user":"thief","role":"operator"}' })
  const stolen = (JSON.parse(added.body) as UserChanged).token!
  const connection = await login(t, host.nats, ca, 'thief', stolen)
  // A folder in the place of a temporary file fails like a full disk, on any system.
  const obstacles = [`${stateFile(data, 'users')}.new`, `${data}/nats/nats-server.conf.new`]
  for (const path of obstacles) mkdirSync(path)

  const removed = await askTls(`${users}/thief`, { ca, token, method: 'DELETE' })
  t.same((JSON.parse(removed.body) as UserChanged).unconfirmed, [host.name], 'it would forget the change in a restart')
  await until('its NATS connection is closed', () => connection.isClosed(), revokedMsMax)
  await t.rejects(login(t, host.nats, ca, 'thief', stolen), /authorization/i)
  t.equal((await askTls(`${host.http}/api/v1/access`, { ca, token: stolen })).status, 401)
  t.match((await askTls(`${host.http}/metrics`, { ca, token })).body, /^carillon_user_saves_failed_total\S* [1-9]/m)

  for (const path of obstacles) rmdirSync(path)
  await until('the removal is saved', () => usersFileIn(data).load()['thief']?.isRemoved === true, timeoutMs)
}

/** Each group is made at one door, and then gets a later position as `since` at another, or from another user. */
export async function groupsOfUsers(t: Test, { hosts, ca, token }: Place): Promise<void> {
  const open = async (token: string) => {
    const store = await connect({ servers: hosts[0]!.nats, token, tls: { ca }, timeoutMs, connectTimeoutMs: timeoutMs })
    t.teardown(() => store.close())
    return store
  }
  const admin = await open(token)
  const add = async (user: string, role: 'reader' | 'operator') => ({
    user,
    pass: (await admin.admin('user-add', { user, role, grants: ['ledger'] })).token!
  })
  const doorsOf = async ({ user, pass }: { user: string; pass: string }) => {
    const ledger = (await open(pass)).bucket('ledger')
    const connection = await login(t, hosts[1]!.nats, ca, user, pass)
    const over = (subject: string) => async (group: string, since?: string) => {
      const ask = (more: object) =>
        connection.request(subject, JSON.stringify({ group, member: 'm', ...more }), { timeout: timeoutMs })
      const { number } = (await ask({ since })).json<{ number: number }>()
      await ask({ seen: number, leave: true, handled: 0, failed: false })
    }
    const client = async (group?: string, since?: string): Promise<string> => {
      const feed = ledger.changes({ group, since, onGap() {} })
      await feed.ready()
      await feed.return()
      return feed.position
    }
    return { client, named: over(`carillon.kv.@${user}.changes.ledger`), plain: over('carillon.kv.changes.ledger') }
  }
  const users = [await add('maker', 'reader'), await add('visitor', 'reader'), await add('keeper', 'operator')] as const
  const [maker, visitor, keeper] = await Promise.all([doorsOf(users[0]), doorsOf(users[1]), doorsOf(users[2])])
  const cases = [
    ['moves', maker.client, maker.named],
    ['moves', maker.named, maker.client],
    ['moves', maker.plain, maker.plain],
    ['moves', maker.client, keeper.client],
    ['moves', maker.client, keeper.named],
    ['stays', maker.client, visitor.client],
    ['stays', maker.client, visitor.named],
    ['stays', maker.plain, visitor.plain],
    ['stays', maker.client, maker.plain]
  ] as const
  await Promise.all(cases.map(([, make], at) => make(`g${at}`)))
  await admin.bucket('ledger').set('entry', 1, { consistency: 'all' })
  // `since` counts only after a lease without requests, and nothing shows when that has passed.
  await pause(leaseMs + 100)
  const now = await maker.client()
  await Promise.all(cases.map(([, , visit], at) => visit(`g${at}`, now)))
  const { groups } = await admin.admin('groups', { bucket: 'ledger' })
  t.same(
    groups.map(({ behind }) => (behind === 0 ? 'moves' : 'stays')),
    cases.map(([outcome]) => outcome)
  )
}

async function login(t: Test, url: string, ca: string, user: string, pass: string): Promise<NatsConnection> {
  const inboxes = user === 'app' ? {} : { inboxPrefix: `_INBOX.${user}` }
  const connection = await connectToNats({ servers: url, user, pass, ...natsTls({ ca }, url), ...inboxes, reconnect: false })
  t.teardown(() => connection.close())
  return connection
}

async function natsDoors(t: Test, place: Place, shop: { name: string; token: string }, operator: string): Promise<void> {
  const { hosts, ca, token } = place
  const [first] = hosts
  const asShop = await login(t, first!.nats, ca, shop.name, shop.token)
  const asApp = await login(t, first!.nats, ca, 'app', token)
  const { url } = (await asShop.request('carillon.link.h1.data-0', '', { timeout: timeoutMs })).json<{ url: string }>()
  const atThread = await login(t, url, ca, shop.name, shop.token)
  const key = natsHeaders()
  key.set('Carillon-Key', Buffer.from('k7').toString('base64url'))
  const outcomeOf = async (connection: NatsConnection, subject: string, headers = natsHeaders()): Promise<string> => {
    const payload = subject.includes('.put.') ? '1' : ''
    const reply = await connection.request(subject, payload, { timeout: timeoutMs, headers })
    return reply.headers?.get('Nats-Service-Error-Code') || 'done'
  }
  for (const [where, connection] of Object.entries({ 'nats-server': asShop, 'a data thread': atThread })) {
    for (const [subject, wanted, headers] of [
      ['carillon.kv.put.mine.k', 'done'],
      ['carillon.kv.get.mine.k', 'done'],
      ['carillon.kv.@shop.get.secured.k42', 'done'],
      ['carillon.kv.@shop.get.secured.k7', '403'],
      ['carillon.kv.@shop.get.secured', '403', key]
    ] as const)
      t.equal(await outcomeOf(connection, subject, headers), wanted, `${subject} at ${where}`)
    const denied: string[] = []
    void collect(connection, denied)
    for (const subject of closedToShop) connection.publish(subject, '1')
    await connection.flush()
    await until('every other subject is refused', async () => denied.length === closedToShop.length, timeoutMs)
    t.match(denied.join(), /permissions? violation/i, where)
  }
  const operations = JSON.stringify({ keys: ['k42', 'k7'] })
  const batch = await asShop.request('carillon.kv.@shop.batch.secured', operations, { timeout: timeoutMs })
  t.same(
    batch.json<{ results: readonly { status: number }[] }>().results.map(({ status }) => status),
    [200, 403],
    'each key of a batch is checked'
  )
  t.equal(await outcomeOf(asShop, 'carillon.admin.@shop.cluster'), 'done')
  t.equal(await outcomeOf(asShop, 'carillon.admin.@shop.plan.commit'), '403')
  const asOperator = await login(t, first!.nats, ca, 'other', operator)
  t.equal(await outcomeOf(asOperator, 'carillon.admin.@other.buckets'), 'done')
  t.equal(await outcomeOf(asOperator, 'carillon.admin.@other.users'), '403')
  t.equal(await outcomeOf(asOperator, 'carillon.kv.@other.get.mine.k'), '403', 'an operator reads no values without a grant')

  await asApp.request('carillon.admin.bucket-set', '{"bucket":"mine","properties":{"r":2}}', { timeout: timeoutMs })

  const heard: string[] = []
  const denied: string[] = []
  const wanted = [
    'carillon.event.mine.>',
    '_INBOX.>',
    '_INBOX.*',
    '_INBOX.other.>',
    'carillon.event.>',
    'carillon.event.secured.>'
  ]
  for (const subject of [...wanted, 'carillon.>', 'carillon.kv.>', '$SRV.>', '$SYS.>', '>'])
    asShop.subscribe(subject, {
      callback: (error, message) => void (error === null ? heard.push(message.subject) : denied.push(subject))
    })
  await until('all other subscriptions are denied', async () => denied.length === 10, timeoutMs)
  await outcomeOf(asApp, 'carillon.kv.put.secured.k9')
  await outcomeOf(asApp, 'carillon.kv.put.mine.k9')
  await until('events of its own bucket arrive', async () => heard.includes('carillon.event.mine.k9'), timeoutMs)
  t.same(
    heard.filter(subject => !subject.startsWith('carillon.event.mine.') && !subject.startsWith('_INBOX.shop.')),
    [],
    'nothing else arrives'
  )

  // The host may publish everywhere, so a reply must not go where its client could not.
  asShop.publish('carillon.kv.get.mine.k', '', { reply: 'carillon.kv.put.secured.planted' })
  asShop.publish('carillon.link.h1.data-0', '', { reply: 'carillon.kv.put.secured.planted' })
  asShop.publish('$SRV.PING', '', { reply: 'carillon.kv.put.secured.planted' })
  await asShop.flush()
  await pause(100)
  t.equal(await outcomeOf(asApp, 'carillon.kv.get.secured.planted'), '404')
}

/** Subjects to which the user may not publish. */
const closedToShop = [
  'carillon.kv.get.secured',
  'carillon.kv.get.secured.k42',
  'carillon.kv.put.secured.k7',
  'carillon.kv.@other.get.secured.k7',
  'carillon.at.h1.kv.get.secured.k7',
  'carillon.at.h1.kv.@other.get.secured.k7',
  'carillon.any.kv.get.secured.k7',
  'carillon.admin.cluster',
  'carillon.admin.@other.cluster',
  'carillon.c.h1.data-0.~',
  'carillon.c.h1.data-0.~.@other',
  'carillon.c.h1.data-0-link.~',
  'carillon.event.mine.k',
  'carillon.a.h1.data-0.~',
  '_INBOX.other.x',
  '$SYS.REQ.SERVER.PING',
  '$SRV.STATS'
]

async function collect(connection: NatsConnection, errors: string[]): Promise<void> {
  for await (const status of connection.status()) if (status.type === 'error') errors.push(String(status.error))
}

/** An operator that may only read makes backups, and a reader without grants sees their time in the metrics. */
export async function unattendedBackup(t: Test, { hosts, ca, token }: Place): Promise<void> {
  const folder = temporaryDirectory(t)
  const file = (name: string): string => join(folder, name)
  writeFileSync(file('ca.pem'), ca)
  writeFileSync(file('admin'), token)
  const as = async (user: string, ...words: string[]): Promise<string> => {
    const environment = { servers: hosts[0]!.nats, tlsCa: file('ca.pem'), tokenFile: file(user) }
    const terminal = new TestTerminal(undefined, undefined, environment)
    terminal.connect = connectCluster
    t.equal(await run(terminal, ...words, '--connect-timeout', `${timeoutMs}`), 0, terminal.err)
    return terminal.out
  }
  await as('admin', 'user', 'add', 'backup', '--role', 'operator', '--read-only', '*', '--out', file('backup'))
  await as('admin', 'user', 'add', 'prometheus', '--role', 'reader', '--out', file('prometheus'))
  const reader = { ca, token: readFileSync(file('prometheus'), 'utf8').trim() }
  const times = (): Promise<number[]> =>
    Promise.all(
      hosts.map(async ({ http }) => {
        const { body } = await askTls(`${http}/metrics`, reader)
        return 1_000 * Number(/^carillon_backup_last_success_timestamp_seconds (.*)$/m.exec(body)?.[1])
      })
    )
  await as('backup', 'backup', file('cuts'), '--bucket', 'none', '--in-flight', '16')
  await until('a cut of one bucket does not count', async () => (await times()).every(ms => ms === 0), timeoutMs)
  const cut = await as('backup', 'backup', file('cuts'), '--incremental', '--verify', '--json', '--in-flight', '16')
  const beganMs = Date.parse((JSON.parse(cut) as { began: string }).began)
  const isOfCut = (ms: number): boolean => ms > beganMs - 1_000 && ms <= Date.now()
  await until('each host reports the cut', async () => (await times()).every(isOfCut), timeoutMs)
}
