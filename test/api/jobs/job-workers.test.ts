import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import t, { type Test } from 'tap'
import { clientDefaults } from '../../../api/client/client-options.ts'
import { errorOf } from '../../../api/requests/errors.ts'
import { EventQueue } from '../../../api/client/watches/event-queue.ts'
import { type Job, PermanentFailure, Store, type StoreEvent, type WatchOptions } from '../../../api/client/index.ts'
import type { StorePorts } from '../../../api/client/store.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { textOf } from '../../../api/jobs/job-failure.ts'
import { JobTurns } from '../../../api/jobs/job-turns.ts'
import { startTestHost } from '../../../deploy/test-host.ts'
import { TestClock } from '../../../deploy/testing/test-clock.ts'
import { fault } from '../../../model/fault.ts'
import { localPorts } from '../../../ops/local-store.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { fits } from '../../patterns.ts'

/** Two programs on one host in memory. @param route what happens to the events on their way to the worker's program */
async function workerRig(t: Test, route: 'open' | 'silent' | 'forbidden' = 'open') {
  const time = new TestClock(() => 'awaited')
  const clock = time.host
  const core = new StoreCore({ bus: startTestHost('test', clock, 10_240), clock, random: Math.random, waitsForRoom: true })
  const local = { ...localPorts({ core, clock, host: 'test' }), clock: time.program }
  const network = { route, listings: 0, watches: [] as WatchOptions[] }
  const watch: StorePorts['watch'] = (bucket, eventsMax, options) => {
    network.watches.push(options)
    const sent = local.watch(bucket, eventsMax, options) as EventQueue<StoreEvent>
    const received = new EventQueue<StoreEvent>(eventsMax, () => sent.end())
    if (route === 'forbidden') received.end(errorOf(fault('forbidden', 'no events')))
    void (async () => {
      for await (const event of sent) if (network.route === 'open') received.push(event)
    })()
    return received
  }
  const settings = { ...clientDefaults, timeoutMs: 60_000 }
  const store = new Store(
    { ...local, watch, localPages: (...call) => (network.listings++, local.localPages!(...call)) },
    settings
  )
  t.teardown(() => store.close().finally(() => time.close()))
  await core.ready()
  const [films, others] = [store.withJobs('films'), new Store(local, settings).withJobs('films')]
  await others.update('first', () => 1)
  for await (const _ of others.entries());
  return {
    films,
    network,
    advance: (ms: number) => time.advance(ms, new Set()),
    set: (key: string, delay = 0) => others.update(key, (_, jobs) => (jobs.set('encode', null, { delay }), 1))
  }
}

t.test('workers: idle → only sweeps; a new job, a delayed one and one without an event still run', async t => {
  const { films, network, advance, set } = await workerRig(t)
  const ran: string[] = []
  await set('delayed', 200)
  void films.work({ encode: ({ key }) => ran.push(key) })
  await advance(8_000)
  network.listings = 0
  await advance(10_000)
  t.ok(network.listings <= 4, `${network.listings} listings`)
  await set('new')
  await advance(1_000)
  t.same(ran.splice(0), ['new'])
  await advance(8_000)
  await advance(175_000)
  t.same(ran.splice(0), ['delayed'])
  await advance(8_000)
  network.route = 'silent'
  await set('unnoticed')
  for (const ms of [8_000, 8_000]) await advance(ms)
  t.same(ran.splice(0), ['unnoticed'])
  await set('in a gap')
  network.watches.at(-1)!.onGap!({ bucket: '_jobs-films', from: new Date(), to: new Date(), why: 'events-lost', hosts: [] })
  await advance(1_000)
  t.same(ran, ['in a gap'])
})

for (const route of ['silent', 'forbidden'] as const)
  t.test(`workers: the watch is ${route} → polls go on, without an error or another watch`, async t => {
    const { films, network, advance, set } = await workerRig(t, route)
    const ran: unknown[] = []
    void films.work({ encode: ({ key }) => ran.push(key) }, { onError: error => ran.push(error) })
    await advance(8_000)
    t.equal(network.watches.length, 1)
    await set('a')
    await advance(1_000)
    t.same(ran, ['a'])
  })

t.test('workers: handlers go on after their time limit → a late success counts, and a place is kept for 30 s', async t => {
  const { films, advance, set } = await workerRig(t)
  const ends = new Map<string, (value?: unknown) => void>()
  for (const key of ['a', 'b', 'c']) await set(key)
  const encode = ({ key }: Job) => new Promise(resolve => ends.set(key, resolve))
  void films.work({ encode }, { concurrency: 1, attempts: 1, handlerTimeoutMs: 1_000, onError() {} })
  await advance(3_000)
  fits(t, [[...ends.keys()], await films.jobsOf('a')], [['a'], [{ state: 'parked' }]])
  ends.get('a')!()
  await advance(3_000)
  t.same([ends.size, await films.jobsOf('a')], [2, []])
  await advance(30_000)
  t.equal(ends.size, 3)
})

t.test('workers: handlers and onError enter a context → each begins in that of work', async t => {
  const { films, advance, set } = await workerRig(t)
  const studio = new AsyncLocalStorage<string>()
  const found: unknown[] = []
  const enter = (): void => {
    found.push(studio.getStore())
    studio.enterWith('changed')
  }
  for (const key of ['a', 'b', 'c']) await set(key)
  const encode = () => (enter(), Promise.reject(new Error('no codec')))
  void studio.run('work', () => films.work({ encode }, { concurrency: 1, attempts: 1, onError: enter }))
  await advance(1_000)
  t.same(found, Array(6).fill('work'))
})

t.test('workers: a handler throws PermanentFailure → parked at once, with the cause', async t => {
  const { films, advance, set } = await workerRig(t)
  await set('a')
  const failure = new PermanentFailure('no film', { cause: new Error('bad header') })
  void films.work({ encode: () => Promise.reject(failure) }, { onError() {} })
  await advance(5_000)
  fits(t, await films.jobsOf('a'), [{ state: 'parked', attempt: 1, error: 'no film: bad header' }])
})

t.test('workers: the text of a failure names each cause once, whatever was thrown', async t => {
  const circle = new Error('again')
  circle.cause = circle
  const refused = new Error('fetch failed', { cause: new AggregateError([new Error('refused')], '') })
  t.same(
    [circle, refused, new Error('no: disk', { cause: 'disk' }), new Error('no', { cause: { status: 503 } }), null].map(textOf),
    ['again', 'fetch failed: refused', 'no: disk', 'no: { status: 503 }', 'null']
  )
  const headers = { cookie: 'hush' }
  for (const cause of [{ status: 401, headers }, new Response('', { status: 401, headers })])
    t.equal(textOf(new Error('no', { cause })), 'no: { status: 401 }')
})

t.test('workers: several jobs wait to run alone → the others run between two of them', async t => {
  const turns = new JobTurns(new VirtualClock())
  const ran: string[] = []
  const run = (name: string) =>
    turns.run(
      name.startsWith('alone'),
      async () => ran.push(name),
      async () => true
    )
  await Promise.all(['alone 1', 'alone 2', 'a', 'alone 3', 'b'].map(run))
  t.same(ran, ['alone 1', 'a', 'b', 'alone 2', 'alone 3'])
})

t.test('workers: a handler returns because its signal aborts at the time limit → its job stays', async t => {
  const { films, advance, set } = await workerRig(t)
  await set('a')
  void films.work({ encode: ({ signal }) => once(signal, 'abort') }, { attempts: 1, handlerTimeoutMs: 1_000, onError() {} })
  await advance(5_000)
  fits(t, await films.jobsOf('a'), [{ state: 'parked' }])
})
