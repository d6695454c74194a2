import t from 'tap'
import type { HostView, RingView } from '../../../actors/ring/ring-view.ts'
import { readinessOf, withStall } from '../../../ops/cluster/readiness.ts'
import { ringOfHosts, withHostChanges } from '../../actors/host-views.ts'
import { fits } from '../../patterns.ts'
import { httpRig } from '../http/http-rig.ts'

const ringWith = (changes: Readonly<Record<string, Partial<HostView>>>): RingView =>
  withHostChanges(ringOfHosts(['a', 'b', 'c']), changes)

const noFaults = { isTried: true, faults: [] }
const threadSilent = { thread: 'data-0', operation: 'get', detail: 'no answer within 2000 ms', isOwn: true } as const
const diskFull = { thread: 'data-1', operation: 'put', detail: 'the disk is full', isOwn: false } as const

const cases: readonly (readonly [
  string,
  RingView | undefined,
  typeof noFaults | object,
  boolean,
  boolean,
  RegExp | undefined
])[] = [
  ['one of three hosts, all up', ringWith({}), noFaults, true, true, undefined],
  ['no ring yet', undefined, noFaults, false, false, /the ring is not known/],
  ['the host is joining', ringWith({ a: { state: 'joining' } }), noFaults, false, false, /a is still joining/],
  [
    'the host waits for a plan to join',
    ringWith({ a: { state: 'joining', isWaiting: true } }),
    noFaults,
    false,
    true,
    /a is waiting for a plan/
  ],
  ['another host is joining', ringWith({ b: { state: 'joining' } }), noFaults, true, true, undefined],
  ['one other host is down', ringWith({ b: { state: 'down' } }), noFaults, true, true, undefined],
  [
    'both other hosts are down',
    ringWith({ b: { state: 'down' }, c: { state: 'down' } }),
    noFaults,
    false,
    true,
    /has 1 of 3 reachable owners, but needs 2/
  ],
  [
    'no probe has been answered yet',
    ringWith({}),
    { isTried: false, faults: [] },
    false,
    false,
    /has not answered a request yet/
  ],
  ['a thread is silent', ringWith({}), { isTried: true, faults: [threadSilent] }, false, false, /gets fail on data-0: no answer/],
  ['a disk is full', ringWith({}), { isTried: true, faults: [diskFull] }, false, true, /puts fail on data-1: the disk is full/]
]

for (const [setting, view, probed, ready, serves, missing] of cases) {
  t.test(`readiness: ${setting} → ready: ${ready}, serves: ${serves}`, async t => {
    const readiness = readinessOf(view, 'a', probed as typeof noFaults)
    fits(t, readiness, { ready, serves })
    if (missing === undefined) t.same(readiness.missing, [])
    else fits(t, readiness.missing[0], missing)
  })
}

t.test('readiness: founded by three hosts, alone so far → not ready until the second joins, but serves', async t => {
  const alone = { ...ringOfHosts(['a']), replicas: 3, foundingHosts: 3 }
  fits(t, readinessOf(alone, 'a', noFaults), {
    ready: false,
    serves: true,
    missing: [/^1 of the 3 founding hosts has joined/, /^partition 0/, /^partition 1/, /^partition 2/, 'and 13 more partitions']
  })
  const two = { ...ringOfHosts(['a', 'b']), replicas: 3, foundingHosts: 3 }
  t.equal(readinessOf(two, 'a', noFaults).ready, true, 'two of three are a quorum')
})

t.test('readiness over HTTP: joining → 503 from /readyz and /healthz?ready; without a quorum → 503 and 200', async t => {
  const { ask, store } = await httpRig(t)
  const statuses = async () => [(await ask('GET', '/readyz')).statusCode, (await ask('GET', '/healthz?ready')).statusCode]
  t.same(await statuses(), [200, 200])
  store.core.setView(ringWith({ a: { state: 'joining' } }))
  t.same(await statuses(), [503, 503])
  store.core.setView(ringWith({ b: { state: 'down' }, c: { state: 'down' } }))
  t.same(await statuses(), [503, 200])
  t.equal((await ask('GET', '/healthz')).statusCode, 200)
})

t.test('readiness: a newcomer, and a host that is down → the command that fits, unless that host holds nothing up', async t => {
  const said = (b: Partial<HostView>, more: Partial<RingView> = {}, c: Partial<HostView> = {}) =>
    readinessOf(
      { ...ringWith({ a: { state: 'joining', zone: 'near' }, b: { state: 'down', zone: 'near', ...b }, c }), ...more },
      'a'
    ).missing.find(text => text.includes('cannot join'))
  t.match(said({}), /^a cannot join while b is down.*: carillon replace b a --commit$/)
  t.match(said({}, { pace: { isPaused: false, bytesPerSecond: 0 } }), /: carillon abort && carillon replace b a --commit$/)
  t.match(said({ zone: 'far' }), /carillon doctor$/)
  t.match(said({ locksPlan: true }, { pace: { isPaused: false, bytesPerSecond: 0 } }), /carillon doctor$/)
  const successor = (stage: 'waiting' | 'refused') => ({ state: 'joining', succession: { of: 'b', stage, text: '' } }) as const
  t.match(said({}, {}, successor('waiting')), /: the join continues once c has replaced b$/)
  const planned = { pace: { isPaused: false, bytesPerSecond: 0 } }
  t.match(said({ locksPlan: true }, planned, successor('waiting')), /: b manages the plan, so stage the join again once c has/)
  t.match(said({}, {}, successor('refused')), /: carillon replace b a --commit$/)
  t.match(said({}, {}, { state: 'down' }), /b, c are down: run carillon doctor$/)
  for (const b of [{ isRemoving: true }, { isReplaced: true }, { standing: 'joining' }, { state: 'suspect' }] as const)
    t.equal(said(b), undefined)
})

t.test('readiness: probes fail → it names a strain only if load explains all of them, and the table takes writes', async t => {
  const withFaults = (...strains: ('overloaded' | 'late' | undefined)[]) =>
    readinessOf(ringWith({}), 'a', { isTried: true, faults: strains.map(strain => ({ ...threadSilent, strain })) })
  const found = [
    withFaults('late'),
    withFaults('late', 'overloaded'),
    withFaults('late', undefined),
    withStall(withFaults('late'), 'it hangs')
  ]
  t.strictSame(
    found.map(({ strain }) => strain),
    ['late', 'overloaded', undefined, undefined]
  )
})
