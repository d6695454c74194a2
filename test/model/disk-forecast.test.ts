import t from 'tap'
import { secondsUntilFull } from '../../model/history/figure-history.ts'

const hour = Array.from({ length: 360 }, (_, at) => at * 10)

t.test('disk: 1 MB a second with noise, 3.6 GB left → full in an hour', async t => {
  const used = hour.map((seconds, at) => 5e9 + seconds * 1e6 + (at % 7) * 1e5)
  const left = secondsUntilFull(hour, used, used.at(-1)! + 3.6e9)
  t.ok(Math.abs(left - 3_600) < 5, `${left}`)
})

t.test('disk: constant, shrinking, or known for less than ten minutes → never full', async t => {
  const never = Number.POSITIVE_INFINITY
  const constant = hour.map(() => 5e9)
  const shrinking = hour.map(seconds => 5e9 - seconds)
  t.equal(secondsUntilFull(hour, constant, 6e9), never)
  t.equal(secondsUntilFull(hour, shrinking, 6e9), never)
  t.equal(secondsUntilFull(hour.slice(0, 60), hour.slice(0, 60), 6e9), never)
  t.equal(secondsUntilFull([], [], 0), never)
})
