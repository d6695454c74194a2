import t from 'tap'
import { Suspicion, suspicionTimes, LocalHealth } from '../../model/membership/suspicion.ts'
import fc from '../properties.ts'

t.test('suspicion: one accuser → the longest time; each confirmation shortens it, down to the shortest', async t => {
  const times = suspicionTimes(100, 500)
  t.same(times, { minMs: 4_000, maxMs: 24_000, confirmations: 3 })
  const suspicion = new Suspicion(3, 1, 1_000, times)
  t.equal(suspicion.deadlineMs, 25_000)
  t.notOk(suspicion.confirm(1), 'the same accuser again does not count')
  const deadlines = [2, 3, 4].map(accuser => {
    t.ok(suspicion.confirm(accuser))
    return suspicion.deadlineMs
  })
  t.same(
    [...deadlines].sort((a, b) => b - a),
    deadlines
  )
  t.equal(deadlines[2], 5_000)
  t.notOk(suspicion.confirm(5), 'no more confirmations are needed')
  suspicion.postpone(2_000)
  t.equal(suspicion.deadlineMs, 7_000, 'time in which this host was suspended does not count')
  suspicion.restart(10_000)
  t.equal(suspicion.deadlineMs, 14_000)
})

t.test(
  'suspicion: any accusers → a deadline between the shortest and the longest time, which grow with the cluster',
  async () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 4096 }), fc.array(fc.nat(9), { maxLength: 12 }), (members, accusers) => {
        const times = suspicionTimes(members, 500)
        const suspicion = new Suspicion(1, 0, 0, times)
        for (const accuser of accusers) suspicion.confirm(accuser)
        return (
          suspicion.deadlineMs >= times.minMs - 1e-6 &&
          suspicion.deadlineMs <= times.maxMs &&
          suspicionTimes(members + 1, 500).minMs >= times.minMs
        )
      })
    )
  }
)

t.test('suspicion: 2 or 3 members, so no one can confirm → the shortest time at once', async t => {
  for (const members of [2, 3]) t.equal(new Suspicion(1, 1, 0, suspicionTimes(members, 500)).deadlineMs, 2_000)
})

t.test('local health: any score → limited to 0 … 8, and waits grow with it', async t => {
  const health = new LocalHealth()
  health.add(-3)
  t.equal(health.scale(100), 100)
  health.add(2)
  t.equal(health.scale(100), 300)
  health.add(100)
  t.equal(health.score, 8)
})
