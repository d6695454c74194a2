import t from 'tap'
import type { RequestSpan, SlowRequest } from '../../../actors/coordinator/tracing/slow-protocol.ts'
import { limits } from '../../../model/limits.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key } from './coordinator-rig.ts'

/** The steps of a request as text: `write h2 40`, `read h3 no answer (hedge)`. */
function stepsOf({ spans }: SlowRequest): string[] {
  const textOf = ({ step, host, role, ms, isHedge, trouble }: RequestSpan): string =>
    [
      step,
      host,
      ms === null ? 'no answer' : Math.round(ms),
      ...(role === 'fallback' ? ['(fallback)'] : []),
      ...(isHedge ? ['(hedge)'] : []),
      ...(trouble === '' ? [] : [`(${trouble})`])
    ].join(' ')
  return spans.map(textOf)
}

t.test('slow requests: W=3, one replica takes 400 ms → kept with the time of each replica; a fast put is not', async t => {
  const rig = new CoordinatorRig()
  rig.put({ replicas: 3 })
  rig.stores('h2')
  rig.stores('h3')
  t.same(rig.slow(), [])
  rig.put({ replicas: 3, sloppy: false })
  rig.stores('h2')
  rig.run(390)
  rig.stores('h3')
  const [request, ...others] = rig.slow()
  t.same(others, [])
  fits(t, request, { operation: 'put', key, from: 'client', code: undefined })
  t.ok(request!.ms >= 390 && request!.ms < 410, String(request!.ms))
  fits(t, stepsOf(request!), ['write h1 0', 'flush h1 1', /^write h2 \d$/, /^write h3 (39|40)\d?$/])
  fits(t, rig.slow('latest', request!.id), [{ id: request!.id }])
  t.same(rig.slow('latest', 'another'), [])
})

t.test('slow requests: the quorum of a put times out → kept; an answer after the reply is added', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'] })
  rig.put({ replicas: 3 })
  rig.stores('h2')
  const late = rig.take('h3')
  rig.run(2_000)
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'timeout' } }])
  const [request] = rig.slow()
  fits(t, request, { code: 'timeout', detail: /2 of 3 replies/ })
  t.match(stepsOf(request!).at(-1), 'write h3 no answer')
  rig.reply(late, { kind: 'stored', durability: 'flushed' })
  t.match(stepsOf(rig.slow()[0]!).at(-1), 'write h3 no answer', 'the operation has ended')

  rig.put({ replicas: 2 })
  rig.run(300)
  rig.stores('h2')
  t.match(stepsOf(rig.slow()[0]!).at(-1), 'write h3 no answer')
  rig.run(100)
  rig.stores('h3')
  t.match(stepsOf(rig.slow()[0]!).at(-1), /^write h3 4\d\d$/)
  rig.run(3_000)
  t.match(stepsOf(rig.slow()[0]!).at(-1), /^write h3 4\d\d$/)
})

t.test('slow requests: one owner down, another slow → the steps name the hedge, the fallback, and who was not asked', async t => {
  const rig = new CoordinatorRig({ states: { h2: 'down' } })
  rig.put({ replicas: 3 })
  rig.run(300)
  rig.stores('h3')
  rig.stores('h4')
  fits(t, stepsOf(rig.slow()[0]!), [
    'write h1 0',
    'flush h1 1',
    'write h2 0 (not asked: down)',
    /^write h3 30\d$/,
    /^write h4 3\d\d \(fallback\)$/
  ])
  const reads = new CoordinatorRig()
  reads.get()
  const silent = reads.vnodeRequests[0]!.host
  const hedge = silent === 'h2' ? 'h3' : 'h2'
  reads.run(300)
  reads.answer(hedge, { kind: 'same' })
  fits(t, stepsOf(reads.slow()[0]!), [
    /^read h1 \d$/,
    `read ${silent} no answer`,
    /^read h1 \d$/,
    new RegExp(`^read ${hedge} 2\\d\\d \\(hedge\\)$`),
    `read ${silent} no answer (hedge)`
  ])
})

t.test('slow requests: too few owners → kept although it fails at once; a key that exists is the client’s concern', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'], states: { h2: 'down', h3: 'down' } })
  rig.put()
  fits(t, rig.slow(), [{ operation: 'put', code: 'quorum_unavailable' }])
  fits(t, stepsOf(rig.slow()[0]!), ['write h2 0 (not asked: down)', 'write h3 0 (not asked: down)'])
  rig.setRing({})
  rig.put({ replicas: 1 })
  rig.put({ replicas: 1 }, { mode: 'create' })
  rig.answerAll({ kind: 'same' })
  fits(t, rig.replies.at(-1), { fault: { code: 'key_exists' } })
  t.equal(rig.slow().length, 1)
})

t.test('slow requests: a condition is read before the write → both parts are shown, and their times add up', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'] })
  rig.put({ replicas: 2 }, { mode: 'create' })
  rig.run(195)
  rig.answerAll({ kind: 'record', siblings: new Uint8Array(0) })
  rig.run(100)
  rig.stores('h2')
  const [request] = rig.slow()
  t.ok(request!.ms >= 295, String(request!.ms))
  fits(t, stepsOf(request!), [/^read h1/, /^read h/, /^read h/, /^write h1 0/, /^flush h1/, /^write h[23]/, /^write h[23]/])
})

t.test('slow requests: 300 of its 2,300 ms passed before the coordinator had it → they count, as a step of the door', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'] })
  rig.put({ replicas: 1 }, { timeoutMs: 2_100 })
  rig.put({ replicas: 1 }, { timeoutMs: 2_300 })
  rig.run(20)
  const [request, ...others] = rig.slow()
  t.same(others, [])
  t.ok(request!.ms >= 300 && request!.ms < 310, String(request!.ms))
  fits(t, stepsOf(request!).slice(0, 2), [/^door client (299|30\d)$/, 'write h1 0'])
})

t.test('slow requests: 200 slow ones → the latest and the slowest stay', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'] })
  for (let number = 0; number < 200; number++) {
    rig.get({ replicas: 3 })
    rig.run(number < 3 ? 1_000 + number : 260)
    rig.answerAll({ kind: 'same' })
  }
  const latest = rig.slow()
  t.equal(latest.length, limits.slowRequestsKept + limits.slowestRequestsKept)
  t.ok(latest.every(({ atMs }, at) => at === 0 || atMs <= latest[at - 1]!.atMs))
  fits(
    t,
    rig
      .slow('slowest')
      .slice(0, 4)
      .map(({ ms }) => Math.round(ms / 100)),
    [10, 10, 10, 3]
  )
})

t.test('slow requests: slowRequestMs is 0 → none is kept, not even one that fails', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'], slowRequestMs: 0 })
  rig.put({ replicas: 3 })
  rig.run(2_500)
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'timeout' } }])
  t.same(rig.slow(), [])
})

t.test('slow requests: many in one second → all are answered, and only the first and a slower one are kept', async t => {
  const rig = new CoordinatorRig()
  const count = limits.slowListedPerSecond + 4
  rig.put()
  const slowest = rig.vnodeRequests.splice(0)
  rig.puts(count)
  rig.run(300)
  rig.answerAll({ kind: 'stored', durability: 'flushed' })
  t.equal(rig.slow().length, limits.slowListedPerSecond)
  for (const request of slowest) rig.reply(request, { kind: 'stored', durability: 'flushed' })
  t.equal(rig.slow().length, limits.slowListedPerSecond + 1)
  t.equal(rig.replies.filter(({ kind }) => kind === 'written').length, count + 1)
})
