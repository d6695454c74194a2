// node --test build/examples/jobs/shop.test.js
import assert from 'node:assert/strict'
import { test } from 'node:test'
// In your own project: 'carillon/testing'
import { testStore } from '../../deploy/testing/test-store.ts'
import { Shop } from './shop.ts'

const minute = 60_000

await test('an order is cancelled after 15 minutes unless it is paid, and each step sends one mail', async t => {
  const store = await testStore({ timeoutMs: minute })
  t.after(() => store.close())
  const shop = new Shop(store)
  const mails: string[] = []

  // No worker runs yet, and the customer sends each request twice.
  for (const id of ['a', 'a', 'b', 'b']) await shop.place(id, 'alice@example.com')
  for (const id of ['a', 'a']) await shop.pay(id)
  void shop.work(({ data }) => mails.push(data.text), {})
  await store.advance(14 * minute)
  assert.deepEqual(mails.splice(0).sort(), ['order a is paid', 'order a is placed', 'order b is placed'])

  await store.advance(2 * minute)
  assert.deepEqual(mails, ['order b is cancelled'])
  await shop.pay('b')
  assert.equal((await shop.orders.get('b'))?.value.status, 'cancelled')
})
