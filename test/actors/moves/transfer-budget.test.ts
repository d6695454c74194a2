import t from 'tap'
import { assuredShareOf, TransferBudget } from '../../../actors/moves/transfer-budget.ts'

t.test('transfer budget: limited to 1 MB/s, four pages of 500 KB arrive at once → the next one waits 2 s', async t => {
  const budget = new TransferBudget()
  budget.allow({ isPaused: false, bytesPerSecond: 1_000_000 })
  budget.begin(0)
  t.equal(budget.waitMs(0), 0)
  for (let page = 0; page < 4; page++) budget.moved(500_000, 0)
  t.equal(budget.waitMs(0), 2_000)
  t.equal(budget.waitMs(1_500), 500)
  t.equal(budget.waitMs(2_000), 0)
  budget.allow({ isPaused: false, bytesPerSecond: 0 })
  t.equal(budget.waitMs(0), 0, 'no wait without a limit')
})

t.test('transfer budget: paused → no page is fetched until it is resumed', async t => {
  const budget = new TransferBudget()
  budget.allow({ isPaused: true, bytesPerSecond: 0 })
  t.equal(budget.waitMs(0), Number.POSITIVE_INFINITY)
  budget.allow(undefined)
  t.equal(budget.waitMs(0), 0)
})

t.test('transfer budget: measured rate → leaves out the time spent waiting, and needs more than 1,000 bytes', async t => {
  const budget = new TransferBudget()
  budget.begin(0)
  budget.moved(1_000, 10)
  budget.end(20)
  t.equal(budget.measuredBytesPerSecond, 0)
  budget.allow({ isPaused: false, bytesPerSecond: 1_000_000 })
  budget.begin(1_000)
  budget.moved(1_000_000, 1_100)
  budget.end(2_200)
  t.equal(budget.bytes, 1_000_000)
  t.equal(budget.measuredBytesPerSecond, 5_000_000)
})

t.test('transfer budget: a plan has a rate → only the share of transfers rises', async t => {
  const sharesAt = (bytesPerSecond: number): number[] =>
    ['transfer', 'strays', 'scrub'].map(work => assuredShareOf(work, { isPaused: false, bytesPerSecond }))
  t.same(sharesAt(0), [1 / 6, 1 / 6, 0])
  t.same(sharesAt(2 ** 30), [1 / 3, 1 / 6, 0])
})
