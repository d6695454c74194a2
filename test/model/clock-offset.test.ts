import t from 'tap'
import {
  betterReading,
  clockOffsetMsMax,
  clockReading,
  type ClockOffset,
  isClockApart,
  offsetsFromOthers
} from '../../model/membership/clock-offset.ts'
import fc from '../properties.ts'

const exact = (...offsets: number[]): ClockOffset[] => offsets.map(offsetMs => ({ offsetMs, errorMs: 0 }))
const apart = (...offsets: number[]): number[] => offsetsFromOthers(exact(...offsets)).map(({ offsetMs }) => offsetMs)

t.test('clocks: any split of the round trip → the true offset is within the error', async () => {
  fc.assert(
    fc.property(fc.integer({ min: -1e7, max: 1e7 }), fc.nat(5_000), fc.nat(5_000), (trueMs, thereMs, backMs) => {
      const answeredMs = 1_700_000_000_000 + thereMs
      const { offsetMs, errorMs } = clockReading(answeredMs + trueMs, answeredMs + backMs, thereMs + backMs, 0)
      return Math.abs(offsetMs - trueMs) <= errorMs
    })
  )
})

t.test('clocks: two readings agree → the more precise one is kept, until drift makes it less precise', async t => {
  const known = { offsetMs: 10, errorMs: 2, atMs: 0 }
  const rough = { offsetMs: 40, errorMs: 50, atMs: 1_000 }
  t.equal(betterReading(undefined, rough), rough)
  t.equal(betterReading(known, rough), known)
  t.equal(betterReading(rough, { ...known, atMs: 2_000 }).errorMs, 2)
  const late = { ...rough, atMs: 100_000 }
  t.equal(betterReading(known, late), late, 'after 100 s at 500 ppm the old reading may be 52 ms off')
})

t.test('clocks: a reading contradicts the previous one → the clock was set, and the new reading is used', async t => {
  const before = { offsetMs: 0, errorMs: 1, atMs: 0 }
  const after = { offsetMs: -7_000, errorMs: 200, atMs: 500 }
  t.equal(betterReading(before, after), after)
})

t.test('clocks: one wrong clock of three or more → only that one is reported', async t => {
  t.same(apart(0, 0, 3_000), [0, 0, 3_000])
  t.same(apart(-3_000, -3_000, 0), [0, 0, 3_000], 'also if the host with the wrong clock compares')
  t.same(
    apart(0, 5, -9_000, 3, 1).map(ms => Math.abs(ms) > clockOffsetMsMax),
    [false, false, true, false, false]
  )
})

t.test('clocks: two hosts differ → both are reported, with opposite signs; a single host → no offsets', async t => {
  t.same(apart(0, 2_000), [-2_000, 2_000])
  t.same(apart(0), [])
  t.same(apart(), [])
})

t.test('clocks: any host compares → the same offsets', async () => {
  fc.assert(
    fc.property(fc.array(fc.integer({ min: -1e6, max: 1e6 }), { minLength: 2, maxLength: 9 }), fc.nat(8), (offsets, observer) => {
      const zero = offsets[observer % offsets.length]!
      const seen = apart(...offsets.map(offset => offset - zero))
      return apart(...offsets).every((offset, index) => offset === seen[index])
    })
  )
})

t.test('clocks: an offset above the limit → too far apart only if it exceeds the limit by more than its error', async t => {
  t.notOk(isClockApart({ offsetMs: clockOffsetMsMax, errorMs: 0 }))
  t.ok(isClockApart({ offsetMs: -clockOffsetMsMax - 11, errorMs: 10 }))
  t.notOk(isClockApart({ offsetMs: clockOffsetMsMax + 9, errorMs: 10 }))
})
