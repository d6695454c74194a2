import t from 'tap'
import { restartWindow } from '../../model/restart-window.ts'
import fc from '../properties.ts'

t.test('I21 restart window: intensity 3 in 5 s → the fourth restart within 5 s escalates, as in OTP', async t => {
  const window = restartWindow(3, 5000)
  t.same(
    [0, 1000, 2000, 5000].map(at => window.record(at)),
    ['restart', 'restart', 'restart', 'escalate'],
    'a restart exactly one period ago counts'
  )
  const spread = restartWindow(3, 5000)
  t.same(
    [0, 1000, 2000, 5001, 6001, 7002].map(at => spread.record(at)),
    ['restart', 'restart', 'restart', 'restart', 'restart', 'restart']
  )
})

t.test('I21 restart window: intensity 0 → escalates at the first restart; intensity 1 → at the second', async t => {
  t.equal(restartWindow(0, 1000).record(0), 'escalate')
  const one = restartWindow(1, 1000)
  t.equal(one.record(0), 'restart')
  t.equal(one.record(1), 'escalate')
  t.equal(one.restartsWithin(1), 2)
  t.equal(one.restartsWithin(1002), 0)
})

t.test('I21 restart window: any intensity, period and times → the same as counting a list of all restarts', async () => {
  fc.assert(
    fc.property(
      fc.nat(4),
      fc.integer({ min: 1, max: 50 }),
      fc.array(fc.nat(30), { maxLength: 40 }),
      (intensity, periodMs, steps) => {
        const window = restartWindow(intensity, periodMs)
        const all: number[] = []
        let nowMs = 0
        return steps.every(step => {
          nowMs += step
          all.push(nowMs)
          const within = all.filter(at => at >= nowMs - periodMs).length
          return (
            window.record(nowMs) === (within > intensity ? 'escalate' : 'restart') &&
            window.restartsWithin(nowMs) === Math.min(within, intensity + 1)
          )
        })
      }
    ),
    { numRuns: 3000 }
  )
})

t.test('restart window: an invalid intensity or period → RangeError', async t => {
  t.throws(() => restartWindow(-1, 1000), RangeError)
  t.throws(() => restartWindow(1.5, 1000), RangeError)
  t.throws(() => restartWindow(1, 0), RangeError)
  t.throws(() => restartWindow(1, Infinity), RangeError)
})

t.test('backoff: restarts within the period, then a late one → the delay doubles up to maxMs, then starts over', async t => {
  const window = restartWindow(10, 1000)
  const delaysMs = [0, 1, 2, 3, 5000].map(nowMs => {
    window.record(nowMs)
    return window.delayMs({ baseMs: 100, maxMs: 500 })
  })
  t.same(delaysMs, [100, 200, 400, 500, 100])
})
