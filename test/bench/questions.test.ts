import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { answerOf } from '../../bench/targets/answer.ts'
import { mediansInTurns } from '../../bench/turns.ts'
import { read, root } from '../project/checkout.ts'

t.test('bench: a benchmark with --json → its question, and rows with figures', async t => {
  const { question, rows } = await answerOf('runtime/tell.js', ['--seconds', '0.05'])
  t.match(question, /^What .*\?$/)
  t.equal(rows.length, 2)
  for (const { what, cpu_ns: ns, operations } of rows) t.ok(ns! >= 0 && operations! > 0, what)
})

t.test('turns: two subjects, three rounds → they alternate, and each figure has its own median without the warm-up', async t => {
  const turns: number[] = []
  const medians = await mediansInTurns([1, 10], 3, async (factor, round) => {
    turns.push(factor)
    return { rate: factor * [99, 3, 1, 2][round]!, ms: [99, 5, 4, 6][round]! }
  })
  t.same(turns, [1, 10, 1, 10, 1, 10, 1, 10])
  t.same(medians, [
    { rate: 2, ms: 5 },
    { rate: 20, ms: 5 }
  ])
})

t.test(
  'docs/performance.md: a section with a table of figures → names an existing command; the page, its release and processor',
  async t => {
    const advice = ['Tuning', 'Run the benchmarks']
    const sections = read('docs/performance.md')
      .split(/^## /m)
      .map(text => ({ title: text.slice(0, text.indexOf('\n')), text }))
      .filter(({ title, text }) => text.includes('\n|--') && !advice.includes(title))
    t.ok(sections.length > 0)
    for (const { title, text } of sections) {
      const sources = [
        ...[...text.matchAll(/node\s+build\/(bench\/\S+)\.js/g)].map(([, name]) => `${name}.ts`),
        ...[...text.matchAll(/npx carillon (\w+)/g)].map(([, name]) => `cli/commands/${name}.ts`)
      ]
      t.ok(sources.length > 0, `${title}: a command`)
      for (const source of sources) t.ok(existsSync(join(root, source)), `${title}: ${source}`)
    }
    const [opening = ''] = read('docs/performance.md').split(/^## /m)
    t.match(opening, `All figures are of ${(JSON.parse(read('package.json')) as { version: string }).version},`)
    t.ok(/AMD\s+EPYC|Intel\s+Xeon/.test(opening), 'a processor')
  }
)
