import t from 'tap'
import type { Got, StoreRequest, Written } from '../../../actors/coordinator/coordinator-protocol.ts'
import * as errors from '../../../api/requests/errors.ts'
import { EventQueue } from '../../../api/client/watches/event-queue.ts'
import { SessionMemory } from '../../../api/client/calls/session-memory.ts'
import { emptyContext, withCounter } from '../../../model/causal-context.ts'
import { keyOfText } from '../../../model/key.ts'
import { fits, rejectsWith, throwsWith } from '../../patterns.ts'
import { OneReplica } from './client-one-replica.ts'
import { storeRig, view } from './client-store-rig.ts'

t.test('session: writes one after the other or at once → no siblings with each other, only with other writers', async t => {
  const { store, run } = storeRig()
  const bucket = store.session().bucket<number>('b')
  for (let value = 1; value <= 5; value += 1) await run(bucket.put('k', value))
  await run(Promise.all(Array.from({ length: 20 }, (_, index) => bucket.put('k', 100 + index))))
  await run(bucket.putBytes('k', new Uint8Array(1)))
  await run(bucket.put('k', 7))
  const found = await run(bucket.get('k'))
  t.equal(found?.siblings.length, 1)
  t.equal(found?.value, 7)
  await run(store.session().bucket('b').put('k', 8))
  t.equal((await run(bucket.get('k')))?.siblings.length, 2, 'another session makes a sibling')
  await run(bucket.put('k', 9))
  t.equal((await run(bucket.get('k')))?.siblings.length, 2, 'the session does not replace a sibling that it has not read')
  await store.close()
})

t.test('session: a read lacks the session’s own write → repeated with more owners, then refused', async t => {
  let stale = 0
  const replica = new OneReplica(view.epoch)
  const empty: Got = {
    kind: 'got',
    siblings: new Uint8Array(0),
    strength: 'weak',
    answered: 1,
    epoch: view.epoch,
    receipt: undefined
  }
  const { store, cluster, run, errorOf } = storeRig({}, (request: StoreRequest, at, envelope) =>
    request.kind === 'get' && stale-- > 0 ? empty : replica.answer(request, at, envelope)
  )
  const bucket = store.session().bucket<number>('b')
  await run(bucket.put('k', 1))
  stale = 2
  cluster.requests.length = 0
  t.equal((await run(bucket.get('k', { r: 1 })))?.value, 1)
  fits(
    t,
    cluster.requests.map(each => each.request.options),
    [{ replicas: 1 }, { receipt: true }, { level: 'all', receipt: true }]
  )
  stale = 5
  t.equal((await run(bucket.get('k', { r: 1 })))?.value, 1, 'after a pause')
  stale = Number.POSITIVE_INFINITY
  t.ok((await errorOf(bucket.get('k'))) instanceof errors.QuorumUnavailable)
  stale = 1
  t.equal(await run(store.bucket('b').get('k')), undefined, 'without a session, the stale answer is returned')
  await store.close()
})

t.test(
  'session: fallbacks answer for the owners → accepted at once if the reply covers the session; its token asks for more',
  async t => {
    let strength: Got['strength'] = 'strong'
    const replica = new OneReplica(view.epoch)
    const { store, cluster, run, errorOf } = storeRig({}, (request: StoreRequest, at, envelope) => {
      const reply = replica.answer(request, at, envelope) as Got | Written
      return { ...reply, strength }
    })
    const session = store.session()
    const bucket = session.bucket<number>('b')
    for (const key of ['a', 'b']) await run(bucket.put(key, 1))
    strength = 'sloppy'
    cluster.requests.length = 0
    t.equal((await run(bucket.get('a')))?.value, 1)
    t.equal(await run(bucket.get('never')), undefined)
    t.equal(cluster.requests.length, 2)
    const continued = store.session({ token: session.token })
    fits(t, await errorOf(continued.bucket('b').get('b')), { code: 'quorum_unavailable' }, 'the token does not list the key')
    strength = 'strong'
    t.equal((await run(continued.bucket('b').get('b')))?.value, 1)
    for (const token of ['', 'alice', 7]) throwsWith(t, () => store.session({ token: token as string }), { code: 'bad_request' })
    await store.close()
  }
)

t.test('session memory: more keys than the limit → it keeps the most recently used ones', async t => {
  const memory = new SessionMemory(3)
  const keys = ['a', 'b', 'c', 'd'].map(key => keyOfText('b', key))
  const context = withCounter(emptyContext, 1, 1)
  for (const key of keys.slice(0, 3)) memory.remember(key, context)
  memory.recall(keys[0]!)
  memory.remember(keys[3]!, context)
  t.equal(memory.size, 3)
  t.equal(memory.recall(keys[1]!), undefined)
  t.equal(memory.recall(keys[0]!), context)
})

t.test('batch: some operations fail → one outcome for each, in order, and the others are carried out', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket<number>('b')
  const outcomes = await run(
    bucket.batch([
      { op: 'put', key: 'a', value: 1 },
      { op: 'create', key: 'b', value: 2 },
      { op: 'put', key: '', value: 3 },
      { op: 'delete', key: 'c' },
      { op: 'get', key: 'nothing' },
      { op: 'steal', key: 'a' } as never
    ])
  )
  fits(t, outcomes, [
    { op: 'put', ok: true, stored: { context: String } },
    { op: 'create', ok: true },
    { op: 'put', ok: false, error: { code: 'bad_request' } },
    { op: 'delete', ok: true },
    { op: 'get', ok: true, found: undefined },
    { ok: false, error: { code: 'bad_request' } }
  ])
  const many = await run(
    bucket.batch(Array.from({ length: 500 }, (_, index) => ({ op: 'put' as const, key: `k${index}`, value: index })))
  )
  t.ok(many.every(each => each.ok))
  t.same(await run(bucket.batch([])), [])
  await store.close()
})

t.test('getMany: 300 keys, one of them wrong → one message to each host, and one outcome for each key', async t => {
  const { store, cluster, run, errorOf } = storeRig({}, undefined, 1_024)
  const bucket = store.bucket<number>('b')
  const keys = Array.from({ length: 300 }, (_, index) => `k${index}`)
  await run(bucket.batch(keys.map((key, index) => ({ op: 'put' as const, key, value: index }))))
  t.equal(cluster.batches.length, 3)
  cluster.batches.length = 0
  const outcomes = await run(bucket.getMany([...keys, 'nothing', '']))
  t.equal(cluster.batches.length, 3)
  t.same(
    outcomes.slice(0, 300).map(each => each.ok && [each.key, each.found?.value]),
    keys.map((key, index) => [key, index])
  )
  fits(t, outcomes.slice(300), [
    { key: 'nothing', ok: true, found: undefined },
    { key: '', ok: false, error: { code: 'bad_request' } }
  ])
  t.equal((await errorOf(bucket.getMany(['a'], { r: 0 }))).code, 'bad_request')
  t.equal((await errorOf(bucket.getMany('abc' as never))).code, 'bad_request')
  await store.close()
})

t.test('keys: two pages → all keys in order, as bytes if they are not text', async t => {
  const asked: unknown[] = []
  const pages = [
    { keys: ['a', { key: 'b' }], cursor: 'next', coverage: 1 },
    { keys: [{ key_base64: '/w==' }], coverage: 1 }
  ]
  const { store } = storeRig({
    admin: async (name, request) => {
      asked.push({ name, ...request })
      return pages[asked.length - 1]
    }
  })
  const keys: unknown[] = []
  for await (const key of store.bucket('b').keys({ prefix: 'p', pageSize: 2 })) keys.push(key)
  t.strictSame(keys, ['a', 'b', Uint8Array.of(255)])
  fits(t, asked, [
    { name: 'keys', bucket: 'b', prefix: 'p', limit: 2, strict: true },
    { name: 'keys', bucket: 'b', cursor: 'next' }
  ])
  throwsWith(t, () => store.bucket('b').keys({ pageSize: 0 }), { code: 'bad_request' })
  await store.close()
})

t.test('event queue: events in order → it ends when the loop is left, when it is ended, or when its reader lags', async t => {
  let ends = 0
  const queue = new EventQueue<number>(3, () => void (ends += 1))
  for (const event of [1, 2, 3]) queue.push(event)
  const seen: number[] = []
  for await (const event of queue) {
    seen.push(event)
    if (event === 3) break
  }
  t.same(seen, [1, 2, 3])
  t.equal(ends, 1)
  const ended = new EventQueue<number>(3, () => {})
  const waiting = ended.next()
  ended.end()
  t.same(await waiting, { value: undefined, done: true })
  const lagging = new EventQueue<number>(2, () => void (ends += 1))
  for (const event of [1, 2, 3]) lagging.push(event)
  const got: number[] = []
  await rejectsWith(
    t,
    (async () => {
      for await (const event of lagging) got.push(event)
    })(),
    { code: 'overloaded', limit: 2 }
  )
  t.same(got, [1, 2])
  t.equal(ends, 2)
})
