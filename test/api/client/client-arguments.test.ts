import { runInNewContext } from 'node:vm'
import t from 'tap'
import { fits } from '../../patterns.ts'
import { storeRig } from './client-store-rig.ts'

t.test('arguments: a value that JSON would empty, or a ttl that is not a number → BadRequest, and nothing is sent', async t => {
  const { store, cluster, errorOf } = storeRig()
  const bucket = store.bucket('b')
  const values = [
    Promise.resolve(1),
    /a/,
    new URLSearchParams('a=1'),
    [1].values(),
    new Date(Number.NaN),
    runInNewContext('new Set([1])')
  ]
  for (const value of values) {
    fits(t, await errorOf(bucket.put('k', value)), { code: 'bad_request', message: /cannot be serialized as JSON/ })
    fits(t, await errorOf(bucket.apply('k', { set: value })), { code: 'bad_request', message: /cannot be serialized as JSON/ })
  }
  for (const ttl of [Number.NaN, null, '', '60', false] as never[])
    fits(t, await errorOf(bucket.put('k', 1, { ttl })), { message: /^ttl is/ })
  fits(t, await errorOf(bucket.touch('k', undefined as never)), { message: /^ttl is undefined/ })
  fits(t, await errorOf(store.backup('unused')), { message: /run carillon backup/ })
  t.same(cluster.requests, [])
})

t.test(
  'arguments: a member that JSON empties → stored, with one warning that names it; an empty object → no warning',
  async t => {
    const { store, run } = storeRig()
    const warnings = t.capture(process, 'emitWarning')
    const value = { plain: {}, when: new Date(0), list: [{ pending: Promise.resolve(1) }] }
    for (const key of ['k', 'l']) await run(store.bucket('b').put(key, value))
    t.same(
      warnings().map(({ args }) => String(args[0]).split(' of ')[0]),
      ['the member "pending" (Promise)']
    )
  }
)

t.test('arguments: the options of a listing change before its loop begins → it lists what was asked for', async t => {
  const { store } = storeRig({ admin: async (_, { prefix }) => ({ keys: [prefix] }) })
  const options = { prefix: 'asked' }
  const keys = store.bucket('b').keys(options)
  options.prefix = 'changed'
  fits(t, await keys[Symbol.asyncIterator]().next(), { value: 'asked' })
})

t.test(
  'arguments: an operation or a position that is too large, or a circular operation → refused, and nothing is sent',
  async t => {
    const { store, cluster, run, errorOf } = storeRig()
    const bucket = store.bucket('b')
    const refusal = { code: 'too_large', outcome: 'refused', fault: { size: 10_241, limit: 10_240 } }
    const operation = { add: ['x'.repeat(10_228)] }
    fits(t, await errorOf(bucket.apply('k', operation)), refusal)
    fits(t, await run(bucket.batch([{ op: 'apply', key: 'k', operation }])), [{ ok: false, error: refusal }])
    const circular: unknown[] = []
    circular.push(circular)
    fits(t, await errorOf(bucket.apply('k', { add: circular })), { code: 'bad_request', message: /cannot be serialized as JSON/ })
    t.throws(() => bucket.changes({ since: 'A'.repeat(2_000_000) }), /"since" option has 2000000 characters/)
    t.same(cluster.requests, [])
  }
)

t.test('arguments: an operation above the program’s limit for values, but within that of the hosts → it is sent', async t => {
  const { store, cluster, run } = storeRig({ hostsPairBytesMax: () => 20_000 })
  await run(store.bucket('b').apply('k', { remove: ['x'.repeat(15_000)] }))
  t.equal(cluster.requests.length, 1)
})

t.test('arguments: an operation in which JSON turns something into null → sent, with one warning for each', async t => {
  const { store, cluster, run } = storeRig()
  const warnings = t.capture(process, 'emitWarning')
  const operations = [
    { set: Number.NaN },
    { set: Number.NaN },
    { add: [undefined, new Date(Number.NaN)] },
    { set: { speed: { top: Number.POSITIVE_INFINITY } } },
    { set: { none: null, left: undefined, when: new Date(0) }, id: undefined }
  ]
  for (const operation of operations) await run(store.bucket('b').apply('k', operation))
  t.equal(cluster.requests.length, operations.length)
  t.same(
    warnings().map(({ args }) => String(args[0]).split(' of ')[0]),
    ['the member "set" (NaN)', 'an element (undefined)', 'an element (invalid Date)', 'the member "top" (Infinity)']
  )
})
