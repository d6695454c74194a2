// test: gate, own process
import t, { type Test } from 'tap'
import type { Got, StoreReply, StoreRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import { wireCodecs } from '../../../actors/wire.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { ClientDoor } from '../../../api/nats/client-door.ts'
import {
  refTo,
  type Address,
  addressOf,
  type Bus,
  type Envelope,
  type Message,
  type Ref,
  threadAddressOf
} from '../../../bus/bus.ts'
import { codecRegistry } from '../../../bus/codec.ts'
import { MemoryNetwork } from '../../../bus/memory/memory-bus.ts'
import { clientThread } from '../../../bus/subjects/subject.ts'
import { clientRequestOf } from '../../../api/nats/client-request.ts'
import { keysRefusal } from '../../../api/nats/request-keys.ts'
import { encodeContext } from '../../../model/causal-context.ts'
import { type Access, accessOf, fullAccess } from '../../../model/access/access.ts'
import type { LoadCounts } from '../../../model/busiest/load-counts.ts'
import { isFault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import type { Allowance } from '../../../model/load/use-limits.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { ActorSystem } from '../../../runtime/actor-system.ts'
import { silentLog } from '../../../runtime/log.ts'
import { silentMetrics } from '../../../runtime/metrics/metrics.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { systemClock } from '../../../runtime/time/system-clock.ts'
import fc from '../../properties.ts'
import { fits } from '../../patterns.ts'
import { limitsOf } from '../client/client-allowance.ts'
import { ringOfHosts } from '../../actors/host-views.ts'
import { MemoryHosts } from '../memory-hosts.ts'

interface Rig {
  readonly store: MemoryHosts
  readonly client: Bus
  /** Messages that the client has sent to actors of the host. */
  readonly delivered: { readonly actor: string; readonly message: Message }[]
  readonly answers: Envelope[]
  readonly clients: LoadCounts
  send(
    message: Record<string, unknown>,
    change?: { readonly to?: string; readonly replyTo?: Address; readonly lane?: 'data' | 'control' }
  ): void
  settled(): Promise<void>
}

/** A door in front of an actor system that records messages and passes requests on to a host, and a client with its own bus. */
async function rigFor(t: Test, allowance: Allowance = {}, access: Access = fullAccess): Promise<Rig> {
  const store = new MemoryHosts({ hosts: ['a'] })
  const network = new MemoryNetwork({
    schedule: (_delay, fn) => void setImmediate(fn),
    random: () => 0.5,
    codec: codecRegistry(wireCodecs)
  })
  const delivered: Rig['delivered'] = []
  const actorFor = (actor: string): Behaviour<null, Message> => ({
    kind: actor,
    start: () => null,
    receive(_state, message, context) {
      delivered.push({ actor, message })
      const replyTo = message.replyTo as unknown as Ref<Message>
      // The client checks the host of a write whose reply is late.
      if (actor === 'coordinator' && message.kind !== 'host-check')
        store.send(refTo(addressOf(context.thread, actor)), {
          ...message,
          replyTo: store.core.listen(reply => context.send(replyTo, reply))
        })
    }
  })
  const log = silentLog
  const metrics = silentMetrics
  const door = new ClientDoor({
    bus: network.bus(threadAddressOf('a', 'data-0')),
    coordinator: 'coordinator',
    pairBytesMax: 10_240,
    limits: limitsOf(allowance),
    accessOfSender: () => access,
    now: () => systemClock.now(),
    log,
    metrics
  })
  const gateways = new Map([['client', door]])
  const system = new ActorSystem({
    host: 'a',
    thread: 'data-0',
    clock: systemClock,
    random: systemRandom(),
    gateways,
    resources: undefined,
    log,
    metrics
  })
  system.start({
    type: 'supervisor',
    name: 'root',
    strategy: 'one-for-one',
    intensity: 0,
    periodMs: 1000,
    children: ['coordinator', 'vnode-1'].map(name => ({ type: 'actor' as const, name, behaviour: actorFor(name) }))
  })
  door.open(system)
  const client = network.bus(clientThread('secret'))
  const answers: Envelope[] = []
  t.teardown(async () => {
    await system.stop()
    await store.close()
  })
  return {
    store,
    client,
    delivered,
    answers,
    clients: door.clients,
    send(message, { to = 'coordinator', replyTo = addressOf(client.thread, 'store'), lane = 'data' } = {}) {
      client.send({
        to: refTo(addressOf(threadAddressOf('a', 'data-0'), to)),
        lane,
        budgetMs: 500,
        traceparent: undefined,
        message: { ...message, replyTo: { address: replyTo, correlation: 7, incarnation: 0 } } as unknown as Message
      })
      client.flush()
    },
    async settled() {
      for (let turn = 0; turn < 20; turn++) await new Promise(resolve => setImmediate(resolve))
    }
  }
}

function recorder(answers: Envelope[]) {
  return { deliver: (envelope: Envelope) => void answers.push(envelope), delivered() {}, unreachable() {} }
}

const get = { kind: 'get', key: keyOfText('b', 'k'), options: {}, hops: 0 }
const put = {
  kind: 'put',
  key: keyOfText('b', 'k'),
  value: new Uint8Array(3),
  contentType: 'text/plain',
  context: undefined,
  mode: 'put',
  ifMatch: '',
  ttlSeconds: 0,
  options: {},
  countsAcks: true,
  hops: 0
}

t.test('client door: put, get and delete from a client that knows the ring → answered', async t => {
  const { client } = await rigFor(t)
  const core = new StoreCore({ bus: client, clock: systemClock, random: Math.random, view: ringOfHosts(['a']) })
  const key = keyOfText('b', 'k')
  const written = await core.put(
    { key, value: Buffer.from('1'), contentType: 'text/plain', context: undefined, mode: 'put', ifMatch: '', ttlSeconds: 0 },
    {},
    1000
  )
  t.match(encodeContext(written.context), /./)
  t.ok((await core.get(key, { replicas: 1 }, 1000)).siblings.length > 0)
  await core.delete({ key, context: written.context, ifMatch: '' }, {}, 1000)
  await core.close()
})

t.test('client door: a write has used nearly all its time on the way → it counts as late', async t => {
  const ages: unknown[] = []
  const bus = new MemoryNetwork({ schedule() {}, random: () => 0.5 }).bus(threadAddressOf('a', 'data-0'))
  const terms = { coordinator: 'coordinator', pairBytesMax: 10_240, limits: limitsOf({}), now: () => 0 }
  const door = new ClientDoor({ bus, log: silentLog, metrics: silentMetrics, ...terms })
  door.open({ deliver: ({ ageMs }) => void ages.push(ageMs), delivered() {} })
  const message = { ...get, kind: 'delete', ifMatch: '', replyTo: refTo('client.x.store' as Address) }
  const to = refTo(addressOf(bus.thread, 'coordinator'))
  for (const ageMs of [1_700, 1_900, 5_000])
    door.deliver({ to, lane: 'data', budgetMs: 2_000, traceparent: undefined, message, ageMs })
  t.strictSame(ages, [1_700, 2_000, 5_000])
})

t.test('I26: messages to other actors, of other kinds, or with a foreign reply address → reach no actor', async t => {
  const { send, settled, delivered, client, answers } = await rigFor(t)
  client.listen(recorder(answers))
  send({ kind: 'read', key: 'b\0k' }, { to: 'vnode-1' })
  send(get, { to: 'vnode-1' })
  send({ kind: 'ring', view: ringOfHosts(['evil']) })
  send({ kind: 'renew' }, { lane: 'control' })
  send({ kind: 'stored', durability: 'flushed' })
  for (const replyTo of [
    'a.data-0.vnode-1',
    'a.system.ring-keeper',
    'client.x y.store',
    'client.*.store',
    'client.a.b.c',
    'client.',
    'clients.a.b'
  ])
    send(get, { replyTo: replyTo as Address })
  await settled()
  t.same(delivered, [])
  t.ok(answers.every(answer => answer.message.kind === 'refused'))
  send(get, { lane: 'control' })
  await settled()
  t.equal(delivered.length, 1, 'a valid request is served, in the data lane')
})

t.test('I28: requests with an invalid field → refused as bad_request or too_large, and reach no actor', async t => {
  const { send, settled, delivered, client, answers } = await rigFor(t)
  client.listen(recorder(answers))
  const wrong: [Record<string, unknown>, string][] = [
    [{ ...get, hops: 1 }, 'bad_request'],
    [{ ...get, key: 'no bucket' }, 'bad_request'],
    [{ ...get, key: '\0k' }, 'bad_request'],
    [{ ...get, key: 'b\0' }, 'bad_request'],
    [{ ...get, key: `b\0${'k'.repeat(513)}` }, 'too_large'],
    [{ ...get, key: `b\0${'k'.repeat(5000)}` }, 'too_large'],
    [{ ...put, value: new Uint8Array(10_240) }, 'too_large'],
    [{ ...put, contentType: 'text/plain\r\nX: 1' }, 'bad_request'],
    [{ ...put, contentType: '' }, 'bad_request'],
    [{ ...put, context: { vector: Array.from({ length: 4096 }, (_, at) => (at % 2 === 0 ? at : 1)), cloud: [] } }, 'bad_request']
  ]
  for (const [message] of wrong) send(message)
  await settled()
  t.same(delivered, [])
  t.same(
    answers.map(answer => (answer.message as unknown as { fault: { code: string } }).fault.code),
    wrong.map(([, code]) => code)
  )
  t.ok(answers.every(answer => answer.to.correlation === 7))
})

t.test('I28: a message with any fields → a request with only valid fields, or a fault', t => {
  const replyTo = { address: 'client.secret.store' as Address, correlation: 1, incarnation: 0 }
  const checked = (fields: Record<string, unknown>) => clientRequestOf({ ...fields, replyTo } as unknown as Message, 10_240)
  const read = { kind: 'get', key: 'b\0k', options: {}, hops: 0, timeoutMs: 100 }
  t.strictSame(checked({ ...read, isForHost: true }), { ...read, replyTo }, 'a client cannot evade the limits of a bucket')
  const marked = { ...put, isBookkeeping: true, value: new Uint8Array(20_000) }
  fits(t, checked(marked), { isBookkeeping: true }, 'the deciding host checks bookkeeping')
  fits(t, checked({ ...marked, key: '_jobs-b\0k' }), { code: 'too_large' })
  fits(t, checked({ ...marked, key: '_jobs-b\0k', value: new Uint8Array(1) }), { kind: 'put', isBookkeeping: undefined })
  const longest = `_jobs-${'b'.repeat(64)}\0${'k'.repeat(512)}`
  fits(t, checked({ ...put, key: longest }), { key: longest })
  fits(t, checked({ ...put, key: `${longest}k` }), { code: 'too_large' })
  for (const context of [
    { vector: [2, 1, 1, 1], cloud: [] },
    { vector: [1, 0], cloud: [] },
    { vector: [1], cloud: [] },
    { vector: ['1', 1], cloud: [] },
    {},
    7,
    null,
    'x',
    []
  ]) {
    fits(t, checked({ ...put, context }), { code: 'bad_request' })
  }
  for (const options of [
    null,
    1,
    { level: 'most' },
    { replicas: 1.5 },
    { replicas: 256 },
    { durable: -1 },
    { sloppy: 'no' },
    { durability: 'maybe' }
  ]) {
    fits(t, checked({ ...get, options }), { code: 'bad_request' })
  }
  for (const fields of [
    { key: 7 },
    { key: 'b\0\u0100' },
    { value: 'text' },
    { mode: 'force' },
    { ttlSeconds: -2 },
    { ttlSeconds: Number.NaN },
    { ifMatch: 1 },
    { hops: '0' },
    { contentType: {} },
    { countsAcks: 1 }
  ]) {
    fits(t, checked({ ...put, ...fields }), { code: 'bad_request' })
  }
  t.same(checked({ ...put, more: 'fields', __proto__: null }), { ...put, replyTo })
  const peek = { kind: 'peek', key: put.key, options: put.options, slot: 1, isDigest: true, epoch: '00000001' }
  t.same(checked({ ...peek, hops: 3 }), { ...peek, replyTo })
  for (const fields of [{ slot: -1 }, { slot: 1.5 }, { slot: 99 }, { isDigest: 1 }, { epoch: 7 }, { epoch: 'e'.repeat(65) }]) {
    fits(t, checked({ ...peek, ...fields }), { code: 'bad_request' })
  }
  const hostCheck = { kind: 'host-check', put: 7 }
  t.same(checked({ ...hostCheck, key: 'b', to: 'client.other.store' }), { ...hostCheck, replyTo })
  for (const number of [-1, 0.5, '7', undefined]) fits(t, checked({ ...hostCheck, put: number }), { code: 'bad_request' })
  const names = fc.constantFrom(
    'key',
    'options',
    'value',
    'context',
    'mode',
    'ttlSeconds',
    'hops',
    'ifMatch',
    'contentType',
    'put',
    'epoch',
    'asked'
  )
  fc.assert(
    fc.property(
      fc.constantFrom('get', 'peek', 'peek-list', 'put', 'delete', 'host-check', 'ring'),
      fc.dictionary(names, fc.anything()),
      (kind, fields) => {
        const request = checked({ ...put, ...fields, kind })
        if (isFault(request)) return true
        if (request.kind === 'host-check') return Number.isSafeInteger(request.put)
        if (request.kind === 'peek-list') return request.asked.length === 0
        return (request.kind === 'peek' || request.hops === 0) && isStoredKey(request.key)
      }
    ),
    { numRuns: 1000 }
  )
  const asked = fc.record(
    { key: mostly('default\0alice'), slot: mostly(1), isDigest: mostly(true), number: mostly(7) },
    { requiredKeys: ['key', 'slot', 'isDigest'] }
  )
  let accepted = 0
  fc.assert(
    fc.property(
      fc.array(mostly<unknown>({ key: 'b\0k', slot: 0, isDigest: false, number: 1 }, asked), { maxLength: 4 }),
      list => {
        const request = checked({ ...put, kind: 'peek-list', epoch: 'e', asked: list })
        if (isFault(request)) return true
        accepted += request.kind === 'peek-list' ? request.asked.length : 0
        return (
          request.kind === 'peek-list' &&
          request.asked.length === list.length &&
          request.asked.every(
            each => isStoredKey(each.key) && Number.isSafeInteger(each.number) && typeof each.isDigest === 'boolean'
          )
        )
      }
    ),
    { numRuns: 1000 }
  )
  t.ok(accepted > 100, `${accepted} peeks were accepted`)
  t.end()
})

function isStoredKey(key: string): boolean {
  return /^[A-Za-z0-9][A-Za-z0-9_-]*\0/.test(key)
}

/** Usually the valid value, sometimes another one. */
function mostly<T>(valid: T, other: fc.Arbitrary<T> = fc.anything() as fc.Arbitrary<T>): fc.Arbitrary<T> {
  return fc.oneof({ weight: 8, arbitrary: fc.constant(valid) }, { weight: 1, arbitrary: other })
}

t.test('client door: one connection exceeds its rate → rate_limited, with the time until the next try', async t => {
  const { client, answers, delivered, send, settled } = await rigFor(t, { requestsPerSecond: 2 })
  client.listen(recorder(answers))
  for (let asked = 0; asked < 10; asked++) send(get)
  await settled()
  const refused = answers.map(answer => answer.message as StoreReply).filter(answer => answer.kind === 'refused')
  t.equal(answers.length, 10)
  t.equal(delivered.length, 2, 'a second’s worth')
  t.equal(refused.length, 8)
  fits(t, refused[0], { fault: { code: 'rate_limited', limit: 2, outcome: 'refused' } })
  t.ok(refused.every(({ fault: { retryAfterMs = 0 } }) => retryAfterMs > 0 && retryAfterMs <= 500))
})

t.test('client door: requests, values and refusals → counted for the client', async t => {
  const { client, answers, clients, send, settled } = await rigFor(t)
  client.listen(recorder(answers))
  send(put)
  await settled()
  send(get)
  send({ ...get, key: 'without a bucket' })
  await settled()
  const { named } = clients.take()
  fits(t, named, [['client.secret.store', { requests: 2, errors: 1 }]])
  const { siblings } = answers.map(({ message }) => message as StoreReply).find(({ kind }) => kind === 'got') as Got
  t.equal(named[0]![1].bytes, 3 + siblings.length)
})

t.test('client door: a user is limited → its connections share one allowance, and the refusal names it', async t => {
  const { client, answers, delivered, send, settled } = await rigFor(t, { requestsPerSecond: 2 }, accessOf('shop', 'admin', []))
  client.listen(recorder(answers))
  for (let asked = 0; asked < 6; asked++) send(get, { replyTo: `client.secret${asked % 2}.store` as Address })
  await settled()
  t.equal(delivered.length, 2)
  send(get)
  await settled()
  fits(t, answers.at(-1)!.message, { kind: 'refused', fault: { detail: /^the user shop is limited to 2 requests per second/ } })
})

t.test('a read that is marked as bookkeeping → it needs the grant to write', async t => {
  const refusal = (readOnly: boolean, isBookkeeping: boolean) => {
    const access = accessOf('ann', 'writer', [{ bucket: 'b', prefix: '', ...(readOnly && { readOnly }) }])
    return keysRefusal(access, { kind: 'get', key: keyOfText('b', 'k'), isBookkeeping } as StoreRequest)?.code
  }
  t.strictSame([refusal(true, false), refusal(true, true), refusal(false, true)], [undefined, 'forbidden', undefined])
})
