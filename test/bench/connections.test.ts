import t from 'tap'
import { type Round, ratiosOf } from '../../bench/connections/round-ratios.ts'
import { stolenMsOf } from '../../bench/connections/stolen-time.ts'

function round(aloneMs: number, besideMs: number, stolenAlone?: number, stolenBeside?: number): Round {
  return { alone: { p99Ms: aloneMs, stolenPercent: stolenAlone }, beside: { p99Ms: besideMs, stolenPercent: stolenBeside } }
}

t.test('stolen time: /proc/stat → the eighth figure of the line for all cores, or undefined', async t => {
  t.equal(stolenMsOf('cpu  1 2 3 4 5 6 7 80 9 10\ncpu0 1 2 3 4 5 6 7 30 9 10\n'), 800)
  t.equal(stolenMsOf('cpu  1 2 3 4 5 6 7\ncpu0 1 2 3 4 5 6 7\n'), undefined)
})

t.test('ratios: time was stolen in either half of a round → it counts for all rounds, but not as quiet', async t => {
  const rounds = [round(4, 6, 0, 0.5), round(3, 30, 0, 2), round(20, 5, 2, 0), round(4, 20, 1, 1), round(4, 16)]
  t.same(ratiosOf(rounds), { ratio: 4, of_best_rounds: 5 / 3, of_quiet_rounds: 1.5, quiet_rounds: 1 })
})

t.test('ratios: no quiet round → no figure for quiet rounds', async t => {
  t.equal(ratiosOf([round(4, 8, 1, 0)]).of_quiet_rounds, undefined)
})
