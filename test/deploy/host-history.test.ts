import t from 'tap'
import { enteredRequests } from '../../api/entered-requests.ts'
import { utilizationMetric } from '../../deploy/scale/utilization.ts'
import { enteredIn, httpLoadIn, overloadedIn } from '../../ops/cluster/checkup.ts'
import { HostHistory } from '../../ops/history/host-history.ts'
import { totalsOf } from '../../ops/history/total-metrics.ts'
import type { HistoryFigure, IntervalFigures } from '../../model/history/host-totals.ts'
import { FigureHistory, type HistoryShown } from '../../model/history/figure-history.ts'
import { figuresBetween, historyFigures, noTotals, quantileOf } from '../../model/history/host-totals.ts'
import { limits } from '../../model/limits.ts'
import { loopDelayBounds } from '../../runtime/metrics/event-loop-delay.ts'
import { durationBounds, MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'

const intervalMs = limits.historyIntervalMs

/** A host whose metrics a test sets, and its history on virtual time. */
function rig() {
  const clock = new VirtualClock()
  const own = clock.host('a')
  const metrics = new MetricRegistry()
  const request = (operation: string) => metrics.histogram('request_seconds', 'Help', durationBounds, { operation })
  const refused = (code: string) => metrics.counter('requests_refused_total', 'Help', { code })
  const history = new HostHistory(own, async () => totalsOf([metrics.snapshot()], own.now()))
  /** Lets time pass, and each sample finish. */
  const pass = async (ms: number): Promise<void> => {
    for (const endMs = clock.now() + ms; clock.now() < endMs; ) {
      clock.run(Math.min(endMs, clock.now() + intervalMs))
      await new Promise(resolve => setImmediate(resolve))
    }
  }
  return { own, metrics, history, gets: request('get'), writes: request('put'), refused, pass }
}

/** The number of events that the rates of a figure add up to. */
function countOf({ figures, seconds }: HistoryShown, figure: HistoryFigure): number {
  return figures[figure].reduce<number>((sum, rate, at) => sum + (rate ?? 0) * seconds[at]!, 0)
}

t.test('history: requests in three intervals → rates and latencies of each, and their sums are the counters', async t => {
  const { history, metrics, gets, writes, refused, pass } = rig()
  const deletes = metrics.counter('deletes_total', 'Help')
  for (let at = 0; at < 70; at++) gets.record(0.0007)
  for (let at = 0; at < 30; at++) writes.record(0.02)
  deletes.add(7)
  await pass(intervalMs)
  refused('overloaded').add(4)
  refused('precondition_failed').add()
  refused('timeout').add(2)
  refused('unavailable').add(9)
  refused('quorum_unavailable').add(50)
  metrics.counter('probes_refused_total', 'Help', { code: 'quorum_unavailable' }).add(50)
  const exceeded = (scope: string, limit: string) => metrics.counter('limits_exceeded_total', 'Help', { scope, limit })
  exceeded('client', 'requests').add(20)
  // The coordinator has counted them already, as `rate_limited`.
  exceeded('bucket', 'requests').add(10)
  refused('rate_limited').add(10)
  gets.record(3)
  await pass(2 * intervalMs)
  const shown = history.shown(limits.historySamplesMax)
  t.same(shown.seconds, [10, 10, 10])
  fits(t, shown.figures, {
    gets_per_second: [7, 0.1, 0],
    puts_per_second: [2.3, 0, 0],
    deletes_per_second: [0.7, 0, 0],
    failed_per_second: [0, 0.2, 0],
    refused_per_second: [0, 3.5, 0],
    limited_per_second: [0, 3, 0],
    get_p50_ms: [0.75, 3_750, null],
    put_p99_ms: [24.85, null, null]
  })
  t.equal(Math.round(countOf(shown, 'gets_per_second')), 71)
  t.equal(history.shown(1).times.length, 1)
  t.equal(history.shown(1).times[0], shown.times[2])
})

t.test('history: the api thread is utilized → its mean of the last 30 s, also if it reports late', async t => {
  const { history, metrics, pass } = rig()
  const shareAfter = async (...utilizedSeconds: number[]) => {
    for (const seconds of utilizedSeconds) {
      metrics.counter(utilizationMetric, '', { thread: 'api' }).add(seconds)
      metrics.counter(utilizationMetric, '', { thread: 'data' }).add(10)
      await pass(intervalMs)
    }
    return httpLoadIn(history.shown(limits.historySamplesMax)).http_utilization
  }
  t.equal(await shareAfter(10, 10), undefined)
  t.equal(await shareAfter(10, 0, 20), 1)
  t.equal(await shareAfter(5, 5, 5), 0.5)
})

t.test('history: requests enter over NATS and HTTP → their usual rate after five minutes, whatever a burst adds', async t => {
  const { history, metrics, pass } = rig()
  const enteredAfter = async (intervals: number, count: number) => {
    for (let at = 0; at < intervals; at++) {
      for (const protocol of ['nats', 'http'] as const) enteredRequests(metrics, protocol).add(count)
      await pass(intervalMs)
    }
    return enteredIn(history.shown(limits.historySamplesMax), 1).entered?.per_second
  }
  t.equal(await enteredAfter(29, 50), undefined)
  t.equal(await enteredAfter(6, 5_000), 10)
  t.equal(await enteredAfter(10, 5_000), 1_000)
})

t.test('history: requests are refused → a host counts as overloaded for a minute after 100 refusals for overload', async t => {
  const { history, metrics, pass } = rig()
  const overloadedAfter = async (code: string, count: number, intervals = 1) => {
    metrics.counter('requests_refused_total', '', { code }).add(count)
    for (let at = 0; at < intervals; at++) await pass(intervalMs)
    return overloadedIn(history.shown(limits.historySamplesMax)).overloaded
  }
  t.equal(await overloadedAfter('bad_request', 500), undefined)
  t.equal(await overloadedAfter('overloaded', 90), undefined)
  t.equal(await overloadedAfter('overloaded', 30, 5), 120)
  t.equal(await overloadedAfter('overloaded', 0), undefined)
})

t.test('history: more than an hour passes → the last hour remains, in order', async t => {
  const { history, metrics, pass } = rig()
  let memory = 0
  metrics.observe('memory_bytes', 'Help', () => ++memory)
  await pass((limits.historySamplesMax + 5) * intervalMs)
  const { times, figures } = history.shown(limits.historySamplesMax)
  t.equal(times.length, limits.historySamplesMax)
  t.same(
    figures.memory_bytes,
    Array.from({ length: limits.historySamplesMax }, (_, at) => at + 6)
  )
  t.ok(times.every((time, at) => at === 0 || time === times[at - 1]! + 10))
})

t.test('history: a host is frozen for a minute → one longer interval, and no count is lost', async t => {
  const { own, history, gets, pass } = rig()
  await pass(intervalMs)
  for (let at = 0; at < 140; at++) gets.record(0.001)
  own.pause()
  await pass(6 * intervalMs)
  own.resume()
  await pass(intervalMs)
  const shown = history.shown(limits.historySamplesMax)
  t.same(shown.seconds.slice(0, 2), [10, 60])
  t.equal(Math.round(countOf(shown, 'gets_per_second')), 140)
})

t.test('history: live, background work before and within the last 4 s → only the latter, as parts of a thread', async t => {
  const { history, metrics, pass } = rig()
  const spent = (work: string) => metrics.counter('background_seconds_total', 'Help', { work })
  for (const work of ['scrub', 'backup']) spent(work).add(5)
  await pass(intervalMs + 4_000)
  spent('backup').add(1)
  spent('transfer').add(2)
  metrics.counter('background_held_seconds_total', 'Help', { by: 'cpu' }).add(3)
  const { background } = await history.live()
  t.equal(JSON.stringify(background), '{"work":{"transfer":0.5,"backup":0.25},"held_back":{"cpu":0.75}}')
})

t.test('history: live, 1 s and 4 s after an interval has ended → the last 11 s, then the last 4 s', async t => {
  const { history, gets, pass } = rig()
  await pass(intervalMs)
  for (let at = 0; at < 20; at++) gets.record(0.001)
  await pass(intervalMs + 1_000)
  for (let at = 0; at < 2; at++) gets.record(0.001)
  const first = await history.live()
  t.same(first.seconds, [11])
  t.equal(countOf(first, 'gets_per_second'), 22)
  await pass(3_000)
  const second = await history.live()
  t.same([second.seconds, second.figures.gets_per_second], [[4], [0.5]])
})

t.test('history: full → its memory is below 200 KB', async t => {
  const histories = Array.from({ length: 5 }, () => {
    const before = process.memoryUsage().arrayBuffers
    const history = new FigureHistory(limits.historySamplesMax, intervalMs)
    return { history, bytes: process.memoryUsage().arrayBuffers - before }
  })
  const { history } = histories[0]!
  // The collector may free memory of others meanwhile, but not each time.
  const bytes = Math.max(...histories.map(each => each.bytes))
  t.ok(bytes > 0 && bytes < 100_000, `${bytes} bytes`)
  const figures = Object.fromEntries(historyFigures.map(name => [name, 1_234.567])) as IntervalFigures
  for (let at = 0; at < limits.historySamplesMax; at++) history.add(at, intervalMs, figures)
  t.ok(JSON.stringify(history.shown(limits.historySamplesMax)).length < 100_000)
})

t.test('figures: a delay of the event loop → shown as the upper bound of its bucket', async t => {
  const counts = loopDelayBounds.map((_, at) => (at === 0 ? 400 : at === 4 ? 1 : 0)).concat(0)
  const after = { ...noTotals(10_000), loopDelays: { bounds: loopDelayBounds, counts } }
  t.equal(figuresBetween(noTotals(0), after).event_loop_delay_ms, 100)
})

t.test('quantile: all values over the last bound → the last bound; none → NaN', async t => {
  t.equal(quantileOf({ bounds: [1, 2], counts: [0, 0, 5] }, 0.5), 2)
  t.ok(Number.isNaN(quantileOf({ bounds: [1, 2], counts: [0, 0, 0] }, 0.5)))
})

t.test('history: the disk cannot be read for a moment → no value there, and the forecast does not change', async t => {
  const { history, metrics, pass } = rig()
  let used = 5e9
  let isRead = true
  metrics.observe('disk_used_bytes', 'Help', () => (isRead ? (used += 1e7) : 0))
  metrics.observe('disk_bytes', 'Help', () => (isRead ? 1e11 : 0))
  await pass(70 * intervalMs)
  const before = history.diskFullSeconds
  isRead = false
  await pass(intervalMs)
  isRead = true
  await pass(intervalMs)
  fits(t, history.shown(3).figures, { disk_bytes: [1e11, null, 1e11], disk_used_bytes: [5.7e9, null, 5.71e9] })
  t.ok(Math.abs(history.diskFullSeconds / before - 1) < 0.01, `${before} s, then ${history.diskFullSeconds} s`)
})

t.test('history: the disk grows by 1 MB a second, its own files by 1 kB → both rates after ten minutes, also live', async t => {
  const { own, history, metrics, pass } = rig()
  const startMs = own.now()
  metrics.observe('disk_bytes', 'Help', () => 1e11)
  metrics.observe('disk_used_bytes', 'Help', () => 5e9 + 1_000 * (own.now() - startMs))
  metrics.observe('data_bytes', 'Help', () => 1e6 + own.now() - startMs)
  await pass(60 * intervalMs)
  t.same(history.shown(1).disk_growth, { observed_seconds: 590, used_bytes_per_second: null, data_bytes_per_second: null })
  await pass(intervalMs)
  const growth = { observed_seconds: 600, used_bytes_per_second: 1e6, data_bytes_per_second: 1e3 }
  fits(t, history.shown(1), { disk_growth: growth, figures: { data_bytes: [1_610_000] } })
  t.same((await history.live()).disk_growth, growth)
})
