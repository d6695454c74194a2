// test: gate
import { createConnection } from 'node:net'
import { connect, errors, headers, type NatsConnection } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { clientsAtServers } from '../../../bus/links/connected-client.ts'
import { limits } from '../../../model/limits.ts'
import { fits } from '../../patterns.ts'
import { kvDoorContract } from '../kv-door-contract.ts'
import { natsRig } from './nats-rig.ts'

/** The official NATS client, connected to a data thread’s port. */
async function officialClient(t: Test): Promise<NatsConnection> {
  const { endpoint } = await natsRig(t, { isDirect: true })
  const client = await connect({ servers: `nats://127.0.0.1:${endpoint.port}`, reconnect: false })
  t.teardown(() => client.close())
  return client
}

t.test('data thread’s port: a client with a plain socket → the contract of docs/nats.md holds', async t => {
  const { client } = await natsRig(t, { isDirect: true })
  await kvDoorContract(t, client, 'contract')
  t.same(client.errors, [])
})

t.test('data thread’s port: the official client, with every kind of request that it has → answered', async t => {
  const client = await officialClient(t)
  const typed = headers()
  typed.set('Content-Type', 'text/plain')
  await client.request('carillon.kv.put.b.ключ', 'value', { headers: typed, timeout: 5_000 })
  for (const noMux of [false, true]) {
    for (let turn = 0; turn < 3; turn++) {
      const found = await client.request('carillon.kv.get.b.ключ', '', { noMux, timeout: 5_000 })
      t.equal(found.string(), 'value')
      t.equal(found.headers?.get('Content-Type'), 'text/plain')
    }
  }
  const many = await client.requestMany('carillon.kv.get.b.ключ', '', { maxMessages: 1, maxWait: 5_000 })
  const all: string[] = []
  for await (const each of many) all.push(each.string())
  t.same(all, ['value'])
  const large = await client.request('carillon.kv.put.b.large', Buffer.alloc(300_000))
  t.equal(large.headers?.get('Nats-Service-Error-Code'), '413')
})

t.test('data thread’s port: 500 requests at once → each gets its own answer', async t => {
  const client = await officialClient(t)
  /** Retries requests that the door refuses on a busy machine. */
  const ask = async (subject: string, payload = ''): Promise<string> => {
    for (;;) {
      const answer = await client.request(subject, payload, { timeout: 10_000 })
      const code = answer.headers?.get('Nats-Service-Error-Code') ?? ''
      if (code !== '503') return code + answer.string()
    }
  }
  const keys = Array.from({ length: 500 }, (_, index) => `k${index}`)
  await Promise.all(keys.map(key => ask(`carillon.kv.put.b.${key}`, key)))
  t.same(await Promise.all(keys.map(key => ask(`carillon.kv.get.b.${key}`))), keys)
})

t.test('data thread’s port: subjects that it does not serve → refused at once', async t => {
  const client = await officialClient(t)
  const failure = async (subject: string): Promise<unknown> => {
    const error: unknown = await client.request(subject, '', { timeout: 30_000 }).catch((thrown: unknown) => thrown)
    return (error as Error).cause ?? error
  }
  t.ok((await failure('carillon.admin.cluster')) instanceof errors.NoRespondersError)
  t.ok((await failure('_INBOX.of.another')) instanceof errors.NoRespondersError)
  for (const subject of ['carillon.a.host-2.data-0.~', 'other.kv.get.b.k', 'carillon.kv.get.b.a..b'])
    t.ok((await failure(subject)) instanceof errors.PermissionViolationError, subject)
  for (const subject of ['carillon.event.>', 'carillon.a.>', '_INBOX.>', '_INBOX.*.x', '>']) {
    let refusal: Error | null = null
    client.subscribe(subject, { callback: error => void (refusal ??= error) })
    await until(`${subject} is refused`, () => refusal !== null)
    t.ok((refusal as unknown) instanceof errors.PermissionViolationError, subject)
  }
  t.equal(
    (await client.request('carillon.kv.get.b.none')).headers?.get('Nats-Service-Error-Code'),
    '404',
    'the connection still works'
  )
})

t.test('data thread’s port: a client that does not read → disconnected when too many bytes are waiting for it', async t => {
  const { endpoint } = await natsRig(t, { isDirect: true })
  const client = createConnection(endpoint.port, '127.0.0.1')
  t.teardown(() => client.destroy())
  client.on('error', () => {}).write('CONNECT {"headers":true}\r\nSUB _INBOX.slow.> 1\r\n')
  const value = Buffer.alloc(limits.linkPayloadBytesMax / 2)
  await until('the client has subscribed', () => endpoint.inboxes === 2)
  let sent = 0
  while (endpoint.answer('_INBOX.slow.x', undefined, value)) {
    sent += value.length
    await new Promise(resolve => setImmediate(resolve))
  }
  t.ok(sent >= limits.linkPendingBytesMax && sent < 4 * limits.linkPendingBytesMax, `${sent} bytes`)
})

t.test(
  'data thread’s port: the door shuts down with 200 requests in flight → all are answered, and later ones get 503',
  async t => {
    const { client, system } = await natsRig(t, { isDirect: true })
    const answers = Array.from({ length: 200 }, (_, index) => client.request(`carillon.kv.put.b.k${index}`, { payload: 'x' }))
    await client.ping()
    await system.stop()
    for (const answer of await Promise.all(answers)) t.equal(answer.status, '')
    t.equal((await client.request('carillon.kv.get.b.k1')).status, '503')
  }
)

t.test('clients: connected to a thread or to the nats-server, or gone → known by name and address', async t => {
  const { endpoint, server, clients } = await natsRig(t)
  const system = await connect({ servers: server.url, user: server.system.user, pass: server.system.password })
  t.teardown(() => system.close())
  const inboxOf = async (url: string, name?: string): Promise<string> => {
    const client = await connect({ servers: url, ...(name === undefined ? {} : { name }) })
    await client.request('carillon.kv.get.b.k', '', { timeout: 5_000 })
    const [inbox, load] = clients.take().named[0]!
    fits(t, load, { requests: 1, errors: 0 })
    const place = url === server.url ? (await clientsAtServers(system, [inbox])).get(inbox) : endpoint.clientAt(inbox)
    fits(t, place, { name: name ?? '', address: '127.0.0.1' })
    // The TypeScript client ends its subscriptions before the connection.
    await (url === server.url ? client.close() : client.drain())
    return inbox
  }
  const direct = `nats://127.0.0.1:${endpoint.port}`
  await inboxOf(server.url)
  const [atServer, atThread] = [await inboxOf(server.url, 'orders'), await inboxOf(direct, 'shop')]
  await until('the client is gone', () => endpoint.connections === 0)
  fits(t, endpoint.clientAt(atThread), { name: 'shop', address: '127.0.0.1' })
  const found = await clientsAtServers(system, ['_INBOX.nobody', atServer])
  fits(t, [...found], [[atServer, { name: 'orders' }]])
  t.equal(endpoint.clientAt(atServer), undefined)
})
