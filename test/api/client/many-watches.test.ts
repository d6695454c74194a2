// test: slow, own process
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { ClusterConnection } from '../../../api/client/connection/cluster-connection.ts'
import { EventLedger } from '../../../api/client/watches/event-ledger.ts'
import { EventQueue } from '../../../api/client/watches/event-queue.ts'
import { ServerConnection } from '../../../api/client/connection/server-connection.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import type { StoreWatch, WatchOptions } from '../../../api/client/watches/watch.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { natsRig } from '../nats/nats-rig.ts'

const count = 640
const buckets = Array.from({ length: count }, (_, at) => `b${at}`)

/** Starts a watch. @returns its iterator, once it is ready */
function ready(watch: (options: WatchOptions) => StoreWatch) {
  return new Promise<ReturnType<StoreWatch[typeof Symbol.asyncIterator]>>(resolve => {
    const events = watch({ onReady: () => resolve(events), onGap() {} })[Symbol.asyncIterator]()
  })
}

/** Lets a method run as usual. @returns a function that gives the arguments of its calls since the last time */
function callsOf(t: Test, owner: object, name: string): () => readonly unknown[][] {
  const methods = owner as Record<string, (...args: unknown[]) => unknown>
  const results = t.capture(methods, name, methods[name])
  return () => results().map(({ args }) => args)
}

/** Watches also work once a second. @returns how often they can have done so since the call */
function ticksFromNow(): () => number {
  const startMs = performance.now()
  return () => Math.ceil((performance.now() - startMs) / 1_000)
}

await t.test('embedded store: many watches, together and one by one → a start names only its own bucket', async t => {
  await using store = await testStore()
  const asks = callsOf(t, StoreCore.prototype, 'ask')
  const named = () => asks().flatMap(([, message]) => (message as { buckets?: string[] }).buckets ?? []).length
  const ticks = ticksFromNow()
  const together = await Promise.all(buckets.map(name => ready(options => store.bucket(name).watch(options))))
  t.ok(named() <= count * (1 + ticks()), 'together')
  const single = []
  for (const name of buckets) single.push(await ready(options => store.bucket(`${name}-single`).watch(options)))
  t.ok(named() <= count * (1 + 2 * ticks()), 'one by one')

  const pushes = callsOf(t, EventQueue.prototype, 'push')
  for (const name of ['other', 'b0', 'b0-single', 'b639-single']) await store.bucket(name).set(name, 1)
  const events = await Promise.all([together[0]!, single[0]!, single.at(-1)!].map(each => each.next()))
  t.same(
    events.map(({ value }) => value.key),
    ['b0', 'b0-single', 'b639-single']
  )
  t.equal(pushes().length, 3)
})

await t.test('cluster client: many watches → one subscription for a bucket, and a report reaches only its buckets', async t => {
  const rig = await natsRig(t)
  const login = { user: undefined, password: undefined, tls: undefined }
  const connection = await ClusterConnection.connect({
    servers: [rig.server.url],
    cluster: 'carillon',
    others: () => [],
    ...login
  })
  t.teardown(() => connection.close())
  const start = (bucket: string) => ready(options => connection.watch(bucket, 10, options))
  const subscribes = callsOf(t, ServerConnection.prototype, 'subscribe')
  const flushes = callsOf(t, ServerConnection.prototype, 'flush')
  const reports = callsOf(t, EventLedger.prototype, 'counted')
  const ticks = ticksFromNow()

  const [first, ...others] = await Promise.all(buckets.map(() => start('pens')))
  t.equal(subscribes().length, 3, 'two subjects of the bucket, and one for reports')
  t.ok(flushes().length <= 1 + ticks())
  await first!.return!()
  await rig.client.request('carillon.kv.put.pens.red', { payload: 'x' })
  t.same(
    await Promise.all(others.map(async each => (await each.next()).value.key)),
    others.map(() => 'red'),
    'the end of one watch leaves the others'
  )

  for (const bucket of buckets) await start(bucket)
  let reported = 0
  await until('the publisher has reported on each bucket', () => (reported += reports().length) >= count)
  // A report may also be given to the buckets of the next request.
  t.ok(reported <= (count + 1) * (2 + ticks()), `${reported} reports`)
})
