import assert from 'node:assert/strict'
import { testStore } from 'carillon/testing'

const store = await testStore()
const sessions = store.bucket('sessions')
await sessions.set('zoë', { cart: [7] }, { ttl: 60 })
assert.deepEqual((await sessions.get('zoë')).value, { cart: [7] })
await store.advance(61_000)
assert.equal(await sessions.get('zoë'), undefined)
await store.close()
