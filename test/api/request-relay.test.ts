// test: gate
import { connect, type Msg, type NatsConnection, type SubscriptionOptions } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { HostView } from '../../actors/ring/ring-view.ts'
import { type DoorConnection, heldHeader } from '../../api/nats/connection.ts'
import { RequestQueue } from '../../api/nats/request-queue.ts'
import { RequestRelay } from '../../api/nats/request-relay.ts'
import { HostConnection } from '../../bus/nats/host-connection.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { kvWildcard, ownRequests, presenceSubject, queueGroup, ringSubject } from '../../bus/subjects/subject.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { natsServerFor } from '../bus/nats-fixture.ts'
import { fits } from '../patterns.ts'
import { Pulse } from '../../api/late/pulse.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'

const served = 'b carillon.kv.get.users.alice'
const place = { cluster: 'carillon', requestPrefix: 'carillon' }

function viewOf(states: Readonly<Record<string, HostView['state']>>): { hosts: HostView[] } {
  return { hosts: Object.entries(states).map(([name, state]) => ({ name, state }) as HostView) }
}

async function open(t: Test, server: NatsServer, isDoor = true, inboxPrefix = '_INBOX'): Promise<NatsConnection> {
  const connection = await connect({
    servers: server.url,
    inboxPrefix,
    ...(isDoor ? { user: server.door.user, pass: server.door.password } : {})
  })
  t.teardown(() => connection.close())
  return connection
}

/** Queues of a host’s threads, which answer with its name. */
function queuesOf(connection: DoorConnection, host: string): RequestQueue[] {
  return (['kv', 'ring'] as const).map(
    kind =>
      new RequestQueue({
        connection,
        ...place,
        host,
        kind,
        take: (_, subject, message) => {
          const all = viewOf({ a: 'up', b: 'up' })
          message.respond(kind === 'ring' ? JSON.stringify(all) : `${host} ${subject}`)
        }
      })
  )
}

function passedOnBy(metrics: MetricRegistry): number {
  return metrics.snapshot().find(({ name }) => name === 'nats_requests_passed_on_total')?.series[0]?.value ?? 0
}

/** For requests that are all answered: a stall of the machine must not look like a lost one. */
const patientMs = 10_000

async function answersOf(client: NatsConnection, count: number, timeout = 300): Promise<Map<string, number>> {
  const answers = new Map<string, number>()
  for (let turn = 0; turn < count; turn++) {
    const answer = await client.request('carillon.kv.get.users.alice', '', { timeout }).then(
      reply => reply.string(),
      (error: Error) => error.message
    )
    answers.set(answer, (answers.get(answer) ?? 0) + 1)
  }
  return answers
}

t.test(
  'request relay: a host’s threads start and end → its requests go to them, otherwise to other hosts, or get `no responders`',
  async t => {
    const first = await natsServerFor(t, { name: 'a', servesOwnClients: true })
    const doorA = await HostConnection.open({ servers: [first.url], owner: 'host', name: 'door', ...first.door })
    t.teardown(() => doorA.close())
    const client = await open(t, first, false)
    const metrics = new MetricRegistry()
    const relay = new RequestRelay({ connection: doorA, ...place, host: 'a', kinds: ['kv', 'ring'], log: silentLog, metrics })
    t.teardown(() => relay.close())
    fits(t, [...(await answersOf(client, 5)).keys()], [/no responders/], 'no host has any threads')

    const second = await natsServerFor(t, { name: 'b', servesOwnClients: true, routes: [`127.0.0.1:${first.ports.route}`] })
    const doorB = await open(t, second)
    const queuesB = queuesOf(doorB, 'b')
    for (const queue of queuesB) queue.follow(viewOf({ a: 'up', b: 'up' }))
    await until('a passes its requests on', () => relay.isForwarding)
    await doorA.flush()
    t.strictSame([...(await answersOf(client, 20, patientMs))], [[served, 20]])

    const queuesA = queuesOf(doorA, 'a')
    for (const queue of queuesA) queue.follow(viewOf({ a: 'up', b: 'up' }))
    await until('a has threads again', () => !relay.isForwarding)
    await doorA.flush()
    t.strictSame([...(await answersOf(client, 20, patientMs))], [['a carillon.kv.get.users.alice', 20]])

    relay.begin()
    for (const queue of queuesA) queue.close()
    await doorA.flush()
    await doorA.flush()
    t.strictSame([...(await answersOf(client, 20, patientMs))], [[served, 20]], 'no request is lost when a thread ends')
    t.ok(passedOnBy(metrics) >= 40)
    await Promise.all(queuesB.map(queue => queue.drain()))
    await until('a answers with no responders', async () =>
      [...(await answersOf(client, 1)).keys()].some(each => /no responders/.test(each))
    )
  }
)

t.test('request relay: a request ends a silence → it is passed on with the length of that silence', async t => {
  const server = await natsServerFor(t, { name: 'a', servesOwnClients: true })
  const [connection, client] = [await open(t, server), await open(t, server, false)]
  const pulse = new Pulse(systemClock, { ping: () => new Promise(() => {}) })
  const take = (_: unknown, __: string, message: Msg): void => void message.respond(message.headers?.get(heldHeader))
  for (const queue of [queuesOf(connection, 'b')[1]!, new RequestQueue({ connection, ...place, host: 'b', kind: 'kv', take })])
    queue.follow(viewOf({ a: 'up', b: 'up' }))
  const metrics = new MetricRegistry()
  const relay = new RequestRelay({ connection, ...place, host: 'a', kinds: ['kv', 'ring'], pulse, log: silentLog, metrics })
  t.teardown(() => relay.close())
  await relay.hold()
  const heldMs = async (): Promise<number> => Number([...(await answersOf(client, 1, patientMs)).keys()][0])
  t.equal(await heldMs(), 0)
  pulse.start()
  await until('the silence counts', () => pulse.silentMs(systemClock.now()) >= 300)
  t.ok((await heldMs()) >= 300)
})

t.test('request relay: the threads of a host hang → other hosts serve nearly all its requests', async t => {
  const first = await natsServerFor(t, { name: 'a', servesOwnClients: true })
  const second = await natsServerFor(t, { name: 'b', servesOwnClients: true, routes: [`127.0.0.1:${first.ports.route}`] })
  const [doorA, doorB, relayed, client] = [
    await open(t, first),
    await open(t, second),
    await open(t, first),
    await open(t, first, false)
  ]
  for (const name of ['carillon', ownRequests('carillon', 'a')])
    doorA.subscribe(kvWildcard(name), { queue: queueGroup('carillon', 'kv'), callback: () => {} })
  for (const queue of queuesOf(doorB, 'b')) queue.follow(viewOf({ a: 'up', b: 'up' }))
  await Promise.all([doorA.flush(), doorB.flush()])
  const metrics = new MetricRegistry()
  const relay = new RequestRelay({ connection: relayed, ...place, host: 'a', kinds: ['kv', 'ring'], log: silentLog, metrics })
  t.teardown(() => relay.close())
  await until('five requests in a row are served', async () => (await answersOf(client, 5)).get(served) === 5)
  const answers = await answersOf(client, 100)
  t.ok((answers.get(served) ?? 0) > 80, JSON.stringify([...answers]))
})

t.test('request relay: the threads work, but never get to its question → nothing is forwarded until they stop', async t => {
  const server = await natsServerFor(t, { name: 'a', servesOwnClients: true })
  const connection = await open(t, server)
  const takers = new Map<string, SubscriptionOptions['callback']>()
  let questions = 0
  let isWorking = true
  const busy: DoorConnection = {
    publish: (subject, payload) => connection.publish(subject, payload),
    subscribe(subject, options) {
      takers.set(subject, options?.callback)
      return connection.subscribe(subject, { callback() {} })
    }
  }
  new RequestQueue({ connection: busy, ...place, host: 'a', kind: 'kv', take() {} }).follow(viewOf({ a: 'up' }))
  const presence = presenceSubject('carillon', 'a', 'kv')
  const message = { subject: '', data: new Uint8Array(0) } as Msg
  void takers.get(presence)!(null, message)
  for (const queue of queuesOf(connection, 'b')) queue.follow(viewOf({ a: 'up', b: 'up' }))
  const request = connection.request.bind(connection)
  connection.request = async (subject, ...rest) => {
    if (subject !== presence) return request(subject, ...rest)
    questions++
    for (let left = isWorking ? 1_000 : 0; left > 0; left--)
      void takers.get(kvWildcard(ownRequests('carillon', 'a')))!(null, message)
    await connection.flush()
    throw new Error('timeout')
  }
  const relay = new RequestRelay({
    connection,
    ...place,
    host: 'a',
    kinds: ['kv'],
    log: silentLog,
    metrics: new MetricRegistry()
  })
  t.teardown(() => relay.close())
  await until('it has asked twice', () => questions >= 2)
  t.notOk(relay.isForwarding)
  isWorking = false
  await until('it forwards', () => relay.isForwarding)
})

t.test('request relay: two hosts hang that believe each other well → a request is forwarded twice at most', async t => {
  const first = await natsServerFor(t, { name: 'a', servesOwnClients: true })
  const second = await natsServerFor(t, { name: 'b', servesOwnClients: true, routes: [`127.0.0.1:${first.ports.route}`] })
  const threads = await open(t, first)
  let arrived = 0
  threads.subscribe(kvWildcard('carillon'), { queue: queueGroup('carillon', 'kv'), callback: () => void arrived++ })
  threads.subscribe(ringSubject('carillon'), {
    callback: (_, message) => void message.respond(JSON.stringify(viewOf({ a: 'up', b: 'up' })))
  })
  // To each host, only its own threads seem to hang.
  for (const host of ['a', 'b'])
    threads.subscribe(presenceSubject('carillon', host, 'kv'), {
      callback: (_, message) => void (message.reply?.startsWith(`_INBOX.${host}.`) === true || message.respond(''))
    })
  await threads.flush()
  const relays = await Promise.all(
    [first, second].map(async (server, index) => {
      const host = 'ab'[index]!
      const metrics = new MetricRegistry()
      const connection = await open(t, server, true, `_INBOX.${host}`)
      const relay = new RequestRelay({ connection, ...place, host, kinds: ['kv', 'ring'], log: silentLog, metrics })
      t.teardown(() => relay.close())
      return { relay, passedOn: () => passedOnBy(metrics) }
    })
  )
  await until('both forward their requests', () => relays.every(({ relay }) => relay.isForwarding))
  const client = await open(t, first, false)
  await until('both know the way to the other', async () => {
    const before = relays[1]!.passedOn()
    await answersOf(client, 1)
    return relays[1]!.passedOn() > before
  })
  const before = { forwards: relays[0]!.passedOn() + relays[1]!.passedOn(), arrived }
  t.strictSame([...(await answersOf(client, 5))], [['timeout', 5]])
  await until('each request has reached a thread', () => arrived - before.arrived >= 5)
  const forwards = relays[0]!.passedOn() + relays[1]!.passedOn() - before.forwards
  t.ok(forwards <= 10, `${forwards} forwards of 5 requests`)
})

t.test('request relay: a host hangs → while it is marked as down, another host serves nearly all its requests', async t => {
  const first = await natsServerFor(t, { name: 'a', servesOwnClients: true })
  const second = await natsServerFor(t, { name: 'b', servesOwnClients: true, routes: [`127.0.0.1:${first.ports.route}`] })
  const [doorA, doorB, client] = [await open(t, first), await open(t, second), await open(t, first, false)]
  const silent = new RequestQueue({ connection: doorA, ...place, host: 'a', kind: 'kv', take: () => {} })
  silent.follow(viewOf({ a: 'up', b: 'up' }))
  const queues = queuesOf(doorB, 'b')
  for (const queue of queues) queue.follow(viewOf({ a: 'up', b: 'up' }))
  await Promise.all([doorA.flush(), doorB.flush()])
  t.strictSame([...(await answersOf(client, 3))], [['timeout', 3]])
  for (const queue of queues) queue.follow(viewOf({ a: 'down', b: 'up' }))
  await until('b serves some requests', async () => !(await answersOf(client, 1)).has('timeout'))
  const answers = await answersOf(client, 100)
  t.ok((answers.get(served) ?? 0) > 80, JSON.stringify([...answers]))
  for (const queue of queues) queue.follow(viewOf({ a: 'up', b: 'up' }))
  await until('b leaves the requests to a', async () => (await answersOf(client, 3)).get('timeout') === 3)
})

t.test(
  'request relay: an older and a newer host → each request is answered once, by either host if sent to the older one',
  async t => {
    const older = await natsServerFor(t, { name: 'a' })
    const newer = await natsServerFor(t, { name: 'b', servesOwnClients: true, routes: [`127.0.0.1:${older.ports.route}`] })
    const [doorA, doorB] = [await open(t, older), await open(t, newer)]
    let count = 0
    doorA.subscribe(kvWildcard('carillon'), {
      queue: queueGroup('carillon', 'kv'),
      callback: (_, message) => void (count++, message.respond('a'))
    })
    doorA.subscribe(ringSubject('carillon'), {
      queue: queueGroup('carillon', 'ring'),
      callback: (_, message) => void message.respond(JSON.stringify(viewOf({ a: 'up', b: 'up' })))
    })
    const queue = new RequestQueue({
      connection: doorB,
      ...place,
      host: 'b',
      kind: 'kv',
      take: (_, __, message) => void (count++, message.respond('b'))
    })
    const relay = new RequestRelay({
      connection: doorB,
      ...place,
      host: 'b',
      kinds: ['kv', 'ring'],
      log: silentLog,
      metrics: new MetricRegistry()
    })
    t.teardown(() => relay.close())
    const [clientA, clientB] = [await open(t, older, false), await open(t, newer, false)]
    await until('the newer host passes its requests on', () => relay.isForwarding)
    await doorB.flush()
    t.strictSame([...(await answersOf(clientB, 10, patientMs))], [['a', 10]])
    queue.follow(viewOf({ a: 'up', b: 'up' }))
    await until('the newer host has threads', () => !relay.isForwarding)
    await doorB.flush()
    await until('the older nats-server knows the newer host’s threads', async () =>
      (await answersOf(clientA, 5, patientMs)).has('b')
    )
    count = 0
    t.strictSame([...(await answersOf(clientB, 50, patientMs))], [['b', 50]])
    const any = await answersOf(clientA, 50, patientMs)
    t.strictSame([...any.keys()].sort(), ['a', 'b'])
    t.equal(count, 100, 'no request was answered twice')
  }
)
