import t from 'tap'
import { type Sample, sustainedIn } from '../../bench/parts/sustained-rate.ts'
import { fits } from '../patterns.ts'

/** 100 sets a second, and a table that takes a segment every five seconds. */
function samplesOf(segmentSets: number): Sample[] {
  return Array.from({ length: 24 }, (_, second) => {
    const sets = 100 * second
    return { ms: 1_000 * second, sets, writes: sets, bytes: 300 * (2_000 + sets - segmentSets * Math.floor(second / 5)) }
  })
}

t.test('sustained rate: the backlog grows, stays or shrinks → the lower of the table’s rate and the client’s', async t => {
  fits(t, sustainedIn(samplesOf(200), 7_000), { sustained_per_second: 40, acknowledged_per_second: 100, seconds: 10 })
  fits(t, sustainedIn(samplesOf(500), 7_000), { sustained_per_second: 100 })
  fits(t, sustainedIn(samplesOf(800), 7_000), { sustained_per_second: 100 })
})

t.test('sustained rate: the table takes only one segment after the warm-up → no rate', async t => {
  t.strictSame(sustainedIn(samplesOf(200), 16_000), { falls: 1 })
})
