// test: quick
import assert from 'node:assert/strict'
import t from 'tap'
import { plotSvg } from '../../../bench/peers/plot.ts'
import { ratiosOf } from '../../../bench/peers/ratios.ts'
import type { BenchReport } from '../../../bench/peers/report.ts'
import { markdownBench } from '../../../bench/peers/report-markdown.ts'
import { formatBench } from '../../../bench/peers/report-text.ts'
import { judgedTargets } from '../../../bench/peers/targets.ts'
import { tickStep } from '../../../bench/peers/svg.ts'
import fc from '../../properties.ts'
import { fits, including } from '../../patterns.ts'
import { promised, round, row } from './rows.ts'

const rows = [
  row('carillon', 'put', 64, [round(1_000)], { promised }),
  row('redis', 'put', 64, [round(500)], {
    ...{ mode: 'shared <connection>', in_flight: null, rate: 5_000, errors: 3, errors_by_code: { timeout: 3 } },
    cpu_us_per_op: { client: 1, hosts: null, nats: null, peer: 30 }
  }),
  row('nats', 'request', 1, [round(3_000)])
]
const skipped = [{ peer: 'etcd', reason: 'etcd is not on the PATH', is_failure: false }]
const report: BenchReport = {
  run: 'full',
  machine: { cpu: 'a "CPU"', cores: 2, memory_gb: 4, os: 'Linux', node: '20' },
  ...{ value_bytes: 100, keys: 10_000, zipf: 0.99, seconds: 5, rounds: 3 },
  systems: [
    { system: 'carillon', version: '1', less: '' },
    { system: 'redis', version: '7.0', less: 'keeps nothing' }
  ],
  rows,
  skipped,
  ratios: ratiosOf([rows[0]!, row('redis', 'put', 64, [round(500, 4, null)])]),
  targets: judgedTargets(rows, 100, skipped)
}

t.test('text report: machine, rows, ratios, targets and skipped peers', async t => {
  const text = formatBench(report)
  for (const part of ['2 × a "CPU"', 'zipf 0.99', '1,000', '5,000/s', '3 timeout', '–', 'carillon ÷ peer', '2 ×', '30.0'])
    fits(t, text, including(part))
  for (const part of ['redis 7.0: keeps nothing', 'etcd was skipped: etcd is not on the PATH', 'not measured: etcd was skipped'])
    fits(t, text, including(part))
})

t.test('Markdown report: the same tables, with as many cells in each line as in the head', async t => {
  const text = markdownBench(report)
  for (const part of [
    'redis 7.0',
    '| 1,000 |',
    '5,000/s',
    '- redis keeps nothing.',
    '- etcd was skipped: etcd is not on the PATH.'
  ])
    fits(t, text, including(part))
  const tables = text.split('\n\n').filter(part => part.startsWith('|'))
  t.equal(tables.length, 3)
  for (const each of tables) {
    const cells = each
      .split('\n')
      .filter(line => line !== '')
      .map(line => line.replaceAll('\\|', '').split('|').length)
    t.equal(new Set(cells).size, 1, each.slice(0, 40))
  }
})

const interval = { from_s: 0, throughput: 1_234, p50_ms: 1, p99_ms: 2, max_ms: 3, errors: 0 }
const slowest = { ...interval, from_s: 10, throughput: 617, p99_ms: 44 }
const sustained = row('carillon', 'put', 256, [round(1_000)], {
  sustained: {
    ...{ seconds: 20, interval_seconds: 10, intervals: [interval, slowest], median: interval, slowest },
    rest: { seconds: 6.5, is_reached: true },
    cpu_us_per_op_after_load: { client: 0, hosts: 21.5, nats: 0, peer: null }
  }
})

t.test('report of a sustained load: median and slowest interval, then all intervals', async t => {
  const changed: BenchReport = { ...report, run: 'sustained', seconds: 20, rounds: 1, rows: [sustained], ratios: [], targets: [] }
  for (const text of [formatBench(changed), markdownBench(changed)])
    for (const part of ['one load of 0.33 minutes each', '1,234', '617', '44.0', '6.5', '21.5', 'intervals of 10 s'])
      fits(t, text, including(part))
})

t.test('report of a quick run: each format warns that its figures are a first look', async t => {
  const changed: BenchReport = { ...report, run: 'quick', rounds: 3, seconds: 1 }
  for (const text of [formatBench(changed), markdownBench(changed), plotSvg(changed)])
    t.match(text, 'QUICK RUN: median of at most 3 rounds of 1 s')
  for (const text of [formatBench(changed), markdownBench(changed)]) t.match(text, 'Leave out --quick')
  t.notMatch(formatBench(report), /quick/i)
})

t.test('plot: every system, operation and load, as well-formed SVG for light and dark backgrounds', async t => {
  const svg = plotSvg(report)
  for (const part of [
    '<svg xmlns=',
    'viewBox=',
    'prefers-color-scheme: dark',
    'operations per second',
    'put, 64 in flight',
    'put, 5000 per second'
  ])
    fits(t, svg, including(part))
  t.match(svg, 'redis, shared &lt;connection&gt;')
  t.match(svg, 'a &quot;CPU&quot;')
  t.notMatch(svg, /NaN|Infinity|undefined|request/)
  const open: string[] = []
  for (const [, end, name, alone] of svg.matchAll(/<(\/?)([a-z]+)[^>]*?(\/?)>/g)) {
    if (end === '/') t.equal(open.pop(), name)
    else if (alone !== '/') open.push(name!)
  }
  t.same(open, [])
  t.match(plotSvg({ ...report, rows: [] }), '</svg>', 'a report without rows')
})

t.test('plot: ticks are 1, 2 or 5 times a power of ten, about five of them', async t => {
  fc.assert(
    fc.property(fc.double({ min: 1e-3, max: 1e9, noNaN: true }), max => {
      const step = tickStep(max)
      assert.match(step.toExponential(3), /^(1|2|5)\.000e/)
      assert.ok(step * 5 >= max * 0.999 && step * 2 <= max * 1.001)
    })
  )
  t.equal(tickStep(0), 1)
})
