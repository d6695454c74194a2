import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { DiskBudget } from '../../storage/table/disk-budget.ts'
import { PartSweeper } from '../../storage/table/part-sweeper.ts'

/**
 * Two threads do all the background work that they may for a minute, beside a read of a client every 5 ms.
 * @param readMs what that read takes, by the requests of background work in the last second; undefined: there are no clients
 * @returns the requests a second of the last half
 */
function rateWith(readMs: ((rate: number) => number) | undefined, wantedRate = 50_000): number {
  let nowMs = 10_000
  const first = new DiskBudget(undefined, () => nowMs)
  const threads = [first, new DiskBudget(first.memory, () => nowMs)]
  const spent: number[] = []
  for (let step = 0; step < 65_000; step++, nowMs++) {
    const budget = threads[step % 2]!
    if (step > 5_000 && budget.waitMs === 0) budget.spend(wantedRate / 1_000)
    spent.push(budget.figures.spent)
    if (readMs !== undefined && step % 5 === 0) budget.felt('read', readMs(spent.at(-1)! - (spent.at(-250) ?? 0)))
  }
  return (spent.at(-1)! - spent.at(-30_000)!) / 30
}

t.test('disk budget: no client needs the disk → background work soon gets all that it wants', async t => {
  t.ok(rateWith(undefined) > 45_000)
})

t.test('disk budget: reads become slow above 3,000 requests a second → all threads together stay below that', async t => {
  const rate = rateWith(quarter => (4 * quarter > 3_000 ? 40 : 1))
  t.ok(rate > 1_800 && rate < 2_900, `${rate}`)
})

t.test('disk budget: a disk that is slow even at rest → that does not count against background work', async t => {
  t.ok(rateWith(() => 12) > 10_000)
})

t.test('disk budget: a fifth of all reads is slow, whatever background work does → it is not held back', async t => {
  let reads = 0
  t.ok(rateWith(() => (reads++ > 1_000 && reads % 50 < 10 ? 40 : 1)) > 10_000)
})

t.test('disk budget: any background work makes reads slow → it still goes on', async t => {
  const rate = rateWith(quarter => (quarter > 0 ? 40 : 1), 10_000)
  t.ok(rate > 150 && rate < 250, `${rate}`)
})

t.test('sweeper: parts in use fill its memory → each is read once, and a further one is not read', async t => {
  const folder = t.testdir()
  const paths = [1, 1, 1, 3].map((megabytes, part) => {
    writeFileSync(join(folder, String(part)), Buffer.alloc(megabytes * 1e6))
    return join(folder, String(part))
  })
  const sweeper = new PartSweeper(new DiskBudget(), 2.5e6)
  await Promise.all([...paths, ...paths, join(folder, 'missing')].map(path => sweeper.sweep(path)))
  t.equal(sweeper.sweeps, 2)
  await sweeper.close()
})
