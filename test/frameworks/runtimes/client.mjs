import assert from 'node:assert/strict'
import { connect } from 'carillon/client'

const [servers, name] = process.argv.slice(2)
const store = await connect({ servers, timeoutMs: 30_000 })
const bucket = store.bucket(name)
await bucket.set('bell', 'dïng')
await bucket.update('bell', sound => `${sound} dong`)

const numbers = Array.from({ length: 500 }, (_, at) => at)
await Promise.all(numbers.map(number => bucket.set(`n${number}`, number)))
assert.deepEqual(await Promise.all(numbers.map(async number => (await bucket.get(`n${number}`)).value)), numbers)
await bucket.delete('n0')
assert.equal(await bucket.get('n0'), undefined)
await store.close()
