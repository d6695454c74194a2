import t from 'tap'
import type { Got } from '../../actors/coordinator/coordinator-protocol.ts'
import { gotReply } from '../../api/nats/kv-reply.ts'
import { isFault } from '../../model/fault.ts'
import { keyOfText } from '../../model/key.ts'
import { deflated, isDeflatable, type TypedValue } from '../../model/versions/value-coding.ts'
import { merge } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { recordOf } from '../actors/records.ts'
import { fits, including } from '../patterns.ts'
import { got } from './client/client-coordinators.ts'
import { storeRig, view } from './client/client-store-rig.ts'
import { OneReplica } from './client/client-one-replica.ts'
import { httpRig, problemOf } from './http/http-rig.ts'
import type { MemoryHosts } from './memory-hosts.ts'

const document = { list: Array.from({ length: 50 }, (_, id) => ({ id, name: `name-${id}`, isOpen: id % 2 === 0 })) }
const json: TypedValue = { value: Buffer.from(JSON.stringify(document)), contentType: 'application/json' }
const plain: TypedValue = { value: Buffer.from('plain text'), contentType: 'text/plain' }
const damaged: TypedValue = { value: deflated(json)!.value.slice(0, 60), contentType: '\x01application/json' }

/** Puts siblings on the disks, since doors and coordinators refuse the content types of compressed values. */
function store(hosts: MemoryHosts, key: string, ...values: readonly TypedValue[]): void {
  const record = encodeSiblings(values.map((value, at) => decodeSiblings(recordOf(at + 1, 1, value))).reduce(merge))
  for (const host of hosts.hosts.keys()) hosts.plant(host, keyOfText('b', key), record)
}

function gotValue(stored: TypedValue): Got {
  return got({ siblings: recordOf(1, 1, stored) })
}

t.test('HTTP doors: a compressed value → returned plain, with its own type, length and ETag', async t => {
  const { store: hosts, ask } = await httpRig(t)
  store(hosts, 'k', deflated(json)!)
  const got = await ask('GET', '/api/v1/store/k?bucket=b')
  t.same(got.json().value, document)
  t.notOk('content_type' in got.json())
  const raw = await ask('GET', '/api/v1/buckets/b/keys/k')
  t.same(raw.rawPayload, json.value)
  t.equal(raw.headers['content-type'], 'application/json')
  t.equal(raw.headers['etag'], got.headers['etag'])
  t.equal((await ask('HEAD', '/api/v1/buckets/b/keys/k')).headers['content-length'], String(json.value.length))
  t.equal(
    (await ask('GET', '/api/v1/store/k?bucket=b', undefined, { 'if-none-match': String(raw.headers['etag']) })).statusCode,
    304
  )
  const batch = await ask('POST', '/api/v1/buckets/b/batch', { operations: [{ op: 'get', key: 'k' }] })
  t.same(batch.json().results[0].value, document)
  const page = await ask('GET', '/api/v1/buckets/b/keys?values=true')
  t.same(page.json().pairs, [{ key: 'k', value: document }])
})

t.test('HTTP doors: a compressed and a plain sibling → both as they were written', async t => {
  const { store: hosts, ask } = await httpRig(t)
  store(hosts, 'k', deflated(json)!, plain)
  const { siblings } = (await ask('GET', '/api/v1/store/k?bucket=b')).json()
  t.same(siblings, [{ value: 'plain text', content_type: 'text/plain' }, { value: document }])
  const mixed = await ask('GET', '/api/v1/buckets/b/keys/k')
  t.equal(mixed.statusCode, 300)
  fits(t, mixed.body, including(json.value.toString()))
  t.notMatch(mixed.body, '\x01')
})

t.test('HTTP doors: a damaged compressed value → corrupt_record for its key, and other keys are served', async t => {
  const { store: hosts, ask } = await httpRig(t)
  store(hosts, 'bad', damaged)
  store(hosts, 'good', deflated(json)!)
  for (const path of ['/api/v1/store/bad?bucket=b', '/api/v1/buckets/b/keys/bad']) {
    const answer = await ask('GET', path)
    t.equal(answer.statusCode, 500)
    fits(t, problemOf(answer), { code: 'corrupt_record', detail: /compressed value of version .* cannot be read/ })
  }
  const operations = ['bad', 'good'].map(key => ({ op: 'get', key }))
  const { results } = (await ask('POST', '/api/v1/buckets/b/batch', { operations })).json()
  fits(t, results, [
    { status: 500, code: 'corrupt_record' },
    { status: 200, value: document }
  ])
  const { pairs } = (await ask('GET', '/api/v1/buckets/b/keys?values=true')).json()
  fits(
    t,
    pairs.toSorted((one: { key: string }, other: { key: string }) => (one.key < other.key ? -1 : 1)),
    [
      { key: 'bad', value: null, code: 'corrupt_record' },
      { key: 'good', value: document }
    ]
  )
  t.equal((await ask('DELETE', '/api/v1/store/bad?bucket=b')).statusCode, 204, 'the key can still be deleted')
})

t.test('HTTP listing: 100 values of 60 KB, compressed to less than 1 KB → pages are limited by the plain size', async t => {
  const { store: hosts, ask } = await httpRig(t)
  const stored = deflated({ value: Buffer.from(JSON.stringify('x'.repeat(60_000))), contentType: 'application/json' })!
  t.ok(stored.value.length < 1_000)
  for (let at = 0; at < 100; at++) store(hosts, `k${at}`, stored)
  const keys: string[] = []
  let pages = 0
  for (let cursor = ''; ; pages++) {
    const page = await ask('GET', `/api/v1/buckets/b/keys?values=true&limit=1000${cursor}`)
    t.ok(page.body.length < 4.1 * 1024 * 1024)
    keys.push(...page.json().pairs.map((pair: { key: string }) => pair.key))
    if (page.json().cursor === null) break
    cursor = `&cursor=${page.json().cursor}`
  }
  t.ok(pages >= 1)
  t.equal(new Set(keys).size, 100)
})

t.test('NATS door: a compressed value → returned plain, with its type; a damaged one → corrupt_record', async t => {
  const reply = gotReply(gotValue(deflated(json)!), 0, 0)
  if (isFault(reply)) throw new Error(reply.detail)
  t.same(Buffer.from(reply.payload), json.value)
  t.match(reply.headers, /^Content-Type: application\/json\r$/m)
  const all = gotReply(gotValue(deflated(json)!), 'siblings', 0)
  if (isFault(all)) throw new Error(all.detail)
  t.same(JSON.parse(Buffer.from(all.payload).toString()), [{ value: document }])
  fits(t, gotReply(gotValue(damaged), 0, 0), { code: 'corrupt_record' })
})

t.test('TypeScript client: bucket with compression → reads, updates and ETags work as without it', async t => {
  const replica = new OneReplica(view.epoch)
  const stored: string[] = []
  const { store, run, errorOf } = storeRig({}, (request, ...rest) => {
    if (request.kind !== 'put') return replica.answer(request, ...rest)
    const smaller = isDeflatable(request.value) ? deflated(request) : undefined
    const written = { ...request, ...smaller, ...(request.key.endsWith('bad') ? damaged : {}) }
    stored.push(written.contentType)
    return replica.answer(written, ...rest)
  })
  const bucket = store.bucket('b')
  await run(bucket.put('k', document))
  const found = await run(bucket.get('k'))
  t.same(found?.value, document)
  t.equal(found?.siblings[0]?.contentType, 'application/json')
  t.same(Buffer.from((await run(bucket.getBytes('k')))!.value), json.value)
  const changed = await run(bucket.update('k', value => ({ ...(value as typeof document), more: 1 })))
  t.equal(changed?.attempts, 1)
  t.same((await run(bucket.get('k')))?.value, { ...document, more: 1 })
  await run(bucket.put('k', 'short', { ifMatch: (await run(bucket.get('k')))!.etag, context: changed.context }))
  t.same((await run(bucket.get('k')))?.value, 'short')
  t.same(stored, ['\x01application/json', '\x01application/json', 'application/json'])
  await run(bucket.put('bad', document))
  fits(t, await errorOf(bucket.get('bad')), { name: 'CorruptRecord', code: 'corrupt_record' })
  fits(t, await errorOf(bucket.update('bad', () => 1)), { code: 'corrupt_record' })
  await store.close()
})
