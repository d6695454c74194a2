import t from 'tap'
import { errorOf } from '../../../api/requests/errors.ts'
import { fault } from '../../../model/fault.ts'
import { RatePace, refusedMsMax } from '../../../ops/retries.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { rejectsWith } from '../../patterns.ts'

/** A limit that lets one request through every `gapMs`. A request takes a millisecond. */
function limited(gapMs: number, signal?: AbortSignal) {
  const virtual = new VirtualClock()
  const clock = virtual.host('command')
  const pace = new RatePace(clock, signal)
  const limit = { nextMs: 0, requests: 0 }
  const ask = async (): Promise<void> => {
    limit.requests++
    await pause(clock, 1)
    const retryAfterMs = Math.min(1_000, limit.nextMs - clock.now())
    if (retryAfterMs > 0) throw errorOf(fault('rate_limited', 'too many', { retryAfterMs, outcome: 'refused' }))
    limit.nextMs = clock.now() + gapMs
  }
  return { virtual, limit, run: (count: number) => Array.from({ length: count }, () => pace.run(ask)) }
}

t.test('rate pace: 256 requests at once, and one a second passes → all pass at that rate, with few refusals', async t => {
  const { virtual, limit, run } = limited(1_000)
  const beganMs = virtual.now()
  await virtual.until(Promise.all(run(256)))
  t.ok(virtual.now() - beganMs < 260_000)
  t.ok(limit.requests < 5 * 256, `${limit.requests} requests`)
})

t.test('rate pace: no limit → all requests are in flight at once', async t => {
  const { virtual, limit, run } = limited(0)
  const all = Promise.all(run(256))
  t.equal(limit.requests, 256)
  await virtual.until(all)
})

t.test('rate pace: other clients use the limit up → it gives up, for all that wait', async t => {
  const { virtual, limit, run } = limited(0)
  const beganMs = virtual.now()
  limit.nextMs = Number.POSITIVE_INFINITY
  const outcomes = await virtual.until(Promise.allSettled(run(10)))
  t.strictSame(new Set(outcomes.map(({ status }) => status)), new Set(['rejected']))
  t.equal(Math.round((virtual.now() - beganMs) / refusedMsMax), 1)
})

t.test('rate pace: the signal aborts during a wait → the refusal comes at once', async t => {
  const stop = new AbortController()
  const { virtual, limit, run } = limited(0, stop.signal)
  const beganMs = virtual.now()
  limit.nextMs = Number.POSITIVE_INFINITY
  virtual.host('user').after(100, () => stop.abort())
  await rejectsWith(t, virtual.until(Promise.all(run(10))), { code: 'rate_limited' })
  t.ok(virtual.now() - beganMs < 110)
})
