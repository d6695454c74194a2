import t from 'tap'
import { JobPool } from '../../runtime/threads/job-pool.ts'
import { fits } from '../patterns.ts'

const module = new URL('./fixtures/job.js', import.meta.url)

t.test('jobs: one thread, a queue of two → failures, time-outs and aborts are reported, one job more is refused', async t => {
  const pool = new JobPool({ threadsMax: 1, queueMax: 2, idleMs: 1_000, heapMbMax: 32 })
  t.teardown(() => pool.close())

  t.same(await pool.run(module, 'square', 7, { timeoutMs: 10_000 }), { ok: true, value: 49 })
  fits(t, await pool.run(module, 'fail', undefined, { timeoutMs: 10_000 }), {
    ok: false,
    reason: 'failed',
    error: { message: 'the job fails' }
  })
  fits(
    t,
    await pool.run(module, 'spin', undefined, { timeoutMs: 100 }),
    { ok: false, reason: 'time-out' },
    'a job that never ends'
  )
  fits(
    t,
    await pool.run(module, 'exhaustMemory', undefined, { timeoutMs: 20_000 }),
    { ok: false, reason: 'failed' },
    'a job that runs out of memory'
  )
  t.same(await pool.run(module, 'square', 8, { timeoutMs: 10_000 }), { ok: true, value: 64 }, 'the pool still works')

  const abort = new AbortController()
  const aborted = pool.run(module, 'spin', undefined, { timeoutMs: 10_000, abort: abort.signal })
  const waiting = [1, 2].map(value => pool.run(module, 'square', value, { timeoutMs: 10_000 }))
  fits(t, await pool.run(module, 'square', 3, { timeoutMs: 10_000 }), {
    ok: false,
    reason: 'refused',
    error: { message: '2 jobs are already waiting: try again later' }
  })
  abort.abort()
  fits(t, await aborted, { ok: false, reason: 'aborted' })
  t.same(await Promise.all(waiting), [
    { ok: true, value: 1 },
    { ok: true, value: 4 }
  ])
  fits(t, await pool.run(module, 'square', 3, { timeoutMs: 10_000, abort: abort.signal }), { ok: false, reason: 'aborted' })
})

t.test('jobs: a closed pool refuses', async t => {
  const pool = new JobPool({ threadsMax: 1, queueMax: 1 })
  await pool.close()
  fits(t, await pool.run(module, 'square', 1, { timeoutMs: 10_000 }), { ok: false, reason: 'refused' })
})

t.test('jobs: one for each argument, two at a time; a thread exits → only its job fails', async t => {
  const pool = new JobPool({ threadsMax: 2, queueMax: 0, idleMs: 1_000 })
  t.teardown(() => pool.close())
  const timeoutMs = Number.POSITIVE_INFINITY
  const squares = new Map<number, number>()
  await pool.runEach<number, number>(module, 'squareOrExit', [1, 2, 13, 3, 4], {
    timeoutMs,
    take: (result, argument) => void squares.set(argument, result.ok ? result.value : Number.NaN)
  })
  t.strictSame(
    [...squares].toSorted(([a], [b]) => a - b),
    [
      [1, 1],
      [2, 4],
      [3, 9],
      [4, 16],
      [13, Number.NaN]
    ]
  )

  const stop = new AbortController()
  let taken = 0
  const endless = function* (): Generator<number> {
    for (;;) yield ++taken
  }
  await pool.runEach(module, 'square', endless(), { timeoutMs, stop: stop.signal, take: () => stop.abort() })
  t.ok(taken <= 3, `${taken} started before the stop`)
  const refuse = (): never => {
    throw new Error('enough')
  }
  await t.rejects(pool.runEach(module, 'square', endless(), { timeoutMs, take: refuse }), /enough/)
})
