// test: gate
import t from 'tap'
import { noOptions } from '../../../actors/coordinator/option-table.ts'
import { type Queued, WaitingCalls } from '../../../api/requests/waiting-calls.ts'
import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText, lockBucket } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { fits } from '../../patterns.ts'
import { acceptAll, Coordinators, putOf, rejection } from './client-coordinators.ts'
import { storeRig, view } from './client-store-rig.ts'
import { busyRig, full, gets, hosts, keyAt, paced, pool, puts, rigOf, tally, times } from './client-load-rig.ts'

t.test('burst: hosts that refuse beyond 50 waiting requests → all writes are stored, and few are sent twice', async t => {
  const { cluster, core } = busyRig(10, 50)
  t.strictSame(await cluster.settle(tally(puts(core, 6_000, 15_000))), { ok: 6_000 })
  t.ok(cluster.requests.length < 8_000, `${cluster.requests.length} requests`)
})

t.test('burst: more than can be served in time → the rest is refused unsent, within its timeout', async t => {
  const { cluster, core } = busyRig(10)
  const counts = await cluster.settle(tally(puts(core, 8_000, 2_000)), 2_020)
  const sent = cluster.requests.length
  t.strictSame(counts, { ok: sent, 'overloaded refused': 8_000 - sent })
  t.ok(sent > 4_500, `${sent} of the 6,000 that the hosts could serve`)
  fits(t, core.figures(), { waiting: 0, refused: 8_000 - sent })
})

t.test('burst: there is no connection → the waiting calls say so, and do not blame overload', async t => {
  for (const awaitsResume of [false, true]) {
    const cluster = new Coordinators(hosts, acceptAll)
    const bus = cluster.network.bus(threadAddressOf('client', 'test'))
    Object.defineProperties(bus, { connected: { value: false }, send: { value: () => false } })
    const core = cluster.core({ view, waitsForRoom: true, awaitsResume, bus })
    const counts = await cluster.settle(tally(puts(core, 5_000, 2_000)))
    t.strictSame(counts, { [awaitsResume ? 'timeout refused' : 'unavailable refused']: 5_000 })
  }
})

t.test('burst: 1.5 times the capacity for 2.5 s, beside a call that finds no room → only that call fails', async t => {
  const rig = busyRig(10)
  const hasty = pause(rig.cluster.clock, 1_700).then(() => tally(puts(rig.core, 1, 60)))
  const tookMs = await paced(rig, 45, 2_500)
  t.strictSame([tookMs.filter(ms => ms === undefined).length, await hasty], [0, { 'overloaded refused': 1 }])
})

t.test('burst: 1.2 times the capacity for 3 s, and the hosts are slow for one of them → no call fails', async t => {
  const rig = busyRig(10)
  rig.dip(1_700, 1_000, 3)
  t.equal((await paced(rig, 36, 3_000)).filter(ms => ms === undefined).length, 0)
})

t.test('burst: the hosts stall for 2.5 s as it begins, well within its timeout → no call fails', async t => {
  const rig = busyRig(100)
  rig.dip(0, 2_500, 0)
  const rounds: Promise<Record<string, number>>[] = []
  for (let round = 0; round < 30; round++) {
    rounds.push(tally(puts(rig.core, 400, 10_000)))
    await rig.cluster.settle(pause(rig.cluster.clock, 100))
  }
  t.strictSame(
    await rig.cluster.settle(Promise.all(rounds)),
    times(30, () => ({ ok: 400 }))
  )
})

t.test('burst: it is passed by calls that use most of the capacity → these keep their order, and none fails', async t => {
  const rig = busyRig(10)
  const burst = tally(puts(rig.core, 4_500, 30_000))
  await rig.cluster.settle(pause(rig.cluster.clock, 10))
  t.equal((await paced(rig, 24, 4_000)).filter(ms => ms === undefined).length, 0)
  t.strictSame(await rig.cluster.settle(burst), { ok: 4_500 })
})

t.test('pool: 3,200 workers, beside calls that find no room → no call of the pool fails', async t => {
  const rig = busyRig(10)
  const hasty = Promise.all(times(4, at => pause(rig.cluster.clock, 700 * (at + 1)).then(() => tally(puts(rig.core, 1, 80)))))
  t.strictSame(await pool(rig, 3_200, 14_000), { ok: 14_000 })
  t.strictSame(
    await hasty,
    times(4, () => ({ 'overloaded refused': 1 }))
  )
})

for (const [workers, forMs, slowPerTick] of [
  [2_550, 580, 2],
  [2_900, 450, 2]
] as const)
  t.test(`pool: ${workers} workers, and the hosts are slow for ${forMs} ms → no call fails`, async t => {
    const rig = busyRig(10)
    rig.dip(1_000, forMs, slowPerTick)
    t.strictSame(await pool(rig, workers, 13_000), { ok: 13_000 })
  })

t.test('pool: it begins at the end of an overload → its refused calls do not keep the overload up', async t => {
  const rig = busyRig(10)
  const { clock } = rig.cluster
  const flood = paced(rig, 90, 3_000)
  const failedMs: number[] = []
  let calls = 0
  const work = async (): Promise<void> => {
    await pause(clock, 2_500)
    while (clock.now() < 9_000)
      await rig.core.put(putOf(keyAt(calls++)), noOptions, 2_000).catch(() => (failedMs.push(clock.now()), pause(clock, 100)))
  }
  const workers = Promise.all(times(3_000, work))
  await flood
  await rig.cluster.settle(workers)
  t.ok(failedMs.length > 0 && failedMs.at(-1)! < 7_000, `the last of ${failedMs.length} failed at ${failedMs.at(-1)} ms`)
})

t.test('pool: slightly more workers than can be served in time → only a few calls fail', async t => {
  const { ok = 0 } = await pool(busyRig(10), 4_950, 14_000)
  t.ok(ok > 13_500 && ok < 14_000, `${ok} of 14,000`)
})

for (const perTurn of [22, 70])
  t.test(`burst: it has a long timeout, beside ${perTurn * 100} calls a second with a short one → it completes`, async t => {
    const rig = busyRig(10)
    const burst = tally(puts(rig.core, 11_000, 5_500))
    await paced(rig, perTurn, 5_500)
    t.strictSame(await rig.cluster.settle(burst), { ok: 11_000 })
  })

for (const [count, timeoutMs, passes] of [
  [9_000, 15_000, true],
  [4_500, 2_000, false]
] as const)
  t.test(
    `burst: ${count} calls with ${timeoutMs} ms → later calls ${passes ? 'pass' : 'cannot pass'}, and none fails`,
    async t => {
      const rig = busyRig(10)
      const burst = tally(puts(rig.core, count, timeoutMs))
      await rig.cluster.settle(pause(rig.cluster.clock, 200))
      const tookMs = await paced(rig, 12, 1_500)
      t.strictSame(await rig.cluster.settle(burst), { ok: count })
      const slowestMs = Math.max(...tookMs.map(ms => ms ?? Number.POSITIVE_INFINITY))
      t.ok(slowestMs < (passes ? 600 : 2_000), `${slowestMs} ms`)
    }
  )

t.test('burst: two of them wait → a later call passes both', async t => {
  interface Call extends Queued<Call> {}
  const waiting = new WaitingCalls<Call>()
  const addTurn = (size: number): Call[] => {
    const calls = times(
      size,
      (): Call => ({ timeoutMs: 9_000, deadlineMs: 9_000, ahead: undefined, behind: undefined, turn: undefined })
    )
    for (const call of calls) waiting.add(call, 0)
    waiting.endTurn()
    return calls
  }
  const [[first], , [quiet]] = [addTurn(10), addTurn(10), addTurn(1)]
  for (let answer = 0; answer < 100; answer++) waiting.answered(200)
  t.equal(waiting.choose(200, 10, 0), quiet)
  t.equal(waiting.choose(200, 10, 0), first)
})

t.test('burst: it is passed by later calls → the calls on one key keep their order', async t => {
  const { store, cluster, replica, run } = storeRig()
  cluster.answer = (request, at, envelope) => {
    const host = hosts.find(each => at === threadAddressOf(each, 'data-0'))!
    if (envelope.message.kind !== 'host-check')
      cluster.clock.after(
        150,
        () => (cluster.reply(host, request.replyTo, replica.answer(request, at, envelope)!), cluster.flush())
      )
    return undefined
  }
  const bucket = store.bucket('b')
  let hasEnded = false
  const burst = tally(times(16_000, at => bucket.put(`w${at}`, at, { timeoutMs: 15_000 }))).finally(() => (hasEnded = true))
  await run(pause(cluster.clock, 200))
  const reads: Promise<unknown>[] = []
  for (let at = 0; at < 2; at++) {
    void bucket.delete('o')
    void bucket.put('o', at)
    void bucket.delete('w15999', { timeoutMs: 15_000 })
    reads.push(bucket.get('o').then(found => found?.value))
    await run(pause(cluster.clock, 5))
  }
  t.strictSame([await run(Promise.all(reads)), hasEnded], [[0, 1], false])
  t.strictSame(await run(burst), { ok: 16_000 })
  t.equal(await run(bucket.get('w15999')), undefined)
})

t.test('apply: its outcome is unknown, and the retry is refused → the call ends as indeterminate', async t => {
  const replies = [fault('timeout', 'late', { outcome: 'indeterminate' }), fault('storage_full', 'full', { outcome: 'refused' })]
  let attempts = 0
  const { store, errorOf } = storeRig({}, () => ({ ...full, fault: replies[Math.min(attempts++, 1)] }))
  const { code, outcome } = await errorOf(store.bucket('b').apply('k', { increment: 1, id: 'one' }))
  t.strictSame([code, outcome], ['storage_full', 'indeterminate'])
})

t.test('overload: hosts refuse everything → a program waits and slows down; a door gives up', async t => {
  for (const waitsForRoom of [true, false]) {
    const { cluster, core } = rigOf(() => full, { waitsForRoom })
    const startMs = cluster.clock.now()
    t.strictSame(await cluster.settle(tally(puts(core, 2_000, 5_000))), { 'overloaded refused': 2_000 })
    t.ok(cluster.requests.length < (waitsForRoom ? 4_500 : 2_150), `${cluster.requests.length} requests`)
    t.equal(cluster.clock.now() - startMs > 1_000, waitsForRoom)
  }
})

t.test('limits: requestsMax is reached → calls are refused at once, while locks and feeds pass', async t => {
  const { cluster, core } = rigOf(request => (request.key?.startsWith('b\0') ? undefined : acceptAll(request)), {
    requestsMax: 1_500
  })
  const burst = tally(puts(core, 1_500, 9_000))
  fits(t, await rejection(gets(core, 1, 9_000)[0]!), { code: 'overloaded', limit: 1_500 })
  await cluster.settle(core.delete({ key: keyOfText(lockBucket, 'leader'), context: undefined, ifMatch: '' }, noOptions, 50))
  await cluster.settle(core.ask(refTo(addressOf(threadAddressOf('a', 'data-0'), 'feeds')), { kind: 'renew' }, 50))
  await core.close()
  t.strictSame(await burst, { 'unavailable indeterminate': 1_024, 'unavailable refused': 476 })
})

t.test('overload: a call is refused → its error costs no stack trace, and other errors keep theirs', async t => {
  const { cluster, core } = rigOf(() => undefined, { requestsMax: 1 })
  const [timedOut, refused] = await cluster.settle(Promise.all(puts(core, 2, 100).map(rejection)))
  t.equal(refused!.stack!.split('\n').length, 1)
  t.match(timedOut!.stack, /\n +at /)
})

t.test('limits: large values → 8 MiB are in flight, and calls beyond 256 MiB are refused', async t => {
  const { core } = rigOf(() => undefined)
  const burst = tally(puts(core, 1_030, 9_000, Buffer.alloc(256 * 1024)))
  await core.close()
  t.strictSame(await burst, { 'unavailable indeterminate': 32, 'unavailable refused': 992, 'overloaded refused': 6 })
})

t.test('burst: writes that are never answered fill the window → reads pass at once, and writes after half a second', async t => {
  const { cluster, core } = rigOf(() => undefined)
  void tally(puts(core, 1_024, 60_000))
  await cluster.settle(pause(cluster.clock, 5))
  cluster.answer = acceptAll
  t.strictSame(await cluster.settle(tally(gets(core, 5, 20))), { ok: 5 })
  t.strictSame(await cluster.settle(tally(puts(core, 5, 800))), { ok: 5 })
})

t.test('abort: calls that wait for room, also in a session → refused and never sent; the order on the key holds', async t => {
  const { store, cluster, run } = storeRig()
  const [bucket, own] = [store.bucket('b'), store.session().bucket('b')]
  const burst = tally(times(1_100, at => [bucket.put(`w${at}`, at), bucket.get(`r${at}`)]).flat())
  const stop = new AbortController()
  const { signal } = stop
  const aborted = tally([bucket.put('x1', 1, { signal }), own.delete('x2', { signal }), own.get('x3', { signal })])
  const ordered = Promise.all([bucket.put('o', 1), bucket.get('o'), bucket.delete('o'), bucket.get('o')])
  stop.abort()
  t.strictSame(await aborted, { 'aborted refused': 2, aborted: 1 })
  t.strictSame(await run(burst), { ok: 2_200 })
  const [, before, , after] = await run(ordered)
  t.strictSame([before?.value, after], [1, undefined])
  t.equal(cluster.requests.filter(({ request }) => request.key.includes('x')).length, 0)
})

t.test('hedges: all hosts are late but answer → about one for ten successes', async t => {
  const { cluster, core } = busyRig(1)
  t.strictSame(await cluster.settle(tally(gets(core, 900, 15_000))), { ok: 900 })
  t.ok(core.figures().hedges < 250, `${core.figures().hedges} hedges`)
})

t.test('hedges: one host is frozen → all its gets go elsewhere after half a second, beyond the budget', async t => {
  const { cluster, core } = rigOf((request, at) => (at === threadAddressOf('a', 'data-0') ? undefined : acceptAll(request)))
  t.strictSame(await cluster.settle(tally(gets(core, 1_000, 15_000)), 530), { ok: 1_000 })
  t.ok(core.figures().hedges > 250)
})

t.test('listings: 300 at once → 64 pages in flight; those that wait can time out, abort or be closed', async t => {
  let [inFlight, most, sent] = [0, 0, 0]
  const { store, cluster, run } = storeRig({
    async admin() {
      sent += 1
      most = Math.max(most, ++inFlight)
      await pause(cluster.clock, 200)
      inFlight -= 1
      return { keys: ['k'], cursor: null }
    }
  })
  const bucket = store.bucket('b')
  const list = async (options = {}) => {
    for await (const _ of bucket.keys({ timeoutMs: 60_000, ...options })) break
  }
  const stop = new AbortController()
  const all = tally([...times(300, () => list()), list({ timeoutMs: 300 }), list({ signal: stop.signal })])
  cluster.clock.after(50, () => stop.abort())
  t.strictSame(await run(all), { ok: 300, 'overloaded refused': 1, aborted: 1 })
  t.strictSame([most, sent], [64, 300])
  const closed = tally(times(70, () => [list(), store.admin('cluster')]).flat())
  await store.close()
  t.strictSame(await run(closed), { ok: 128, 'unavailable refused': 12 })
})

t.test('test store: more reads at once than a host takes → all are served', async t => {
  const store = await testStore({ timeoutMs: 60_000 })
  t.teardown(() => store.close())
  const bucket = store.bucket('b')
  const count = limits.coordinatorRequestsMax + 100
  t.strictSame(await tally(times(count, at => bucket.has(`${at}`))), { ok: count })
})
