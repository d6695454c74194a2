import t from 'tap'
import type { RingView } from '../../actors/ring/ring-view.ts'
import type { PlannedFault } from '../../simulation/faults/fault-plan.ts'
import { ReadCheck } from '../../simulation/checks/read-check.ts'
import { SteadyTimes } from '../../simulation/checks/steady-times.ts'
import { checkWinners } from '../../simulation/checks/winner-check.ts'
import { keyOfWorkload } from '../../simulation/clients/workload.ts'
import { type WriteEvent, WriteHistory } from '../../simulation/checks/write-history.ts'
import { fits } from '../patterns.ts'

const key = keyOfWorkload('conditional', 0)
const cut: PlannedFault = { kind: 'cut', from: 'h1', to: 'h2', atMs: 10_000, lastsMs: 500 }

/** A history of conditional writes from `startMs` on. Each takes 10 ms. */
function race(startMs = 10_000, faults: readonly PlannedFault[] = []) {
  let nowMs = startMs
  const history = new WriteHistory(() => nowMs)
  const times = new SteadyTimes(faults, 0)
  const begin = (etag: string, seen: readonly number[] = [], kind: WriteEvent['kind'] = 'put'): WriteEvent =>
    history.begin(key, kind, seen, false, { etag })
  const settle = (fate: 'acknowledged' | 'refused', ...events: readonly WriteEvent[]): void => {
    nowMs += 10
    for (const event of events) history.settle(event, fate, fate === 'refused' ? 'precondition_failed' : undefined)
  }
  const violations = (): string[] => {
    const check = new ReadCheck(history, () => nowMs)
    checkWinners(history, times, check)
    return check.violations.map(({ invariant, text }) => `${invariant}: ${text}`)
  }
  return { begin, settle, violations, times }
}

t.test('one winner: two writes with the same ETag, the first acknowledged and the second refused → fine', async t => {
  const { begin, settle, violations } = race()
  const created = begin('')
  settle('acknowledged', created)
  const [first, second] = [begin('a1', [0]), begin('a1', [0])]
  settle('acknowledged', first)
  settle('refused', second)
  settle('acknowledged', begin('b2', [1]))
  t.same(violations(), [])
})

t.test('one winner: a put and a delete with the same ETag, both acknowledged → found', async t => {
  const { begin, settle, violations } = race()
  settle('acknowledged', begin(''))
  settle('acknowledged', begin('a1', [0]), begin('a1', [0], 'delete'))
  fits(t, violations(), [/^one winner: put 1 and delete 2 of conditional\/k0 were both acknowledged, .* ETag a1$/])
})

t.test('one winner: two creates are acknowledged → found, unless the first value was deleted in between', async t => {
  const { begin, settle, violations } = race()
  settle('acknowledged', begin(''))
  settle('acknowledged', begin('a1', [0], 'delete'))
  settle('acknowledged', begin(''))
  t.same(violations(), [])
  settle('acknowledged', begin(''))
  fits(t, violations(), [/^one winner: create 2 and create 3 of/])
})

t.test('one winner: a write is refused, but no other write has changed the key → found', async t => {
  const { begin, settle, violations } = race()
  settle('acknowledged', begin(''))
  settle('refused', begin('a1', [0]))
  fits(t, violations(), [
    /^one winner: put 1 of .* was refused \(precondition_failed\), although no other write had changed the key$/
  ])
})

t.test('one winner: two writes win while a link is cut, or soon afterwards → allowed; later → found', async t => {
  for (const [startMs, found] of [
    [10_100, 0],
    [11_000, 0],
    [12_000, 1]
  ] as const) {
    const { begin, settle, violations } = race(startMs, [cut])
    settle('acknowledged', begin(''), begin(''))
    t.equal(violations().length, found, `at ${startMs} ms`)
  }
})

t.test('one winner: two writes win while a host considers another down → allowed; once it is up again → found', async t => {
  const { begin, settle, violations, times } = race()
  const viewOf = (state: string) => ({ epoch: 'e', moving: 0, hosts: [{ uid: 1, incarnation: 1, state, isDirect: true }] })
  times.saw('h1', viewOf('up') as unknown as RingView, 1_000)
  times.saw('h1', viewOf('down') as unknown as RingView, 5_000)
  settle('acknowledged', begin(''), begin(''))
  t.same(violations(), [])
  times.saw('h1', viewOf('up') as unknown as RingView, 6_000)
  t.equal(violations().length, 1)
})
