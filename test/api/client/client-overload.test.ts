// test: gate
import t from 'tap'
import { noOptions } from '../../../actors/coordinator/option-table.ts'
import { type Queued, WaitingCalls } from '../../../api/requests/waiting-calls.ts'
import { hostOf } from '../../../bus/bus.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { putOf } from './client-coordinators.ts'
import { storeRig } from './client-store-rig.ts'
import { busyRig, keyAt, paced, puts, tally, times } from './client-load-rig.ts'

t.test('overload: twice the capacity for five timeouts → the hosts go on serving all that they can', async t => {
  const { cluster, core } = busyRig(5)
  const rounds: Promise<Record<string, number>>[] = []
  for (let round = 0; round < 100; round++) {
    rounds.push(tally(puts(core, 300, 2_000)))
    await cluster.settle(pause(cluster.clock, 100))
  }
  const served = (await cluster.settle(Promise.all(rounds))).reduce((sum, { ok = 0 }) => sum + ok, 0)
  t.ok(served > 14_000, `${served} in 10 s, at 1,500 a second`)
})

for (const perTurn of [45, 90])
  t.test(
    `overload: ${perTurn / 30} times the capacity for 8 s → new calls pass, and those of a turn keep their order`,
    async t => {
      const rig = busyRig(10)
      const tookMs = (await paced(rig, perTurn, 8_000)).slice(-300 * perTurn, -100 * perTurn).filter(ms => ms !== undefined)
      t.ok(tookMs.length > 5_500, `${tookMs.length} in 2 s, at 3,000 a second`)
      const medianMs = tookMs.sort((one, other) => one - other)[tookMs.length >> 1]!
      t.ok(medianMs < 200, `${medianMs} ms, although a full window takes 340`)
      const sent = rig.cluster.requests.map(({ request }) => request)
      const latest = new Map<string, number>()
      const swapped = sent.filter(({ key }, index) => {
        const [turn, at] = key.split('-') as [string, string]
        const place = `${turn} ${rig.cluster.requests[index]!.at}`
        const isSwapped = Number(at) < (latest.get(place) ?? 0)
        latest.set(place, Number(at))
        return isSwapped
      })
      t.equal(swapped.length, 0)
    }
  )

t.test('overload: hosts refuse what would wait for 100 ms → the calls that succeed are quick, despite the retries', async t => {
  const tookMs = (await paced(busyRig(10, 100), 90, 6_000)).slice(-27_000, -9_000).filter(ms => ms !== undefined)
  t.ok(tookMs.length > 4_500, `${tookMs.length} in 2 s, at 3,000 a second`)
  const medianMs = tookMs.sort((one, other) => one - other)[tookMs.length >> 1]!
  t.ok(medianMs < 150, `${medianMs} ms`)
})

for (const perTurn of [45, 90])
  t.test(`overload: ${perTurn / 30} times the capacity for 12 s, hosts that refuse → most of the capacity is quick`, async t => {
    const tookMs = (await paced(busyRig(10, 100), perTurn, 12_000)).filter(ms => ms !== undefined)
    const quick = tookMs.filter(ms => ms <= 1_000).length
    t.ok(quick > 0.6 * 36_000, `${quick} within a second, of the 36,000 that the hosts could serve`)
    const medianMs = tookMs.sort((one, other) => one - other)[tookMs.length >> 1]!
    t.ok(medianMs < 400, `${medianMs} ms`)
  })

t.test('overload: the queue reaches requestsMax → new calls still go first', async t => {
  const rig = busyRig(10, Number.POSITIVE_INFINITY, { requestsMax: 5_800 })
  const tookMs = (await paced(rig, 90, 8_000)).slice(-27_000, -9_000).filter(ms => ms !== undefined)
  const medianMs = tookMs.sort((one, other) => one - other)[tookMs.length >> 1]!
  t.ok(medianMs < 400, `${medianMs} ms`)
})

t.test('overload: it lasts → calls that were passed are refused long before their timeout', async t => {
  const rig = busyRig(10)
  const { cluster, core } = rig
  const refusedMs: number[] = []
  const flood = paced(rig, 90, 7_500)
  for (let atMs = 4_505; atMs < 6_500; atMs += 10)
    cluster.clock.after(atMs, () => {
      const startMs = cluster.clock.now()
      core.put(putOf(keyAt(atMs)), noOptions, 2_000).catch(() => refusedMs.push(cluster.clock.now() - startMs))
    })
  await flood
  t.ok(refusedMs.length > 100, `${refusedMs.length} of 200 calls were refused`)
  t.ok(Math.max(...refusedMs) < 800, `the last after ${Math.max(...refusedMs)} ms`)
})

t.test('overload: it lasts → many excess calls are refused without waiting', async t => {
  const rig = busyRig(10)
  const { cluster, core } = rig
  const flood = paced(rig, 90, 7_500)
  const refusedMs: number[] = []
  for (let atMs = 4_505; atMs < 6_500; atMs += 10)
    cluster.clock.after(atMs, () => {
      const startMs = cluster.clock.now()
      for (const call of puts(core, 60, 2_000)) call.catch(() => refusedMs.push(cluster.clock.now() - startMs))
    })
  await flood
  const atOnce = refusedMs.filter(ms => ms === 0).length
  t.ok(atOnce > refusedMs.length / 3, `${atOnce} of ${refusedMs.length} refusals came at once`)
})

t.test('overload: a loop makes its next call after a refusal → that call waits, so the loop keeps its work', async t => {
  const rig = busyRig(10)
  const { clock } = rig.cluster
  const flood = paced(rig, 90, 8_000)
  const loop = async (): Promise<number> => {
    await pause(clock, 5_105)
    let failuresAtOnce = 0
    for (let at = 0; at < 20 && clock.now() === 5_105; at++)
      await rig.core.put(putOf(keyAt(at)), noOptions, 2_000).catch(() => (failuresAtOnce += clock.now() === 5_105 ? 1 : 0))
    return failuresAtOnce
  }
  const loops = Promise.all(times(100, loop))
  await flood
  t.equal(Math.max(...(await rig.cluster.settle(loops))), 1)
})

t.test('overload: it lasts → a call with a much longer timeout than the others is not turned away', async t => {
  const rig = busyRig(10)
  const { cluster, core } = rig
  const calls: Promise<unknown>[] = []
  for (let turn = 0; turn < 900; turn++) {
    void tally(puts(core, 90, turn < 500 ? 2_000 : 500))
    if (turn >= 700) calls.push(core.put(putOf(keyAt(turn)), noOptions, 2_000))
    void calls.at(-1)?.catch(() => undefined)
    await cluster.settle(pause(cluster.clock, 10))
  }
  const { ok = 0 } = await cluster.settle(tally(calls))
  t.ok(ok > 150, `${ok} of 200`)
})

t.test('overload: it has just ended → surges that can be served in order are served in full', async t => {
  const rig = busyRig(10)
  await paced(rig, 90, 3_000)
  for (let surge = 0; surge < 3; surge++) t.equal((await paced(rig, 60, 1_300)).filter(ms => ms === undefined).length, 0)
})

for (const [idleMs, perTurn, forMs] of [
  [0, 90, 600],
  [0, 60, 1_000],
  [500, 45, 2_500],
  [1_500, 36, 7_000]
] as const)
  t.test(`overload: its calls ended ${idleMs} ms ago → a surge of ${forMs} ms is served in full`, async t => {
    const rig = busyRig(10)
    await paced(rig, 90, 4_000)
    await rig.cluster.settle(pause(rig.cluster.clock, idleMs))
    t.equal((await paced(rig, perTurn, forMs)).filter(ms => ms === undefined).length, 0)
  })

t.test('overload: the hosts keep up for a second → new calls go first again without another full queue', async t => {
  const rig = busyRig(10)
  rig.dip(6_000, 1_000, 60)
  const tookMs = (await paced(rig, 90, 10_000)).slice(820 * 90, 870 * 90).filter(ms => ms !== undefined)
  const medianMs = tookMs.sort((one, other) => one - other)[tookMs.length >> 1]!
  t.ok(medianMs < 400, `${medianMs} ms`)
})

t.test('overload: it ended long ago → a surge that can be served in order is served in full', async t => {
  const rig = busyRig(10)
  await paced(rig, 90, 4_000)
  await rig.cluster.settle(pause(rig.cluster.clock, 5_000))
  t.equal((await paced(rig, 45, 2_500)).filter(ms => ms === undefined).length, 0)
})

t.test('overload: calls wait behind others on their keys → they are refused with them, and new calls stay quick', async t => {
  const { store, cluster, replica, run } = storeRig()
  const queue: (() => void)[] = []
  cluster.answer = (request, at, envelope) => {
    if (envelope.message.kind === 'host-check') return undefined
    return void queue.push(() => cluster.reply(hostOf(at), request.replyTo, replica.answer(request, at, envelope)!))
  }
  const { clock } = cluster
  const bucket = store.bucket('b')
  const tookMs: number[] = []
  for (let calls = 0; clock.now() < 9_000; await run(pause(clock, 10))) {
    const startMs = clock.now()
    const served = () => startMs > 6_000 && tookMs.push(clock.now() - startMs)
    for (let at = 0; at < 90; at++) bucket.put(`k${calls++ % 9_001}`, 1).then(served, () => undefined)
    for (const reply of queue.splice(0, 30)) reply()
    cluster.flush()
  }
  t.ok(tookMs.length > 7_000, `${tookMs.length} in 3 s, at 3,000 a second`)
  t.ok(Math.max(...tookMs) < 1_000, `the slowest took ${Math.max(...tookMs)} ms`)
  await run(store.close().catch(() => undefined))
})

t.test('overload: it has ended → bursts that need longer than a passed call may wait are served in full', async t => {
  const rig = busyRig(10)
  await paced(rig, 90, 4_000)
  for (let round = 0; round < 4; round++)
    t.strictSame(await rig.cluster.settle(tally(puts(rig.core, 3_000, 2_000))), { ok: 3_000 })
})

t.test('overload: it lasts → the newest call goes first once one was late, and the order is tried again after 30 s', async t => {
  interface Call extends Queued<Call> {}
  const waiting = new WaitingCalls<Call>()
  const changes: [number, boolean][] = []
  for (let nowMs = 0; nowMs < 35_000; nowMs += 10) {
    for (let at = 0; at < 4; at++)
      waiting.add({ timeoutMs: 2_000, deadlineMs: nowMs + 2_000, ahead: undefined, behind: undefined, turn: undefined }, nowMs)
    waiting.endTurn()
    // Only the second and the fourth of these come after three overloaded periods.
    if ([1_000, 2_200, 31_000, 33_000].includes(nowMs)) waiting.missed(waiting.choose(nowMs, 64, 1), nowMs)
    const chosen = waiting.choose(nowMs, 64, 1)
    const isNewest = nowMs > 0 && chosen.deadlineMs === nowMs + 2_000
    if (isNewest !== (changes.at(-1)?.[1] ?? false)) changes.push([nowMs, isNewest])
    waiting.remove(chosen)
    waiting.answered(nowMs)
  }
  t.strictSame(changes, [
    [2_200, true],
    [30_500, false],
    [33_000, true]
  ])
})
