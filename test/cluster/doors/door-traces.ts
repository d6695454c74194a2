import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { fits } from '../../patterns.ts'
import type { DoorRig } from './door-rig.ts'

const caller = 'b7ad6b7169203331'
const traceOf = (number: number): string => String(number).padStart(32, 'a')
const contextOf = (number: number): string => `00-${traceOf(number)}-${caller}-01`

export async function traces(t: Test, { http, kv, stores, receiver }: DoorRig): Promise<void> {
  /** Waits for a span whose path fits, and until the whole trace hangs below the caller's span. */
  const arrived = (number: number, path: RegExp): Promise<unknown> =>
    until(`trace ${number} has ${path} below the caller`, () => {
      const ids = new Set(receiver.spans.map(({ spanId }) => spanId))
      const tops = receiver.spans.filter(span => span.traceId === traceOf(number) && !ids.has(span.parentSpanId ?? ''))
      const isWhole = tops.every(({ parentSpanId }) => parentSpanId === caller)
      return isWhole && receiver.paths(traceOf(number)).some(each => path.test(each))
    })

  await t.test('traces: a sampled put over HTTP → spans of the door, the coordinator, every replica and its disk', async t => {
    const headers = { traceparent: contextOf(1), tracestate: 'vendor=abc' }
    const stored = await http(0, 'PUT', '/api/v1/store/traced', { value: 1 }, headers)
    t.equal(stored.status, 201)
    t.equal(stored.headers.get('carillon-request-id'), traceOf(1))
    for (const host of ['host-1', 'host-2', 'host-3']) {
      await arrived(1, new RegExp(`^PUT /api/v1/store/:key > put default > write ${host} > replica write > disk write$`))
      t.ok(receiver.spans.some(span => span.traceId === traceOf(1) && span.host === host && span.name === 'disk write'))
    }
    fits(
      t,
      receiver.spans.find(({ name }) => name === 'PUT /api/v1/store/:key'),
      { traceState: 'vendor=abc', kind: 2, attributes: { 'http.response.status_code': '201' } }
    )
  })

  await t.test('traces: a sampled get over NATS, and one of a TypeScript client that asks the owners → the same', async t => {
    const found = await kv(1, 'get.default.traced', { headers: { Traceparent: contextOf(2) } })
    t.equal(found.payload.toString(), '1')
    t.same(found.headers.get('carillon-request-id'), [traceOf(2)])
    await arrived(2, /^nats get default > get default > read host-\d > replica read > disk read$/)
    fits(t, await stores[2]!.bucket('default').get('traced', { traceparent: contextOf(3) }), { value: 1 })
    await arrived(3, /replica read > disk read$/)
  })

  await t.test('traces: no keys in any span, and none of a request without a sampled context', async t => {
    t.equal(
      (await http(0, 'GET', '/api/v1/store/traced', undefined, { traceparent: contextOf(4).replace(/1$/, '0') })).status,
      200
    )
    await http(0, 'GET', '/api/v1/store/traced', undefined, { traceparent: contextOf(5) })
    await arrived(5, /disk read$/)
    t.same(receiver.paths(traceOf(4)), [])
    t.notMatch(JSON.stringify(receiver.spans), /traced/)
  })
}
