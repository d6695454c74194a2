import t from 'tap'
import { MetricRegistry, metricSeriesMax } from '../../runtime/metrics/metrics.ts'
import { prometheusText } from '../../runtime/metrics/prometheus.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { ThreadFigures } from '../../runtime/threads/worker-host.ts'
import { newSpanContext, parseTraceparent, traceparentOf } from '../../runtime/tracing/trace-context.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'

t.test('metrics: counters, gauges and histograms of two threads → one Prometheus page with their sums', async t => {
  const threads = [1, 2].map(n => {
    const metrics = new MetricRegistry()
    metrics.counter('puts_total', 'Puts', { outcome: 'ok' }).add(n)
    metrics.counter('puts_total', 'Puts', { outcome: 'ok' }).add()
    metrics.gauge('depth', 'Depth').set(n * 10)
    metrics.observe('seen', 'Seen', () => n)
    const histogram = metrics.histogram('put_seconds', 'Time of a "put"\\', [0.1, 1], { level: 'a"b' })
    for (const value of [0.1, 0.5, 7]) histogram.record(value)
    return metrics.snapshot()
  })
  const lines = (await prometheusText(structuredClone(threads), { host: 'h1' })).split('\n')
  for (const line of [
    '# TYPE carillon_puts_total counter',
    'carillon_puts_total{outcome="ok",host="h1"} 5',
    'carillon_depth{host="h1"} 30',
    'carillon_seen{host="h1"} 3',
    '# TYPE carillon_put_seconds histogram',
    'carillon_put_seconds_bucket{host="h1",level="a\\"b",le="0.1"} 2',
    'carillon_put_seconds_bucket{host="h1",level="a\\"b",le="1"} 4',
    'carillon_put_seconds_bucket{host="h1",level="a\\"b",le="+Inf"} 6',
    'carillon_put_seconds_sum{host="h1",level="a\\"b"} 15.2',
    'carillon_put_seconds_count{host="h1",level="a\\"b"} 6'
  ]) {
    t.ok(lines.includes(line), line)
  }
})

t.test('metrics: odd labels and numbers → the exact text, with histograms last', async t => {
  const metrics = new MetricRegistry()
  metrics.histogram('h', 'H', [])
  metrics.gauge('g', 'two\nlines', { key: '"\\\n', host: 'own' }).set(Number.NEGATIVE_INFINITY)
  t.strictSame((await prometheusText([metrics.snapshot()], { host: 'a' }, '')).split('\n'), [
    String.raw`# HELP g two\nlines`,
    '# TYPE g gauge',
    String.raw`g{key="\"\\\n",host="own"} -Inf`,
    '',
    '# HELP h H',
    '# TYPE h histogram',
    'h_bucket{host="a",le="+Inf"} 0',
    'h_sum{host="a"} 0',
    'h_count{host="a"} 0',
    ''
  ])
})

t.test('metrics: invalid names and values → corrected or left out, with one warning each; the others stay', async t => {
  const warnings = t.capture(process, 'emitWarning')
  const [one, other] = [new MetricRegistry(), new MetricRegistry()]
  one.histogram('mail.seconds', 'H', [], { 'to-host': 'a' }).record(2)
  one.gauge('queue-depth', 'G').set(1)
  one.gauge('queue_depth', 'G', { shard: 7 as never }).set(2)
  one.gauge('cores', 'G', { '1st': 'a' }).set('4' as never)
  one.observe('unset', 'G', () => undefined as never)
  one.observe('rooms', 'G', () => undefined as never)
  other.observe('rooms', 'G', () => 3)
  const page = () => prometheusText([one.snapshot(), other.snapshot()], { 'data.center': 'x' }, '')
  const text = await page()
  t.same(
    text.split('\n').filter(line => !/^(# HELP|$)/.test(line)),
    [
      '# TYPE queue_depth gauge',
      'queue_depth{shard="7",data_center="x"} 2',
      '# TYPE cores gauge',
      'cores{_1st="a",data_center="x"} 4',
      '# TYPE rooms gauge',
      'rooms{data_center="x"} 3',
      '# TYPE mail_seconds histogram',
      'mail_seconds_bucket{data_center="x",to_host="a",le="+Inf"} 1',
      'mail_seconds_sum{data_center="x",to_host="a"} 2',
      'mail_seconds_count{data_center="x",to_host="a"} 1'
    ]
  )
  t.equal(await page(), text)
  t.same(
    warnings().map(({ args }) => /"(.*)"/.exec(String(args[0]))![1]),
    ['to-host', '1st', 'unset', 'rooms', 'data.center', 'queue-depth', 'mail.seconds']
  )
})

t.test('metrics: gauges of two threads → combined as each declares: sum, maximum or minimum', async t => {
  const threads = [3, 8].map(n => {
    const metrics = new MetricRegistry()
    metrics.gauge('waiting', 'W').set(n)
    metrics.gauge('wait_seconds', 'W', {}, { over: 'max' }).set(n)
    metrics.observe('room_bytes', 'R', () => n, { disk: 'a' }, { over: 'min' })
    return metrics.snapshot()
  })
  const lines = (await prometheusText(structuredClone(threads))).split('\n')
  for (const line of ['carillon_waiting 11', 'carillon_wait_seconds 8', 'carillon_room_bytes{disk="a"} 3'])
    t.ok(lines.includes(line), line)
})

t.test('metrics: an observed figure named …_total → a counter, which keeps counting when its reader is replaced', t => {
  const metrics = new MetricRegistry()
  let lost = 4
  const read = (): number => lost
  metrics.observe('events_lost_total', 'Lost', read)
  metrics.observe('events_lost_total', 'Lost', read)
  const figure = () => metrics.snapshot().find(({ name }) => name === 'events_lost_total')
  fits(t, figure(), { type: 'counter', series: [{ value: 4 }] })
  lost = 5
  metrics.observe('events_lost_total', 'Lost', () => 1)
  fits(t, figure(), { type: 'counter', series: [{ value: 6 }] })
  t.end()
})

t.test('metrics: a thread ends twice → counters and histograms never fall, gauges start over, created = done + pending', t => {
  const figures = new ThreadFigures()
  const life = () => {
    const metrics = new MetricRegistry()
    const [created, done] = [metrics.counter('created_total', 'C'), metrics.counter('done_total', 'D')]
    const pending = metrics.gauge('pending', 'P', {}, { endsIn: 'done_total' })
    return { metrics, created, done, pending, took: metrics.histogram('took_seconds', 'T', [1]) }
  }
  const balance = (isPresent: boolean) => {
    const of = (name: string) => figures.total(isPresent).find(each => each.name === name)?.series[0]
    t.equal(of('created_total')?.value, (of('done_total')?.value ?? 0) + (of('pending')?.value ?? 0))
    return [of('created_total')?.value, of('pending')?.value, of('took_seconds')?.buckets]
  }
  const first = life()
  first.created.add(5)
  first.done.add(2)
  first.pending.set(3)
  first.took.record(0.5)
  figures.heard(first.metrics.snapshot())
  t.same(balance(true), [5, 3, [1, 0]])
  figures.ended()
  t.same(balance(false), [5, undefined, [1, 0]], 'while no thread runs')
  const second = life()
  second.created.add(3)
  second.pending.set(3)
  second.took.record(2)
  figures.heard(second.metrics.snapshot())
  t.same(balance(true), [8, 3, [1, 1]])
  figures.ended()
  figures.ended()
  t.same(balance(false), [8, undefined, [1, 1]], 'a thread that reported nothing changes nothing')
  t.end()
})

t.test('metrics: a label with unbounded values, or one name for two types → an error that says so', t => {
  const metrics = new MetricRegistry()
  for (let i = 0; i < metricSeriesMax; i += 1) metrics.counter('x_total', 'X', { id: `${i}` })
  t.throws(() => metrics.counter('x_total', 'X', { id: 'more' }), /use labels with bounded values/)
  t.throws(() => metrics.gauge('x_total', 'X'), /x_total is already a counter, not a gauge/)
  t.end()
})

t.test('trace: a valid traceparent → unchanged after a round trip; an invalid one → ignored', t => {
  const random = new SeededRandom(3)
  const root = newSpanContext(random)
  const child = newSpanContext(random, root)
  t.equal(child.traceId, root.traceId)
  t.not(child.spanId, root.spanId)
  fits(t, parseTraceparent(traceparentOf(child)), { traceId: child.traceId, spanId: child.spanId, traceFlags: 1 })
  const id = '0af7651916cd43dd8448eb211c80319c'
  for (const bad of [
    '',
    'x',
    `00-${id}-b7ad6b7169203331`,
    `ff-${id}-b7ad6b7169203331-01`,
    `00-${'0'.repeat(32)}-b7ad6b7169203331-01`,
    `00-${id}-${'0'.repeat(16)}-01`,
    `00-${id}-b7ad6b7169203331-01-more`,
    `00-${id.toUpperCase()}-b7ad6b7169203331-01`
  ]) {
    t.equal(parseTraceparent(bad), undefined, bad)
  }
  t.ok(parseTraceparent(`01-${id}-b7ad6b7169203331-01-more`), 'a later version may have more fields')
  fc.assert(fc.property(fc.string(), text => parseTraceparent(text) === undefined))
  t.end()
})

t.test('metrics: a reader throws → its last value is shown until it works again', async t => {
  const metrics = new MetricRegistry()
  const texts = ['7', 'unreadable', '9']
  metrics.observe('file_bytes', 'Size', () => JSON.parse(texts.shift()!) as number)
  const shown = () => metrics.snapshot()[0]!.series[0]!.value
  t.strictSame([shown(), shown(), shown()], [7, 7, 9])
})
