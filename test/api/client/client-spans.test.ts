import { context, type Span, type SpanOptions, trace, type TracerProvider } from '@opentelemetry/api'
import t from 'tap'
import { beginClientSpan } from '../../../api/requests/client-spans.ts'
import { keyOfText } from '../../../model/key.ts'
import { fault } from '../../../model/fault.ts'
import { fits } from '../../patterns.ts'
import { acceptAll, Coordinators, putOf, rejection, ringOf } from './client-coordinators.ts'

const hosts = ['a', 'b', 'c']
const view = ringOf(hosts)
const key = keyOfText('users', 'alice')
const traceId = '0af7651916cd43dd8448eb211c80319c'

interface Recorded {
  readonly name: string
  readonly options: SpanOptions | undefined
  readonly parent: string | undefined
  error?: unknown
  hasEnded: boolean
}

/** The least that a program can register with the OpenTelemetry API. It samples every second span. */
function recorder(): { readonly provider: TracerProvider; readonly spans: Recorded[] } {
  const spans: Recorded[] = []
  const startSpan = (name: string, options: SpanOptions | undefined, above = context.active()): Span => {
    const span: Recorded = { name, options, parent: trace.getSpanContext(above)?.spanId, hasEnded: false }
    const traceFlags = spans.push(span) % 2
    return {
      spanContext: () => ({ traceId, spanId: String(spans.indexOf(span) + 1).padStart(16, '0'), traceFlags }),
      setAttribute: (name: string, value: unknown) => void (name === 'error.type' && (span.error = value)),
      setStatus() {},
      end: () => void (span.hasEnded = true)
    } as unknown as Span
  }
  const provider = { getTracer: () => ({ startSpan }) } as unknown as TracerProvider
  return { provider, spans }
}

t.test('client spans: the program has an SDK → a span for each request, whose context goes along if it is sampled', async t => {
  const { provider, spans } = recorder()
  trace.setGlobalTracerProvider(provider)
  t.teardown(() => trace.disable())
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view, beginSpan: beginClientSpan })
  const above = `00-${traceId}-b7ad6b7169203331-01`
  await cluster.settle(core.put(putOf(key), {}, 500, above))
  await cluster.settle(core.get(key, {}, 500))
  cluster.answer = () => ({ kind: 'refused', fault: fault('storage_full', 'full'), epoch: view.epoch })
  fits(t, await cluster.settle(rejection(core.put(putOf(key), {}, 500))), { code: 'storage_full' })
  fits(t, spans, [
    {
      name: 'put users',
      parent: 'b7ad6b7169203331',
      options: { attributes: { 'db.system.name': 'carillon', 'db.operation.name': 'put', 'db.namespace': 'users' } },
      error: undefined,
      hasEnded: true
    },
    { name: 'get users', parent: undefined, hasEnded: true },
    { name: 'put users', error: 'storage_full', hasEnded: true }
  ])
  t.same(
    cluster.requests.slice(0, 2).map(({ envelope }) => envelope.traceparent),
    [`00-${traceId}-0000000000000001-01`, undefined]
  )
  await core.close()
})

t.test('client spans: no SDK → the given context goes along unchanged, and none without it', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view, beginSpan: beginClientSpan })
  const above = `00-${traceId}-b7ad6b7169203331-01`
  await cluster.settle(core.put(putOf(key), {}, 500, above))
  await cluster.settle(core.put(putOf(key), {}, 500))
  t.same(
    cluster.requests.map(({ envelope }) => envelope.traceparent),
    [above, undefined]
  )
  await core.close()
})
