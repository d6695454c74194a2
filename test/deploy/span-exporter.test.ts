import t, { type Test } from 'tap'
import { readConfiguration } from '../../deploy/configuration/configuration.ts'
import { OtlpReceiver } from '../../deploy/traces/otlp-receiver.ts'
import { otlpBody } from '../../deploy/traces/otlp-body.ts'
import { SpanExporter, type SpanExporterOptions } from '../../deploy/traces/span-exporter.ts'
import { limits } from '../../model/limits.ts'
import type { FinishedSpan } from '../../runtime/tracing/finished-span.ts'
import type { Log, LogFields } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'
import { TraceReceiver } from './trace-receiver.ts'

const span = (number: number): FinishedSpan => ({
  span: { traceId: 'a'.repeat(32), spanId: number.toString(16).padStart(16, '0'), traceFlags: 1 },
  parentId: '',
  name: 'get users',
  kind: 'server',
  startMs: 1.25,
  endMs: 2.5,
  attributes: { 'db.namespace': 'users', 'carillon.replica.hedge': false },
  trouble: ''
})

function exporterRig(send: SpanExporterOptions['send']) {
  const clock = new VirtualClock()
  const metrics = new MetricRegistry()
  const lines: string[] = []
  const note = (_fields: LogFields, text: string): void => void lines.push(text)
  const log: Log = { debug: note, info: note, warn: note, error: note }
  const exporter = new SpanExporter({ send, receiver: 'http://collector', clock: clock.host('a'), log, metrics })
  const count = (name: string) => metrics.snapshot().find(each => each.name === name)?.series[0]?.value
  /** Lets virtual time pass, and what waits for promises. */
  const pass = async (ms: number): Promise<void> => {
    clock.run(clock.now() + ms)
    for (let turn = 0; turn < 20; turn++) await new Promise(resolve => setImmediate(resolve))
  }
  return { exporter, lines, count, pass }
}

t.test('span exporter: 1,000 spans → two batches a second later, and none lost', async t => {
  const batches: number[] = []
  const { exporter, count, pass } = exporterRig(async spans => void batches.push(spans.length))
  for (let number = 1; number <= 1_000; number++) exporter.add(span(number))
  await pass(limits.spansIntervalMs - 1)
  t.same(batches, [])
  await pass(2)
  t.same(batches, [limits.spansBatchMax, 1_000 - limits.spansBatchMax])
  exporter.add(span(1))
  await exporter.close()
  t.equal(count('spans_exported_total'), 1_001)
  t.equal(count('spans_dropped_total'), 0)
})

t.test(
  'span exporter: the receiver is away → spans are dropped and counted, and the log says so once, and when it is back',
  async t => {
    let isAway = true
    const { exporter, lines, count, pass } = exporterRig(async () => {
      if (isAway) throw new Error('connect ECONNREFUSED')
    })
    const total = 3 * limits.spansWaitingMax
    for (let number = 1; number <= total; number++) {
      exporter.add(span(number))
      if (number % limits.spansWaitingMax === 0) await pass(limits.spansIntervalMs)
    }
    t.same(lines, ['spans cannot be delivered to the trace receiver, so they are dropped'])
    isAway = false
    await pass(limits.spansPauseMs)
    t.same(lines.slice(1), ['the trace receiver accepts spans again'])
    t.equal(Number(count('spans_exported_total')) + Number(count('spans_dropped_total')), total)
    t.ok(Number(count('spans_dropped_total')) >= limits.spansWaitingMax)
    await exporter.close()
  }
)

t.test('trace receiver: a batch → OTLP as JSON at /v1/traces, with the configured headers', async (t: Test) => {
  const collector = await TraceReceiver.open(t)
  const receiver = new OtlpReceiver(`${collector.url}/base/`, 'authorization=Basic%20abc, x-team=core')
  t.equal(receiver.shown, `${collector.url}/base/v1/traces`)
  const failed = { ...span(2), parentId: span(1).span.spanId, trouble: 'no answer', tracestate: 'vendor=1' }
  await receiver.post(otlpBody([span(1), failed], { 'service.instance.id': 'a' }, 1_767_225_600_000))
  fits(t, collector.requests, [
    { path: '/base/v1/traces', headers: { authorization: 'Basic abc', 'x-team': 'core', 'content-type': 'application/json' } }
  ])
  fits(t, collector.spans, [
    {
      host: 'a',
      name: 'get users',
      kind: 2,
      startTimeUnixNano: '1767225600001250000',
      endTimeUnixNano: '1767225600002500000',
      attributes: { 'db.namespace': 'users', 'carillon.replica.hedge': false },
      status: undefined
    },
    { parentSpanId: '0000000000000001', traceState: 'vendor=1', status: { code: 2, message: 'no answer' } }
  ])
  collector.status = 503
  await t.rejects(receiver.post('{}'), /HTTP status 503/)
})

t.test('span exporter: the receiver rejects 2 spans of each batch → they count as dropped, and one line is logged', async t => {
  const { exporter, lines, count, pass } = exporterRig(async () => ({ count: 2, reason: 'too old' }))
  for (const size of [5, 1]) {
    for (let number = 1; number <= size; number++) exporter.add(span(number))
    await pass(limits.spansIntervalMs + 1)
  }
  t.strictSame([count('spans_exported_total'), count('spans_dropped_total')], [3, 3])
  t.same(lines, ['the trace receiver is rejecting spans, so they are dropped'])
})

t.test('trace receiver: a whole URL, and replies of status 200 → used as it is; only a count above 0 is a rejection', async t => {
  const collector = await TraceReceiver.open(t)
  const receiver = new OtlpReceiver(new URL(`${collector.url}/spans`), '')
  const outcomeOf = (reply: string) => {
    collector.reply = reply
    return receiver.post(otlpBody([span(1)], {}, 0))
  }
  t.strictSame(await outcomeOf('{"partialSuccess":{"rejectedSpans":"7","errorMessage":"too old"}}'), {
    count: 7,
    reason: 'too old'
  })
  t.strictSame(await outcomeOf('{"partialSuccess":{"rejectedSpans":3}}'), { count: 3, reason: '' })
  for (const reply of [
    '',
    'ok',
    'null',
    '{"partialSuccess":{}}',
    '{"partialSuccess":{"rejectedSpans":"0","errorMessage":"a hint"}}'
  ])
    t.equal(await outcomeOf(reply), undefined, reply)
  await t.rejects(outcomeOf(' '.repeat(100_000)), /its reply has more than 65536 bytes/)
  t.equal(collector.requests[0]?.path, '/spans')
})

t.test(
  'trace settings: variables of OpenTelemetry → those for traces win over the general ones, and our own over both',
  async t => {
    const environment = {
      OTEL_EXPORTER_OTLP_ENDPOINT: 'http://all',
      OTEL_EXPORTER_OTLP_HEADERS: 'for=all',
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: 'http://spans/in',
      OTEL_EXPORTER_OTLP_TRACES_HEADERS: 'for=spans'
    }
    const read = (more: Record<string, string>) => {
      const { settings } = readConfiguration({ hostname: 'a', workingDirectory: '/', environment: { ...environment, ...more } })
      return [settings.tracesEndpoint, settings.tracesUrl, settings.tracesHeaders]
    }
    t.strictSame(read({}), ['', 'http://spans/in', 'for=spans'])
    t.strictSame(read({ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: '', OTEL_EXPORTER_OTLP_TRACES_HEADERS: '' }), [
      'http://all',
      '',
      'for=all'
    ])
    t.strictSame(read({ CARILLON_TRACES_ENDPOINT: 'http://own' }), ['http://own', '', 'for=spans'])
    t.strictSame(read({ CARILLON_TRACES_ENDPOINT: '' }), ['', '', 'for=spans'])
    t.strictSame(read({ CARILLON_TRACES_URL: 'http://own/in' }), ['', 'http://own/in', 'for=spans'])
    t.throws(
      () => read({ CARILLON_TRACES_URL: 'http://a', CARILLON_TRACES_ENDPOINT: 'http://b' }),
      /empty if `traces.endpoint` is set/
    )
  }
)
