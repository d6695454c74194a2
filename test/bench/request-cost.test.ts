// test: slow, alone, seconds 600
import t from 'tap'
import type { CostRow } from '../../bench/request-cost/comparison.ts'
import { answerOf } from '../../bench/targets/answer.ts'
import { root } from '../project/checkout.ts'

const linuxOnly = { skip: process.platform !== 'linux' && 'needs Linux' }
const hasThreadNames = Number.parseInt(process.versions.node, 10) >= 24
const briefly = ['--against', root, '--no-control', '--keys', '500', '--seconds', '1', '--loads', 'mixed8']

for (const choices of [
  '--door nats --bucket plain --values json --warm 1',
  '--door http --bucket plain --values json --warm 0',
  '--door client --warm 1',
  '--door embedded --values json --warm 1'
])
  t.test(`request cost ${choices} → right replies, the CPU of each kind of thread, and ratios`, linuxOnly, async t => {
    const rows = (await answerOf('request-cost.js', [...briefly, ...choices.split(' ')])).rows as unknown as CostRow[]
    t.strictSame(
      rows.map(({ build, failed }) => `${build}: ${failed}`),
      [`${root}: none`, 'checkout: none']
    )
    const { figures, ratios } = rows[1]!
    for (const name of ['all_us', 'p50_ms', 'p99_ms', 'per_second', 'rss_mb', 'disk_mb']) t.ok(ratios[name]! > 0, name)
    t.equal(figures['client_us']! > 0, /client|embedded/.test(choices), 'only the code of a build counts')
    t.equal(figures['nats_us']! > 0, !choices.includes('embedded'))
    if (hasThreadNames) t.ok(figures['data_us']! > 0 && figures['main_us']! > 0, JSON.stringify(figures))
  })
