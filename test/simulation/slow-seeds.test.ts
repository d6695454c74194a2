// test: own process, seconds 300
import t from 'tap'
import { DiskHealth } from '../../model/membership/disk-health.ts'
import { runSlowHosts } from '../../simulation/slow-hosts/slow-run.ts'
import { drawSlowScenario, type SlowFault } from '../../simulation/slow-hosts/slow-scenario.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'

async function violatedBy(fault: SlowFault): Promise<string[]> {
  const episodes = [{ fault, isFlapping: false, isLoaded: false }]
  const { violations } = await runSlowHosts({ ...drawSlowScenario(17), episodes })
  return [...new Set(violations.map(({ invariant }) => invariant))]
}

t.test('I29, I54, I55: carillon simulate --slow-hosts → no violations, and a seed repeats its history', async t => {
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'simulate', '--slow-hosts', '--seed', '17', '--json'), 0)
  const report = JSON.parse(terminal.out)
  t.ok(report.writes > 10 && report.calls > 100)
  t.equal((await runSlowHosts(drawSlowScenario(17))).traceHash, report.trace_hash)
})

const seeds = {
  'a hanging disk fills the memory': 5,
  'a disk flaps, and its host is replaced': 13,
  'all disks stall, and then one is slow': 20,
  'a disk hangs, and its host leaves': 22,
  'twice the load of a narrow link': 33
}
for (const [setting, seed] of Object.entries(seeds)) {
  t.test(`I54, I55: ${setting} → no violations with seed ${seed} and spread`, async t => {
    t.strictSame((await runSlowHosts({ ...drawSlowScenario(seed), placement: 'spread' })).violations, [])
  })
}

t.test('I54: a hanging disk is never marked → reported', async t => {
  t.capture(DiskHealth.prototype, 'look', () => {})
  t.strictSame(await violatedBy('hanging-disk'), ['I54'])
})

t.test('I55: quick disks are marked → reported', async t => {
  t.capture(DiskHealth.prototype, 'look', function (this: DiskHealth) {
    this.degradation ??= { cause: 'disk_slow', isFull: false }
  })
  t.strictSame(await violatedBy('late-host'), ['I55'])
})
