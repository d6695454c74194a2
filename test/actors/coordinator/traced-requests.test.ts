import t from 'tap'
import type { FinishedSpan } from '../../../runtime/tracing/finished-span.ts'
import { parseTraceparent } from '../../../runtime/tracing/trace-context.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig } from './coordinator-rig.ts'

const traceId = '0af7651916cd43dd8448eb211c80319c'
const caller = 'b7ad6b7169203331'
const sampled = `00-${traceId}-${caller}-01`

/** Each span with the names above it, from the root. */
function pathsOf(spans: readonly FinishedSpan[]): string[] {
  const pathOf = ({ name, parentId }: FinishedSpan): string => {
    const parent = spans.find(({ span }) => span.spanId === parentId)
    return parent === undefined ? `${parentId === caller ? 'caller' : parentId} > ${name}` : `${pathOf(parent)} > ${name}`
  }
  return spans.map(pathOf).sort()
}

t.test('traces: a sampled put → the coordinator, each replica and the disk are spans below the caller’s', async t => {
  const spans: FinishedSpan[] = []
  const rig = new CoordinatorRig({ spans: { add: span => void spans.push(span) } })
  rig.put({ replicas: 3 }, {}, sampled)
  const sent = rig.vnodeRequests.map(({ host, traceparent }) => [host, parseTraceparent(traceparent ?? '')?.spanId])
  rig.stores('h2')
  rig.run(300)
  rig.stores('h3')
  rig.run(50)
  t.same(pathsOf(spans), [
    'caller > put b',
    'caller > put b > write h1',
    'caller > put b > write h1 > replica write',
    'caller > put b > write h1 > replica write > disk write',
    'caller > put b > write h2',
    'caller > put b > write h3'
  ])
  for (const [host, spanId] of sent) t.equal(spans.find(({ name }) => name === `write ${host}`)?.span.spanId, spanId)
  t.ok(spans.every(({ span }) => span.traceId === traceId))
  const third = spans.find(({ name }) => name === 'write h3')!
  t.ok(third.endMs - third.startMs >= 300)
  t.equal(
    rig.slow()[0]?.ms,
    spans.find(({ name }) => name === 'put b')!.endMs - spans.find(({ name }) => name === 'put b')!.startMs
  )
})

t.test('traces: a get that times out → the span has the code of the error, and the silent replica is named', async t => {
  const spans: FinishedSpan[] = []
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'], spans: { add: span => void spans.push(span) } })
  rig.get({ replicas: 3 }, sampled)
  rig.answer('h2', { kind: 'same' })
  rig.run(4_500)
  fits(
    t,
    spans.find(({ name }) => name === 'get b'),
    { attributes: { 'db.operation.name': 'get', 'db.namespace': 'b', 'error.type': 'timeout' }, trouble: /2 of 3 replies/ }
  )
  fits(
    t,
    spans.find(({ name }) => name === 'read h3'),
    { trouble: 'no answer', attributes: { 'server.address': 'h3' } }
  )
})

t.test('traces: the caller records nothing, or this host exports nothing → its context goes on unchanged', async t => {
  const spans: FinishedSpan[] = []
  const unsampled = `00-${traceId}-${caller}-00`
  const exporting = new CoordinatorRig({ spans: { add: span => void spans.push(span) } })
  exporting.put({}, {}, unsampled)
  t.same(new Set(exporting.vnodeRequests.map(({ traceparent }) => traceparent)), new Set([unsampled]))
  const silent = new CoordinatorRig()
  silent.put({}, {}, sampled)
  t.same(new Set(silent.vnodeRequests.map(({ traceparent }) => traceparent)), new Set([sampled]))
  exporting.put()
  t.equal(exporting.vnodeRequests.at(-1)?.traceparent, undefined)
  exporting.run(3_000)
  t.same(spans, [])
})

t.test('traces: a share of the requests of TypeScript clients without a context → each begins a trace', async t => {
  const spans: FinishedSpan[] = []
  const rig = new CoordinatorRig({ traceShare: 0.5, spans: { add: span => void spans.push(span) } })
  for (let number = 0; number < 40; number++) {
    rig.get()
    rig.answerAll({ kind: 'same' })
  }
  rig.run(50)
  const roots = spans.filter(({ parentId }) => parentId === '')
  t.ok(roots.length > 8 && roots.length < 32, `${roots.length} of 40`)
  t.equal(new Set(roots.map(({ span }) => span.traceId)).size, roots.length)
  t.match(pathsOf(spans)[0], / > get b/)
})
