import { getEventListeners } from 'node:events'
import t from 'tap'
import type { Bucket } from '../../../api/client/bucket.ts'
import { connect } from '../../../api/client/client.ts'
import { AbortError } from '../../../api/requests/errors.ts'
import { EventQueue } from '../../../api/client/watches/event-queue.ts'
import type { Store } from '../../../api/client/store.ts'
import type { StoreEvent } from '../../../api/client/watches/watch.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { rejection } from './client-coordinators.ts'
import { storeRig, view } from './client-store-rig.ts'

type Call = (bucket: Bucket, options: { readonly signal: AbortSignal }, store: Store) => Promise<unknown>

const first = (items: AsyncIterable<unknown>) => items[Symbol.asyncIterator]().next()
const listeners = (signal: AbortSignal): number => getEventListeners(signal, 'abort').length
const silence = () => new Promise<never>(() => {})

const reads: Readonly<Record<string, Call>> = {
  get: (bucket, options) => bucket.get('k', options),
  getBytes: (bucket, options) => bucket.getBytes('k', options),
  has: (bucket, options) => bucket.has('k', options),
  getMany: (bucket, options) => bucket.getMany(['k', 'l'], options),
  keys: (bucket, options) => first(bucket.keys(options)),
  entries: (bucket, options) => first(bucket.entries(options)),
  tryMerge: (bucket, options) => first(bucket.tryMerge(values => values[0], options)),
  changes: (bucket, options) => first(bucket.changes(options)),
  ready: (bucket, options) => bucket.changes(options).ready(),
  watch: (bucket, options) => first(bucket.watch(options)),
  lock: (_, options, store) => store.lock('l', options),
  properties: (bucket, options) => bucket.properties(options)
}
const writes: Readonly<Record<string, Call>> = {
  set: (bucket, options) => bucket.set('k', 1, options),
  setBytes: (bucket, options) => bucket.setBytes('k', Uint8Array.of(1), options),
  touch: (bucket, options) => bucket.touch('k', 1, options),
  put: (bucket, options) => bucket.put('k', 1, options),
  putBytes: (bucket, options) => bucket.putBytes('k', Uint8Array.of(1), options),
  create: (bucket, options) => bucket.create('k', 1, options),
  delete: (bucket, options) => bucket.delete('k', options),
  apply: (bucket, options) => bucket.apply('k', { increment: 1 }, options),
  configure: (bucket, options) => bucket.configure({ n: 2 }, options),
  admin: (_, options, store) => store.admin('bucket-remove', { bucket: 'b' }, options)
}
const others: Readonly<Record<string, Call>> = {
  clear: (bucket, options) => bucket.clear(options),
  dropBucket: (_, options, store) => store.dropBucket('b', options),
  update: (bucket, options) => bucket.update('k', () => 1, options),
  batch: (bucket, options) => bucket.batch([{ op: 'delete', key: 'k' }], options)
}

t.test('signal: aborted before a call → AbortError with its reason, writes are refused, and nothing is sent', async t => {
  const { store, cluster, errorOf } = storeRig({ admin: async name => t.fail(name) })
  const signal = AbortSignal.abort('enough')
  for (const [name, call] of Object.entries({ ...reads, ...writes, ...others })) {
    const error = await errorOf(call(store.bucket('b'), { signal }, store))
    t.type(error, AbortError, name)
    const expected = ['AbortError', 'aborted', 'enough', name in reads ? undefined : 'refused']
    t.strictSame([error.name, error.code, error.cause, error.outcome], expected, name)
  }
  await rejectsWith(t, connect({ servers: '127.0.0.1:1', signal }), { code: 'aborted' })
  cluster.clock.step(1_000)
  t.same(cluster.requests, [])
  await store.close()
})

t.test('signal: aborted while the hosts are silent → each call ends at once, and writes are indeterminate', async t => {
  const { store, core, run } = storeRig({ admin: silence }, () => undefined)
  core.setView({ ...view, hosts: view.hosts.map(host => ({ ...host, version: versionWithRange('1') })) })
  const stop = new AbortController()
  const calls = Object.entries({ ...reads, ...writes })
  const errors = calls.map(([name, call]) => rejection(call(store.bucket(name.toLowerCase()), { signal: stop.signal }, store)))
  await new Promise(resolve => setImmediate(resolve))
  t.equal(listeners(stop.signal), 1, 'the calls share a listener')
  stop.abort()
  for (const [index, [name]] of calls.entries()) {
    const { code, outcome } = await errors[index]!
    t.strictSame([code, outcome], ['aborted', name in reads ? undefined : 'indeterminate'], name)
  }
  t.equal(listeners(stop.signal), 0)
  await run(store.close())
})

t.test('signal: never aborted → calls succeed or fail as without it, and leave no listener', async t => {
  const { store, run, errorOf } = storeRig({ admin: async () => ({ keys: ['k'] }) })
  const bucket = store.bucket<number>('b')
  const { signal } = new AbortController()
  await run(bucket.put('k', 1, { signal }))
  t.equal((await errorOf(bucket.create('k', 5, { signal }))).code, 'key_exists')
  await run(bucket.update('k', count => count! + 1, { signal }))
  fits(t, await run(first(bucket.entries({ signal }))), { value: { key: 'k', value: 2 } })
  await bucket.watch({ signal })[Symbol.asyncDispose]()
  const feed = bucket.changes({ signal })
  const next = feed.next()
  await new Promise(resolve => setImmediate(resolve))
  await feed[Symbol.asyncDispose]()
  fits(t, await next, { done: true })
  t.equal(listeners(signal), 0)
  await store[Symbol.asyncDispose]()
  fits(t, await errorOf(bucket.get('k')), { message: 'the client is closed' })
})

t.test('signal: not an AbortSignal → BadRequest from every call', async t => {
  const { store, errorOf } = storeRig()
  for (const [name, call] of Object.entries({ ...reads, ...writes, ...others })) {
    const wrong = async () => call(store.bucket('b'), { signal: new AbortController() as never }, store)
    fits(t, await errorOf(wrong()), { code: 'bad_request', message: /^signal is not/ }, name)
  }
  await store.close()
})

t.test('signal: update is aborted in its function, and another waits for it → both are refused, and write nothing', async t => {
  const { store, run, errorOf } = storeRig()
  const bucket = store.bucket<number>('b')
  const stop = new AbortController()
  const { signal } = stop
  const running = rejection(bucket.update('k', () => (stop.abort(), 1), { signal }))
  const waiting = errorOf(bucket.update('k', () => (t.fail('it is called after the abort'), 2), { signal }))
  fits(t, [await waiting, await running], [{ outcome: 'refused' }, { outcome: 'refused' }])
  fits(t, await run(bucket.update('k', (count = 10) => count + 1)), { value: 11 })
  await store.close()
})

t.test(
  'signal: a session aborts a sent write and a waiting one → only the first is stored, and the next replaces it',
  async t => {
    const { store, run, cluster } = storeRig()
    const bucket = store.session().bucket<number>('b')
    const stop = new AbortController()
    const errors = Promise.all([1, 2].map(value => rejection(bucket.put('k', value, { signal: stop.signal }))))
    stop.abort()
    fits(t, await errors, [{ outcome: 'indeterminate' }, { outcome: 'refused' }])
    await run(bucket.put('k', 3))
    t.equal(cluster.requests.length, 2)
    t.same(
      (await run(store.bucket('b').get('k')))?.siblings.map(({ value }) => value),
      [3]
    )
    await store.close()
  }
)

t.test('signal: a batch is aborted after its first operation began → each outcome says what may be stored', async t => {
  const { store } = storeRig({}, () => undefined, 1)
  const stop = new AbortController()
  const puts = ['k', 'l'].map(key => ({ op: 'put', key, value: 1 }) as const)
  const outcomes = store.bucket('b').batch(puts, { signal: stop.signal })
  stop.abort()
  fits(t, await outcomes, [{ error: { code: 'aborted', outcome: 'indeterminate' } }, { error: { outcome: 'refused' } }])
  await store.close()
})

t.test('signal: aborted while keys and events are unread → the loops throw instead of going on', async t => {
  const events = new EventQueue<StoreEvent>(2, () => {})
  const { store } = storeRig({ admin: async () => ({ keys: ['k', 'l'] }), watch: () => events })
  const stop = new AbortController()
  const keys = store.bucket('b').keys({ signal: stop.signal })[Symbol.asyncIterator]()
  const watch = store.bucket('b').watch({ signal: stop.signal })
  await keys.next()
  events.push({ key: 'k' } as StoreEvent)
  stop.abort()
  await rejectsWith(t, keys.next(), { code: 'aborted' })
  await rejectsWith(t, first(watch), { code: 'aborted' })
  await store.close()
})

t.test('signal: clear is aborted in a step → it ends after that step, as indeterminate', async t => {
  const stop = new AbortController()
  let steps = 0
  const { store } = storeRig({ admin: async () => (stop.abort(), { deleted: ++steps, cursor: 'more' }) })
  await rejectsWith(t, store.bucket('b').clear({ signal: stop.signal }), { code: 'aborted', outcome: 'indeterminate' })
  t.equal(steps, 1)
  await store.close()
})
