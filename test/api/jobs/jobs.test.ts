// test: gate
import { AsyncLocalStorage } from 'node:async_hooks'
import t, { type Test } from 'tap'
import type { Job, JobChanges, JobHandlers, JobTime, WorkOptions } from '../../../api/client/index.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { pointerAt } from '../../../model/jobs/job-pointer.ts'
import { fits, rejectsWith } from '../../patterns.ts'

type AnyJobs = Record<string, unknown>
const [minute, hour] = [60_000, 3_600_000]

async function jobRig(t: Test) {
  const store = await testStore({ timeoutMs: 60_000 })
  t.teardown(() => store.close())
  const orders = store.withJobs('orders')
  const errors: unknown[] = []
  const keysOf = async (bucket: string) => {
    const keys = []
    for await (const key of store.bucket(bucket).keys()) keys.push(key)
    return keys
  }
  return {
    store,
    orders,
    errors,
    set: (key: string, name: string, time?: JobTime, data: unknown = null) =>
      orders.update(key, (value, jobs) => (jobs.set(name, data, time), value ?? 1)),
    work: (handlers: JobHandlers<AnyJobs>, options: WorkOptions = {}) =>
      orders.work(handlers, { onError: error => errors.push(error), ...options }),
    /** The keys of records and pointers. */
    stored: async () => [...(await keysOf('orders')), ...(await keysOf('_jobs-orders'))]
  }
}

function gate() {
  let open!: () => void
  return { opened: new Promise<void>(resolve => (open = resolve)), open }
}

t.test('jobs: one at once, one after 15 minutes unless it is cancelled → each runs once, and nothing is left', async t => {
  const { store, orders, set, work, stored } = await jobRig(t)
  const ran: string[] = []
  const request = new AsyncLocalStorage<string>()
  const note = ({ name, key, attempt, data }: Job) =>
    void ran.push(`${name} ${key} ${attempt} ${data}${request.getStore() ?? ''}`)
  void work({ mail: note, cancel: note })
  await store.advance(0)
  await request.run('leaked', () => set('a', 'mail', undefined, 'x'))
  await store.advance(0)
  t.same(ran.splice(0), ['mail a 1 x'], 'without a poll')
  for (const key of ['a', 'b', 'c']) await set(key, 'cancel', { delay: 900 })
  await orders.update('b', (_, jobs) => (jobs.cancel('cancel'), 2))
  const { etag } = (await orders.get('c'))!
  const renewed = await orders.update('c', () => 2)
  await rejectsWith(t, orders.delete('c', { ifMatch: etag }), { code: 'precondition_failed', outcome: 'refused' })
  await orders.delete('c', { ifMatch: renewed.etag })
  await store.advance(10 * minute)
  fits(t, await orders.jobsOf('a'), [{ name: 'cancel', state: 'waiting', attempt: 0 }])
  await store.advance(5 * minute)
  t.same(ran, ['cancel a 1 null'])
  t.same(await stored(), ['a', 'b'])
  fits(t, await orders.get('b'), { value: 2, siblings: [{ value: 2 }], consistency: 'strong' })
})

t.test('jobs: a handler sets its own job again → a timer that one advance steps through, with new ids', async t => {
  const { store, set, work } = await jobRig(t)
  const ids = new Set<string>()
  void work({ tick: ({ id }) => (ids.add(id), set('timer', 'tick', { delay: 3_600 })) })
  await set('timer', 'tick', { at: new Date(store.wallMs() + hour) })
  await store.advance(5.5 * hour)
  t.equal(ids.size, 5)
})

t.test('jobs: a handler throws, in a full record → growing pauses with the same id and data, then parked', async t => {
  const { store, orders, work, errors } = await jobRig(t)
  const name = 'n'.repeat(64)
  const tries: { id: string; atMs: number; data: string }[] = []
  const fill = (size: number) => orders.update('a', (_, jobs) => (jobs.set(name, [1]), 'x'.repeat(size)))
  const { size, limit } = await fill(20_000).catch(error => error)
  const fail = ({ id, data }: Job) => {
    tries.push({ id, atMs: store.wallMs(), data: String((data as number[]).splice(0)) })
    throw new Error(`no mail ${'ü"\u0001'.repeat(500)}`)
  }
  void work({ [name]: fail }, { attempts: 6 })
  await fill(20_000 - size + limit)
  await store.advance(hour)
  fits(
    t,
    tries,
    Array.from({ length: 6 }, () => ({ id: tries[0]!.id, data: '1' }))
  )
  t.ok(tries.slice(1).every(({ atMs }, at) => atMs - tries[at]!.atMs >= 750 * 2 ** at))
  fits(t, await orders.jobsOf('a'), [{ state: 'parked', attempt: 6, error: /^no mail ü/ }])
  t.equal(errors.length, 6)
})

t.test('jobs: a handler hangs → its signal aborts, and the job is tried again', async t => {
  const { store, set, work, errors } = await jobRig(t)
  const signals: AbortSignal[] = []
  void work({ mail: ({ signal }) => signals.push(signal) === 1 && gate().opened }, { handlerTimeoutMs: 5_000 })
  await set('a', 'mail')
  await store.advance(10_000)
  fits(t, [signals.map(({ aborted }) => aborted), errors], [[true, false], [{ code: 'timeout' }]])
})

t.test('jobs: one is slow → it keeps its lease, even after a delete; its key waits, others do not; a stop waits', async t => {
  const { store, orders, set, work, stored } = await jobRig(t)
  const [slow, stop, ran] = [gate(), new AbortController(), [] as string[]]
  const handlers = { slow: () => slow.opened, quick: ({ key }: Job) => ran.push(key) }
  const working = work(handlers, { concurrency: 2, handlerTimeoutMs: hour, signal: stop.signal }).then(() => ran.push('stopped'))
  await set('a', 'slow')
  await store.advance(14_000)
  fits(t, await orders.jobsOf('a'), [{ state: 'running', attempt: 1 }])
  await orders.delete('a')
  for (const key of ['a', 'b', 'c']) await set(key, 'quick')
  await store.advance(1_000)
  await orders.delete('a')
  const listed = []
  for await (const { key } of orders.entries({ limit: 1 })) listed.push(key)
  t.same([listed, await orders.get('a')], [['b'], undefined])
  stop.abort()
  await store.advance(1_000)
  t.same(ran, ['b', 'c'])
  slow.open()
  await working
  t.same(await stored(), ['b', 'c'])
})

t.test('jobs: a backlog of several pages, and two workers → each runs once; other names and entries stay', async t => {
  const { store, set, work, stored } = await jobRig(t)
  const keys = Array.from({ length: 600 }, (_, at) => `k${at}`).sort()
  await Promise.all([...keys.map(key => set(key, 'mail')), set('k0', 'other')])
  await store.bucket('_jobs-orders').set(pointerAt(1, 'x'), 'no pointer')
  await store.advance(minute)
  const ran: string[] = []
  for (const concurrency of [4, 8]) void work({ mail: ({ key }) => ran.push(key) }, { concurrency })
  await until('all have run', () => ran.length >= keys.length)
  await store.advance(minute)
  t.same(ran.sort(), keys)
  t.equal((await stored()).length, keys.length + 2)
})

t.test('jobs: a writer died after its pointer → no job runs, its commit is fenced, and its traces go', async t => {
  const { store, orders, work, stored } = await jobRig(t)
  const kept = await orders.update('kept', () => 1)
  const reserved = await store.bucket('orders').create('reserved', { envelope: 1, jobs: [] })
  for (const [key, written] of Object.entries({ kept, reserved }))
    await store.bucket('_jobs-orders').set(pointerAt(store.wallMs(), key), { key, job: 'mail', etag: written.etag })
  void work({ mail: () => t.fail('it has run') })
  await until('they are gone', async () => (await store.advance(15_000), (await stored()).length === 1))
  t.not((await orders.get('kept'))!.etag, kept.etag)
})

t.test('jobs: stored records of dead workers → tried again, alone after two losses, and parked only if it ran alone', async t => {
  const { store, orders, set, work } = await jobRig(t)
  await set('slow', 'slow')
  const [slow, ran] = [gate(), [] as string[]]
  void work({ slow: () => slow.opened, mail: ({ key, attempt }) => ran.push(`${key} ${attempt}`) }, { handlerTimeoutMs: hour })
  for (const [key, lost, isLast] of [
    ['once', 0, false],
    ['last', 2, true],
    ['twice', 1, false]
  ] as const) {
    const pointer = pointerAt(store.wallMs(), key)
    const lease = { job: 'mail', pointer, token: 'dead', untilMs: store.wallMs(), isLast }
    const jobs = [{ name: 'mail', data: null, id: key, pointer, attempt: 2, lost }]
    await store.bucket('orders').set(key, { envelope: 1, jobs, lease, value: 1 })
    await store.bucket('_jobs-orders').set(pointer, { key, job: 'mail', etag: '' })
    for (let left = 2; left > 0; left--) await store.advance(15_000)
  }
  t.same(ran, ['once 3'])
  slow.open()
  await store.advance(1_000)
  t.same(ran, ['once 3', 'twice 3'])
  fits(t, await orders.jobsOf('last'), [{ state: 'parked', error: /worker died/ }])
})

for (const event of ['it is cancelled', 'its worker stops'])
  t.test(`jobs: one waits behind a slow job to run alone, and ${event} → the others go on`, async t => {
    const { store, set, work } = await jobRig(t)
    const [stop, ran] = [new AbortController(), [] as string[]]
    const note = ({ key }: Job) => ran.push(key)
    void work({ slow: job => (note(job), gate().opened), quick: note }, { handlerTimeoutMs: hour })
    await set('slow', 'slow')
    await until('it runs', () => ran.length === 1)
    const pointer = pointerAt(store.wallMs(), 'x')
    const jobs = [{ name: 'mail', data: null, id: 'x', pointer, attempt: 2, lost: 2 }]
    await store.bucket('orders').set('alone', { envelope: 1, jobs, value: 1 })
    await store.bucket('_jobs-orders').set(pointer, { key: 'alone', job: 'mail', etag: '' })
    void work({ mail: note }, { signal: stop.signal })
    await store.advance(5_000)
    await set('quick', 'quick')
    await store.advance(5_000)
    t.same(ran, ['slow'])
    if (event === 'its worker stops') stop.abort()
    else await store.admin('job-cancel', { key: 'alone', name: 'mail' })
    await store.advance(5_000)
    t.same(ran, ['slow', 'quick'])
  })

t.test('jobs: thousands wait for their time, and one for room → that one needs no poll', async t => {
  const { store, orders, set, work } = await jobRig(t)
  const names = Array.from({ length: 20 }, (_, at) => `later${at}`)
  const [slow, ran] = [gate(), [] as string[]]
  const mail = ({ key }: Job) => (ran.push(key), slow.opened)
  void work({ ...Object.fromEntries(names.map(name => [name, mail])), mail }, { concurrency: 1, handlerTimeoutMs: hour })
  for (let at = 0; at < 101; at++)
    await orders.update(`k${at}`, (_, jobs) => {
      for (const name of names) jobs.set(name, null, { delay: 86_400 })
      return 1
    })
  for (const key of ['a', 'b']) await set(key, 'mail')
  // Without its pointer, no later poll can find it.
  const [job] = await orders.jobsOf('b')
  await store.bucket('_jobs-orders').delete(pointerAt(job!.dueMs, job!.id))
  slow.open()
  await store.advance(5_000)
  t.same(ran.sort(), ['a', 'b'])
})

t.test('jobs: bad input → a clear error, and nothing changes', async t => {
  const { store, orders, set, work, stored } = await jobRig(t)
  const refuses = (call: Promise<unknown>, message: RegExp, code = 'bad_request') => rejectsWith(t, call, { code, message })
  for (const delay of [-1, Number.NaN, 1e12, '5', null]) await refuses(set('a', 'mail', { delay } as never), /^delay is/)
  for (const at of [new Date(Number.NaN), 1_800_000_000, 1e15, 'noon']) await refuses(set('a', 'mail', { at } as never), /^at is/)
  await refuses(set('a', 'mail', { delay: 1, at: new Date() } as never), /cannot be used together/)
  await refuses(set('a', 'mail', new Date() as never), /at: date/)
  await refuses(set('a', 'two words'), /name of a job/)
  await refuses(set('a', 'mail', {}, new Uint8Array(1)), /is binary/)
  await refuses(set('a', 'mail', {}, 'x'.repeat(10_000)), /over the limit of 10240: raise pairBytesMax/, 'too_large')
  await refuses(
    orders.update('a', (_, jobs) => jobs.set('mail', 1)),
    /returned undefined/
  )
  await refuses(
    orders.update('a', () => 1, { ttl: 5 } as never),
    /cannot have a ttl/
  )
  await refuses(
    orders.update('a', () => 1, { signal: AbortSignal.abort() }),
    /before anything/,
    'aborted'
  )
  await refuses(work({}), /without handlers/)
  await refuses(work({ mail() {} }, { concurrency: 0 }), /^concurrency/)
  await refuses(store.bucket('orders').configure({ ttl: 5 }), /jobs and a ttl/)
  await refuses(store.bucket('orders').configure({ jobs: null }), /jobs cannot be turned off/)
  await refuses(store.bucket('_jobs-orders').configure({ ttl: 5 }), /reserved/)
  let late!: JobChanges<AnyJobs>
  await orders.update('a', (_, jobs) => void (late = jobs))
  t.throws(() => late.set('mail', 1), /has already returned/)
  t.same(await stored(), [])
  await store.bucket('orders').set('raw', new Uint8Array([255]))
  for (const call of [() => set('raw', 'mail'), () => orders.get('raw')]) await refuses(call(), /^the key "raw" .* not JSON/)
  await store.bucket('used').set('k', 1)
  await store.bucket('expiring').configure({ ttl: 60 })
  await store.bucket('hits').configure({ type: 'counter' })
  for (const [name, why] of Object.entries({ used: /already contains data/, expiring: /jobs and a ttl/, hits: /type counter/ })) {
    const before = await store.bucket(name).properties()
    await refuses(
      store.withJobs(name).update('a', () => 1),
      why
    )
    await refuses(store.withJobs(name).work({ mail() {} }), why)
    t.same(await store.bucket(name).properties(), before)
  }
})

t.test('jobs: the bucket is dropped → the next write sets it up again; the store closes → its worker ends', async t => {
  const { store, set, work } = await jobRig(t)
  await set('a', 'mail', { delay: 900 })
  await store.dropBucket('orders')
  await set('a', 'mail')
  fits(t, await store.bucket('orders').properties(), { type: 'consistent', jobs: 'on' })
  let running: Job | undefined
  const working = work({ mail: job => ((running = job), gate().opened) })
  await until('it runs', () => running !== undefined)
  await store.close()
  await working
  t.ok(running!.signal.aborted)
})

t.test(
  'jobs: new keys in a row → no read; an old key still shows its value, and a function that writes nothing leaves nothing',
  async t => {
    const { store, orders, set } = await jobRig(t)
    let count = 0
    const afterNewKeys = async <T>(call: () => Promise<T>): Promise<T> => {
      for (let left = 3; left > 0; left--) await set(`k${count++}`, 'mail')
      return call()
    }
    const before = await afterNewKeys(async () => store.figures().requests)
    await set('a', 'mail')
    t.equal(store.figures().requests - before, 3)
    fits(t, await orders.update('a', value => [value]), { value: [1] })
    for (const call of [
      () => orders.update('b', () => undefined),
      () => set('b', 'mail', { delay: -1 }),
      () => orders.delete('b')
    ]) {
      await afterNewKeys<unknown>(call).catch(() => {})
      t.notOk(await store.bucket('orders').has('b'))
    }
  }
)
