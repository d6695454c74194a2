import t from 'tap'
import type { Got } from '../../../actors/coordinator/coordinator-protocol.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { undeliveredMessage } from '../../../runtime/scheduling/signal.ts'
import { fits } from '../../patterns.ts'
import { natsRig } from './nats-rig.ts'
import { code, header } from './raw-nats-client.ts'
import { refusalOf } from '../memory-hosts.ts'

t.test('NATS door: the coordinator refuses with a fault → its code and text in headers, its figures as JSON', async t => {
  const { client, store } = await natsRig(t)
  const faults = [
    [fault('quorum_unavailable', 'too few\r\nreplicas', { needed: 2, answered: 1, outcome: 'indeterminate' }), '503'],
    [fault('timeout', 'no answer in time', { outcome: 'indeterminate' }), '504'],
    [fault('storage_full', 'the disk is full'), '507']
  ] as const
  for (const [refusal, expected] of faults) {
    store.onRequest = () => refusalOf(refusal)
    const answer = await client.request('carillon.kv.put.b.k', { payload: '1' })
    t.equal(code(answer), expected)
    t.equal(header(answer, 'Nats-Service-Error'), refusal.detail.replace('\r\n', ' '), 'line breaks are removed from headers')
    t.equal(header(answer, 'Carillon-Code'), refusal.code)
    fits(t, JSON.parse(answer.payload.toString()), { ...refusal, status: Number(expected) })
  }
})

t.test('NATS door: W=4 with N=3 → 400 from the coordinator', async t => {
  const { client } = await natsRig(t)
  const answer = await client.request('carillon.kv.put.b.k', { payload: '1', headers: { 'carillon-w': '4' } })
  t.equal(code(answer), '400')
  fits(t, JSON.parse(answer.payload.toString()), { code: 'bad_request', limit: 3, size: 4 })
})

t.test(
  'NATS door: n = 1, and what the session has written was deleted and purged → not found, once that owner says so',
  async t => {
    const { client, store } = await natsRig(t)
    await store.setBucket('b', { n: 1 })
    const put = await client.request('carillon.kv.put.b.k', { payload: 'x', headers: { 'Carillon-Session': 'alice' } })
    const headers = { 'Carillon-Session': header(put, 'Carillon-Session') }
    t.equal(code(put), '')
    store.empty()
    t.equal(code(await client.request('carillon.kv.get.b.k', { headers })), '404')
  }
)

t.test('NATS door: replies lack what the session has written → it is read again, then after pauses; at last 503', async t => {
  const { client, store } = await natsRig(t, { requestTimeoutMs: 2_000 })
  let stale = 0
  let reads = 0
  await store.setBucket('b', { r: 1, w: 1 })
  store.change<Got>('got', got => {
    reads++
    // If all owners lacked the write, it would count as purged.
    const receipt = got.receipt && { ...got.receipt, acks: got.receipt.acks.slice(0, 1) }
    return stale-- > 0 ? { ...got, receipt, siblings: new Uint8Array(0) } : got
  })
  const put = await client.request('carillon.kv.put.b.k', { payload: 'x', headers: { 'Carillon-Session': 'alice' } })
  const headers = { 'Carillon-Session': header(put, 'Carillon-Session') }
  fits(t, headers, { 'Carillon-Session': /^seen\./ })
  for (const missing of [0, 1, 4]) {
    stale = missing
    reads = 0
    t.equal((await client.request('carillon.kv.get.b.k', { headers })).payload.toString(), 'x')
    t.equal(reads, missing + 1)
  }
  stale = Number.POSITIVE_INFINITY
  t.equal(code(await client.request('carillon.kv.get.b.k')), '404', 'without a session, the stale reply is returned')
  const failed = await client.request('carillon.kv.get.b.k', { headers })
  t.equal(code(failed), '503')
  fits(t, JSON.parse(failed.payload.toString()), { code: 'quorum_unavailable', detail: /this session has already written/ })
})

t.test('NATS door: a host is dead → reads go to another owner; writes do, too, or fail as indeterminate', async t => {
  const { client, store } = await natsRig(t)
  for (let index = 0; index < 8; index++) await client.request(`carillon.kv.put.b.k${index}`, { payload: 'x' })
  store.kill('a')
  for (let index = 0; index < 8; index++) {
    t.equal((await client.request(`carillon.kv.get.b.k${index}`)).payload.toString(), 'x', 'another owner answers')
    const put = await client.request(`carillon.kv.put.b.k${index}`, { payload: 'y' })
    t.ok(['', '503'].includes(code(put)))
    if (code(put) === '503') t.equal(JSON.parse(put.payload.toString()).outcome, 'indeterminate')
  }
  store.kill('b')
  store.kill('c')
  const none = await client.request('carillon.kv.get.b.k1')
  t.equal(code(none), '503')
})

t.test('NATS door: a write is returned undelivered twice → each attempt has its own correlation id', async t => {
  const { client, store } = await natsRig(t)
  const correlations: number[] = []
  store.onRequest = (_host, { replyTo }) =>
    correlations.push(replyTo.correlation) < 3 ? undeliveredMessage('no-such-actor') : undefined
  t.equal(code(await client.request('carillon.kv.put.b.k', { payload: '1' })), '')
  t.same([correlations.length, new Set(correlations).size], [3, 3])
})

t.test('NATS door: its own host’s disk is full → another owner stores the write', async t => {
  const { client, store } = await natsRig(t)
  const asked: string[] = []
  let why = fault('storage_full', 'the disk is full', { outcome: 'refused' })
  let isRefused = (host: string): boolean => host === asked[0]
  store.onRequest = host => {
    asked.push(host)
    return isRefused(host) ? refusalOf(why) : undefined
  }
  const put = () => client.request('carillon.kv.put.b.k', { payload: '1' })
  t.equal(code(await put()), '')
  t.equal(new Set(asked).size, 2)
  isRefused = () => true
  for (const final of [
    fault('storage_full', 'the disk is full', { outcome: 'indeterminate' }),
    fault('rate_limited', 'too many', { outcome: 'refused', retryAfterMs: 5 })
  ]) {
    why = final
    asked.length = 0
    t.equal(header(await put(), 'Carillon-Code'), final.code)
    t.equal(asked.length, 1, 'a write that may be stored, or a refusal that names a pause, goes back to the caller')
  }
})

t.test('NATS door: a quiet caller’s write is refused for overload → it is retried, but never after a later one', async t => {
  const { client, store } = await natsRig(t, { requestTimeoutMs: 10_000 })
  const refusal = refusalOf(fault('overloaded', 'busy', { outcome: 'refused', retryAfterMs: 50 }))
  const set = async (payload: string) => code(await client.request('carillon.kv.set.b.k', { payload }))
  let attempts = 0
  store.onRequest = () => (++attempts < 3 ? refusal : undefined)
  t.equal(await set('first'), '')
  let isFollowed = false
  store.onRequest = (_host, request) => {
    isFollowed ||= request.kind === 'put' && Buffer.from(request.value).toString() === 'new'
    return isFollowed ? undefined : refusal
  }
  t.strictSame(await Promise.all([set('old'), set('new')]), ['503', ''])
  t.equal((await client.request('carillon.kv.get.b.k')).payload.toString(), 'new')
})

t.test('NATS door: the coordinator does not answer → 504, and for a write the outcome is indeterminate', async t => {
  const { client, store } = await natsRig(t)
  store.onRequest = () => 'lost'
  const [read, write] = await Promise.all([
    client.request('carillon.kv.get.b.k', { headers: { 'Carillon-Timeout': '50' } }),
    client.request('carillon.kv.put.b.k', { payload: '1', headers: { 'Carillon-Timeout': '500' } })
  ])
  t.equal(code(read), '504')
  t.notMatch(JSON.parse(read.payload.toString()), { outcome: 'indeterminate' })
  t.equal(code(write), '504')
  fits(t, JSON.parse(write.payload.toString()), { code: 'timeout', outcome: 'indeterminate' })
})

t.test('I24: 9,000 requests at once, over the door’s limit → the excess is refused, and it still works afterwards', async t => {
  const { client, store } = await natsRig(t, { requestTimeoutMs: 6_000 })
  store.onRequest = () => 'lost'
  const many = 9_000
  const requests = Array.from({ length: many }, () => client.request('carillon.kv.get.b.k', { timeoutMs: 30_000 }))
  const codes = new Map<string, number>()
  for (const reply of await Promise.all(requests)) codes.set(code(reply), (codes.get(code(reply)) ?? 0) + 1)
  t.equal((codes.get('503') ?? 0) + (codes.get('504') ?? 0), many)
  t.ok((codes.get('503') ?? 0) >= many - 8_192)
  store.onRequest = undefined
  t.equal(code(await client.request('carillon.kv.get.b.k')), '404')
})

t.test('I28: malformed requests → an error or no answer, and the door still works', async t => {
  const { client, newClient, system } = await natsRig(t)
  const hostile = await newClient()
  hostile.publish('carillon.kv.get', {}, '_INBOX.x')
  hostile.publish('carillon.kv.get..', {}, '_INBOX.x')
  hostile.publish(`carillon.kv.put.b.${'x'.repeat(300)}`, { payload: '1' }, '_INBOX.x')
  hostile.write('HPUB carillon.kv.get.b.k _INBOX.x 20 20\r\nNATS/1.0\r\n: \r\n\xff\r\n\r\n\r\n')
  hostile.write('HPUB carillon.kv.put.b.k _INBOX.x 12 12\r\nNATS/1.0\r\n\r\n\r\n')
  hostile.write(Buffer.concat([Buffer.from('PUB carillon.kv.put.b.'), Buffer.from([0xff, 0xfe]), Buffer.from(' 1\r\nx\r\n')]))
  hostile.publish('$SRV.PING.carillon', {}, '')
  hostile.publish('carillon.ring', { payload: 'x'.repeat(1000) }, 'not.your.inbox')
  await hostile.ping().catch(() => {})
  t.equal(code(await client.request('carillon.kv.get.b.missing')), '404')
  t.same(system.crashes(), [])
})

t.test('services convention: three requests, one refused → STATS counts them', async t => {
  const { client } = await natsRig(t)
  await client.request('carillon.kv.put.b.k', { payload: '1' })
  await client.request('carillon.kv.get.b.k')
  await client.request('carillon.kv.get.b.k', { headers: { 'Carillon-R': 'x' } })
  const { endpoints } = JSON.parse((await client.request('$SRV.STATS.carillon')).payload.toString())
  fits(t, endpoints[0], {
    name: 'get',
    subject: 'carillon.kv.get.>',
    queue_group: 'carillon-kv',
    num_requests: 2,
    num_errors: 1,
    last_error: /Carillon-R/
  })
  fits(t, endpoints[1], { name: 'put', num_requests: 1, num_errors: 0, last_error: '' })
  t.ok(endpoints[1].processing_time > 0)
})

t.test('admin door: requests of the command line → JSON; wrong requests → errors of the services convention', async t => {
  const { client } = await natsRig(t)
  const ask = async (name: string, request: unknown = {}) =>
    client.request(`carillon.admin.${name}`, { payload: JSON.stringify(request) })
  const json = async (name: string, request?: unknown) => JSON.parse((await ask(name, request)).payload.toString())
  await client.request('carillon.kv.put.people.alice', { payload: '{"n":1}', headers: { 'Content-Type': 'application/json' } })
  fits(t, await json('cluster'), { cluster: 'carillon', hosts: [{ name: 'a' }, { name: 'b' }, { name: 'c' }] })
  t.equal((await json('ring')).owners.length, 16)
  fits(t, await json('actors', { host: 'b' }), { host: 'b' })
  fits(t, await json('explain', { bucket: 'people', key: 'alice' }), { key: 'alice', agree: true })
  fits(t, await json('explain', { bucket: 'people', key_base64: '/wA=' }), { key_base64: '/wA=', agree: true })
  fits(t, await json('bucket-set', { bucket: 'people', properties: { w: 3 } }), { bucket: 'people', w: 3 })
  fits(t, await json('bucket-get', { bucket: 'people' }), { w: 3 })
  fits(t, await json('bucket-remove', { bucket: 'people' }), { bucket: 'people', n: 3, w: 0 })
  t.same(await json('buckets'), { buckets: [] })
  t.same(await json('keys', { bucket: 'people', limit: 10 }), { bucket: 'people', keys: ['alice'], cursor: null, coverage: 1 })
  t.same((await json('keys', { bucket: 'people', values: true })).pairs, [{ key: 'alice', value: { n: 1 } }])
  t.match((await ask('metrics')).payload.toString(), /^carillon_deletes_total\S* 0$/m)
  fits(t, await json('cluster', undefined), { cluster: 'carillon' })
  const wrong: [string, unknown, string][] = [
    ['fly', {}, '404'],
    ['__proto__', {}, '404'],
    ['explain', {}, '400'],
    ['explain', { bucket: 'no name', key: 'k' }, '400'],
    ['bucket-set', { bucket: 'b', properties: { colour: 1 } }, '400'],
    ['bucket-remove', {}, '400'],
    ['bucket-remove', { bucket: 'people', drop: true }, '400'],
    ['bucket-set', { bucket: 'people', properties: {}, ttl: 60 }, '400'],
    ['repair', { host: 'b' }, '400'],
    ['keys', { prefix: 'a', prefix_base64: 'Yg==' }, '400'],
    ['keys', { limit: 0 }, '400'],
    ['keys', { cursor: 'x' }, '400'],
    ['actors', { host: 'zz' }, '404'],
    ['actors', { host: 7 }, '400'],
    ['cluster', [], '400']
  ]
  for (const [name, request, expected] of wrong) t.equal(code(await ask(name, request)), expected, name)
  t.equal(code(await client.request('carillon.admin.cluster', { payload: '{' })), '400')
  t.equal(code(await client.request('carillon.admin.buckets', { headers: { 'Carillon-If-Match': '*' } })), '400')
})

t.test('NATS door: it shuts down with 200 requests in flight → answered or 503, and later ones get 503', async t => {
  const { client, system } = await natsRig(t)
  const answers = Array.from({ length: 200 }, (_, index) => client.request(`carillon.kv.put.b.k${index}`, { payload: 'x' }))
  await client.ping()
  await system.stop()
  for (const answer of await Promise.all(answers))
    t.ok(['', '503'].includes(answer.status), 'answered, or 503 from the nats-server')
  t.equal((await client.request('carillon.kv.get.b.k1')).status, '503')
})

t.test(
  'NATS door: its host does not own the key, and its contact stops answering → that one gets few of the requests',
  async t => {
    const { client, store } = await natsRig(t, { hosts: ['a', 'b', 'c', 'd'], requestTimeoutMs: 1_000 })
    const isForeign = (key: string) => !store.view.owners[partitionOf(positionOf(keyOfText('b', key)), 16)]!.includes(0)
    const key = Array.from({ length: 64 }, (_, index) => `k${index}`).find(isForeign)!
    const asked: string[] = []
    let reached = (): void => {}
    store.onRequest = host => {
      asked.push(host)
      reached()
      return host === asked[0] ? 'lost' : undefined
    }
    const answers: Promise<unknown>[] = []
    while (answers.length < 120)
      await new Promise<void>(resolve => {
        reached = resolve
        answers.push(client.request(`carillon.kv.get.b.${key}`).finally(resolve))
      })
    await Promise.all(answers)
    const lost = asked.filter(host => host === asked[0]).length
    t.ok(lost < 25, `${lost} of 120`)
  }
)
