// test: seconds 300
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import * as nats from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect, type ConnectOptions, startHost, type Store } from '../../../index.ts'
import { fits, including, rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { documented, Operator, startServer } from './company-nats.ts'
import { ofThisBuild, patternOf, run } from '../examples/document-examples.ts'

const libraries = { 2: createRequire(import.meta.url)('nats-2') as typeof nats, 3: nats }
const small = { httpPort: 0, threads: 1, partitions: 8, logLevel: 'error' } as const
const timeoutMs = 15_000
const program = fileURLToPath(new URL('../../../deploy/carillon.js', import.meta.url))
const command = (...words: string[]) => run(process.execPath, [program, ...words, '--connect-timeout', `${timeoutMs}`])

/** Stops a host or server after the test; the last one first. */
async function during<T extends { stop(): Promise<unknown> }>(t: Test, starting: Promise<T>): Promise<T> {
  const started = await starting
  t.teardown(() => started.stop())
  return started
}

async function storeOf(t: Test, options: ConnectOptions): Promise<Store> {
  const store = await connect({ timeoutMs, ...options })
  t.teardown(() => store.close())
  return store
}

/** Uses each kind of subject that the client has. */
async function exercise(t: Test, store: Store, name: string): Promise<void> {
  const bucket = store.bucket<string>(name)
  const keys = Array.from({ length: 40 }, (_, at) => `k${at + 10}`)
  let isWatching = false
  const watch = bucket.watch({ onReady: () => void (isWatching = true), onGap: () => {} })[Symbol.asyncIterator]()
  const event = watch.next()
  await until('the watch is ready', () => isWatching)
  await Promise.all(keys.map(key => bucket.set(key, key.repeat(2_000))))
  t.ok((await Promise.all(keys.map(key => bucket.get(key)))).every((found, at) => found?.value === keys[at]!.repeat(2_000)))
  fits(t, await event, { value: { op: 'put' } })
  await watch.return?.()
  const listed = []
  for await (const { key } of bucket.entries({ prefix: 'k2' })) listed.push(key)
  t.same(listed, keys.slice(10, 20))
  const changed = new Set()
  for await (const { key } of bucket.changes({ since: 'first', group: 'all' })) if (changed.add(key).size === keys.length) break
  t.same(changed, new Set(keys))
}

t.test('an operator, two accounts, and one of two hosts behind a leaf node', async t => {
  const folder = temporaryDirectory(t)
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const operator = new Operator({ BILLING: undefined, NO_DOOR: /~/, NO_INBOX: /INBOX/, NO_RING: /ring/, NOTHING: /./ })
  const hub = await during(t, startServer(folder, 'hub', operator.configuration()))
  file('leaf.creds', operator.creds('STORE'))
  const leaf = await during(
    t,
    startServer(folder, 'leaf', documented('remotes').code.replace('nats://127.0.0.1:7422', hub.leafUrl))
  )
  const [servers, token] = [hub.url, 'secret-of-the-leaf']
  const busCredsFile = file('host.creds', operator.creds('STORE', 'host'))
  const near = await during(
    t,
    startHost({ ...small, name: 'near', data: join(folder, 'near'), busServers: [servers], busCredsFile })
  )
  await during(
    t,
    startHost({ ...small, name: 'far', data: join(folder, 'far'), busServers: [leaf.url], busToken: token, join: ['near:1'] })
  )
  const login = (account: string, like?: string, library = nats) => ({
    servers,
    authenticator: library.credsAuthenticator(Buffer.from(operator.creds(account, like))),
    inboxPrefix: `_INBOX_${like ?? 'billing'}`
  })
  const connectionOf = async (t: Test, options: nats.ConnectionOptions, library = nats) => {
    const connection = await library.connect(options)
    t.teardown(() => connection.close())
    return connection
  }
  const plain = await connectionOf(t, login('BILLING'))
  await until(
    'both hosts are up',
    async () => {
      const { hosts } = (await plain.request('carillon.ring', '', { timeout: timeoutMs })).json<{
        hosts: { standing: string }[]
      }>()
      return hosts.filter(({ standing }) => standing === 'up').length === 2
    },
    60_000
  )

  const clients = {
    'same-account': login('STORE', 'shop'),
    'other-account': login('BILLING'),
    'longest-prefix': { ...login('BILLING'), inboxPrefix: '_INBOX_billing.u-'.padEnd(128, 'x') },
    'token-at-the-leaf': { servers: leaf.url, token }
  }
  for (const [name, options] of Object.entries(clients))
    await t.test(`connect: ${name} → reads, writes, watches, lists and follows`, async t =>
      exercise(t, await storeOf(t, options), name)
    )

  for (const [version, library] of Object.entries(libraries)) {
    await t.test(`a connection of nats ${version} → serves the store across a reconnect, and stays as it was`, async t => {
      const connection = await connectionOf(t, { ...login('BILLING', undefined, library), reconnectTimeWait: 50 }, library)
      const { protocol } = connection as unknown as { protocol: nats.ProtocolHandler }
      await connection.request('carillon.ring', '', { timeout: timeoutMs })
      const state = () => [protocol.subscriptions.size(), Object.hasOwn(protocol, 'publish'), { ...protocol.options }]
      const before = state()
      const store = await storeOf(t, { connection })
      const heard: string[] = []
      const events = store
        .bucket(`nats-${version}`)
        .watch({ onReady: () => void heard.push('ready'), onGap: ({ why }) => void heard.push(why) })
      const event = events[Symbol.asyncIterator]().next()
      await until('the watch is ready', () => heard.includes('ready'))
      await connection.reconnect()
      await until('the watch has resumed', () => heard.includes('connection-lost'))
      await exercise(t, store, `nats-${version}`)
      fits(t, await event, { value: { op: 'put' } })
      t.ok(connection.stats().outBytes > 240_000, 'the values went through it')
      await store.close()
      t.same(state(), before)

      const second = (await storeOf(t, { connection })).bucket('quiet')
      const last = second.watch()[Symbol.asyncIterator]().next()
      await connection.drain()
      fits(t, await last, { done: true }, 'a store closes with its connection')
      await rejectsWith(t, second.get('k'), { code: 'unavailable' })
      await t.rejects(connect({ connection }), /connection is closed/)
    })
  }

  await t.test('plain requests with an inbox prefix, or from another account → get their replies', async t => {
    for (const connection of [plain, await connectionOf(t, login('STORE', 'shop'))])
      t.ok((await connection.request('carillon.kv.set.plain.k', 'v', { timeout: timeoutMs })).headers?.has('Carillon-ETag'))
    const publishers = await plain.requestMany('$SRV.EVENTS.carillon', '{"buckets":["plain"]}', {
      strategy: 'count',
      maxMessages: 2,
      maxWait: timeoutMs
    })
    const hosts = []
    for await (const reply of publishers) hosts.push(reply.json<{ host: string }>().host)
    t.same(hosts.sort(), ['far', 'near'])
    t.notMatch(hub.log(), /Violation/)
  })

  await t.test('changes of a quiet bucket, with the defaults of both sides → answered before the library gives up', async t => {
    const ask = (terms: object, options?: nats.RequestOptions) =>
      plain.request('carillon.kv.changes.calm', JSON.stringify(terms), options)
    const { position: since } = (await ask({}, { timeout: timeoutMs })).json<{ position: string }>()
    // The first request at each host may be answered without a wait, and a busy machine may delay any.
    let inTime = 0
    for (let tries = 0; tries < 20 && inTime < 4; tries++)
      inTime = await ask({ since }).then(
        () => inTime + 1,
        () => 0
      )
    t.equal(inTime, 4)
  })

  await t.test('Nats-Msg-Id → an operation counts once, also in a batch; its own id comes first', async t => {
    const visits = (await near.store()).bucket('visits')
    await visits.configure({ type: 'counter' })
    const step = { op: 'update', key: 'k', increment: 10 }
    const requests = [
      ['update.visits.k', 'a"b', { increment: 1 }],
      ['update.visits.k', 'long'.repeat(50), { increment: 2 }],
      ['update.visits.k', 'a"b', { increment: 100, id: 'own' }],
      ['batch.visits', 'a"b', { operations: [step, step] }]
    ] as const
    for (const [subject, id, body] of [...requests, ...requests]) {
      const headers = nats.headers()
      headers.set('Nats-Msg-Id', id)
      const reply = await plain.request(`carillon.kv.${subject}`, ` ${JSON.stringify(body)}`, { headers, timeout: timeoutMs })
      t.equal(reply.headers?.get('Nats-Service-Error'), '')
    }
    t.equal((await visits.get('k'))?.value, 123)
  })

  await t.test('an error that quotes other characters → ASCII in the header, and the whole text in the payload', async t => {
    const reply = await plain.request('carillon.kv.get.鐘….k', '', { timeout: timeoutMs })
    t.match(reply.headers?.get('Nats-Service-Error'), /^[ -~]*\\u9418\.\.\.[ -~]*$/)
    t.match(reply.string(), '鐘…')
  })

  await t.test('a missing import or permission → connect is refused, and names the subject', async t => {
    const refusals = [
      [login('NO_DOOR'), 'forbidden', 'carillon.c.*.*.~ does not reach'],
      [login('NO_INBOX'), 'forbidden', 'import the stream _INBOX_billing.>'],
      [login('NO_RING'), 'forbidden', 'carillon.ring does not reach'],
      [login('NOTHING'), 'unavailable', 'import the services carillon.ring and carillon.c.*.*.~'],
      [{ ...login('BILLING'), inboxPrefix: '_INBOX' }, 'forbidden', 'the stream of a custom inboxPrefix'],
      [{ ...login('STORE', 'shop'), inboxPrefix: '_INBOX_other' }, 'forbidden', 'subscribe to _INBOX_other.>']
    ] as const
    for (const library of [undefined, ...Object.values(libraries)]) {
      const attempts = refusals.map(async ([options]) =>
        storeOf(t, library ? { connection: await connectionOf(t, options, library) } : options)
      )
      fits(
        t,
        await Promise.allSettled(attempts),
        refusals.map(([, code, message]) => ({ reason: { code, message: including(message) } }))
      )
    }
  })

  await t.test('a command with --creds, from another account → reads', async t => {
    const flags = [
      '--servers',
      servers,
      '--creds',
      file('billing.creds', operator.creds('BILLING')),
      '--inbox-prefix',
      '_INBOX_billing'
    ]
    t.match(await command('get', 'k', '-b', 'plain', ...flags), /^v\s*$/)
  })
})

t.test('the configuration of docs/own-nats.md, with more users', async t => {
  const key = nats.nkeys.createUser()
  const folder = t.testdir({ 'user.nk': Buffer.from(key.getSeed()) })
  const more = `{ nkey: ${key.getPublicKey()} }, { user: "till", password: "p" }, { user: "operator", password: "p", permissions: { publish: ["carillon.ring", "carillon.admin.>"] } }`
  const server = await during(
    t,
    startServer(folder, 'nats', documented('accounts {').code.replace('users: [', `users: [${more}`))
  )
  const servers = server.url
  const runExample = (mark: string): Promise<string> => {
    const moved = ofThisBuild(documented(mark).code)
      .replace('nats://127.0.0.1:4222', servers)
      .replaceAll("'./data/", `'${folder}/`)
      .replaceAll('httpPort: 0', `...${JSON.stringify(small)}`)
    writeFileSync(join(folder, 'example.mjs'), moved)
    return run(process.execPath, [join(folder, 'example.mjs')], 60_000)
  }
  const options = { ...small, name: 'alone', data: join(folder, 'alone'), busServers: [servers] }

  await t.test('the example with two hosts → prints what is documented', async t => {
    fits(t, (await runExample('busUser')).trim(), patternOf(documented('busUser').printed))
    t.notMatch(server.log(), /Violation/)
  })

  await t.test('a host with a wrong password, or a client’s permissions → does not start', async t => {
    await t.rejects(startHost({ ...options, busUser: 'host', busPassword: 'another' }), /refuse the credentials: set busUser/)
    await t.rejects(
      startHost({ ...options, busUser: 'shop', busPassword: 'secret-of-shop' }),
      /deny this user access to .*: allow/
    )
  })

  for (const token of ['', 'the-token-of-this-cluster']) {
    await t.test(`a host with an nkey and the token "${token}" → serves the users of these servers`, async t => {
      await during(t, startHost({ ...options, token, busNkeyFile: join(folder, 'user.nk') }))
      const till = await storeOf(t, { servers, user: 'till', password: 'p' })
      for (let number = 0; number < 100; number++) await till.bucket('bells').put(`${number}`, 'ding')
      const operator = await storeOf(t, { servers, user: 'operator', password: 'p' })
      fits(t, await operator.admin('audit', {}), { entries: { length: 0 } }, 'their logins are not tried at a direct link')
      await rejectsWith(t, operator.bucket('bells').get('1'), { code: 'forbidden', message: including('carillon.c.*.*.~') })
      if (token === '') return
      await runExample('connectToNats')
      t.match(await command('get', '7', '-b', 'bills', '--servers', servers, '--nkey', join(folder, 'user.nk')), '450')
      await t.rejects(
        storeOf(t, { servers, user: 'billing', password: 'secret-of-billing' }),
        /replies to _INBOX.> do not arrive/
      )
    })
  }
})
