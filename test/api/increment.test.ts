import t, { type Test } from 'tap'
import type { Accepted } from '../../actors/coordinator/coordinator-protocol.ts'
import { Store } from '../../api/client/store.ts'
import { EventQueue } from '../../api/client/watches/event-queue.ts'
import type { StoreEvent } from '../../api/client/watches/watch.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { operationOf } from '../../model/count.ts'
import { fault } from '../../model/fault.ts'
import { keyOfText } from '../../model/key.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { merge, type Sibling } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'
import { versionWithRange, wireOfCounts } from '../../model/wire-version.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { recordOf } from '../actors/records.ts'
import { fits, rejectsWith } from '../patterns.ts'
import { httpClusterRig, problemOf } from './http/http-rig.ts'
import { type MemoryHosts, type MemoryHostsOptions, refusalOf } from './memory-hosts.ts'

const kinds = ['plain', 'consistent']
const refused = (detail: RegExp) => ({ code: 'bad_request', outcome: 'refused', message: detail })
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1)

/** Each client has its own order of calls. */
function clientOf({ core }: MemoryHosts): Store {
  const admin = () => Promise.reject(new Error('this client has no administration'))
  const watch = () => new EventQueue<StoreEvent>(1, () => {})
  return new Store(
    { core, clock: systemClock, random: () => 0.5, admin, watch, close: async () => {} },
    { timeoutMs: 30_000, pairBytesMax: 10_240, inFlightMax: 16 }
  )
}

/** The operation waits in real time until all hosts know the type, but their gossip needs virtual time to pass. */
async function setType(hosts: MemoryHosts, bucket: string, properties: Partial<BucketProperties>): Promise<void> {
  const timer = setInterval(() => hosts.clock.advance(100), 1)
  await hosts.setBucket(bucket, properties).finally(() => clearInterval(timer))
}

async function rigOf(t: Test, options: MemoryHostsOptions = {}) {
  const { store: hosts, ask } = await httpClusterRig(t, options)
  await setType(hosts, 'consistent', { type: 'consistent' })
  return { hosts, ask, store: clientOf(hosts) }
}

t.test('increment: 300 calls at once → each has its own number, ETag and event, and they share a few writes', async t => {
  const { hosts, store } = await rigOf(t)
  for (const name of kinds) {
    const bucket = store.bucket<number>(name)
    const events: Accepted[] = []
    let copies = 0
    hosts.onAccepted = event => events.push(event)
    hosts.onSend = (_, { message }) => ((copies += /^(replicate|vote)/.test(message.kind) ? 1 : 0), message)
    const results = await Promise.all(range(300).map(() => bucket.increment('k')))
    results.sort((a, b) => a.value - b.value)
    t.strictSame(
      results.map(({ value }) => value),
      range(300)
    )
    t.equal(new Set(results.map(({ etag }) => etag)).size, 300)
    t.equal(new Set(events.map(({ context }) => String(context.vector))).size, 300)
    t.ok(copies > 0 && copies < 30, `${copies} messages with copies`)
    fits(t, await bucket.get('k'), { value: 300, etag: results[299]!.etag })
    await rejectsWith(t, bucket.set('k', 0, { ifMatch: results[298]!.etag }), { code: 'precondition_failed' })
  }
})

t.test('increment: ttl → applies to a new value and to one without expiry, and never extends one', async t => {
  const { store } = await rigOf(t)
  for (const bucket of kinds.map(name => store.bucket(name))) {
    fits(t, await bucket.increment('k', { by: -3 }), { value: -3, expiresMs: undefined })
    fits(t, await bucket.increment('k', { by: 0, ttl: 'keep' }), { value: -3, expiresMs: undefined })
    const startMs = Date.now()
    const { expiresMs = 0 } = await bucket.increment('k', { ttl: 3_600 })
    t.ok(expiresMs >= startMs + 3_600_000 && expiresMs <= Date.now() + 3_600_000)
    for (const ttl of [7_200, 0, undefined]) fits(t, await bucket.increment('k', { ttl }), { expiresMs })
    fits(t, await bucket.get('k'), { siblings: [{ value: 1, expiresMs }] })
  }
})

t.test('increment: no whole number, or a result beyond 2^53 → refused alone, and nothing changes', async t => {
  const { store } = await rigOf(t)
  for (const bucket of kinds.map(name => store.bucket(name))) {
    for (const text of ['1.5', '"7"', 'null', '', '9007199254740992', '1.00000000000000000001', '0x10', '07', '{"n":1}']) {
      const { etag } = await bucket.setBytes('k', Buffer.from(text))
      await rejectsWith(t, bucket.increment('k'), refused(/not a whole number/))
      t.equal((await bucket.get('k'))?.etag, etag)
    }
    await bucket.setBytes('k', Buffer.from(`${Number.MAX_SAFE_INTEGER - 2}\n`), { contentType: 'text/plain' })
    const outcomes = [1, 5, 1].map(by =>
      bucket.increment('k', { by }).then(
        ({ value }) => Number.MAX_SAFE_INTEGER - value,
        error => `${error.code} ${error.outcome}`
      )
    )
    t.strictSame(await Promise.all(outcomes), [1, 'bad_request refused', 0])
    await rejectsWith(t, bucket.increment('k'), refused(/would not be in the range/))
    for (const by of [0.5, Number.NaN, 2 ** 53, '1' as never])
      await rejectsWith(t, bucket.increment('k', { by }), { code: 'bad_request', message: /^by is/ })
  }
})

t.test('increment: buckets that cannot count → the error says what to use', async t => {
  const { hosts, store } = await rigOf(t)
  await hosts.setBucket('latest', { resolver: 'last-write-wins' })
  await setType(hosts, 'counters', { type: 'counter' })
  await setType(hosts, 'work', { type: 'consistent', jobs: 'on' })
  for (const [name, detail] of Object.entries({ latest: /last-write-wins/, counters: /use apply/, work: /has jobs/ })) {
    await rejectsWith(t, store.bucket(name).increment('k'), refused(detail))
    t.equal(await store.bucket(name).get('k'), undefined)
  }
})

t.test('increment: one host runs an earlier release → refused by the client and by the hosts', async t => {
  const version = versionWithRange('0.9.0', { least: 3, most: wireOfCounts - 1 })
  const { hosts, store } = await rigOf(t, { members: { a: { version } } })
  for (const name of kinds) {
    await rejectsWith(t, store.bucket(name).increment('k'), refused(/upgrade all hosts/))
    t.strictSame(hosts.requests, [], 'the client sends nothing')
    const put = { kind: 'put', key: keyOfText(name, 'k'), value: operationOf(1), contentType: mutationType }
    const request = { ...put, context: undefined, mode: 'put', ifMatch: '', ttlSeconds: 0, options: {}, hops: 0 }
    const to = { address: 'a.data-0.coordinator', incarnation: 0, correlation: 0 } as never
    await rejectsWith(t, hosts.core.ask(to, request, 30_000), refused(/upgrade all hosts/))
    hosts.requests.length = 0
  }
  t.strictSame(hosts.keysAt('a'), [])
})

t.test('increment, I61: the copies are lost → every call of the batch is indeterminate, and none is repeated', async t => {
  const { hosts, store } = await rigOf(t)
  hosts.onSend = (_, { message }) => (message.kind.startsWith('replicate') ? undefined : message)
  const bucket = store.bucket('plain')
  await Promise.all(range(3).map(() => rejectsWith(t, bucket.increment('k'), { outcome: 'indeterminate' })))
  t.equal(hosts.requests.length, 3)
  hosts.onSend = undefined
  t.equal((await bucket.increment('k')).value, 4)
})

t.test(
  'increment: a count beside other versions → a write or delete wins, then a count that has followed one, or else the newest count',
  async t => {
    const { hosts, store } = await rigOf(t)
    const bucket = store.bucket('plain')
    const count = (number: number, origin = '0-10') => ({
      value: Buffer.from(String(number)),
      contentType: `application/json; counted=${origin}`
    })
    const written = { value: Buffer.from('100'), contentType: 'application/json' }
    const deleted = { value: Buffer.alloc(0), tombstone: true }
    // Oldest first.
    const cases: [versions: Partial<Sibling>[], shown: number | undefined][] = [
      [[count(9), count(4)], 4],
      [[written, count(9)], 100],
      [[deleted, count(9), count(4)], undefined],
      [[deleted, written, count(9)], 100],
      [[count(1, '20-25'), count(9)], 1],
      [[count(1, '20-25'), count(9, '0-30')], 9],
      [[count(101, '20-20'), count(9, '0-30')], 101],
      [[count(9), { ...deleted, expiresMs: 5 }], 9],
      [[count(9), { ...count(4), expiresMs: 5 }], 9]
    ]
    for (const [at, [versions, shown]] of cases.entries()) {
      const key = `k${at}`
      const records = versions.map((version, index) => decodeSiblings(recordOf(vnodeIdOf(50 + index, 1), 1 + index, version)))
      for (const host of hosts.hosts.keys()) hosts.plant(host, keyOfText('plain', key), encodeSiblings(records.reduce(merge)))
      t.strictSame(
        (await bucket.get(key))?.siblings.map(({ value }) => value),
        shown && [shown]
      )
      t.equal(await bucket.touch(key, 0), shown !== undefined)
      t.equal((await bucket.increment(key)).value, (shown ?? 0) + 1)
    }
    await Promise.all([bucket.put('two', 1), bucket.put('two', 2)])
    await rejectsWith(t, bucket.increment('two'), { code: 'too_many_siblings', outcome: 'refused' })
  }
)

t.test(
  'increment: records as the first release with counts stored them → their marks are read, hidden and continued',
  async t => {
    const { hosts, store } = await rigOf(t)
    const bucket = store.bucket('plain')
    const stored = (head: string, rest: string) => Buffer.concat([Buffer.from(head, 'hex'), Buffer.from(rest, 'latin1')])
    const begunAtZero = stored('0109015a010100015a01011c78c2ff97f241794229', 'application/json; counted=0-1735689601020\x0241')
    const afterSet = stored(
      '0109015a010300015a01031c55b50098f241794235',
      'application/json; counted=1735689601026-1735689601026\x03101'
    )
    /** The newest count, of a series that began between the other two. It has missed only the set. */
    const rival = recordOf(vnodeIdOf(50, 1), 1, {
      value: Buffer.from('7'),
      contentType: 'application/json; counted=0-1735689601023',
      modifiedMs: 1_735_689_700_000
    })
    const besideRival = (record: Uint8Array) => encodeSiblings(merge(decodeSiblings(record), decodeSiblings(rival)))
    const cases = [
      [begunAtZero, 41, '0-1735689601020'],
      [afterSet, 101, '1735689601026-1735689601026'],
      [besideRival(begunAtZero), 7, '0-1735689601023'],
      [besideRival(afterSet), 101, '1735689601026-1735689601026']
    ] as const
    for (const [at, [record, value, origin]] of cases.entries()) {
      const key = keyOfText('plain', `k${at}`)
      for (const host of hosts.hosts.keys()) hosts.plant(host, key, record)
      fits(t, await bucket.get(`k${at}`), { siblings: [{ value, contentType: 'application/json' }] })
      t.equal((await bucket.increment(`k${at}`)).value, value + 1)
      const { siblings } = await hosts.core.get(key, {}, 30_000)
      fits(t, decodeSiblings(siblings).versions, [{ contentType: `application/json; counted=${origin}` }])
    }
  }
)

t.test('increment: an earlier client writes the stored content type back → its value is not taken for a count', async t => {
  const bucket = (await rigOf(t)).store.bucket<number>('plain')
  await bucket.increment('k')
  fits(t, await bucket.get('k'), { siblings: [{ value: 1, contentType: 'application/json' }] })
  for (const text of ['10', '20'])
    await bucket.putBytes('k', Buffer.from(text), { contentType: 'application/json; counted=0-10' })
  // Two hosts may stamp the puts in the same millisecond.
  t.strictSame(new Set((await bucket.get('k'))?.siblings.map(({ value }) => value)), new Set([10, 20]))
})

t.test('increment in a session → its next put replaces the number, instead of hiding it', async t => {
  const { hosts, store } = await rigOf(t)
  const bucket = store.session().bucket<number>('plain')
  await bucket.put('k', 5)
  await Promise.all([bucket.increment('k'), bucket.put('k', 0, { ttl: 600 })])
  const { siblings } = await hosts.core.get(keyOfText('plain', 'k'), {}, 30_000)
  t.strictSame(
    decodeSiblings(siblings).versions.map(({ value }) => Buffer.from(value).toString()),
    ['0']
  )
})

t.test('count over HTTP: alone and in a batch → the number and its ttl; anything beside it → 400', async t => {
  const { ask } = await rigOf(t)
  for (const name of kinds) {
    const url = `/api/v1/buckets/${name}/keys/k`
    const first = await ask('POST', `${url}?ttl=600`, ' { "count" : 5 } ')
    fits(t, first, { statusCode: 200, body: '5', headers: { 'carillon-ttl': '600' } })
    const batch = await ask('POST', `/api/v1/buckets/${name}/batch`, {
      operations: [{ op: 'update', key: 'n', count: -1, ttl: 9 }]
    })
    fits(t, batch.json(), { results: [{ status: 200, value: -1, ttl: 9 }] })
    const wrong: [string, RegExp, Record<string, string>?][] = [
      ['{"count":1,"id":"a"}', /cannot have an "id"/],
      ['{"count":1,"increment":1}', /cannot be combined/],
      ['{"count":1,"count":2}', /give it once/],
      ['{"count":0.5}', /whole number/],
      ['{"count":9007199254740993}', /whole number/],
      ['{"increment":1}', /the only operation that it supports is/],
      ['{"count":1}', /without a context/, { 'if-match': String(first.headers['etag']) }],
      ['{"count":1}', /without a context/, { 'carillon-context': String(first.headers['carillon-context']) }]
    ]
    for (const [body, detail, headers] of wrong)
      fits(t, problemOf(await ask('POST', url, body, headers)), { status: 400, detail })
    t.equal((await ask('GET', url)).body, '5')
  }
})

t.test('take: eight clients at once → one gets what a get would, and the key is gone', async t => {
  const { hosts, store } = await rigOf(t)
  for (const name of kinds) {
    await store.bucket(name).set('token', { user: 7 }, { ttl: 600 })
    const found = await store.bucket(name).get('token')
    const taken = await Promise.all(range(8).map(() => clientOf(hosts).bucket(name).take('token')))
    t.strictSame(taken.filter(Boolean), [found])
    t.equal(await store.bucket(name).has('token'), false)
  }
})

t.test('take: the key changes before the delete → the new value; the delete is indeterminate → an error', async t => {
  const { hosts, store } = await rigOf(t)
  const bucket = store.bucket('plain')
  await bucket.set('k', 'old')
  hosts.onRequest = (_, { kind }) => {
    if (kind !== 'delete') return undefined
    hosts.onRequest = undefined
    const later = { value: Buffer.from('"new"'), contentType: 'application/json', modifiedMs: Date.now() + 1 }
    for (const host of hosts.hosts.keys()) hosts.plant(host, keyOfText('plain', 'k'), recordOf(vnodeIdOf(50, 1), 1, later))
    return undefined
  }
  t.equal((await bucket.take('k'))?.value, 'new')

  await bucket.set('j', 1)
  const unknown = refusalOf(fault('timeout', 'no reply', { outcome: 'indeterminate' }))
  hosts.requests.length = 0
  hosts.onRequest = (_, { kind }) => (kind === 'delete' ? unknown : undefined)
  await rejectsWith(t, bucket.take('j'), { outcome: 'indeterminate' })
  t.equal(hosts.requests.filter(({ kind }) => kind === 'delete').length, 1)
})

t.test('take: consistency, pw and sloppy → they apply to its read too', async t => {
  const { hosts, store } = await rigOf(t)
  const bucket = store.bucket('plain')
  for (const host of hosts.hosts.keys()) {
    hosts.plant(host, keyOfText('plain', host), recordOf(vnodeIdOf(50, 1), 1, { value: Buffer.from('1') }))
    t.ok(await bucket.take(host, { consistency: 'all' }), `a value that only ${host} has`)
  }
  hosts.requests.length = 0
  await bucket.take('k', { sloppy: false, pw: 2, w: 3, dw: 3 })
  fits(t, hosts.requests, [{ kind: 'get', options: { sloppy: false, primaries: 2, replicas: undefined, durable: undefined } }])
})

t.test('take: the codec cannot read the value → the value stays', async t => {
  const { store } = await rigOf(t)
  await store.bucket('plain').set('k', 1)
  const broken = (): never => {
    throw new Error('not my format')
  }
  await rejectsWith(t, store.bucket('plain', { codec: { encode: broken, decode: broken } }).take('k'), {
    message: /not my format/
  })
  t.equal(await store.bucket('plain').has('k'), true)
})
