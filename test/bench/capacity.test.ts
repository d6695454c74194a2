// test: soak, alone, seconds 90
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { within } from '../../bench/capacity/deviation.ts'

interface Answer {
  readonly rows: readonly {
    readonly what: string
    readonly predicted: number
    readonly measured?: number
    readonly outcome?: string
  }[]
}

t.test('capacity: an estimate is within 15 %, off by more, or without a measurement → its row says so', async t => {
  t.equal(within('x', 115, 100).outcome, 'within 15 %')
  t.equal(within('x', 86, 100).outcome, 'within 15 %')
  t.equal(within('x', 116, 100).outcome, 'off')
  t.equal(within('x', 84, 100).outcome, 'off')
  for (const missing of [undefined, Number.NaN, 0]) t.equal(within('x', 1, missing).outcome, 'not measured')
})

t.test('capacity: three hosts with 20,000 pairs → disk use is near the estimate, and memory of the same order', async t => {
  const path = fileURLToPath(new URL('../../bench/capacity.js', import.meta.url))
  // Ignore exit status 1, which reports an estimate that is off. With so few pairs, heaps are mostly garbage, so this test has
  // wider limits.
  const out = await new Promise<string>((resolve, reject) =>
    execFile(process.execPath, [path, '--quick', '--keys', '20000', '--json'], (error, output) =>
      output === '' ? reject(error ?? new Error('the benchmark printed nothing')) : resolve(output)
    )
  )
  const { rows } = JSON.parse(out) as Answer
  const row = (what: string) => rows.find(each => each.what.startsWith(what))
  t.equal(row('pages in use')?.outcome, 'within 15 %', JSON.stringify(row('pages in use')))
  for (const kind of ['random', 'JSON']) {
    t.equal(row(`${kind} values: bytes a pair`)?.outcome, 'within 15 %', kind)
    const pages = row(`${kind} values: pages a put, 400`)!
    if (pages.outcome !== 'not measured') t.ok(Math.abs(pages.predicted / pages.measured! - 1) < 0.3, JSON.stringify(pages))
  }
  // Over a quarter of this estimate is for free pages. They only come with later batches, and a fast machine needs just one or two.
  t.ok(row('table')!.measured! < 1.25 * row('table')!.predicted, JSON.stringify(row('table')))
  const memory = row('memory')
  if (memory?.outcome !== 'not measured') t.ok(Math.abs(memory!.predicted / memory!.measured! - 1) < 0.5, JSON.stringify(memory))
})
