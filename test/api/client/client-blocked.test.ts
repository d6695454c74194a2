import t from 'tap'
import { PauseWatch, timeoutAfter } from '../../../api/requests/blocked-time.ts'
import { noOptions } from '../../../actors/coordinator/option-table.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { type Clock, pause } from '../../../runtime/time/clock.ts'
import { fits } from '../../patterns.ts'
import { acceptAll, Coordinators, putOf, rejection, type RequestHandler } from './client-coordinators.ts'
import { view } from './client-store-rig.ts'

/** A client whose thread can be blocked: time passes, and then its timers fire before any input is read. */
function blockable(answer: RequestHandler, waitsForRoom = false) {
  const cluster = new Coordinators(['a', 'b', 'c'], answer)
  const timers = new Map<() => void, number>()
  let blockedMs = 0
  const clock: Clock = {
    now: () => cluster.clock.now() + blockedMs,
    wallMs: () => clock.now(),
    defer: run => cluster.clock.defer(run),
    after(delayMs, run) {
      const fire = (): void => void (timers.delete(fire) && run())
      timers.set(fire, clock.now() + delayMs)
      cluster.clock.after(delayMs, fire)
      return { cancel: () => void timers.delete(fire) }
    }
  }
  const block = (ms: number): void => {
    blockedMs += ms
    for (const [fire, dueMs] of timers) if (dueMs <= clock.now()) fire()
  }
  const core = cluster.core({ view, clock, waitsForRoom, pauses: new PauseWatch(clock) })
  return { cluster, clock, block, put: () => core.put(putOf(keyOfText('b', 'k')), noOptions, 500) }
}

t.test('blocked program: the time of a write is up before its reply is read → it succeeds', async t => {
  const { cluster, block, put } = blockable(acceptAll)
  const written = put()
  block(3_000)
  fits(t, await cluster.settle(written), { kind: 'written' })
})

for (const isProgram of [true, false])
  t.test(
    `I59: a write is refused after a block → ${isProgram ? 'a program retries' : 'a door does not: its caller is gone'}`,
    async t => {
      const late = { kind: 'refused', fault: fault('overloaded', 'late', { outcome: 'refused' }), epoch: view.epoch }
      let attempts = 0
      const { cluster, block, put } = blockable(request => (attempts++ === 0 ? late : acceptAll(request)), isProgram)
      const ended = put().catch((error: unknown) => error)
      block(3_000)
      fits(t, await cluster.settle(ended), isProgram ? { kind: 'written' } : { code: 'timeout', outcome: 'refused' })
      t.equal(attempts, isProgram ? 2 : 1)
    }
  )

t.test('blocked program: a write is refused only for its age → it is sent again without the pause for overload', async t => {
  const late = { kind: 'refused', fault: fault('overloaded', 'late', { outcome: 'refused', isLate: true }), epoch: view.epoch }
  let attempts = 0
  const { cluster, put } = blockable(request => (attempts++ === 0 ? late : acceptAll(request)), true)
  fits(t, await cluster.settle(put()), { kind: 'written' })
  t.ok(cluster.clock.now() < 10, `${cluster.clock.now()} ms`)
})

t.test('I59: a program works on before its write leaves → the call waits for as long as a host may begin it', async t => {
  const { cluster, block, put } = blockable(() => undefined, true)
  const failed = rejection(put())
  block(90)
  fits(t, await cluster.settle(failed), { code: 'timeout' })
  t.ok(cluster.clock.now() >= 500, `${cluster.clock.now()} ms after it left`)
})

t.test('hedged get: a second refusal comes while it backs off → it keeps its pause', async t => {
  const cluster = new Coordinators(['a', 'b', 'c'], () => undefined)
  const read = cluster.core({ view, waitsForRoom: true }).get(keyOfText('b', 'k'), noOptions, 5_000)
  cluster.clock.advance(600)
  for (const [index, code] of (['overloaded', 'unavailable'] as const).entries()) {
    const { at, request } = cluster.requests[index]!
    const refusal = { kind: 'refused', fault: fault(code, 'no', { outcome: 'refused' }), epoch: view.epoch }
    cluster.reply(at, request.replyTo, refusal)
    cluster.flush()
    cluster.clock.advance(10)
  }
  t.equal(cluster.requests.length, 2)
  cluster.answer = acceptAll
  fits(t, await cluster.settle(read), { kind: 'got' })
})

t.test('blocked program: again and again, and the hosts are silent → a write still times out', async t => {
  const { block, put } = blockable(() => undefined)
  const failed = rejection(put())
  for (let round = 0; round < 6; round++) block(1_000)
  fits(t, await failed, { code: 'timeout' })
})

t.test(
  'blocked program: long enough to lose its connection → the next write waits for news of it; after idling, not',
  async t => {
    const { cluster, block, put } = blockable(acceptAll)
    const tookMs = async (): Promise<number> => {
      const startedMs = cluster.clock.now()
      await cluster.settle(put())
      return cluster.clock.now() - startedMs
    }
    // The first write to each host also compares their clocks.
    for (let round = 0; round < 3; round++) await tookMs()
    block(30_000)
    t.ok((await tookMs()) >= 100)
    await cluster.settle(pause(cluster.clock, 15_000))
    t.equal(await tookMs(), 2)
  }
)

t.test('blocked program: the timeout of an admin request is late → it waits once more', async t => {
  const { clock, block } = blockable(acceptAll)
  let timeouts = 0
  timeoutAfter(clock, 500, () => timeouts++)
  block(2_000)
  t.equal(timeouts, 0)
  block(2_000)
  t.equal(timeouts, 1)
})
