import t from 'tap'
import { type Counted, EventLedger } from '../../api/client/watches/event-ledger.ts'
import { fits } from '../patterns.ts'

const secondMs = 1_000

/** A ledger on virtual time. */
class LedgerRig {
  readonly ledger = new EventLedger(0)
  nowMs = 0

  /** Lets seconds pass. @returns the gaps that the ledger reports */
  tick(times = 1): unknown[] {
    return Array.from({ length: times }, () => this.ledger.tick((this.nowMs += secondMs))).filter(
      missing => missing !== undefined
    )
  }

  /** A publisher reports how many events it has published. */
  reports(publisher: string, count: number | undefined, more: Partial<Counted> = {}): void {
    const host = publisher.split('-')[0]!
    this.ledger.counted({ publisher, host, count, interruptions: 0, interruptedMs: undefined, hasEnded: false, ...more })
  }
}

t.test('event ledger: events arrive in order, from publishers that started before or after the watch → no gap', async t => {
  const rig = new LedgerRig()
  rig.reports('h1-a', 500)
  for (let number = 501; number < 520; number++) {
    t.equal(rig.ledger.take('h1-a', number), true)
    rig.reports('h1-a', number)
    t.same(rig.tick(), [])
  }
  t.equal(rig.ledger.take('h2-new', 1), true, 'a host that has joined')
  rig.reports('h2-new', 1)
  rig.reports('h3-idle', 0)
  t.same(rig.tick(2), [])
})

t.test('event ledger: an event is missing → one gap, from the last time its host was heard from', async t => {
  const rig = new LedgerRig()
  rig.reports('h1-a', 7)
  t.same(rig.tick(2), [])
  rig.ledger.take('h1-a', 8)
  t.same(rig.tick(), [])
  rig.ledger.take('h1-a', 10)
  const gaps = [...rig.tick(2), ...rig.tick(1)]
  t.same(gaps, [{ why: 'events-lost', fromMs: 2_000, hosts: ['h1'] }])
  rig.ledger.take('h1-a', 11)
  t.same(rig.tick(2), [])
})

t.test('event ledger: the last events are lost → one gap, as the publisher’s count shows', async t => {
  const rig = new LedgerRig()
  rig.reports('h1-a', 0)
  rig.ledger.take('h1-a', 1)
  rig.reports('h1-a', 4)
  const gaps: unknown[] = []
  for (let turn = 0; turn < 5; turn++) {
    gaps.push(...rig.tick())
    rig.reports('h1-a', 4)
  }
  fits(t, gaps, [{ why: 'events-lost', hosts: ['h1'] }])
  t.equal(gaps.length, 1)
})

t.test('event ledger: events arrive over two connections, in any order → each is taken once, and there is no gap', async t => {
  const rig = new LedgerRig()
  rig.reports('h1-a', 0)
  const taken = [1, 2, 5, 6, 3, 5, 4, 3, 6, 7].map(number => rig.ledger.take('h1-a', number))
  t.same(taken, [true, true, true, true, true, false, true, false, false, true])
  rig.reports('h1-a', 7)
  t.same(rig.tick(3), [])
})

t.test(
  'event ledger: a publisher is silent, then back → one gap for the silence, another only if it has published meanwhile',
  async t => {
    const rig = new LedgerRig()
    const otherReports = (): void => rig.reports('h2-b', 3)
    rig.reports('h1-a', 2)
    const gaps: unknown[] = []
    for (let turn = 0; turn < 10; turn++) {
      otherReports()
      gaps.push(...rig.tick())
    }
    t.same(gaps, [{ why: 'host-silent', fromMs: 0, hosts: ['h1'] }])
    rig.reports('h1-a', 2)
    otherReports()
    t.same(rig.tick(3), [], 'it has published nothing meanwhile')
    rig.reports('h1-a', 5)
    otherReports()
    fits(t, rig.tick(3), [{ why: 'events-lost', hosts: ['h1'] }])
  }
)

t.test('event ledger: a publisher sends an event, then falls silent without ever reporting → one gap', async t => {
  const rig = new LedgerRig()
  rig.ledger.take('h1-a', 7)
  t.same(rig.tick(10), [{ why: 'host-silent', fromMs: 0, hosts: [] }])
})

t.test('event ledger: two publishers shut down → a gap only for the one whose last events have not arrived', async t => {
  const rig = new LedgerRig()
  rig.reports('h1-a', 1)
  rig.reports('h2-b', 1)
  rig.reports('h1-a', 1, { hasEnded: true })
  rig.reports('h2-b', 3, { hasEnded: true })
  fits(t, rig.tick(12), [{ why: 'events-lost', hosts: ['h2'] }])
})

t.test('event ledger: a publisher has lost its connection → one gap', async t => {
  const rig = new LedgerRig()
  rig.reports('h1-a', 1, { interruptions: 3 })
  t.same(rig.tick(), [], 'earlier interruptions do not count')
  rig.reports('h1-a', 1, { interruptions: 4 })
  fits(t, rig.tick(), [{ why: 'host-interrupted', hosts: ['h1'] }])
  rig.reports('h1-a', 1, { interruptions: 4 })
  t.same(rig.tick(), [])
})

t.test(
  'event ledger: the first report of a publisher comes after an interruption → a gap, unless the watch is younger',
  async t => {
    const rig = new LedgerRig()
    t.same(rig.tick(), [])
    rig.ledger.take('h1-a', 7)
    rig.reports('h1-a', 7, { interruptions: 1, interruptedMs: rig.nowMs + 300 })
    rig.reports('h2-b', 7, { interruptions: 1, interruptedMs: -1 })
    t.same(rig.tick(), [{ why: 'host-interrupted', fromMs: secondMs, hosts: ['h1'] }])
    rig.reports('h1-a', 7, { interruptions: 1, interruptedMs: rig.nowMs - 700 })
    t.same(rig.tick(), [])
  }
)

t.test('event ledger: a publisher was cut off when the watch began → a gap when it is back', async t => {
  const rig = new LedgerRig()
  t.same(rig.tick(5), [])
  rig.reports('h1-a', 9)
  fits(t, rig.tick(3), [{ why: 'events-lost', hosts: ['h1'], fromMs: 0 }])
})

t.test('event ledger: restarted after an interruption → no second gap for the same events', async t => {
  const rig = new LedgerRig()
  rig.reports('h1-a', 1)
  rig.tick(5)
  rig.ledger.restart(rig.nowMs)
  rig.ledger.take('h1-a', 40)
  rig.reports('h1-a', 40)
  t.same(rig.tick(3), [])
})
