import t from 'tap'
import { limits } from '../../../model/limits.ts'
import { RepeatedLines, type Repetition } from '../../../ops/log/repeated-lines.ts'
import { fits } from '../../patterns.ts'

interface Line {
  readonly atMs: number
  readonly cause: string
}

function rig() {
  const counts: Repetition<Line>[] = []
  const lines = new RepeatedLines<Line>(count => counts.push(count))
  return { counts, lines, say: (kind: string, ms: number) => lines.isNew(kind, { atMs: ms, cause: `cause ${ms}` }, ms) }
}

t.test(
  'repeated lines: one kind over minutes → the first at once, then counts with their times and the latest cause',
  async t => {
    const { counts, lines, say } = rig()
    t.equal(say('a', 0), true)
    t.equal(lines.nextMs, undefined, 'nothing to wait for')
    t.equal(say('a', 2_000), false)
    t.equal(say('a', 3_000), false)
    t.equal(say('b', 3_000), true, 'another kind')
    t.equal(lines.nextMs, limits.logRepeatMsMin)
    lines.endIntervals(limits.logRepeatMsMin)
    fits(t, counts, [{ count: 2, firstAtMs: 2_000, last: { atMs: 3_000, cause: 'cause 3000' } }])
    t.equal(say('a', 11_000), false, 'still the same')
    lines.endIntervals(69_999)
    t.equal(counts.length, 1)
    lines.endIntervals(70_000)
    fits(t, counts[1], { count: 1, firstAtMs: 11_000 })
    lines.endIntervals(130_000)
    t.equal(say('a', 130_001), true, 'after an interval without it, it is new')
    t.equal(counts.length, 2)
  }
)

t.test('repeated lines: the intervals are not ended in time → a later line ends them, and none is lost', async t => {
  const { counts, say } = rig()
  say('a', 0)
  say('a', 1)
  t.equal(say('a', 500_000), false)
  fits(t, counts, [{ count: 1, firstAtMs: 1 }])
})

t.test(
  'repeated lines: more kinds than are remembered → the count of the first is written, and the first of each is new',
  async t => {
    const { counts, say } = rig()
    say('first', 0)
    say('first', 1)
    for (let kind = 0; kind < limits.logKindsMax; kind++) t.equal(say(`kind ${kind}`, 2), true)
    fits(t, counts, [{ count: 1, last: { cause: 'cause 1' } }])
    t.equal(say('first', 3), true)
  }
)
