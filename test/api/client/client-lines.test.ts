import { promisify, types } from 'node:util'
import t from 'tap'
import SessionStore from '../../../api/adapters/express-session.ts'
import { createKeyv } from '../../../api/adapters/keyv.ts'
import { errorOf, type StoreError } from '../../../api/requests/errors.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { acceptAll, rejection } from './client-coordinators.ts'
import { storeRig, view } from './client-store-rig.ts'

type Rig = ReturnType<typeof storeRig>

const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index))
const refusalOf = (why: Fault) => ({ kind: 'refused', epoch: view.epoch, fault: why })

/** Starts a call at each interval. A round trip takes 2 ms. @returns the errors, and the time of the slowest call */
async function load({ cluster: { clock }, run }: Rig, count: number, everyMs: number, call: (index: number) => Promise<unknown>) {
  const errors: StoreError[] = []
  let longestMs = 0
  const timed = async (index: number): Promise<void> => {
    await pause(clock, index * everyMs)
    const startMs = clock.now()
    await call(index).catch((error: StoreError) => errors.push(error))
    longestMs = Math.max(longestMs, clock.now() - startMs)
  }
  await run(Promise.all(times(count, timed)))
  return { errors, longestMs }
}

t.test(
  'line: reads and writes alternate faster than round trips → new calls are refused; unordered reads → all served',
  async t => {
    const mixed = (ordered: boolean) => {
      const rig = storeRig({}, acceptAll)
      const [bucket, timeoutMs] = [rig.store.bucket('b'), 100]
      const call = (index: number) =>
        index % 2 === 0 ? bucket.get('hot', { timeoutMs, ordered }) : bucket.apply('hot', { increment: 1 }, { timeoutMs })
      return load(rig, 600, 1.25, call)
    }
    const inOrder = await mixed(true)
    t.ok(inOrder.longestMs < 250, `${inOrder.longestMs} ms`)
    t.same(
      new Set(inOrder.errors.map(({ code, outcome }) => `${code} ${outcome}`)),
      new Set(['overloaded undefined', 'overloaded refused'])
    )
    t.match(inOrder.errors[0]!.message, /"b\/hot".*ordered: false/)
    fits(t, await mixed(false), { errors: [] })
  }
)

t.test(
  'line: a burst of updates that read their key outlasts its timeout → it completes, and so does a patient call',
  async t => {
    const { store, cluster, run } = storeRig()
    const bucket = store.bucket<number>('b')
    const change = async (value = 0) => (await bucket.get('k', { timeoutMs: 50 }), value + 1)
    const burst = Promise.all(times(60, () => bucket.update('k', change, { timeoutMs: 50 })))
    await run(pause(cluster.clock, 100))
    const later = Promise.allSettled(times(60, () => bucket.get('k', { timeoutMs: 50 })))
    fits(t, await run(rejection(bucket.set('k', 0, { timeoutMs: 50 }))), { code: 'overloaded', outcome: 'refused' })
    fits(t, await run(Promise.all([bucket.get('k'), burst, later])), { 0: { value: 60 } })
  }
)

t.test('line: a pool of workers keeps its key overdue, but never makes more calls wait → all are served', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket<number>('b')
  const work = async (): Promise<void> => {
    for (let round = 0; round < 3; round++) await bucket.update('k', (value = 0) => value + 1, { timeoutMs: 50 })
  }
  await run(Promise.all(times(40, work)))
  fits(t, await run(bucket.get('k')), { value: 120 })
})

t.test('line: one write is not answered, or functions throw timeouts of their own → the updates behind are served', async t => {
  const { store, cluster, replica, run } = storeRig()
  const bucket = store.bucket<number>('b')
  const burst = (key: string) => Promise.allSettled(times(20, () => bucket.update(key, (value = 0) => value + 1)))
  const served = (outcomes: { status: string }[]): number => outcomes.filter(({ status }) => status === 'fulfilled').length
  let lost = 1
  cluster.answer = (request, ...rest) => (request.kind === 'put' && lost-- > 0 ? undefined : replica.answer(request, ...rest))
  t.equal(served(await run(burst('k'))), 19)

  const failing = async (): Promise<number> => {
    await pause(cluster.clock, 3_000)
    throw errorOf(fault('timeout', 'another key was not served'))
  }
  const failed = Promise.allSettled(times(3, () => bucket.update('other', failing)))
  t.same((await run(Promise.all([failed, burst('other')]))).map(served), [0, 20])
})

t.test(
  'line: an unordered read, alone or in a batch → passes a write that hangs; another value of the option → refused',
  async t => {
    const { store, cluster, replica, run } = storeRig({}, undefined, 1)
    cluster.answer = (request, ...rest) => (request.kind === 'put' ? undefined : replica.answer(request, ...rest))
    const bucket = store.bucket('b')
    const hanging = rejection(bucket.put('k', 1))
    t.equal(await run(bucket.has('k', { ordered: false })), false)
    const many = bucket.getMany(['k', 'k'], { ordered: false })
    t.equal(store.figures().waiting, 2, 'the batch keeps to inFlightMax')
    fits(t, await run(many), [{ ok: true }, { ok: true }])
    t.ok(cluster.clock.now() < 50)
    await rejectsWith(t, bucket.get('k', { ordered: 'no' as never }), { code: 'bad_request', message: /ordered/ })
    await run(hanging)
  }
)

t.test('line: an unordered read merges while an update holds the key → it does not wait for the update', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const bucket = store.bucket<number>('b')
  store.resolver<number>('sum', values => values[0]! + values[1]!)
  await bucket.configure({ merge: 'sum' })
  await Promise.all([bucket.put('k', 1), bucket.put('k', 2)])
  let resume!: () => void
  const resumed = new Promise<void>(resolve => (resume = resolve))
  const updated = bucket.update('k', async value => (await resumed, value! * 10))
  const read = bucket.get('k', { ordered: false })
  let queued = 0
  const timer = setInterval(() => (queued += store.figures().queued), 1)
  t.equal((await read)?.value, 3)
  clearInterval(timer)
  resume()
  t.same([queued, (await updated).value], [0, 30])
})

t.test('line: the hosts are silent → updates are refused within two timeouts, and none is carried out later', async t => {
  const rig = storeRig({}, () => undefined)
  const bucket = rig.store.bucket<number>('b')
  const outcome = load(rig, 30, 400, () => bucket.update('k', (value = 0) => value + 1))
  const { errors, longestMs } = await outcome
  t.same(
    errors.map(error => error.outcome),
    times(30, () => 'refused')
  )
  t.ok(longestMs < 4_100, `${longestMs} ms`)
  rig.cluster.answer = rig.replica.answer
  t.equal(await rig.run(bucket.get('k')), undefined)
})

t.test('line: an update waits behind a call with a longer timeout that hangs → it is refused after its own', async t => {
  const { store, cluster, run } = storeRig({}, () => undefined)
  const bucket = store.bucket('b')
  void rejection(bucket.update('k', () => 1, { timeoutMs: 60_000 }))
  fits(t, await run(rejection(bucket.update('k', () => 2))), { code: 'timeout', outcome: 'refused' })
  t.ok(cluster.clock.now() < 2_100)
})

t.test('line: reads are answered, but each write fails slowly → waiting updates are refused', async t => {
  const { store, cluster, replica, run } = storeRig()
  cluster.answer = (request, thread, envelope) => {
    if (request.kind !== 'put') return replica.answer(request, thread, envelope)
    const why = refusalOf(fault('quorum_unavailable', 'no disk answers', { outcome: 'indeterminate' }))
    cluster.clock.after(1_500, () => (cluster.reply(thread.split('.')[0]!, request.replyTo, why), cluster.flush()))
    return undefined
  }
  const errors = await run(Promise.all(times(6, () => rejection(store.bucket('b').update('k', () => 1)))))
  t.equal(errors[1]!.code, 'quorum_unavailable')
  fits(
    t,
    errors.slice(2),
    times(4, () => ({ code: 'timeout', outcome: 'refused', message: /"b\/k"/ }))
  )
})

t.test('line: an update is slow by its function, or by conflicts → the next one waits for it', async t => {
  const { store, cluster, replica, run } = storeRig()
  const bucket = store.bucket<number>('b')
  const next = (timeoutMs: number) => bucket.update('k', value => value! + 1, { timeoutMs })
  const slow = bucket.update('k', async () => (await pause(cluster.clock, 9_000), 1))
  fits(t, await run(Promise.all([slow, next(20)])), [{ value: 1 }, { value: 2 }])
  let conflicts = 8
  cluster.answer = (request, ...rest) =>
    request.kind === 'put' && conflicts-- > 0
      ? refusalOf(fault('precondition_failed', 'changed', { outcome: 'refused' }))
      : replica.answer(request, ...rest)
  fits(t, await run(Promise.all([next(20), next(20)])), [{ value: 3, attempts: 9 }, { value: 4 }])
})

t.test(
  'batch: the hosts are silent → the rest is refused after two timeouts; some keys stall → the others are served',
  async t => {
    const { store, cluster, run } = storeRig({}, () => undefined)
    const write = () => run(store.bucket('b').batch(times(200, index => ({ op: 'put', key: `k${index}`, value: 1 }))))
    const outcomes = await write()
    t.ok(cluster.clock.now() < 4_100, `${cluster.clock.now()} ms`)
    fits(
      t,
      outcomes.slice(32),
      times(168, () => ({ error: { code: 'timeout', outcome: 'refused' } }))
    )
    cluster.answer = request => (/k1?\d$/.test(request.key ?? '') ? undefined : acceptAll(request))
    t.equal((await write()).filter(({ ok }) => ok).length, 180)
  }
)

t.test('Keyv: a popular page is missing, and each reader stores it → readers do not stall, and see earlier sets', async t => {
  const rig = storeRig()
  rig.core.setView({ ...view, hosts: view.hosts.map(host => ({ ...host, version: versionWithRange('0.9.0') })) })
  const keyv = createKeyv<number>(rig.store)
  let [last, stale] = [-1, 0]
  const { errors, longestMs } = await load(rig, 800, 0.5, async index => {
    const earlier = last
    if (((await keyv.get('page')) ?? -1) < earlier) stale += 1
    // Rendering takes 200 ms.
    if (earlier < 0) rig.cluster.clock.after(200, () => void keyv.set('page', (last = index)))
  })
  t.same([errors, stale], [[], 0])
  t.ok(longestMs < 100, `${longestMs} ms`)
})

t.test('express-session: a call with a callback → promisify has no reason to warn, and it can still be awaited', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const sessions = new SessionStore({ store })
  const data = { cookie: { originalMaxAge: null }, visits: 1 }
  const saved = sessions.set('id', data, () => {})
  t.notOk(types.isPromise(saved))
  await saved.finally(() => {})
  // oxlint-disable-next-line typescript/no-misused-promises -- programs do this
  t.same(await promisify(sessions.get.bind(sessions))('id'), data)
  t.same(await sessions.get('id', () => {}).catch(() => {}), data)
})
