// test: slow
import { join } from 'node:path'
import t from 'tap'
import type { Store } from '../../api/client/store.ts'
import { testStore } from '../../deploy/testing/test-store.ts'
import { openStore } from '../../index.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { fits, throwsWith } from '../patterns.ts'

const group = 'mail'

async function nextKey(store: Store, onGap: () => void): Promise<unknown> {
  return (await store.bucket('b').changes({ group, onGap }).next()).value?.key
}

t.test('group: a handler throws, and another confirms and breaks → only the change that threw comes again', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const bucket = store.bucket('b')
  const first = bucket.changes({ group })
  await first.ready()
  for (const key of ['x', 'y', 'z']) await bucket.set(key, 1)
  await t.rejects(async () => {
    for await (const { key } of first) if (key === 'y') throw new Error('no mail server')
  })
  const second = bucket.changes({ group })
  fits(t, await second.next(), { value: { key: 'y', repeated: true } })
  second.confirm()
  await second.return()
  t.equal(await nextKey(store, () => t.fail('gap')), 'z')
  throwsWith(t, () => store.bucket('_groups'), { code: 'bad_request' })
  t.notMatch(JSON.stringify(await store.admin('buckets')), '_groups')
})

t.test('group: the store is opened again → it continues; restored into a new store → a gap', async t => {
  const [data, cuts, copy] = ['data', 'cuts', 'copy'].map(name => join(temporaryDirectory(t), name)) as [string, string, string]
  const open = async (directory: string) => {
    const store = await openStore({ data: directory, timeoutMs: 30_000 })
    t.teardown(() => store.close())
    return store
  }
  const first = await open(data)
  const feed = first.bucket('b').changes({ group })
  await feed.ready()
  await first.bucket('b').set('handled', 1)
  await feed.next()
  feed.confirm()
  await first.bucket('b').set('later', 1)
  await first.close()

  let gaps = 0
  const second = await open(data)
  t.same([await nextKey(second, () => gaps++), gaps], ['later', 0])
  t.equal((await second.backup(cuts)).records, 2)
  await second.close()

  t.equal(await run(new TestTerminal(), 'restore', cuts, '--data', copy), 0)
  const restored = await open(copy)
  fits(t, [await nextKey(restored, () => gaps++), gaps], [/handled|later/, 1])
  await restored.close()
})

t.test('group: the time of a test store advances during a call → the change is kept up to handlerTimeoutMs', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const bucket = store.bucket('b')
  await bucket.set('x', 1)
  const [slow, other] = [bucket.changes({ group, start: 'first' }), bucket.changes({ group })]
  fits(t, await slow.next(), { value: { key: 'x', attempt: 1 } })
  let isPassedOn = false
  const passedOn = other.next().finally(() => (isPassedOn = true))
  await store.advance(4 * 60_000)
  t.equal(isPassedOn, false)
  await store.advance(60_000)
  fits(t, await passedOn, { value: { key: 'x', attempt: 2, repeated: true } })
})

t.test('group: a feed is ended during a call, which finishes after a newer value → that value comes again', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const bucket = store.bucket('b')
  const [ended, other] = [bucket.changes({ group }), bucket.changes({ group })]
  await ended.ready()
  await bucket.set('x', 1)
  await ended.next()
  await bucket.set('x', 2)
  await store.advance(2_000)
  await ended.return()
  fits(t, await other.next(), { value: { value: 2 } })
  fits(t, await ended.next(), { done: true })
  fits(t, await other.next(), { value: { value: 2, repeated: true } })
})

t.test('group: options that are not valid, or need a group → bad_request', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const wrong = [{ group, start: 'last' }, { group, handlerTimeoutMs: 0 }, { start: 'first' }, { handlerTimeoutMs: 1_000 }]
  for (const options of wrong) throwsWith(t, () => store.bucket('b').changes(options as never), { code: 'bad_request' })
})

t.test('group: a feed is ended during a call, which then throws → the latest value comes again', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const bucket = store.bucket('b')
  await bucket.set('x', 1)
  const [late, other] = [bucket.changes({ group, start: 'first' }), bucket.changes({ group })]
  await late.next()
  await late.return()
  await bucket.set('x', 2)
  while ((await other.next()).value?.value !== 2);
  const again = other.next()
  await late.return()
  fits(t, await again, { value: { key: 'x', value: 2, repeated: true } })
})

t.test('group: a reset to now during a call, which then fails → that change does not come again', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const bucket = store.bucket('b')
  await bucket.set('bad', 1)
  const failing = bucket.changes({ group, start: 'first' })
  await failing.next()
  await store.admin('group-reset', { bucket: 'b', group, to: 'now' })
  await store.advance(5_000)
  await failing.return()
  await bucket.set('good', 1)
  t.equal(await nextKey(store, () => t.fail('gap')), 'good')
})

t.test('group: a codec throws, and the feed is abandoned → the next value goes to another consumer soon', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const encode = (value: unknown) => ({ bytes: Buffer.from(String(value)), contentType: 'text/plain' })
  const bucket = store.bucket('b', { codec: { encode, decode: bytes => JSON.parse(Buffer.from(bytes).toString()) as unknown } })
  await bucket.set('x', '{')
  await t.rejects(bucket.changes({ group, start: 'first' }).next())
  await bucket.set('x', 2)
  let value: unknown
  const feed = bucket.changes({ group })
  const next = feed.next().then(result => (value = result.value?.value))
  await store.advance(5_000)
  t.equal(value, 2)
  await feed.return()
  await next
})

t.test('feed: onCurrent returns a promise → no change is delivered until it has settled', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const bucket = store.bucket('b')
  let isSwept = false
  const onCurrent = async (): Promise<void> => {
    await bucket.set('x', 1)
    await store.advance(2_000)
    isSwept = true
  }
  const { value } = await bucket.changes({ since: 'first', onCurrent }).next()
  t.same([value?.key, isSwept], ['x', true])
})
