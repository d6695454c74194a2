// test: gate, own process
import suite, { keyvIteratorTests } from '@keyv/test-suite'
import { build } from 'esbuild'
import session from 'express-session'
import { Keyv, type KeyvStoreAdapter } from 'keyv'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import SessionStore from '../../api/adapters/express-session.ts'
import { createKeyv, KeyvCarillon } from '../../api/adapters/keyv.ts'
import RateLimitStore from '../../api/adapters/rate-limit.ts'
import { testStore } from '../../deploy/testing/test-store.ts'
import { root } from '../project/checkout.ts'
import { fits, rejectsWith, throwsWith } from '../patterns.ts'
import { type AdaptedStores, keyvContract, rateLimitContract, sessionContract } from './adapter-contract.ts'

async function storeOf(t: Test) {
  const store = await testStore()
  t.teardown(() => store.close())
  return store
}

/** The part of vitest's `expect` that Keyv's suite uses. */
function expectIn(t: Test) {
  const expect = (found: unknown) => ({
    toBe: (wanted: unknown) => t.equal(found, wanted),
    toEqual: (wanted: unknown) => t.strictSame(found, wanted),
    toBeTruthy: () => t.ok(found),
    toBeFalsy: () => t.notOk(found),
    toBeNull: () => t.equal(found, null),
    toBeUndefined: () => t.equal(found, undefined),
    toBeDefined: () => t.not(found, undefined)
  })
  return Object.assign(expect, { assertions: (count: number) => t.plan(count) })
}

// The suite replaces `Date` for a moment, so this file has its own process.
t.test("Keyv's own test suite → passes", async t => {
  const store = await storeOf(t)
  const hooks: (() => Promise<void>)[] = []
  const cases: [string, (context: object) => unknown][] = []
  const runner = {
    beforeEach: (hook: () => Promise<void>) => hooks.push(hook),
    afterEach: (hook: () => Promise<void>) => hooks.unshift(hook),
    it: (...each: (typeof cases)[number]) => cases.push(each)
  }
  let bucket = ''
  const adapter = (): KeyvStoreAdapter => new KeyvCarillon(store, { bucket })
  for (const tests of [suite, keyvIteratorTests]) tests(runner, Keyv, adapter)
  t.equal(cases.length, 42)
  for (const [index, [name, run]] of cases.entries()) {
    // Some cases leave writes in flight.
    bucket = `keyv-${index}`
    await t.test(name, async t => {
      for (const hook of hooks) await hook()
      await run({ expect: expectIn(t) })
    })
  }
})

t.test('two adapters on a store in memory → the contracts hold', async t => {
  const store = await storeOf(t)
  const after: AdaptedStores['after'] = async (ms, what, holds) => {
    await store.advance(ms)
    await until(what, holds)
  }
  for (const contract of [sessionContract, rateLimitContract, keyvContract]) await contract(t, { stores: [store, store], after })
})

t.test('Keyv: a ttl in milliseconds → the store expires the value; failures → error events', async t => {
  const store = await storeOf(t)
  const cache = createKeyv<string>(store, { ttl: 60_000 })
  t.strictSame(
    await cache.setMany([
      { key: 'short', value: 'a' },
      { key: 'long', value: 'b', ttl: 120_500 }
    ]),
    [true, true]
  )
  t.equal(await cache.set('endless', 'c', Number.MAX_SAFE_INTEGER), true)
  await cache.set('endless', 'c', 0)
  await cache.set('past', 'd', -1)
  await store.advance(60_000)
  t.strictSame(await cache.hasMany(['short', 'long', 'endless', 'past']), [false, true, true, false])
  await store.advance(60_500)
  t.strictSame(await cache.get(['long', 'endless']), [undefined, 'c'])
  t.equal((await store.bucket('keyv').get('keyv:endless'))?.value, '{"value":"c"}')

  const errors: unknown[] = []
  cache.on('error', error => errors.push(error))
  t.equal(await cache.set('large', 'x'.repeat(11_000)), false)
  await store.close()
  t.equal(await cache.get('endless'), undefined)
  fits(t, errors, [{ code: 'too_large' }, { code: 'unavailable' }])
})

t.test('Keyv: values are too large, and nothing listens to errors → one process warning with the limit', async t => {
  const warnings = t.capture(process, 'emitWarning')
  const cache = createKeyv(await storeOf(t), { bucket: 'pages' })
  await cache.set('small', 'x')
  t.strictSame(warnings(), [])
  for (const size of [20_000, 5_000_000]) t.equal(await cache.set('large', 'x'.repeat(size)), false)
  fits(
    t,
    warnings().map(({ args }) => args),
    [[/^a value could not be cached in the bucket pages.* limit of 10240/, { code: 'CARILLON_VALUE_TOO_LARGE' }]]
  )
})

t.test('Keyv: a set fails for its size or its ttl → no process reads the old value; a ttl as text → it counts', async t => {
  const store = await storeOf(t)
  const [cache, other] = [createKeyv(store), createKeyv(store)]
  for (const ttl of [Number.NaN, '1h', '', false, {}] as number[]) {
    await cache.set('menu', 'old')
    t.strictSame([await cache.set('menu', 'new', ttl), await other.get('menu')], [false, undefined])
    throwsWith(t, () => createKeyv(store, { ttl }), { message: /^ttl is .*milliseconds/ })
  }
  await cache.set('menu', 'old')
  await cache.setMany([
    { key: 'menu', value: 'x'.repeat(20_000) },
    { key: 'hours', value: 'new', ttl: '600000' as never }
  ])
  t.strictSame(await other.get(['menu', 'hours']), [undefined, 'new'])
  await store.advance(600_000)
  t.equal(await other.has('hours'), false)
})

t.test('Keyv: a set fails while the client takes no requests → later a miss, which deletes the old value', async t => {
  const store = await testStore({ requestsMax: 8 })
  t.teardown(() => store.close())
  const [cache, other] = [createKeyv(store), createKeyv(store)]
  await cache.set('menu', 'old')
  const busy = store.bucket('busy')
  const flood = Promise.allSettled(Array.from({ length: 8 }, (_, at) => busy.has(`${at}`)))
  t.equal(await cache.set('menu', 'new'), false)
  await flood
  t.strictSame([await other.get('menu'), await cache.get('menu'), await other.get('menu')], ['old', undefined, undefined])
  await other.set('menu', 'newer')
  t.equal(await cache.get('menu'), 'newer')
})

t.test('Keyv: keys beyond 512 bytes → stored apart, listed whole, deleted and cleared', async t => {
  const store = await storeOf(t)
  const cache = createKeyv(store)
  const keys = ['a', 'b'].map(end => 'ü'.repeat(300) + end)
  for (const [at, key] of keys.entries()) await cache.set(key, at)
  t.strictSame(await cache.get(keys), [0, 1])
  for await (const { key } of store.bucket('keyv').entries()) t.equal(await cache.has(key.slice('keyv:'.length)), false)
  t.equal(await cache.delete(keys[0]!), true)
  const listed = []
  for await (const entry of cache.iterator!(undefined)) listed.push(entry)
  t.strictSame(listed, [[keys[1], 1]])
  await Promise.all([cache.set('early', 1), cache.clear(), cache.set('late', 1)])
  t.strictSame(await cache.hasMany([keys[1]!, 'early', 'late']), [false, false, true])
})

t.test('express-session: a request saves its new session again → as it was at the call, and never after a logout', async t => {
  const sessions = new SessionStore({ store: await storeOf(t) })
  const plain = { cookie: { originalMaxAge: null }, visits: 1, text: '' }
  const begun = (sessionID: string): typeof plain => Reflect.construct(session.Session, [{ sessionID }, plain])
  for (const [data, wanted] of [
    [begun('id'), null],
    [plain, plain]
  ] as const) {
    await Promise.all([sessions.set('id', data), sessions.destroy('id'), sessions.set('id', data)])
    t.strictSame(await sessions.get('id'), wanted)
  }

  const retried = Object.assign(begun('retried'), { text: 'x'.repeat(11_000) })
  await rejectsWith(t, sessions.set('retried', retried), { code: 'too_large' })
  const saved = sessions.set('retried', Object.assign(retried, { text: '' }))
  retried.visits++
  await saved
  t.strictSame(await sessions.get('retried'), plain)
  const undated = { ...plain, cookie: { originalMaxAge: null, expires: new Date(Number.NaN) } }
  await rejectsWith(t, sessions.touch('retried', undated), { code: 'bad_request' })
})

t.test('@fastify/session: compareAndSet → saves only over the expected generation, and otherwise fails with ENOENT', async t => {
  const store = await storeOf(t)
  const sessions = new SessionStore({ store, ttl: 60 })
  const plain = { cookie: { originalMaxAge: null }, visits: 1 }
  const inGeneration = (generation: string, visits = 1) => ({ ...plain, visits, __fastifySessionMetadata: { generation } })
  const refuses = (id: string, generation: string, data = inGeneration(generation)) =>
    rejectsWith(t, sessions.compareAndSet(id, generation, data), { code: 'ENOENT' })
  await refuses('unknown', 'unknown')

  // As stored before there were generations.
  await sessions.set('id', plain)
  const changed = inGeneration('second', 2)
  const saved = sessions.compareAndSet('id', 'id', changed)
  changed.visits++
  await saved
  await refuses('id', 'id')
  const expired = { cookie: { originalMaxAge: null, expires: new Date(0) } } as never as typeof plain
  await refuses('id', 'id', { ...inGeneration('id'), ...expired })
  fits(t, await sessions.get('id'), { visits: 2 })
  await sessions.compareAndSet('id', 'second', { ...inGeneration('second'), ...expired })
  t.equal(await sessions.get('id'), null)

  for (const id of ['destroyed', 'old']) await sessions.set(id, inGeneration(id))
  await sessions.destroy('destroyed')
  await refuses('destroyed', 'destroyed')
  await store.advance(60_000)
  await refuses('old', 'old')
})

t.test(
  '@fastify/session: a later save that has not seen a regenerate, as after a partition → the old cookie stays invalid',
  async t => {
    const store = await storeOf(t)
    const [sessions, bucket] = [new SessionStore({ store }), store.bucket('sessions')]
    const inGeneration = (generation: string, visits: number) => ({
      cookie: { originalMaxAge: null },
      visits,
      __fastifySessionMetadata: { generation }
    })
    await sessions.set('id', inGeneration('id', 1))
    await sessions.compareAndSet('id', 'id', inGeneration('id', 2))
    const before = (await bucket.get('sess:id'))!
    await sessions.compareAndSet('id', 'id', inGeneration('second', 3))
    await store.advance(1_000)
    await bucket.put('sess:id', before.value, { context: before.context })
    fits(t, (await bucket.get('sess:id'))?.siblings, [{ value: { visits: 2 } }, { value: { visits: 3 } }])

    fits(t, [await sessions.get('id'), ...(await sessions.all())], [{ visits: 3 }, { visits: 3 }])
    await rejectsWith(t, sessions.compareAndSet('id', 'id', inGeneration('id', 4)), { code: 'ENOENT' })
    await sessions.compareAndSet('id', 'second', inGeneration('second', 5))
    fits(t, (await bucket.get('sess:id'))?.siblings, [{ value: { visits: 5 } }])
  }
)

t.test('rate limit: other windows or limits → counted and reset apart; a count of an earlier release → goes on', async t => {
  const store = await storeOf(t)
  const limiter = (windowMs: number, limit: number) => {
    const made = new RateLimitStore({ store })
    made.init({ windowMs, limit })
    return made
  }
  const all = [limiter(86_400_000, 3), limiter(86_400_000, 50), limiter('600000' as never, 3)] as const
  const [strict, mild, short] = all
  const counts = () => Promise.all(all.map(async each => (await each.get('ip'))?.totalHits))
  await store.bucket('rate-limits').set('rl:ip', { hits: 10, endMs: store.wallMs() + 80_000_000 })
  for (const each of [short, strict, mild, limiter(86_400_000, 3), short]) await each.increment('ip')
  t.strictSame(await counts(), [12, 1, 2])
  t.equal(new Set(all.map(({ prefix }) => prefix)).size, 3, 'express-rate-limit does not warn of a double count')
  await store.advance(700_000)
  t.strictSame(await counts(), [12, 1, undefined])
  await Promise.all((['increment', 'resetKey', 'increment', 'decrement'] as const).map(call => mild[call]('ip')))
  t.strictSame(await counts(), [12, 0, undefined])
  await new RateLimitStore({ store }).resetKey('ip')
  t.strictSame(await counts(), [undefined, undefined, undefined])
  await rejectsWith(t, limiter(Number.NaN, 3).increment('ip'), { message: /^windowMs is/ })
})

t.test(
  'express-session: a touch → renews the session and its cookie; without an expiry → the ttl; in the past → gone',
  async t => {
    const store = await storeOf(t)
    const sessions = new SessionStore({ store, ttl: 3_600 })
    const endingIn = (ms: number) => ({ cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) }, visits: 1 })
    for (const id of ['touched', 'untouched', 'past']) await sessions.set(id, endingIn(600_000))
    await sessions.set('endless', { cookie: { originalMaxAge: null }, visits: 1 })
    await sessions.touch('touched', endingIn(7_200_000))
    await new SessionStore({ store, disableTouch: true }).touch('untouched', endingIn(7_200_000))
    await sessions.set('past', endingIn(-1))
    await sessions.touch('unknown', endingIn(600_000))
    const ids = async () => (await sessions.all()).map(({ id }) => id)
    t.strictSame(await ids(), ['endless', 'touched', 'untouched'])
    await store.advance(600_000)
    t.strictSame(await ids(), ['endless', 'touched'])
    await store.advance(3_000_000)
    t.strictSame(await ids(), ['touched'])
    const leftMs = new Date((await sessions.get('touched'))!.cookie.expires!).getTime() - Date.now()
    t.ok(leftMs > 3_000_000 && leftMs <= 3_601_000, `${leftMs} ms`)

    await sessions.set('century', endingIn(100 * 365 * 86_400_000))
    t.ok(await sessions.get('century'))

    const large = { ...endingIn(1_000), text: 'x'.repeat(11_000) }
    fits(t, await new Promise(resolve => void sessions.set('large', large, resolve)), { code: 'too_large' })
  }
)

t.test('rate limit: hits → do not move the end of their window; a flood → few writes; decrement → never below 0', async t => {
  const store = await storeOf(t)
  const hits = new RateLimitStore({ store })
  hits.init({ windowMs: 600_000 })
  const client = 'token'.repeat(200)
  await hits.decrement(client)
  t.equal(await hits.get(client), undefined)
  await hits.increment(client)
  await store.advance(400_000)
  const { totalHits, resetTime } = await hits.increment(client)
  const leftMs = resetTime!.getTime() - Date.now()
  t.ok(totalHits === 2 && leftMs > 100_000 && leftMs <= 201_000, `${totalHits} hits, ${leftMs} ms`)
  await store.advance(200_000)
  t.equal(await hits.get(client), undefined)

  const before = store.figures().requests
  const flood = await Promise.all(Array.from({ length: 20_000 }, () => hits.increment(client)))
  t.ok(flood.every(({ totalHits }, index) => totalHits === index + 1))
  // A read and a write. On a busy machine, host checks of a slow write and retries count too.
  const requests = store.figures().requests - before
  t.ok(requests >= 2 && requests <= 10, `${requests} requests`)

  await hits.increment('other')
  await Promise.all([hits.decrement('other'), hits.decrement('other')])
  t.equal((await hits.increment('other')).totalHits, 1)
  const [, , first] = await Promise.all([hits.increment('other'), hits.resetAll(), hits.increment('late')])
  t.strictSame([first.totalHits, (await hits.get('late'))?.totalHits], [1, 1])
  t.strictSame([await hits.get(client), await hits.get('other')], [undefined, undefined])
})

t.test('rate limit: concurrent windows, as a partition leaves them → counting goes on from the highest', async t => {
  const store = await storeOf(t)
  const endMs = store.wallMs() + 600_000
  for (const hits of [7, 9, 8]) await store.bucket('rate-limits').put('rl:client', { hits, endMs })
  t.equal((await new RateLimitStore({ store }).increment('client')).totalHits, 10)
})

t.test('adapters: a wrong argument → an error that says what to give', async t => {
  const store = await storeOf(t)
  for (const Adapter of [SessionStore, RateLimitStore]) {
    const refuses = (options: unknown, message: RegExp) => throwsWith(t, () => new Adapter(options as never), { message })
    refuses(undefined, /the store is missing.*new CarillonStore\({ store }\)/)
    refuses(store, /new CarillonStore\({ store }\)/)
    refuses({ store: Promise.resolve(store) }, /the store is a promise: await/)
    refuses({ store, prefix: 1 }, /prefix is 1: expected a string/)
    refuses({ store, bucket: 'a b' }, /bucket/)
    refuses({ store, client: 1 }, /"client" is unknown/)
  }
  throwsWith(t, () => new SessionStore({ store, ttl: 0 }), { message: /ttl is 0/ })
  throwsWith(t, () => new KeyvCarillon('nats://127.0.0.1' as never), { message: /new KeyvCarillon\(store\)/ })
  throwsWith(t, () => createKeyv(store, { prefix: 'a' } as never), { message: /"prefix" is unknown/ })
})

t.test('adapters: an entry point → loads its framework and parts of the client, and nothing of a host', async t => {
  const frameworks = { keyv: ['keyv'], 'express-session': ['express-session'], 'rate-limit': [] }
  for (const [name, wanted] of Object.entries(frameworks)) {
    const options = { bundle: true, write: false, metafile: true, platform: 'node', packages: 'external' } as const
    const { inputs } = (await build({ entryPoints: [`build/api/adapters/${name}.js`], absWorkingDir: root, ...options })).metafile
    const loaded = Object.values(inputs).flatMap(({ imports }) => imports.map(({ path }) => path))
    const ofClients =
      /^node:|^xxhash-wasm$|^build\/(?:model\/|api\/(?:adapters\/|client\/|requests\/|[^/]+$))|(?:option-table|trace-context|real-time)\.js$/
    t.strictSame([...new Set(loaded.filter(path => !ofClients.test(path)))], wanted, name)
  }
})
