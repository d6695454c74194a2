// Writes or reads buckets with enough similar values to get a dictionary. The values are too small to be deflated.
import assert from 'node:assert/strict'
import { openStore } from 'carillon'

const [action, ...names] = process.argv.slice(2)
const keys = Array.from({ length: 4_000 }, (_, at) => `ticket-${String(at).padStart(4, '0')}`)
const valueOf = key => ({ key, venue: 'Tonhalle Zürich 🔔', category: 'balcony', refundable: false })

async function write(bucket) {
  for (let from = 0; from < keys.length; from += 200)
    await Promise.all(keys.slice(from, from + 200).map(key => bucket.set(key, valueOf(key))))
}

async function read(bucket) {
  const values = []
  for await (const { value } of bucket.entries()) values.push(value)
  assert.deepEqual(values, keys.map(valueOf))
  // The second get comes from the read cache.
  for (const key of [keys.at(-1), keys.at(-1)]) assert.deepEqual((await bucket.get(key)).value, valueOf(key))
  const saved = (await store.admin('cluster')).hosts[0].data_saved_bytes
  assert.ok(saved > 10 * keys.length, `packing saved only ${saved} bytes`)
}

const store = await openStore({ data: './data/tickets', timeoutMs: 30_000 })
for (const name of names) await (action === 'read' ? read : write)(store.bucket(name))
if (action === 'write-and-stay') console.log('written')
else await store.close()
