import t from 'tap'
import type { Outcome } from '../../../simulation/run.ts'
import { faultKinds } from '../../../simulation/faults/fault-plan.ts'
import { drawScenario, type Scenario } from '../../../simulation/scenario.ts'
import { shrink } from '../../../simulation/shrink.ts'

/** A substitute for `runScenario` that reports a violation if `isFailing` returns true. */
function failingWhere(isFailing: (scenario: Scenario) => boolean) {
  return (scenario: Scenario): Outcome => ({
    seed: scenario.seed,
    events: 0,
    traceHash: '',
    operations: 0,
    acknowledged: 0,
    refused: 0,
    indeterminate: 0,
    healedMs: 0,
    undecided: 0,
    violations: isFailing(scenario) ? [{ invariant: 'I5', atMs: 20_000, key: undefined, text: 'lost' }] : []
  })
}

const scenario = drawScenario({ seed: 3, faults: faultKinds, minutes: 2 })
const [first, second] = scenario.faults.filter(({ kind }) => kind === 'kill' || kind === 'cut')

t.test('shrink: a failure needs two of many faults and one kind of client → only these remain', async t => {
  const kinds = new Set([first?.kind, second?.kind])
  const run = failingWhere(
    ({ faults, clients }) => [...kinds].every(kind => faults.some(fault => fault.kind === kind)) && clients.includes('recreate')
  )
  const { scenario: small, violation, runs } = await shrink(scenario, { run, runsMax: 400 })
  t.equal(small.faults.length, kinds.size)
  t.same(small.clients, ['recreate'])
  t.equal(small.operationsMax, 1)
  t.equal(violation.invariant, 'I5')
  t.ok(runs <= 400)
  t.ok(run(small).violations.length > 0)
})

t.test('shrink: a scenario that always fails → no faults, one client, calm weather, three hosts, little time', async t => {
  const { scenario: small } = await shrink(scenario, { run: failingWhere(() => true), runsMax: 400 })
  t.same(small.faults, [])
  t.equal(small.clients.length, 1)
  t.equal(small.hosts, 3)
  t.same([small.weather.loss, small.weather.duplication, small.weather.reordering], [0, 0, 0])
  t.ok(small.untilMs - small.fromMs <= 200)
})

t.test('shrink: a failure needs two acts of an operator → only these remain', async t => {
  const acts = (['backup', 'read', 'lose', 'purge'] as const).map((kind, seed) => ({ kind, seed }))
  const needed = [acts[0]!, acts[2]!]
  const run = failingWhere(candidate => needed.every(act => candidate.acts!.includes(act)))
  t.same((await shrink({ ...scenario, acts }, { run, runsMax: 400 })).scenario.acts, needed)
})

t.test('shrink: runsMax → respected; a scenario that never fails → RangeError', async t => {
  t.ok((await shrink(scenario, { run: failingWhere(() => true), runsMax: 5 })).runs <= 6)
  await t.rejects(shrink(scenario, { run: failingWhere(() => false), runsMax: 5 }), RangeError)
})
