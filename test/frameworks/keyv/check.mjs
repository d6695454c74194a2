// Keyv 6 on the adapter. The suite has Keyv 5, which makes its calls differently.
import assert from 'node:assert/strict'
import { createKeyv } from 'carillon/keyv'
import { testStore } from 'carillon/testing'

const store = await testStore()
const cache = createKeyv(store, { namespace: 'pages', ttl: 60_000 })

assert.deepEqual(
  await cache.setMany([
    { key: 'a', value: { title: 'A' } },
    { key: 'b', value: 2, ttl: 120_000 }
  ]),
  [true, true]
)
assert.deepEqual(await cache.getMany(['a', 'b', 'c']), [{ title: 'A' }, 2, undefined])
await store.advance(60_000)
const left = []
for await (const entry of cache.iterator()) left.push(entry)
assert.deepEqual(left, [['b', 2]])

// Calls take effect in their order, although none is awaited.
const [, , afterDelete] = await Promise.all([cache.set('c', 1), cache.delete('c'), cache.get('c')])
const [, , afterSet] = await Promise.all([cache.deleteMany(['c']), cache.setMany([{ key: 'c', value: 2 }]), cache.get('c')])
assert.deepEqual([afterDelete, afterSet], [undefined, 2])
await Promise.all([cache.set('early', 1), cache.clear(), cache.set('late', 1)])
assert.deepEqual(await cache.hasMany(['b', 'early', 'late']), [false, false, true])
await store.close()
