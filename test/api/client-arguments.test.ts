import { runInNewContext } from 'node:vm'
import t from 'tap'
import { fits } from '../patterns.ts'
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
    fits(t, await errorOf(bucket.put('k', value)), { code: 'bad_request', message: /has no JSON form/ })
    fits(t, await errorOf(bucket.apply('k', { set: value })), { code: 'bad_request', message: /has no JSON form/ })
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
