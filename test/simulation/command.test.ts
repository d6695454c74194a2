// test: slow, own process, seconds 240
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { periodDefaults } from '../../actors/ring/periods.ts'
import { drawScenario, type Scenario } from '../../simulation/scenario.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'
import { fits } from '../patterns.ts'

const folder = mkdtempSync(join(tmpdir(), 'carillon-simulate-'))
t.teardown(() => rmSync(folder, { recursive: true, force: true }))

const calm = ['--minutes', '0.05', '--faults', 'none', '--hosts', '3', '--clients', '2']

/** A scenario that loses data: all three machines lose their disks at almost the same time. @returns its file */
function dataLoss(): string {
  const scenario: Scenario = {
    ...drawScenario({ seed: 1, hosts: 3, minutes: 0.1, clients: 2, faults: [], workloads: ['set'] }),
    faults: ['h1', 'h2', 'h3'].map((host, index) => ({ kind: 'wipe', host, atMs: 11_000 + index, lastsMs: 300 })),
    healMsMax: 5_000
  }
  const file = join(folder, 'data-loss.json')
  writeFileSync(file, JSON.stringify(scenario))
  return file
}

t.test('simulate --seed 5 --json → one object as documented, the same in each run, exit 0', async t => {
  const [first, second, other] = [new TestTerminal(), new TestTerminal(), new TestTerminal()]
  t.equal(await run(first, 'simulate', '--seed', '5', ...calm, '--json'), 0)
  t.equal(await run(second, 'simulate', '--seed', '5', ...calm, '--json'), 0)
  t.equal(await run(other, 'simulate', '--seed', '6', ...calm, '--json'), 0)
  const report = JSON.parse(first.out) as Record<string, unknown>
  fits(t, report, { seed: 5, events: Number, trace_hash: /^\d+:[0-9a-f]{16}$/, operations: Number, acknowledged: Number })
  t.same(report['violations'], [])
  t.equal(second.out, first.out)
  t.not((JSON.parse(other.out) as Record<string, unknown>)['trace_hash'], report['trace_hash'])
})

t.test('simulate: by default teams and drawn periods; a stored scenario without them → spread, and the own periods', async t => {
  const hashOf = async (...words: string[]): Promise<string> => {
    const terminal = new TestTerminal()
    t.equal(await run(terminal, 'simulate', ...words, '--json'), 0)
    return JSON.parse(terminal.out).trace_hash
  }
  const drawn = drawScenario({ seed: 5, hosts: 4, minutes: 0.05, clients: 2, faults: [] })
  const { placement, periods, ...earlier } = drawn
  t.equal(placement, 'teams')
  t.ok(periods!.floors.roundMs < periodDefaults.floors.roundMs)
  const file = join(folder, 'earlier.json')
  writeFileSync(file, JSON.stringify(earlier))
  const flags = ['--seed', '5', ...calm, '--hosts', '4']
  const stored = await hashOf('--scenario', file)
  t.equal(await hashOf(...flags, '--placement', 'spread', '--periods', 'product'), stored)
  t.not(await hashOf(...flags, '--placement', 'spread'), stored)
})

t.test('simulate --acts clear → the report names the acts, and the trace has their steps', async t => {
  const [terminal, file] = [new TestTerminal(), join(folder, 'acts.txt')]
  t.equal(await run(terminal, 'simulate', '--seed', '3', ...calm, '--acts', 'clear', '--trace', file), 0)
  t.match(terminal.out, /then an operator: clear, clear/)
  t.ok(readFileSync(file, 'utf8').includes('==== act 5: clear'))
})

t.test('simulate --seeds 1..3 → a summary of all runs, exit 0', async t => {
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'simulate', '--seeds', '1..3', ...calm, '--threads', '2'), 0)
  t.match(terminal.out, /^3 runs, \d+ events \(\d+\/s\), \d+ acknowledged writes, 0 runs with violations\n$/)
})

t.test('simulate: a run loses data → the violations, and the command that reproduces them; exit 1', async t => {
  const file = dataLoss()
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'simulate', '--scenario', file), 1)
  t.match(terminal.out, /I\d+, at [\d.]+ s: /)
  t.match(terminal.err, new RegExp(`violations. Reproduce them with: carillon simulate --scenario ${file}`))
  const json = new TestTerminal()
  t.equal(await run(json, 'simulate', '--scenario', file, '--json'), 1)
  const { violations } = JSON.parse(json.out) as { violations: { invariant: string; at_ms: number; text: string }[] }
  fits(t, violations[0], { invariant: /^I\d+$|^no actor crashes$/, at_ms: Number, text: String })
})

t.test('simulate --trace FILE → every message and fault of the run, ordered by time', async t => {
  const file = join(folder, 'trace.txt')
  t.equal(await run(new TestTerminal(), 'simulate', '--scenario', dataLoss(), '--trace', file), 1)
  const lines = readFileSync(file, 'utf8').trim().split('\n')
  const times = lines.map(line => Number.parseFloat(line))
  t.ok(times.every((time, index) => index === 0 || time >= times[index - 1]!))
  t.equal(lines.filter(line => / ==== .* wipe: host h\d/.test(line) && !line.includes('over:')).length, 3)
  t.ok(lines.some(line => /h\d\.data-\d\.vnode-\d+ .*minted set\/k\d \{\d+\.\d+:\d+=\d+/.test(line)))
})

t.test('simulate: an invalid flag → exit 2, with the allowed values', async t => {
  const cases: [string[], RegExp][] = [
    [['--faults', 'earthquake'], /Expected all, none, or any of delay, loss/],
    [['--workload', 'mixed'], /Expected all, or any of set, register/],
    [['--acts', 'panic'], /Expected all, none, or any of backup, restore/],
    [['--acts', 'all', '--datacenters', '2'], /single datacenter/],
    [['--jobs', '--clients', '3'], /--clients .*with --jobs/],
    [['--jobs', '--consumers'], /--jobs .*with --consumers/],
    [['--slow-hosts', '--periods', 'product'], /--periods .*with --slow-hosts/],
    [['--seeds', '9..1'], /Expected two seeds/],
    [['--minutes', '0'], /Expected a number above 0/],
    [['--seeds', '1..2', '--shrink'], /work with a single run/]
  ]
  for (const [words, expected] of cases) {
    const terminal = new TestTerminal()
    t.equal(await run(terminal, 'simulate', ...words), 2, words.join(' '))
    fits(t, terminal.err, expected)
  }
})
