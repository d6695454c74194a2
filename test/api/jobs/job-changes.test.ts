import t, { type Test } from 'tap'
import type { ChangeFeed } from '../../../api/client/feeds/change-feed.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'

async function feedRig(t: Test) {
  const store = await testStore({ timeoutMs: 60_000 })
  t.teardown(() => store.close())
  const orders = store.withJobs<string>('orders')
  const write = (key: string, value: string) => orders.update(key, (_, jobs) => (jobs.set('mail', null), value))
  await write('earlier', 'placed')
  const follow = async (group?: string) => {
    const feed = orders.changes({ group, prefix: 'o' })
    await feed.ready()
    return feed
  }
  return { store, orders, write, follow }
}

async function nextOf(feed: ChangeFeed<string, string>): Promise<string> {
  const { op, key, value } = (await feed.next()).value!
  return `${op} ${key} ${value}`
}

for (const group of [undefined, 'lookup'])
  t.test(`changes with jobs, group ${group}: reservations, claims and retries → only values and deletes`, async t => {
    const { store, orders, write, follow } = await feedRig(t)
    const feed = await follow(group)
    await write('o1', 'placed')
    t.equal(await nextOf(feed), 'put o1 placed')
    const next = nextOf(feed)
    void orders.work({ mail: ({ attempt }) => attempt > 2 || Promise.reject(new Error('down')) }, { onError() {} })
    await store.advance(8_000)
    t.same(await orders.jobsOf('o1'), [])
    await write('o1', 'paid')
    t.equal(await next, 'put o1 paid')
    await orders.delete('o1')
    t.equal(await nextOf(feed), 'delete o1 undefined')
  })

t.test('changes with jobs: a value returns after another member has handled a different one → it is delivered again', async t => {
  const { store, write, follow } = await feedRig(t)
  const one = await follow('lookup')
  await write('o1', 'open')
  t.equal(await nextOf(one), 'put o1 open')
  await write('o2', 'slow')
  t.equal(await nextOf(one), 'put o2 slow')
  const other = await follow('lookup')
  await write('o1', 'closed')
  t.equal(await nextOf(other), 'put o1 closed')
  other.confirm()
  await other.return()
  await write('o1', 'open')
  const next = nextOf(one)
  await store.advance(2_000)
  await write('o3', 'last')
  t.equal(await next, 'put o1 open')
})

t.test('changes with jobs: a dead writer has reserved a deleted key → a resumed feed gets the delete', async t => {
  const { store, orders, write, follow } = await feedRig(t)
  const feed = await follow()
  await write('o1', 'placed')
  t.equal(await nextOf(feed), 'put o1 placed')
  await store.advance(5_000)
  await feed.return()
  await orders.delete('o1')
  await store.bucket('orders').create('o1', { envelope: 1, jobs: [] })
  await store.advance(5_000)
  await write('o2', 'placed')
  t.equal(await nextOf(orders.changes({ prefix: 'o', since: feed.position })), 'delete o1 undefined')
})
