import t from 'tap'
import type { BenchReport } from '../../../bench/peers/report.ts'
import { fits } from '../../patterns.ts'
import { program } from './program.ts'

t.test('bench --sustained: a temporary cluster → intervals, and the time until the hosts are idle', async t => {
  const { out, err } = await program([
    'bench',
    '--sustained',
    '0.05',
    '--op',
    'mixed',
    '--in-flight',
    '8',
    '--door',
    'nats',
    '--keys',
    '50',
    '--hosts',
    '1',
    '--json'
  ])
  const report = JSON.parse(out) as BenchReport
  fits(t, report, { run: 'sustained', seconds: 3, keys: 50 })
  t.equal(report.rows.length, 1)
  const [{ sustained, op, in_flight }] = report.rows as [BenchReport['rows'][0]]
  fits(t, report.rows[0], { door: 'nats', promise: /puts without a context$/ })
  t.same([op, in_flight], ['mixed', 8])
  t.equal(sustained?.intervals.length, 6)
  t.equal(sustained!.rest?.is_reached, true, 'the hosts became idle')
  t.ok(sustained!.slowest.throughput <= sustained!.median.throughput)
  t.match(err, 'waiting until it is idle')
})
