import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { addressOf, type Message, refTo } from '../../bus/bus.ts'
import { ownPorts } from '../bus/nats-fixture.ts'
import { fits } from '../patterns.ts'
import { natsRig } from './nats/nats-rig.ts'
import { header } from './nats/raw-nats-client.ts'

const countsSubject = '$SRV.EVENTS.carillon'

t.test('event publisher: its server restarts → its answers say how often, and how long ago', async t => {
  const { client, server, newClient } = await natsRig(t, { ports: await ownPorts() })
  const ask = async (asker: typeof client): Promise<Readonly<Record<string, unknown>>> => {
    const { payload } = await asker.request(countsSubject, { payload: '{"buckets":[]}' })
    return payload.length === 0 ? {} : JSON.parse(payload.toString())
  }
  t.notOk('interrupted_ms_ago' in (await ask(client)))
  const sinceMs = performance.now()
  await server.restart()
  const after = await newClient()
  let counts: Readonly<Record<string, unknown>> = {}
  await until('the publisher answers again', async () => (counts = await ask(after))['host'] === 'a')
  t.equal(counts['interruptions'], 1)
  const agoMs = Number(counts['interrupted_ms_ago'])
  t.ok(agoMs >= 0 && agoMs <= performance.now() - sinceMs + 1, `${agoMs} ms`)
})

t.test('event publisher: events of two buckets → numbered by bucket, and a query returns the last numbers', async t => {
  const { client } = await natsRig(t)
  const events: { bucket: string; publisher: string; number: number }[] = []
  await client.subscribe('carillon.event.>', ({ payload }) => events.push(JSON.parse(payload.toString())))
  const before = JSON.parse((await client.request(countsSubject, { payload: '{"buckets":["pens"]}' })).payload.toString())
  fits(t, before, { host: 'a', interruptions: 0, buckets: { pens: 0 } })
  for (const key of ['pens.1', 'inks.1', 'pens.2', 'inks.2', 'pens.3'])
    await client.request(`carillon.kv.put.${key}`, { payload: 'x' })
  const answer = await client.request(countsSubject, { payload: '{"buckets":["pens","inks","none"]}' })
  fits(t, JSON.parse(answer.payload.toString()), { publisher: before.publisher, buckets: { pens: 3, inks: 2, none: 0 } })
  // The answer arrives after the events that it counts.
  t.same(
    events.map(({ bucket, number }) => `${bucket} ${number}`),
    ['pens 1', 'inks 1', 'pens 2', 'inks 2', 'pens 3']
  )
  t.ok(events.every(({ publisher }) => publisher === before.publisher))
})

t.test('event publisher: a query without valid buckets → 400 that says what to send', async t => {
  const { client, system } = await natsRig(t)
  const tooMany = JSON.stringify({ buckets: Array.from({ length: 65 }, (_, index) => `b${index}`) })
  for (const payload of [
    '',
    '{',
    'null',
    '7',
    '{}',
    '{"buckets":"pens"}',
    '{"buckets":[1]}',
    '{"buckets":["no name"]}',
    tooMany
  ]) {
    const answer = await client.request(countsSubject, { payload })
    t.equal(header(answer, 'Nats-Service-Error-Code'), '400', payload.slice(0, 40))
    fits(t, JSON.parse(answer.payload.toString()), { code: 'bad_request', detail: /send \{"buckets".* bucket names/ })
  }
  t.same(system.crashes(), [])
})

t.test('event publisher: it shuts down → recent watchers get its last numbers', async t => {
  const { client, system } = await natsRig(t)
  const answers: { ended?: boolean; buckets: Record<string, number> }[] = []
  await client.subscribe('_INBOX.watcher.0', ({ payload }) => answers.push(JSON.parse(payload.toString())))
  client.publish(countsSubject, { payload: '{"buckets":["pens"]}' }, '_INBOX.watcher.0')
  await client.request('carillon.kv.put.pens.1', { payload: 'x' })
  await system.stop()
  while (answers.length < 2) await client.ping()
  fits(t, answers, [{ buckets: { pens: 0 } }, { buckets: { pens: 1 }, ended: true }])
})

t.test('event publisher: no subscriber for a subject → nothing is published there, but the numbers still rise', async t => {
  const published: string[] = []
  const interest = { any: false, has: (subject: string) => subject.endsWith('.wanted'), isNamed: () => false }
  const { client } = await natsRig(t, { interest })
  await client.subscribe('carillon.event.>', ({ subject }) => published.push(subject))
  const putAll = async (): Promise<void> => {
    for (const key of ['pens.wanted', 'pens.other']) await client.request(`carillon.kv.put.${key}`, { payload: 'x' })
  }
  const counts = async () =>
    JSON.parse((await client.request(countsSubject, { payload: '{"buckets":["pens"]}' })).payload.toString()).buckets
  await putAll()
  t.same(await counts(), { pens: 2 })
  interest.any = true
  await putAll()
  t.same(await counts(), { pens: 4 })
  t.same(published, ['carillon.event.pens.wanted'])
})

for (const actor of ['event-publisher', 'nats-door'])
  t.test(`isolation: the ${actor} crashes during writes → it alone restarts, and a later write has one event`, async t => {
    const { client, connection, system, newClient } = await natsRig(t)
    const keys: string[] = []
    await client.subscribe('carillon.event.>', ({ payload }) => keys.push(JSON.parse(payload.toString()).key))
    const busy = await newClient()
    // Requests that are in flight at a door which crashes get no reply.
    await Promise.any(Array.from({ length: 200 }, (_, at) => busy.request(`carillon.kv.put.b.k${at}`, { payload: 'x' })))
    // This message lacks its members.
    system.send(refTo<Message>(addressOf(system.thread, actor)), { kind: actor === 'nats-door' ? 'ring' : 'accepted' })
    await until('it has crashed', () => system.crashes().length > 0)
    // Until the server has heard of the crash, it sends requests to the old door. From then on, each one must get an answer.
    await connection.flush()
    const isStored = async (key: string) =>
      (await client.request(`carillon.kv.put.b.${key}`, { payload: 'x' })).headers.has('carillon-context')
    await until('a write succeeds', () => isStored('later'))
    t.ok(await isStored('last'))
    await until('its event has come', () => keys.includes('last'))
    t.same(
      keys.filter(key => key === 'later'),
      ['later']
    )
    t.equal(system.crashes().length, 1)
  })
