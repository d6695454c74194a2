// test: slow, own process, seconds 300
import t from 'tap'
import { Bucket } from '../../../api/client/bucket.ts'
import { runOutage } from '../../../simulation/outages/outage-run.ts'
import { drawOutageScenario, type OutageScenario } from '../../../simulation/outages/outage-scenario.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'

t.test('I29, I60: carillon simulate --outages → no violations, and a seed repeats its history', async t => {
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'simulate', '--outages', '--seed', '1', '--json'), 0)
  const report = JSON.parse(terminal.out)
  t.ok(report.writes > 100)
  t.equal((await runOutage(drawOutageScenario(1))).traceHash, report.trace_hash)
})

const settings: Readonly<Record<string, Partial<OutageScenario>>> = {
  'a host is cut off for long': { how: 'cut', obstacle: 'none', returns: 'late' },
  'a host returns as it is removed': { how: 'pause', obstacle: 'none', returns: 'early' },
  'a survivor lacks the setting, and an operator acts on full disks': { how: 'kill', obstacle: 'setting', returns: 'late' },
  'a bucket has w = 1, and the host returns to full disks': { how: 'cut', obstacle: 'w=1', returns: 'early' }
}
for (const [name, setting] of Object.entries(settings))
  t.test(`I10, I12, I32, I60: ${name} → no violations`, async t => {
    const { violations, refused } = await runOutage({ ...drawOutageScenario(2), ...setting })
    t.strictSame(violations, [])
    t.equal(refused > 0, setting.obstacle !== 'none')
  })

t.test('I60: healing is due only after the disks are full → reported', async t => {
  const { violations } = await runOutage({ ...drawOutageScenario(2), obstacle: 'none', returns: 'early', healAfterMs: 150_000 })
  t.strictSame(
    violations.map(({ invariant }) => invariant),
    ['I60']
  )
})

t.test('I12: deletes are acknowledged, but not carried out → reported', async t => {
  t.capture(Bucket.prototype, 'delete', async () => ({}))
  const { violations } = await runOutage(drawOutageScenario(1))
  t.strictSame([...new Set(violations.map(({ invariant }) => invariant))], ['I12'])
})
