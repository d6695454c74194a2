import t from 'tap'
import {
  finish,
  grant,
  hasLapsed,
  hasten,
  isRunning,
  type Leasable,
  leasable,
  type LeaseTerms,
  lose,
  nextLookMs,
  nextToRun,
  renew,
  revoke,
  schedule
} from '../../model/repair/lease.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'

const terms: LeaseTerms = { leaseMs: 5_000, crashesMax: 2, backoff: { baseMs: 1_000, maxMs: 8_000 }, runningMax: 2 }

function due(atMs: number, yieldMs = 0, isReady = true): Leasable {
  return leasable(yieldMs, atMs, isReady)
}

t.test('lease: valid for leaseMs after it is granted and after each renewal, then expired', async t => {
  const item = due(0)
  grant(item, 1, 0, terms)
  t.notOk(hasLapsed(item, 4_999))
  t.equal(renew(item, 1, 7, 4_000, terms), 'held')
  t.notOk(hasLapsed(item, 8_999))
  t.ok(hasLapsed(item, 9_000))
  t.equal(nextLookMs([item], terms), 9_000)
})

t.test('lease: a holder with an older fence → can neither renew nor finish', async t => {
  const item = due(0)
  grant(item, 1, 0, terms)
  lose(item, 5_000, 0, terms)
  t.equal(renew(item, 1, 7, 5_001, terms), 'lapsed', 'no worker holds it')
  grant(item, 2, 6_000, terms)
  t.equal(renew(item, 1, 7, 6_001, terms), 'lapsed')
  t.notOk(finish(item, 1, 6_002, 0))
  t.ok(isRunning(item))
  t.ok(finish(item, 2, 6_003, 60_000))
  t.equal(item.dueMs, 66_003)
  t.throws(() => grant(item, 2, 70_000, terms), /fence 2 is not above the last one/)
})

t.test('lease: the holder restarts after a crash → keeps its lease, until it has crashed too often', async t => {
  const item = due(0)
  grant(item, 1, 0, terms)
  t.equal(renew(item, 1, 7, 1, terms), 'held')
  t.equal(renew(item, 1, 8, 2, terms), 'restarted')
  t.equal(renew(item, 1, 7, 3, terms), 'lapsed', 'a message from before the restart')
  t.equal(renew(item, 1, 9, 4, terms), 'restarted')
  t.equal(renew(item, 1, 12, 5, terms), 'exhausted')
})

t.test('lease: lost several times in a row → longer and longer delays up to maxMs; a completed run resets them', async t => {
  const item = due(0)
  const delays: number[] = []
  for (let fence = 1; fence <= 6; fence++) {
    grant(item, fence, 0, terms)
    lose(item, 0, 0.999_999, terms)
    delays.push(Math.round(item.dueMs))
  }
  t.same(delays, [1_000, 2_000, 4_000, 8_000, 8_000, 8_000])
  hasten(item, 10)
  t.equal(Math.round(item.dueMs), 8_000, 'hasten has no effect during the delay')
  grant(item, 7, 8_000, terms)
  finish(item, 7, 8_001, 60_000)
  hasten(item, 8_010)
  t.equal(item.dueMs, 8_010)
  hasten(item, 9_000)
  t.equal(item.dueMs, 8_010, 'hasten never postpones')
  lose(item, 9_000, 0.5, terms)
  schedule(item, 9_500)
  fits(t, item, { dueMs: 9_500, misses: 0 }, 'schedule forgets the losses')
})

t.test('lease: requested while it runs → starts over when it ends; revoked → due again without a loss', async t => {
  const item = due(0)
  grant(item, 1, 0, terms)
  hasten(item, 5)
  finish(item, 1, 10, 60_000)
  t.equal(item.dueMs, 10)
  grant(item, 2, 10, terms)
  revoke(item, 20)
  fits(t, item, { dueMs: 20, misses: 0, untilMs: undefined })
})

t.test('lease: several items are due → those with a longer yield time wait, but not for ever', async t => {
  const handoff = due(100_000, 0)
  const exchange = due(95_000, 30_000)
  t.equal(nextToRun([exchange, handoff], 100_000, terms), handoff)
  t.equal(nextToRun([due(65_000, 30_000), handoff], 100_000, terms)?.yieldMs, 30_000, 'it has waited longer than its yield time')
  t.equal(nextToRun([due(0, 0, false), due(200_000)], 100_000, terms), undefined, 'not ready, not due')
  grant(handoff, 1, 100_000, terms)
  grant(exchange, 2, 100_000, terms)
  t.equal(nextToRun([handoff, exchange, due(0)], 100_000, terms), undefined, 'runningMax is reached')
  t.equal(nextLookMs([handoff, exchange, due(0)], terms), 105_000)
})

t.test('lease: any events → at most runningMax leases, rising fences, and every ready item gets its turn', async () => {
  const event = fc.record({
    item: fc.nat(5),
    kind: fc.constantFrom('done', 'lapse', 'crash', 'hasten', 'wait'),
    afterMs: fc.nat(3_000)
  })
  fc.assert(
    fc.property(fc.array(event, { maxLength: 200 }), events => {
      const items = Array.from({ length: 6 }, (_, index) => due(index * 10, (index % 3) * 1_000))
      const grants = items.map(() => 0)
      let nowMs = 0
      let fence = 0
      const start = (): void => {
        for (let item = nextToRun(items, nowMs, terms); item !== undefined; item = nextToRun(items, nowMs, terms)) {
          grant(item, ++fence, nowMs, terms)
          grants[items.indexOf(item)]!++
        }
      }
      for (const { item: index, kind, afterMs } of events) {
        nowMs += afterMs
        const item = items[index]!
        const before = item.fence
        if (kind === 'done') finish(item, item.fence, nowMs, 500)
        else if (kind === 'hasten') hasten(item, nowMs)
        else if (kind === 'crash') renew(item, item.fence, item.holder + 1, nowMs, terms)
        for (const one of items) if (hasLapsed(one, nowMs)) lose(one, nowMs, 0.5, terms)
        start()
        if (item.fence < before || items.filter(isRunning).length > terms.runningMax) return false
      }
      // Without further failures, every item gets another turn.
      const before = grants.slice()
      for (let step = 0; step < 200; step++) {
        nowMs += 1_000
        for (const item of items) if (isRunning(item)) finish(item, item.fence, nowMs, 1_000)
        start()
      }
      return grants.every((count, index) => count > before[index]!)
    })
  )
})
