// test: gate
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { testStore, type TestStoreOptions } from '../../deploy/testing/test-store.ts'
import { BadRequest, KeyExists, Store, TooLarge, Unavailable } from '../../index.ts'
import { fits, rejectsWith } from '../patterns.ts'

const dayMs = 86_400_000

async function storeFor(t: Test, options?: TestStoreOptions) {
  const store = await testStore(options)
  t.teardown(() => store.close())
  return store
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const item of items) found.push(item)
  return found
}

t.test('test store: two in one process → each is a Store with data and a clock of its own', async t => {
  const [one, other] = await Promise.all([storeFor(t), storeFor(t)])
  t.ok(one instanceof Store)
  await one.bucket('b').create('k', 1)
  await other.bucket('b').create('k', 2, { ttl: 3_600 })
  await t.rejects(one.bucket('b').create('k', 3), KeyExists)
  await one.advance(dayMs)
  t.equal((await one.bucket('b').get('k'))?.value, 1)
  t.equal((await other.bucket('b').get('k'))?.value, 2)
})

t.test('test store: buckets of other types, set by an admin request → behave as their types do', async t => {
  const store = await storeFor(t)
  for (const type of ['consistent', 'counter']) await store.admin('bucket-set', { bucket: type, properties: { type } })
  const votes = store.bucket<number>('consistent')
  await Promise.all([1, 2, 3].map(() => votes.update('k', value => (value ?? 0) + 1)))
  t.equal((await votes.get('k'))?.value, 3)
  await Promise.all([1, 2, 3].map(by => store.bucket('counter').apply('k', { increment: by })))
  t.equal((await store.bucket('counter').get('k'))?.value, 6)
  fits(t, await store.admin('cluster'), { hosts: [{ name: 'test' }] })
  t.match(await store.admin('metrics'), /carillon_actors /)
  await rejectsWith(t, store.admin('history'), {
    code: 'bad_request',
    message: /a process or machine, which a test store does not have/
  })
  await rejectsWith(t, store.admin('no-such-request'), { code: 'not_found' })
})

t.test('test store: a month passes, with requests in flight → values expire for reads, listings and feeds', async t => {
  const store = await storeFor(t)
  const bucket = store.bucket('b')
  const gaps: unknown[] = []
  const feed = bucket.changes({ onGap: gap => gaps.push(gap) })
  await feed.ready()
  await bucket.put('day', 1, { ttl: 86_400 })
  await bucket.put('year', 1, { ttl: 365 * 86_400 })
  fits(t, [await feed.next(), await feed.next()], [{ value: { key: 'day' } }, { value: { key: 'year' } }])
  const expiry = feed.next()
  await store.advance(dayMs - 3_600_000)
  t.same(await all(bucket.keys()), ['day', 'year'])

  const beforeMs = store.wallMs()
  const other = store.bucket('other')
  const inFlight = Promise.all([other.put('k', 1), store.admin('buckets'), all(other.keys())])
  await store.advance(30 * dayMs)
  await inFlight
  t.ok(store.wallMs() >= beforeMs + 30 * dayMs)
  t.equal(await bucket.get('day'), undefined)
  t.same(await all(bucket.keys()), ['year'])
  fits(t, await store.admin('keys', { bucket: 'b', values: true }), { pairs: [{ key: 'year' }] })
  fits(t, await expiry, { value: { op: 'expire', key: 'day' } })
  t.same(gaps, [])
})

t.test('test store: a watch → gets the writes of its bucket, and ends with the store', async t => {
  const store = await testStore()
  const gaps: unknown[] = []
  let events!: Promise<unknown[]>
  await new Promise<void>(onReady => {
    events = all(store.bucket('b').watch({ onReady, onGap: gap => gaps.push(gap) }))
  })
  await store.bucket('other').put('k', 1)
  await store.bucket('b').put(Uint8Array.of(255), 1)
  await store.advance(dayMs)
  await store.bucket('b').delete(Uint8Array.of(255))
  await store.advance(5_000)
  await store.close()
  fits(t, await events, [{ op: 'put', key: Uint8Array.of(255), contentType: 'application/json' }, { op: 'delete' }])
  t.equal((await events).length, 2)
  t.same(gaps, [])
  await t.rejects(store.bucket('b').get('k'), Unavailable)
  await t.rejects(store.advance(1), Unavailable)
})

t.test('test store: a lock over a month → stays held, and a wait for it times out', async t => {
  const store = await storeFor(t)
  const held = await store.lock('leader', { ttl: 60 })
  const refused = rejectsWith(t, store.lock('leader', { waitMs: 600_000 }), { code: 'timeout' })
  await store.advance(30 * dayMs)
  await refused
  t.notOk(held.signal.aborted)
  const next = store.lock('leader')
  await held.release()
  t.ok((await next).fence > held.fence)
})

t.test('test store: set, touch and clear → as in a cluster', async t => {
  const store = await storeFor(t)
  const bucket = store.bucket('b')
  for (const key of ['a1', 'a1', 'a2', 'b1', 'b2']) await bucket.set(key, 1, { ttl: 3_600 })
  t.ok(await bucket.touch('b1', 86_400))
  await bucket.clear({ prefix: 'a' })
  t.same(await all(bucket.keys()), ['b1', 'b2'])
  await store.advance(3_600_000)
  t.same(await all(bucket.keys()), ['b1'])
  await store.dropBucket('b')
  t.same(await all(bucket.keys()), [])
})

t.test('test store: behind an HTTP server → answers without being driven', async t => {
  const visits = (await storeFor(t)).bucket<number>('visits')
  const server = createServer((_, response) => {
    void visits
      .update('n', n => (n ?? 0) + 1)
      .then(updated => response.setHeader('connection', 'close').end(JSON.stringify(updated)))
  }).listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  const visit = async () => (await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)).text()
  await Promise.all([visit(), visit()])
  t.equal((await visits.get('n'))?.value, 2)
})

t.test('test store: bad input → refused, and the clock stays', async t => {
  const store = await storeFor(t, { pairBytesMax: 20_000 })
  await store.bucket('b').put('k', 'x'.repeat(15_000), { ttl: 3_600 })
  await t.rejects(store.bucket('b').put('k', 'x'.repeat(20_000)), TooLarge)
  for (const ms of [-1, Number.NaN, Number.POSITIVE_INFINITY, '1']) await t.rejects(store.advance(ms as number), BadRequest)
  t.ok(await store.bucket('b').get('k'))
  await t.rejects(testStore({ data: 'x' } as TestStoreOptions), BadRequest)
})

t.test('test store: never closed, with a feed, a watch and a lock → the process runs to its last line, and exits', async t => {
  const program = `
    import { testStore } from '${new URL('../../deploy/testing/test-store.js', import.meta.url).href}'
    const store = await testStore()
    const bucket = store.bucket('b')
    const feed = bucket.changes()
    await feed.ready()
    void bucket.watch()[Symbol.asyncIterator]().next()
    await bucket.put('k', 1)
    const { value } = await feed.next()
    void feed.next()
    await store.admin('buckets')
    await store.lock('held')
    await store.lock('held', { waitMs: 200 }).catch(() => {})
    console.log(value.op)`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { timeout: 60_000 })
  t.equal(stdout, 'put\n')
})

t.test('test store: dropped without a close → freed, unless a bucket is kept or a feed waits', async t => {
  const program = `
    import { setTimeout as wait } from 'node:timers/promises'
    import { testStore } from '${new URL('../../deploy/testing/test-store.js', import.meta.url).href}'
    const kept = (await testStore({ timeoutMs: 60_000 })).bucket('b')
    async function dropped(use) {
      const store = await testStore({ timeoutMs: 60_000 })
      await use(store, store.bucket('b'))
      return new WeakRef(store)
    }
    const followed = await dropped(async (store, bucket) => {
      const feed = bucket.changes()
      await feed.ready()
      void feed.next()
    })
    const others = [
      await dropped((store, bucket) => bucket.set('k', 1, { ttl: 3_600 })),
      await dropped((store, bucket) => bucket.update('k', async () => (await bucket.set('other', 1), 1))),
      await dropped((store, bucket) => (bucket.watch(), store.lock('held'))),
      await dropped(store => store.admin('buckets'))
    ]
    // A new feed is awaited for 3 s. Only after that could its store be freed.
    await wait(3_500)
    do await wait(50), gc()
    while (others.some(store => store.deref() !== undefined))
    await kept.set('k', 'works')
    console.log(followed.deref() !== undefined, (await kept.get('k')).value)`
  const words = ['--expose-gc', '--input-type=module', '-e', program]
  t.equal((await promisify(execFile)(process.execPath, words, { timeout: 100_000 })).stdout, 'true works\n')
})

t.test('explain: a value has just expired → its replica says so; a live or deleted one → it does not', async t => {
  const store = await storeFor(t)
  const bucket = store.bucket('b')
  await Promise.all([bucket.set('expired', 1, { ttl: 60 }), bucket.set('live', 1, { ttl: 120 }), bucket.set('deleted', 1)])
  await bucket.delete('deleted')
  await store.advance(60_001)
  const isExpired = async (key: string) => (await store.admin('explain', { bucket: 'b', key })).preference[0]!.expired
  t.strictSame(await Promise.all(['expired', 'live', 'deleted'].map(isExpired)), [true, undefined, undefined])
})
