import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { benchPlan, type BenchOptions } from '../../../bench/peers/bench-options.ts'
import { timeUntilIdle, IdleWatch } from '../../../bench/peers/idle-watch.ts'
import type { Contender } from '../../../bench/peers/rounds.ts'
import { rowOf } from '../../../bench/peers/row.ts'
import { measureSustained } from '../../../bench/peers/sustained.ts'
import { extremesOf, LoadIntervals, type LoadInterval } from '../../../bench/peers/sustained-figures.ts'
import { limits } from '../../../model/limits.ts'
import { fits, throwsWith } from '../../patterns.ts'

t.test(
  'intervals: operations count where they end, a stall leaves an empty interval, late failures count in the last one',
  async t => {
    const progress: number[] = []
    const intervals = new LoadIntervals(1, 4, ({ from_s }) => progress.push(from_s))
    for (const atMs of [0, 500, 999]) intervals.succeeded(10, atMs)
    intervals.failed(new Error('no'), 1_000)
    intervals.succeeded(2_500, 3_500)
    intervals.failed(new Error('no'), 4_700)
    const complete = intervals.end(4)
    t.same(
      complete.map(({ from_s, throughput, errors }) => [from_s, throughput, errors]),
      [
        [0, 3, 0],
        [1, 0, 1],
        [2, 0, 0],
        [3, 1, 1]
      ]
    )
    t.ok(complete[3]!.max_ms >= 2_500)
    t.same(progress, [0, 1, 2, 3])
  }
)

t.test('intervals: load stopped early → only complete ones count', async t => {
  const intervals = new LoadIntervals(1 / 3, 9)
  for (const atMs of [100, 400, 700, 900]) intervals.succeeded(1, atMs)
  t.equal(intervals.end(0.9).length, 2)
  t.equal(new LoadIntervals(1 / 3, 9).end(3).length, 9)
})

t.test('intervals: the slowest has the lowest throughput, or at a fixed rate the highest p99', async t => {
  const interval = (from_s: number, throughput: number, p99_ms: number): LoadInterval => ({
    ...{ from_s, throughput, p99_ms },
    ...{ p50_ms: 1, max_ms: 9, errors: 0 }
  })
  const all = [interval(0, 100, 7), interval(10, 50, 5), interval(20, 90, 3)]
  fits(t, extremesOf(all, false), { median: { from_s: 20 }, slowest: { from_s: 10 } })
  fits(t, extremesOf(all, true), { median: { from_s: 10 }, slowest: { from_s: 0 } })
})

t.test('idle: reached once the processes have used next to no CPU for long enough', async t => {
  const rule = { idleMs: 2_000, msMax: 10_000 }
  const readings = (cpuMsOfSeconds: readonly number[]) => {
    const watch = new IdleWatch(rule, 500, 7)
    let us = 7
    for (const [second, ms] of cpuMsOfSeconds.entries()) {
      us += ms * 1_000
      const found = watch.read(500 + (second + 1) * 1_000, us)
      if (found !== undefined) return { ...found, readings: second + 1 }
    }
    return undefined
  }
  t.same(readings([100, 100]), { seconds: 0, is_reached: true, readings: 2 })
  t.same(readings([900, 100, 900, 200, 200, 900]), { seconds: 3, is_reached: true, readings: 5 }, 'a short pause does not count')
  t.equal(readings([900, 100, 900]), undefined)
  t.same(readings(Array.from({ length: 20 }, () => 900)), { seconds: 10, is_reached: false, readings: 10 })
})

t.test('idle: no wait for processes on other machines, nor after an interruption', async t => {
  const rule = { idleMs: 60_000, windowMs: 1, msMax: 60_000 }
  t.equal(await timeUntilIdle({ processes: async () => [] }, () => false, rule), undefined)
  t.equal((await timeUntilIdle(self, () => true, rule))?.is_reached, false)
})

const self = { name: 'store', processes: async () => [{ pid: process.pid, role: 'hosts' as const }] }

/** Use CPU time in this process, which stands for a host of the store. */
function useCpu(ms: number): void {
  const from = process.cpuUsage()
  for (let usedUs = 0; usedUs < ms * 1_000; ) {
    const { user, system } = process.cpuUsage(from)
    usedUs = user + system
  }
}

t.test('sustained load: work that the store postpones until after the load counts as part of its operations', async t => {
  let hasWorked = false
  let isOver = false
  let hasPostponed = false
  const work = async () => {
    await turn()
    hasWorked = true
  }
  // The first to ask after the load is the watch that waits until the process is idle.
  const processes = async () => {
    isOver = hasWorked
    return self.processes()
  }
  // The watch asks this before each of its readings.
  const stopped = () => {
    if (isOver && !hasPostponed) {
      hasPostponed = true
      useCpu(300)
    }
    return false
  }
  const contender: Contender = { target: { name: 'store', processes }, mode: { name: '', promise: 'nothing' }, op: 'put', work }
  const progress: string[] = []
  const [rounds] = await measureSustained(
    [contender],
    {
      load: { inFlight: 2, rate: 0, seconds: 0.3 },
      loadName: '2 in flight',
      idleRule: { idleMs: 800, windowMs: 100, msMax: 60_000 }
    },
    line => progress.push(line),
    stopped
  )
  const name = { system: 'store', mode: '', promise: '', promised: undefined, op: 'put', in_flight: 2, rate: null } as const
  const { sustained, operations, cpu_us_per_op } = rowOf(name, rounds!)
  t.equal(sustained!.intervals.length, 6)
  t.equal(sustained!.rest?.is_reached, true)
  const afterLoad = sustained!.cpu_us_per_op_after_load.hosts! * operations
  t.ok(afterLoad >= 200_000, `${afterLoad} µs`)
  t.ok(cpu_us_per_op.hosts! >= sustained!.cpu_us_per_op_after_load.hosts!)
  t.equal(progress[0], 'store: put, 2 in flight, waiting until it is idle')
})

t.test('sustained load: interrupted → reported up to then, or not at all before the end of its first interval', async t => {
  const interrupted = async (seconds: number, isInFirstInterval: boolean) => {
    let isStopped = false
    const work = async () => {
      await turn()
      isStopped ||= isInFirstInterval
    }
    const [rounds] = await measureSustained(
      [{ target: { ...self, processes: async () => [] }, mode: { name: '', promise: '' }, op: 'put', work }],
      { load: { inFlight: 1, rate: 0, seconds }, loadName: '1 in flight' },
      line => {
        isStopped ||= line.includes('per second')
      },
      () => isStopped
    )
    return rounds!
  }
  t.same(await interrupted(60, true), [])
  const [round] = await interrupted(6, false)
  t.equal(round?.sustained?.rest, null)
  t.ok(round!.sustained!.intervals.length >= 1)
})

t.test('plan: a sustained load has more keys than a memory table holds, and a quick run has fewer loads', async t => {
  const sustained = benchPlan({ sustainedMinutes: 2 })
  fits(t, sustained, { run: 'sustained', ops: ['put'], inFlight: [256], seconds: 120, rounds: 1 })
  t.ok(sustained.keys * 100 < limits.memoryTableBytesMax && sustained.keys * 274 > limits.memoryTableBytesMax)
  t.ok(benchPlan({ sustainedMinutes: 2, valueBytes: 10_000 }).keys <= 20_000)
  fits(t, benchPlan({ sustainedMinutes: 2, ops: ['mixed'], keys: 5 }), { ops: ['mixed'], keys: 5 })
  fits(t, benchPlan({ quick: true }), { run: 'quick', inFlight: [1, 64], seconds: 1, keys: 10_000 })
  for (const options of [
    { sustainedMinutes: 2, quick: true },
    { sustainedMinutes: 2, rounds: 3 },
    { sustainedMinutes: 0 }
  ] satisfies BenchOptions[])
    throwsWith(t, () => benchPlan(options), { code: 'bad_request' })
})
