import { AsyncLocalStorage } from 'node:async_hooks'
import t from 'tap'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { type Key, positionOf } from '../../../model/key.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { fits } from '../../patterns.ts'
import { acceptAll, rejection } from './client-coordinators.ts'
import { storeRig } from './client-store-rig.ts'

const store = await testStore()
const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index))
const nextTurn = () => new Promise(resolve => setImmediate(resolve))

t.test('order: every pair of writes, unawaited, through a session and a plain handle → as if each were awaited', async t => {
  const plain = store.bucket<number>('pairs')
  const writes: Record<string, (key: string) => Promise<unknown>> = {
    set: key => plain.set(key, 2),
    keep: key => store.session().bucket('pairs').set(key, 3, { ttl: 'keep' }),
    create: key => plain.create(key, 5).catch(() => {}),
    delete: key => plain.delete(key, { signal: new AbortController().signal }),
    update: key => plain.update(key, async (value = 0) => (await nextTurn(), value + 100)),
    batch: key =>
      plain.batch([
        { op: 'delete', key },
        { op: 'put', key, value: 7 }
      ])
  }
  for (const [one, first] of Object.entries(writes))
    for (const [other, second] of Object.entries(writes)) {
      const key = `${one}, ${other}`
      const read = async () => (await store.bucket('pairs').get(key))?.siblings.map(({ value }) => value)
      const steps = [() => plain.set(key, 1), read, () => first(key), read, () => second(key), read]
      const awaited: unknown[] = []
      for (const step of steps) awaited.push(await step())
      const reads = (results: unknown[]) => results.filter((_, index) => index % 2 === 1)
      t.strictSame(reads(await Promise.all(steps.map(step => step()))), reads(awaited), key)
    }
})

t.test('order: two clears among unawaited sets → each deletes only the earlier ones', async t => {
  const bucket = store.bucket('cleared')
  await Promise.all([
    bucket.update('a1', async () => (await bucket.get('a9'), 1)),
    bucket.clear({ prefix: 'a' }),
    bucket.set('a2', 2),
    bucket.set('a3', 3),
    bucket.clear({ prefix: 'a3' }),
    bucket.set('a30', 4)
  ])
  t.same(await Promise.all(['a1', 'a2', 'a3', 'a30'].map(key => bucket.has(key))), [false, true, false, true])
})

t.test('order: a get merges, its function reads the key, a set follows → the get is merged, and the set stays', async t => {
  const bucket = store.bucket<number>('merged')
  store.resolver<number>('sum', async values => (await bucket.has('k'), values[0]! + values[1]!))
  await bucket.configure({ merge: 'sum' })
  const calls = [bucket.put('k', 1), bucket.put('k', 2), bucket.get('k'), bucket.set('k', 9), bucket.get('k')]
  fits(t, await Promise.all(calls), { 2: { value: 3 }, 4: { value: 9 } })
})

t.test(
  'order: reads and increments of one key → travel together; another key, even of the same hash → does not wait',
  async t => {
    const { store, cluster, run } = storeRig({}, acceptAll)
    const bucket = store.bucket('b')
    const byHash = new Map<number, string>()
    const hashOf = (key: string) => positionOf(`b\0${key}` as Key)
    let key = 'first'
    for (; !byHash.has(hashOf(key)); key = `key ${byHash.size * 7919}`) byHash.set(hashOf(key), key)
    const calls = [...times(40, () => bucket.get(key)), ...times(40, () => bucket.apply(key, { increment: 1 }))]
    await run(Promise.all([...calls, bucket.delete(byHash.get(hashOf(key))!)]))
    const arrivals = new Set(cluster.requests.map(({ request, nowMs }) => `${request.kind} at ${nowMs}`))
    // The first write to a host takes 2 ms more, in which they compare their clocks.
    t.same([...arrivals].sort(), ['delete at 3', 'get at 1', 'put at 5'])
  }
)

t.test('order: a burst of 2,000 writes outlasts their timeout → all arrive in order, in a few round trips', async t => {
  const values: number[] = []
  const { store, cluster, run } = storeRig({}, request => {
    if (request.kind === 'put') values.push(Number(Buffer.from(request.value).toString()))
    return acceptAll(request)
  })
  await run(Promise.all(times(2_000, index => store.bucket('b').put('k', index, { timeoutMs: 20 }))))
  t.equal(values.join(), times(2_000, index => index).join())
  t.ok(cluster.clock.now() > 20 && cluster.clock.now() < 60)
})

t.test('order: a write is retried after its buffer was reused → it keeps its bytes and its place', async t => {
  const { store, cluster, replica, run } = storeRig()
  cluster.answer = () => ((cluster.answer = replica.answer), cluster.undelivered('overloaded'))
  const bytes = Uint8Array.of(1)
  const calls = [store.bucket('b').put('k', bytes), store.bucket('b').get('k')] as const
  bytes[0] = 2
  t.same((await run(Promise.all(calls)))[1]?.value, Uint8Array.of(1))
})

t.test('order: a batch beyond inFlightMax → takes its places and its arguments when it is called', async t => {
  const { store, run } = storeRig({}, undefined, 1)
  const bucket = store.bucket('b')
  const operations = times(5, index => ({ op: 'put' as const, key: `k${index}`, value: [index] }))
  void bucket.batch(operations)
  operations.pop()!.value.push(9)
  t.equal(store.figures().waiting, 1)
  t.same((await run(bucket.get('k4')))?.value, [4])
})

t.test('order: the hosts are silent → waiting calls are refused unsent, after one timeout or at the close', async t => {
  const { store, cluster, run } = storeRig({}, () => undefined)
  const write = () => Promise.all(times(3, () => rejection(store.bucket('b').put('k', 1))))
  const failures = (code: string) => ['indeterminate', 'refused', 'refused'].map(outcome => ({ code, outcome }))
  fits(t, await run(write()), failures('timeout'))
  t.ok(cluster.clock.now() < 2_100)
  t.equal(cluster.requests.length, 1)
  const closed = write()
  t.equal(store.figures().queued, 2)
  await store.close()
  fits(t, await closed, failures('unavailable'))
})

t.test('order: the functions of two updates read their own and each other’s keys → neither waits for a timeout', async t => {
  const { store, cluster, run } = storeRig()
  const bucket = store.bucket('b')
  const change = async () => (await bucket.getMany(['x', 'y'])).every(({ ok }) => ok)
  fits(t, await run(Promise.all([bucket.update('x', change), bucket.update('y', change)])), [{ value: true }, { value: true }])
  t.ok(cluster.clock.now() < 50)
})

t.test('order: the function of an update awaits a later call → that passes after the timeout; a later update waits', async t => {
  const { store, cluster, run } = storeRig()
  const bucket = store.bucket<number>('b')
  const slow = bucket.update('k', async (value = 0) => (await later, await pause(cluster.clock, 3_000), value + 1))
  const later = bucket.put('k', 10)
  const hurried = rejection(bucket.get('k', { timeoutMs: 50 }))
  const request = new AsyncLocalStorage<number>()
  const last = request.run(2, () => bucket.update('k', value => value! * request.getStore()!))
  fits(t, await run(Promise.all([slow, hurried, last])), [{ value: 11, attempts: 2 }, { code: 'timeout' }, { value: 22 }])
  request.disable()
})

t.test('order: the function of an update leaves writes of its key unawaited → each follows the update, once', async t => {
  const bucket = store.bucket<number>('followed')
  await bucket.set('k', 1)
  const updated = await bucket.update('k', async value => {
    void bucket.update('k', later => later! * 10)
    await bucket.get('k')
    void bucket.touch('k', 60)
    return value! + 1
  })
  fits(t, [updated, await bucket.get('k')], [{ attempts: 1 }, { value: 20 }])
})

t.test('order: the function of an update awaits another update of its key → that passes after the timeout', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket<number>('b')
  const outer = bucket.update('k', async value => (value ?? (await bucket.update('k', () => 5)).value) + 1)
  fits(t, await run(outer), { value: 6, attempts: 2 })
})

t.test('order: the function of an update sets a key after a clear that does not wait for it → the value stays', async t => {
  const [cache, jobs] = [store.bucket('refilled'), store.bucket('refills')]
  const calls: Promise<unknown>[] = []
  const isSet = new Promise<void>(resolve => calls.push(jobs.update('j', () => (resolve(), cache.set('k', 1)))))
  calls.push(cache.update('slow', async () => (await isSet, await jobs.get('j'), 1)))
  await Promise.all([...calls, cache.clear()])
  t.same([await cache.has('k'), await cache.has('slow')], [true, false])
  await cache.update('own', () => Promise.all([cache.clear(), cache.set('k', 2)]))
  t.equal((await cache.get('k'))?.value, 2)
})

t.test('order: all calls have ended → none is left waiting', async t => {
  t.equal(store.figures().queued, 0)
  await store.close()
})
