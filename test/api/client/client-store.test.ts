import t from 'tap'
import * as errors from '../../../api/requests/errors.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import fc from '../../properties.ts'
import { fits, including, rejectsWith, throwsWith } from '../../patterns.ts'
import { storeRig } from './client-store-rig.ts'

t.test('store: values of every kind, put and read → unchanged', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket('values')
  const values: unknown[] = [
    'text',
    '',
    'žluťoučký 🐎 \u0000',
    0,
    -1.5,
    1e300,
    true,
    false,
    null,
    [],
    [1, [2, [null]]],
    {},
    { name: 'Alice', list: [1, 2], deep: { a: null } },
    Uint8Array.from({ length: 256 }, (_, index) => index),
    new Uint8Array(0)
  ]
  for (const [index, value] of values.entries()) {
    await run(bucket.put(`key-${index}`, value))
    const found = await run(bucket.get(`key-${index}`))
    t.strictSame(found?.value, value)
    t.equal(found?.siblings.length, 1)
  }
  const bytes = (await run(bucket.get('key-13')))!.value
  t.ok(bytes instanceof Uint8Array)
  const view = new Uint16Array([1, 2])
  await run(bucket.put('view', view))
  t.strictSame((await run(bucket.get('view')))!.value, new Uint8Array(view.buffer))
  await store.close()
})

t.test('store: any JSON value or bytes under any key, put and read → unchanged', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket('any')
  const key = fc.oneof(
    fc.string({ minLength: 1, maxLength: 60, unit: 'grapheme' }),
    fc.uint8Array({ minLength: 1, maxLength: 60 })
  )
  await fc.assert(
    fc.asyncProperty(
      key,
      fc.oneof(
        fc.json().map(text => JSON.parse(text) as unknown),
        fc.uint8Array({ maxLength: 300 })
      ),
      async (key, value) => {
        const before = await run(bucket.get(key))
        await run(bucket.put(key, value, { context: before?.context }))
        const found = await run(bucket.get(key))
        t.strictSame(found?.value, value)
        t.equal(found?.siblings.length, 1)
      }
    ),
    { numRuns: 200 }
  )
  await store.close()
})

t.test('store: values without JSON, invalid keys and bucket names → refused before they are sent', async t => {
  const { store, cluster, errorOf } = storeRig()
  const bucket = store.bucket('b')
  const circular: { self?: unknown } = {}
  circular.self = circular
  for (const value of [
    undefined,
    () => 1,
    Symbol('s'),
    1n,
    Number.NaN,
    Number.POSITIVE_INFINITY,
    circular,
    new Map(),
    new Set()
  ]) {
    t.ok((await errorOf(bucket.put('key', value))) instanceof errors.BadRequest, typeof value)
  }
  for (const key of ['', new Uint8Array(0), '\ud800', 7 as never, undefined as never]) {
    t.ok((await errorOf(bucket.get(key))) instanceof errors.BadRequest)
  }
  fits(t, await errorOf(bucket.get('x'.repeat(513))), { code: 'too_large', limit: 512, size: 513 })
  for (const name of ['', 'a b', 'a.b', '../x', 'x'.repeat(65), 7 as never])
    throwsWith(t, () => store.bucket(name), { code: 'bad_request' })
  await rejectsWith(t, store.admin('cluster', {}, 0), { code: 'bad_request', message: /timeoutMs/ })
  t.equal(cluster.requests.length, 0)
  await store.close()
})

t.test('update: its function always returns a value → a result without a check; otherwise the types demand one', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const [visits, untyped, orders] = [
    store.bucket<number>('visits'),
    store.bucket('any'),
    store.withJobs<{ paid: boolean }>('orders')
  ]
  const { value } = await visits.update('a', (count = 0) => count + 1)
  const { attempts } = await visits.update('a', async (count = 0) => count + 1)
  t.strictSame([value, attempts, (await untyped.update('a', () => 'text')).value], [1, 1, 'text'])
  t.equal((await orders.update('a', () => ({ paid: true }))).value.paid, true)
  const wrapped: typeof visits.update = (key, change, options) => visits.update(key, change, options)
  const wrappedJobs: typeof orders.update = (key, change, options) => orders.update(key, change, options)
  t.strictSame([(await wrapped('a', () => 7)).value, await wrappedJobs('a', () => undefined)], [7, undefined])
  const unchecked = [
    // @ts-expect-error nothing may have been written
    async () => (await visits.update('b', count => count)).value,
    // @ts-expect-error the same
    async () => (await untyped.update('b', async () => undefined)).value,
    // @ts-expect-error the same
    async () => (await orders.update('b', order => order)).value
  ]
  for (const call of unchecked) await t.rejects(call(), TypeError)
})

t.test(
  'store.admin: a known request → a typed reply; any other request, and a cast of the reply → they compile, too',
  async t => {
    const { store } = storeRig()
    const name: string = 'cluster'
    const replies: readonly Promise<unknown>[] = [
      store.admin('cluster').then(({ hosts }): string | undefined => hosts[0]?.name),
      store.admin('keys', { bucket: 'b', limit: 5 }).then(({ cursor }): string | null => cursor),
      store.admin('bucket-set', { bucket: 'b', properties: { n: 3 } }).then(({ n }): number => n),
      // @ts-expect-error the reply has no such member
      store.admin('ring', {}).then(({ hosts }): unknown => hosts),
      store.admin('cluster', {}) as Promise<{ hosts: { state: string }[] }>,
      store.admin('bucket-get', { bucket: 'b' }) as Promise<Record<string, unknown>>,
      store.admin('slow', { limit: '5' }),
      store.admin('of-a-later-release', { any: 1 }),
      store.admin(name)
    ]
    await Promise.all(replies.map(reply => t.rejects(reply, /this rig has no administration/)))
    await store.close()
  }
)

t.test('store: a pair over the limit → refused before it is sent, with the figures', async t => {
  const { store, cluster, run, errorOf } = storeRig()
  const bucket = store.bucket('b')
  const error = await errorOf(bucket.put('key', new Uint8Array(10_238)))
  t.ok(error instanceof errors.TooLarge)
  fits(t, error, { limit: 10_240, size: 10_241, outcome: 'refused' })
  t.equal(cluster.requests.length, 0)
  await run(bucket.put('key', new Uint8Array(10_237)))
  await store.close()
})

t.test('store: options → passed on to the coordinator; a wrong one → refused by name, with the expected values', async t => {
  const { store, cluster, run, errorOf } = storeRig()
  const bucket = store.bucket('b')
  await run(
    bucket.put('k', 1, {
      w: 2,
      pw: 1,
      dw: 1,
      consistency: 'all',
      durability: 'committed',
      sloppy: false,
      receipt: true,
      ttl: 60,
      timeoutMs: 700
    })
  )
  const put = cluster.requests.at(-1)!
  fits(t, put.request, {
    ttlSeconds: 60,
    options: { replicas: 2, primaries: 1, durable: 1, level: 'all', durability: 'committed', sloppy: false, receipt: true }
  })
  t.ok(put.envelope.budgetMs <= 700 && put.envelope.budgetMs > 600)
  await run(bucket.get('k', { r: 3, pr: 2, consistency: 'one' }))
  fits(t, cluster.requests.at(-1)!.request, { options: { replicas: 3, primaries: 2, level: 'one' } })
  const { length } = cluster.requests
  for (const [name, options] of Object.entries({
    w: { w: 0 },
    pw: { pw: -1 },
    dw: { dw: 1.5 },
    consistency: { consistency: 'most' },
    durability: { durability: 'paper' },
    sloppy: { sloppy: 'no' },
    receipt: { receipt: 1 },
    ttl: { ttl: -1 },
    timeoutMs: { timeoutMs: 60_001 },
    context: { context: 'AAAA' },
    ifMatch: { ifMatch: 'zz' },
    create: { create: 'yes' },
    r: { r: 2 }
  })) {
    const error = await errorOf(bucket.put('k', 1, options as never))
    t.equal(error.code, 'bad_request', name)
    fits(t, error.message, including(name))
  }
  t.match(
    (await errorOf(bucket.get('k', { w: 2 } as never))).message,
    'r, pr, consistency, sloppy, receipt, timeoutMs, traceparent'
  )
  t.equal(cluster.requests.length, length)
  await store.close()
})

t.test('store: writes without a context → siblings, newest first, until a write with their context replaces them', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket('b')
  await run(bucket.put('k', 'one'))
  await run(bucket.put('k', 'two'))
  const found = await run(bucket.get('k'))
  t.equal(found?.value, 'two')
  t.same(
    found?.siblings.map(each => each.value),
    ['two', 'one']
  )
  const stored = await run(bucket.put('k', 'both', { context: found?.context, receipt: true }))
  fits(t, stored, { consistency: 'strong', answered: 1, receipt: { coordinator: 'a' } })
  t.same(
    (await run(bucket.get('k')))?.siblings.map(each => each.value),
    ['both']
  )
  await run(bucket.put('k', 'next', { context: stored.context }))
  t.equal((await run(bucket.get('k')))?.siblings.length, 1)
  await store.close()
})

t.test('store: create, ifMatch and delete → refused if their condition does not hold', async t => {
  const { store, run, errorOf } = storeRig()
  const bucket = store.bucket('b')
  t.equal(await run(bucket.get('k')), undefined)
  await run(bucket.create('k', 1))
  t.ok((await errorOf(bucket.create('k', 2))) instanceof errors.KeyExists)
  t.ok((await errorOf(bucket.put('k', 2, { create: true }))) instanceof errors.KeyExists)
  const { etag, context } = (await run(bucket.get('k')))!
  await run(bucket.put('k', 3, { ifMatch: etag, context }))
  t.ok((await errorOf(bucket.put('k', 4, { ifMatch: etag, context }))) instanceof errors.PreconditionFailed)
  t.ok((await errorOf(bucket.delete('k', { ifMatch: etag }))) instanceof errors.PreconditionFailed)
  fits(t, await errorOf(bucket.create('k', 4, { ifMatch: etag })), { code: 'bad_request' })
  await run(bucket.delete('k'))
  t.equal(await run(bucket.get('k')), undefined)
  await run(bucket.create('k', 5))
  fits(t, await run(bucket.get('k')), { value: 5, siblings: { length: 1 } })
  await store.close()
})

t.test('store: bytes with a content type → JSON and text are decoded, other types are returned as bytes', async t => {
  const { store, run, errorOf } = storeRig()
  const bucket = store.bucket('b')
  const text = Buffer.from('čau')
  await run(bucket.putBytes('text', text, { contentType: 'text/plain; charset=utf-8' }))
  t.equal((await run(bucket.get('text')))?.value, 'čau')
  await run(bucket.putBytes('image', text, { contentType: 'image/png' }))
  t.strictSame((await run(bucket.get('image')))?.value, Uint8Array.from(text))
  t.equal((await run(bucket.getBytes('image')))?.siblings[0]?.contentType, 'image/png')
  await run(bucket.putBytes('json', Buffer.from('{"a":1}'), { contentType: 'application/json; charset=utf-8' }))
  t.same((await run(bucket.get('json')))?.value, { a: 1 })
  await run(bucket.putBytes('broken', Buffer.from('{"a"'), { contentType: 'application/json' }))
  t.strictSame((await run(bucket.get('broken')))?.value, Uint8Array.from(Buffer.from('{"a"')))
  await run(bucket.put('value', [1]))
  t.strictSame(Buffer.from((await run(bucket.getBytes('value')))!.value).toString(), '[1]')
  fits(t, await errorOf(bucket.putBytes('x', text, { contentType: 'a\r\nb' })), { code: 'bad_request' })
  fits(t, await errorOf(bucket.putBytes('x', 'text' as never)), { code: 'bad_request' })
  await store.close()
})

t.test('store: a bucket with its own codec → values are encoded and decoded with it', async t => {
  const { store, run } = storeRig()
  const dates = store.bucket<Date>('dates', {
    codec: {
      encode: date => ({ bytes: Buffer.from(date.toISOString()), contentType: 'text/plain' }),
      decode: bytes => new Date(Buffer.from(bytes).toString())
    }
  })
  const date = new Date(1e12)
  await run(dates.put('d', date))
  t.same((await run(dates.get('d')))?.value, date)
  await store.close()
})

t.test('batch: options beside the key, or for the whole batch → they take effect, or the operation is refused', async t => {
  const { store, run, errorOf, cluster } = storeRig()
  const bucket = store.bucket('b')
  await run(bucket.put('guarded', 'first'))
  const outcomes = await run(
    bucket.batch(
      [
        { op: 'put', key: 'own', value: 1, ttl: 5 },
        { op: 'put', key: 'shared', value: 1 },
        { op: 'get', key: 'guarded' },
        { op: 'delete', key: 'guarded', ifMatch: '1f' },
        { op: 'delete', key: 'guarded', if_match: '1f' } as never,
        { op: 'delete', key: 'guarded', value: 'other' } as never,
        { op: 'put', key: 'guarded', value: 1, ttl: 5, options: { ttl: 6 } }
      ],
      { ttl: 500 }
    )
  )
  const refused = (message: RegExp) => ({ ok: false, error: { code: 'bad_request', message } })
  const failures = [
    { error: { code: 'precondition_failed' } },
    refused(/ifMatch/),
    refused(/"value"/),
    refused(/ttl has different values/)
  ]
  fits(t, outcomes, [{ ok: true }, { ok: true }, { ok: true }, ...failures])
  const ttls = cluster.requests.flatMap(({ request }) =>
    request.kind === 'put' ? [[request.key.slice(2), request.ttlSeconds]] : []
  )
  t.same(Object.fromEntries(ttls), { guarded: 0, own: 5, shared: 500 })
  fits(t, await run(bucket.get('guarded')), { value: 'first', siblings: { length: 1 } })
  fits(t, await errorOf(bucket.batch({ op: 'get', key: 'k' } as never)), { message: /not an array/ })
  fits(t, await errorOf(bucket.batch([], { ifMatch: '1f' } as never)), { message: /"ifMatch" is unknown/ })
  await store.close()
})

/** A store whose listings give these pages, with the requests for them. */
function listingRig(...pages: readonly unknown[][]) {
  const asked: Readonly<Record<string, unknown>>[] = []
  const rig = storeRig({
    admin: async (_, request) => {
      asked.push(request)
      const page = Number(request['cursor'] ?? 0)
      return { keys: pages[page], cursor: page + 1 < pages.length ? String(page + 1) : null }
    }
  })
  const all = async <I>(items: AsyncIterable<I>): Promise<I[]> => {
    const found: I[] = []
    for await (const item of items) found.push(item)
    return found
  }
  return { asked, all: <I>(items: AsyncIterable<I>) => rig.run(all(items)), ...rig }
}

t.test('has: a value, even null or one that the codec cannot read → true; none or a deleted one → false', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket('b')
  await run(Promise.all([bucket.put('null', null), bucket.put('gone', 1)]))
  await run(bucket.putBytes('broken', Buffer.from('{'), { contentType: 'application/json' }))
  await run(bucket.delete('gone'))
  t.same(await run(Promise.all(['null', 'broken', 'gone', 'never'].map(key => bucket.has(key)))), [true, true, false, false])
  await store.close()
})

t.test('entries: a listed key has no value any more → it is left out, and the limit counts only the others', async t => {
  const { store, run, all, asked } = listingRig(['a', 'gone'], ['b', 'c'], ['d'])
  const bucket = store.bucket<{ name: string }>('b')
  for (const name of 'abcd') await run(bucket.put(name, { name }))
  const entries = await all(bucket.entries({ prefix: 'p', from: 'f', to: 't', limit: 2 }))
  t.strictSame(entries, [
    { key: 'a', ...(await run(bucket.get('a'))) },
    { key: 'b', ...(await run(bucket.get('b'))) }
  ])
  fits(t, asked, { length: 2, 0: { prefix: 'p', from: 'f', to: 't', limit: 2 } })
  t.same(await all(bucket.entries({ limit: 0 })), [])
  t.same(await all(bucket.keys({ limit: 3 })), ['a', 'gone', 'b'])
  t.equal((await all(bucket.entries())).length, 4)
  for (const wrong of [{ limit: -1 }, { limit: 1.5 }, { keysAs: 'hex' }, { values: true }, { prefix: 7 }])
    throwsWith(t, () => bucket.entries(wrong as never), { code: 'bad_request' })
  await store.close()
})

t.test('listings: a key that is not UTF-8 → never comes typed as a string; bytes are given if asked for', async t => {
  const { store, run, all } = listingRig(['a', { key_base64: '/w==' }])
  const bucket = store.bucket('b')
  const bytes = [Uint8Array.of(97), Uint8Array.of(255)]
  for (const key of bytes) await run(bucket.put(key, 1))
  const refusal = { code: 'bad_request', message: /ff \(in hex\) is not UTF-8/ }
  await rejectsWith(t, all(bucket.entries() satisfies AsyncIterable<{ key: string }>), refusal)
  await rejectsWith(t, all(bucket.keys({ keysAs: 'text' }) satisfies AsyncIterable<string>), refusal)
  t.strictSame(await all(bucket.keys({ keysAs: 'bytes' }) satisfies AsyncIterable<Uint8Array>), bytes)
  t.strictSame(
    (await all(bucket.entries({ keysAs: 'bytes' }))).map(({ key }): Uint8Array => key),
    bytes
  )
  // This would not compile if the keys were typed as strings.
  t.same(
    (await all(bucket.keys())).map(key => key instanceof Uint8Array),
    [false, true]
  )
  await store.close()
})

t.test('configure: NaN, which JSON would turn into a reset → refused unsent; names and values are typed', async t => {
  const asked: unknown[] = []
  const { store } = storeRig({ admin: async (name, request) => (asked.push([name, request]), { bucket: 'b', n: 3 }) })
  const bucket = store.bucket('b')
  t.strictSame(await bucket.configure({ type: 'counter', ttl: null }), { n: 3 })
  t.equal((await bucket.properties()).n satisfies number, 3)
  await rejectsWith(t, bucket.configure({ ttl: Number.NaN }), { code: 'bad_request', message: /ttl is NaN/ })
  t.same(asked, [
    ['bucket-set', { bucket: 'b', properties: { type: 'counter', ttl: null } }],
    ['bucket-get', { bucket: 'b' }]
  ])
  // @ts-expect-error there is no such type
  await bucket.configure({ type: 'list' })
  await store.close()
})
