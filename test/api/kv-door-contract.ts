import type { Test } from 'tap'
import { fits } from '../patterns.ts'
import { base64url, code, header, type RawMessage, type RawNatsClient } from './nats/raw-nats-client.ts'

/** Limit for an event or a write to become visible, on a busy machine. */
const visibleMsMax = 10_000

/**
 * What docs/nats.md promises to any NATS client, tested through a plain socket.
 * @param bucket not used by other tests
 */
export async function kvDoorContract(t: Test, client: RawNatsClient, bucket: string, cluster = 'carillon'): Promise<void> {
  const ask = (what: string, request: Parameters<RawNatsClient['request']>[1] = {}) =>
    client.request(`${cluster}.kv.${what}`, request)

  await t.test('kv door: a put, then a get → the same bytes and type, and a context', async t => {
    const value = Buffer.from([0, 13, 10, 255, 1])
    const put = await ask(`put.${bucket}.raw`, { payload: value, headers: { 'Content-Type': 'image/png' } })
    t.equal(code(put), '')
    t.equal(put.payload.length, 0)
    t.match(header(put, 'Carillon-Context'), /^[A-Za-z0-9_-]+$/)
    const got = await ask(`get.${bucket}.raw`)
    t.same(got.payload, value)
    t.equal(header(got, 'Content-Type'), 'image/png')
    t.equal(header(got, 'Carillon-Siblings'), '1')
    t.match(header(got, 'Carillon-Context'), /^[A-Za-z0-9_-]+$/)
  })

  await t.test('kv door: a get of values with different expiries → Carillon-TTL of the one that is shown first', async t => {
    for (const hours of ['0', '1', '2'])
      await ask(`put.${bucket}.expiring`, { payload: hours, headers: { 'Carillon-TTL': String(Number(hours) * 3_600) } })
    const get = (accept: string) => ask(`get.${bucket}.expiring`, { headers: { 'Carillon-Accept': accept } })
    const hoursOf = (reply: RawMessage) =>
      header(reply, 'Carillon-TTL') && Math.round(Number(header(reply, 'Carillon-TTL')) / 3_600)
    const each = await Promise.all([0, 1, 2].map(at => get(`sibling=${at}`)))
    t.strictSame(Object.fromEntries(each.map(reply => [reply.payload.toString(), hoursOf(reply)])), { 0: '', 1: 1, 2: 2 })
    t.equal(hoursOf(await ask(`get.${bucket}.expiring`)), hoursOf(each[0]!))
    t.equal(hoursOf(await get('siblings')), hoursOf(each[0]!))
  })

  await t.test('kv door: a count → the new number and its expiry; with Nats-Msg-Id → 400, and nothing is added', async t => {
    const count = (headers: Record<string, string>) => ask(`update.${bucket}.hits`, { payload: '{"count": 2}', headers })
    const first = await count({ 'Carillon-TTL': '3600' })
    t.strictSame([String(first.payload), header(first, 'Carillon-TTL')], ['2', '3600'])
    const withId = await count({ 'Nats-Msg-Id': 'm1' })
    t.match(String(withId.payload), /"status":400.*Nats-Msg-Id/)
    t.equal(String((await count({})).payload), '4')
  })

  await t.test('kv door: a key with dots → the rest of the subject', async t => {
    await ask(`put.${bucket}.a.b.c`, { payload: 'dots' })
    t.equal((await ask(`get.${bucket}.a.b.c`)).payload.toString(), 'dots')
    t.equal((await ask(`get.${bucket}`, { headers: { 'Carillon-Key': base64url('a.b.c') } })).payload.toString(), 'dots')
    t.equal(code(await ask(`get.${bucket}.a.b`)), '404')
  })

  await t.test('kv door: keys that cannot be in a subject → passed in Carillon-Key', async t => {
    const keys = [
      'with space',
      '*',
      '>',
      '.',
      '..',
      'a..b',
      '../../etc/passwd',
      '\r\nPUB x 1',
      '\0',
      'ключ 🔑',
      'x'.repeat(512),
      Buffer.from([0xff, 0xfe, 0])
    ]
    for (const [index, key] of keys.entries()) {
      const headers = { 'Carillon-Key': base64url(key) }
      t.equal(code(await ask(`put.${bucket}`, { payload: `value ${index}`, headers })), '')
      t.equal((await ask(`get.${bucket}`, { headers })).payload.toString(), `value ${index}`)
    }
  })

  await t.test('kv door: header names that libraries refuse → 400, and later requests are answered', async t => {
    for (const name of ['with space', 'ключ'])
      t.equal(code(await ask(`put.${bucket}.named`, { payload: 'x', headers: { [name]: 'x' } })), '400', JSON.stringify(name))
    t.equal(code(await ask(`get.${bucket}.named`)), '404')
  })

  await t.test('kv door: create of an existing key → 409; of a deleted one → stored', async t => {
    t.equal(code(await ask(`create.${bucket}.once`, { payload: '1' })), '')
    const again = await ask(`create.${bucket}.once`, { payload: '2' })
    t.equal(code(again), '409')
    t.not(header(again, 'Nats-Service-Error'), '')
    t.equal(JSON.parse(again.payload.toString()).code, 'key_exists')
    t.equal((await ask(`get.${bucket}.once`)).payload.toString(), '1')
    t.equal(code(await ask(`delete.${bucket}.once`)), '')
    t.equal(code(await ask(`get.${bucket}.once`)), '404')
    t.equal(code(await ask(`create.${bucket}.once`, { payload: '3' })), '')
  })

  await t.test('kv door: delete of a missing key → no error', async t => {
    t.equal(code(await ask(`delete.${bucket}.never`)), '')
  })

  await t.test('kv door: a batch → one result for each operation, in order; wrong ones do not stop the others', async t => {
    const batch = (body: unknown, headers = {}) => ask(`batch.${bucket}`, { payload: JSON.stringify(body), headers })
    const operations = [
      { op: 'put', key: 'batch-1', value: { n: 1 } },
      { op: 'create', key: 'batch 2', value: 2 },
      { op: 'fly', key: 'x' },
      { op: 'get', key: 'batch-never' },
      { op: 'put', key: 'batch-3', value: 'x'.repeat(600_000) }
    ]
    const answer = await batch({ operations })
    t.equal(code(answer), '')
    t.equal(header(answer, 'Content-Type'), 'application/json')
    fits(t, JSON.parse(answer.payload.toString()).results, [
      { status: 201, op: 'put', key: 'batch-1', context: String },
      { status: 201, op: 'create', key: 'batch 2' },
      { status: 400, code: 'bad_request', detail: /"fly"/ },
      { status: 404, op: 'get' },
      { status: 413, code: 'too_large', detail: /pairBytesMax/ }
    ])
    const read = await batch({ keys: ['batch-1', 'batch 2'] }, { 'Carillon-Consistency': 'all' })
    fits(t, JSON.parse(read.payload.toString()).results, [
      { status: 200, key: 'batch-1', value: { n: 1 }, context: String },
      { status: 200, value: 2 }
    ])
    const encoded = await batch({ keys: [base64url('batch 2')] }, { 'Carillon-Encoding': 'base64url' })
    fits(t, JSON.parse(encoded.payload.toString()).results, [{ status: 200, value: 2 }])
    t.same(JSON.parse((await batch({ operations: [] })).payload.toString()), { results: [] })
  })

  await t.test('kv door: a batch that is wrong as a whole → refused, and nothing is stored', async t => {
    const put = { op: 'put', key: 'batch-refused', value: 1 }
    const wrong: [what: string, payload: string, status: string, headers?: Record<string, string>][] = [
      [`batch.${bucket}`, '', '400'],
      [`batch.${bucket}`, '[]', '400'],
      [`batch.${bucket}`, JSON.stringify({ operations: [put], more: 1 }), '400'],
      [`batch.${bucket}.k`, JSON.stringify({ operations: [put] }), '400'],
      [`batch.${bucket}`, JSON.stringify({ operations: [put] }), '400', { 'Carillon-If-Match': '*' }],
      [`batch.${bucket}`, JSON.stringify({ operations: Array.from({ length: 1001 }, () => put) }), '413']
    ]
    for (const [what, payload, status, headers = {}] of wrong)
      t.equal(code(await ask(what, { payload, headers })), status, payload.slice(0, 80))
    t.equal(code(await ask(`get.${bucket}.batch-refused`)), '404')
  })

  await t.test('kv door: two writes without context → siblings; a write with the context of a read → one value', async t => {
    await ask(`put.${bucket}.sib`, { payload: '1', headers: { 'Content-Type': 'application/json' } })
    await ask(`put.${bucket}.sib`, { payload: '2', headers: { 'Content-Type': 'application/json' } })
    const newest = await ask(`get.${bucket}.sib`)
    t.equal(header(newest, 'Carillon-Siblings'), '2')
    t.equal(newest.payload.toString(), '2')
    const all = await ask(`get.${bucket}.sib`, { headers: { 'Carillon-Accept': 'siblings' } })
    t.same(JSON.parse(all.payload.toString()), [{ value: 2 }, { value: 1 }])
    await ask(`put.${bucket}.sib`, { payload: '3', headers: { 'Carillon-Context': header(all, 'Carillon-Context') } })
    const merged = await ask(`get.${bucket}.sib`)
    t.equal(header(merged, 'Carillon-Siblings'), '1')
    t.equal(merged.payload.toString(), '3')
  })

  await t.test('kv door: Carillon-If-Match with another ETag → 412', async t => {
    await ask(`put.${bucket}.cond`, { payload: '1' })
    const etag = header(await ask(`get.${bucket}.cond`), 'Carillon-ETag')
    t.equal(code(await ask(`put.${bucket}.cond`, { payload: '2', headers: { 'Carillon-If-Match': '"1"' } })), '412')
    t.equal(code(await ask(`put.${bucket}.cond`, { payload: '2', headers: { 'Carillon-If-Match': etag } })), '')
  })

  await t.test('kv door: the conditions of HTTP → honoured; headers of the application → left alone', async t => {
    const put = (headers: Record<string, string>) => ask(`put.${bucket}.foreign`, { payload: '1', headers })
    t.equal(code(await put({ 'If-None-Match': '*', 'X-Tenant': 'a' })), '')
    t.equal(code(await put({ 'If-None-Match': '*' })), '409')
    t.equal(code(await put({ 'If-Match': '"1"' })), '412')
  })

  await t.test('kv door: a delete with options in its payload → 400, and the value stays', async t => {
    await ask(`put.${bucket}.kept`, { payload: '1' })
    t.equal(code(await ask(`delete.${bucket}.kept`, { payload: '{"if_match":"1"}' })), '400')
    t.equal((await ask(`get.${bucket}.kept`, { payload: '{}' })).payload.toString(), '1', 'an empty JSON value is no payload')
  })

  await t.test('kv door: Carillon-Receipt: true → a receipt', async t => {
    const put = await ask(`put.${bucket}.receipt`, { payload: '1', headers: { 'Carillon-Receipt': 'true' } })
    const receipt = JSON.parse(header(put, 'Carillon-Receipt'))
    fits(t, receipt, { consistency: String, needed: Number, acks: Array, coordinator: String, epoch: String })
  })

  await t.test('kv door: wrong requests → 400 that names what is wrong', async t => {
    const wrong: [what: string, headers: Record<string, string>, named: RegExp][] = [
      [`put.${bucket}.k`, { 'Carillon-Context': 'nonsense' }, /context/],
      [`put.${bucket}.k`, { 'Carillon-W': '0' }, /Carillon-W is "0"/],
      [`put.${bucket}.k`, { 'Carillon-W': 'many' }, /Carillon-W is "many"/],
      [`get.${bucket}.k`, { 'Carillon-R': '16' }, /16|r/],
      [`get.${bucket}.k`, { 'Carillon-Consistency': 'most' }, /one, quorum, all/],
      [`get.${bucket}.k`, { 'Carillon-Timeout': '-1' }, /Carillon-Timeout/],
      [`put.${bucket}.k`, { 'Carillon-TTL': '1,5' }, /Carillon-TTL/],
      [`get.${bucket}.k`, { 'Carillon-Misspelt': '1' }, /Carillon-Misspelt/],
      [`get.${bucket}.k`, { 'Carillon-TTL': '60' }, /ttl has no effect on a get/],
      [`delete.${bucket}.k`, { 'Carillon-TTL': '60' }, /ttl has no effect on a delete/],
      [`get.${bucket}.k`, { 'Carillon-If-Match': '"1"' }, /no effect on a get/],
      [`delete.${bucket}.k`, { 'If-None-Match': '*' }, /no effect on a delete/],
      [`put.${bucket}.k`, { 'If-None-Match': '"1"' }, /only over HTTP/],
      [`put.${bucket}.k`, { 'If-Match': '"1"', 'Carillon-If-Match': '"2"' }, /one Carillon-ETag/],
      [`put.${bucket}.k`, { 'Nats-TTL': '60' }, /use Carillon-TTL/],
      [`put.${bucket}.k`, { 'Nats-Expected-Last-Subject-Sequence': '0' }, /use Carillon-If-Match/],
      [`put.${bucket}.k`, { 'Content-Encoding': 'gzip' }, /as it should be stored/],
      [`changes.${bucket}`, { 'Carillon-Key': 'YQ' }, /Carillon-Key has no effect/],
      [`get.${bucket}`, {}, /key is missing/],
      [`get.${bucket}`, { 'Carillon-Key': 'a+b' }, /base64url/],
      [`get.${bucket}.k`, { 'Carillon-Key': 'YQ' }, /in both the subject and/],
      ['get.no$bucket.k', {}, /bucket/],
      [`move.${bucket}.k`, {}, /get\|put\|create\|delete/]
    ]
    for (const [what, headers, named] of wrong) {
      const answer = await ask(what, { headers })
      t.equal(code(answer), '400', what)
      fits(t, header(answer, 'Nats-Service-Error'), named)
    }
  })

  await t.test('kv door: a value over the limit → 413 with limit and size', async t => {
    const answer = await ask(`put.${bucket}.big`, { payload: Buffer.alloc(600_000) })
    t.equal(code(answer), '413')
    fits(t, JSON.parse(answer.payload.toString()), { code: 'too_large', size: 600_003, limit: Number, detail: /pairBytesMax/ })
    t.equal(code(await ask(`put.${bucket}`, { headers: { 'Carillon-Key': base64url('k'.repeat(513)) } })), '413')
  })

  await t.test('kv door: a put without a reply subject → carried out', async t => {
    client.publish(`${cluster}.kv.put.${bucket}.forget`, { payload: 'fire' })
    let got = await ask(`get.${bucket}.forget`)
    for (const endMs = performance.now() + visibleMsMax; code(got) === '404' && performance.now() < endMs; )
      got = await ask(`get.${bucket}.forget`)
    t.equal(got.payload.toString(), 'fire')
  })

  await t.test('services convention: PING, INFO and STATS, by name and by id → the documented members', async t => {
    const ping = JSON.parse((await client.request('$SRV.PING.carillon')).payload.toString())
    fits(t, ping, { type: 'io.nats.micro.v1.ping_response', name: 'carillon', id: String, version: /^\d+\.\d+\.\d+/ })
    t.equal(JSON.parse((await client.request('$SRV.PING')).payload.toString()).name, 'carillon')
    const info = JSON.parse((await client.request(`$SRV.INFO.carillon.${ping.id}`)).payload.toString())
    fits(t, info, { type: 'io.nats.micro.v1.info_response', id: ping.id, description: String })
    t.same(
      info.endpoints.map((endpoint: { name: string }) => endpoint.name),
      ['get', 'put', 'create', 'delete', 'update', 'batch', 'set', 'touch', 'jobs']
    )
    const stats = JSON.parse((await client.request(`$SRV.STATS.carillon.${ping.id}`)).payload.toString())
    fits(t, stats, { type: 'io.nats.micro.v1.stats_response', started: /^\d{4}-/, endpoints: Array })
    fits(t, stats.endpoints[0], {
      name: 'get',
      num_requests: Number,
      num_errors: Number,
      processing_time: Number,
      average_processing_time: Number
    })
  })

  await t.test('ring: any client asks → the ring as JSON', async t => {
    const ring = JSON.parse((await client.request(`${cluster}.ring`)).payload.toString())
    fits(t, ring, { cluster, epoch: /^[0-9a-f]{8}$/, partitions: Number, hosts: Array, owners: Array })
    t.equal(ring.owners.length, ring.partitions)
  })
}

/** What docs/events.md promises about events, for clients of a nats-server. */
export async function eventContract(t: Test, client: RawNatsClient, bucket: string, cluster = 'carillon'): Promise<void> {
  const ask = (what: string, request: Parameters<RawNatsClient['request']>[1] = {}) =>
    client.request(`${cluster}.kv.${what}`, request)

  await t.test('kv door: an accepted write → one event; a refused one → none', async t => {
    const events: RawMessage[] = []
    // Only this key, since the event of an earlier write may still arrive.
    await client.subscribe(`${cluster}.event.${bucket}.written`, message => events.push(message))
    await client.subscribe(`${cluster}.event.${bucket}`, message => events.push(message))
    await ask(`put.${bucket}.written`, { payload: '1', headers: { 'Content-Type': 'text/plain' } })
    await ask(`create.${bucket}.written`, { payload: '2' })
    await ask(`put.${bucket}`, { payload: '3', headers: { 'Carillon-Key': base64url('two words') } })
    await ask(`delete.${bucket}.written`)
    for (const endMs = performance.now() + visibleMsMax; events.length < 3 && performance.now() < endMs; ) await client.ping()
    const shown = events.map(event => [event.subject, JSON.parse(event.payload.toString())] as const)
    fits(t, shown, [
      [`${cluster}.event.${bucket}.written`, { bucket, key: 'written', op: 'put', content_type: 'text/plain', context: String }],
      [`${cluster}.event.${bucket}`, { bucket, key: 'two words', op: 'put' }],
      [`${cluster}.event.${bucket}.written`, { bucket, key: 'written', op: 'delete' }]
    ])
    t.equal(header(events[1]!, 'Carillon-Key'), base64url('two words'))
  })
}
