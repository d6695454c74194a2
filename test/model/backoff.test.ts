import t from 'tap'
import { backoffMs } from '../../model/backoff.ts'

t.test('backoff: one pause after another → they double up to the limit', async t => {
  t.strictSame(
    [0, 1, 2, 3, 4, 5_000].map(pauses => backoffMs(pauses, 100, 1_000)),
    [100, 200, 400, 800, 1_000, 1_000]
  )
})

t.test('backoff: with chance → longer by that share, at the limit too', async t => {
  t.strictSame(
    [0, 9].map(pauses => backoffMs(pauses, 100, 1_000, 0.25)),
    [125, 1_250]
  )
})

t.test('backoff: a first pause of 0, after very many pauses → still 0', async t => {
  t.equal(backoffMs(5_000, 0, 1_000), 0)
})
