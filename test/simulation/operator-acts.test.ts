// test: seconds 300
import t from 'tap'
import { keyOfText } from '../../model/key.ts'
import { type ActKind, actKinds } from '../../simulation/operator/act.ts'
import { Expected } from '../../simulation/operator/expected.ts'
import { runWithOperator } from '../../simulation/run.ts'
import { drawScenario, type Scenario } from '../../simulation/scenario.ts'
import type { MachineSnapshot, SimulatedCluster } from '../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../patterns.ts'

function scenarioOf(seed: number, kinds: readonly ActKind[]): Scenario {
  const acts = kinds.map((kind, index) => ({ kind, seed: seed + index }))
  return { ...drawScenario({ seed, hosts: 3, minutes: 0.02, faults: [] }), acts }
}

/** @returns the violations of a run in which `meddle` is called at each step of the operator */
async function violationsWith(kinds: readonly ActKind[], meddle: (step: string, cluster: SimulatedCluster) => void) {
  let cluster: SimulatedCluster
  const { violations } = await runWithOperator(scenarioOf(3, kinds), {
    onCluster: given => (cluster = given),
    onFault: (_, step) => meddle(step, cluster)
  })
  return violations
}

t.test('I36, I37, I38, I39: an operator carries out every kind of act → no violations', async t => {
  t.same((await runWithOperator(scenarioOf(1, actKinds))).violations, [])
})

for (const beside of ['spare', 'datacenter'] as const)
  t.test(`I36, I37, I38, I39: every kind of act beside a ${beside} → no violations`, async t => {
    // A new cluster has neither, so it comes last.
    const scenario = scenarioOf(2, [...actKinds.filter(kind => kind !== 'new-cluster'), 'new-cluster'])
    const acts = scenario.acts!.with(0, { ...scenario.acts![0]!, beside })
    t.same((await runWithOperator({ ...scenario, acts })).violations, [])
  })

t.test('I39: one of 5 hosts crashes every 4 s, and the others hear late of each start → its records stop growing', async t => {
  const scenario = drawScenario({
    seed: 512,
    hosts: 5,
    placement: 'spread',
    periods: 'product',
    minutes: 0.02,
    faults: [],
    acts: ['restarts']
  })
  t.same((await runWithOperator({ ...scenario, acts: scenario.acts!.slice(0, 1) })).violations, [])
})

t.test('I29: acts with backups in real files, twice → the same history', async t => {
  const scenario = scenarioOf(6, ['backup', 'clear', 'mirror', 'new-cluster', 'restore'])
  const [first, second] = await Promise.all([runWithOperator(scenario), runWithOperator(scenario)])
  t.same(first.violations, [])
  t.same(second, first)
})

t.test('I36: all disks are put back, and the operator does not know → the model reports it', async t => {
  let snapshots: MachineSnapshot[] = []
  const violations = await violationsWith(['clear', 'snapshot'], (step, cluster) => {
    const hosts = cluster.machines.map(({ name }) => name)
    if (step.startsWith('act 1')) snapshots = hosts.map(host => cluster.backUp(host))
    if (!step.startsWith('act 2')) return
    for (const host of hosts) cluster.kill(host, false)
    for (const [index, host] of hosts.entries()) cluster.restore(host, snapshots[index]!)
    for (const host of hosts) cluster.start(host)
  })
  fits(t, violations[0], { invariant: 'I36', text: /^after act 2/ })
})

t.test('I38: a host never answers again, and the operator does not know → a dead end is reported', async t => {
  const violations = await violationsWith(['snapshot'], (step, cluster) => {
    if (step.startsWith('act 1')) cluster.kill('h2', false)
  })
  fits(t, violations, [{ invariant: 'I38', text: /no command is left.*h2/ }])
})

t.test("the operator's model: a restore → lost values have to return, and deleted ones must not", async t => {
  const [lost, deleted] = [keyOfText('b', 'lost'), keyOfText('b', 'deleted')]
  const cluster = new Expected()
  cluster.set(deleted, ['x'])
  const backup = new Expected(cluster)
  backup.set(lost, ['y'])
  cluster.set(deleted, [], 'delete')
  cluster.restore(backup, 'b')
  t.same([cluster.mismatch(lost, ['y']), cluster.mismatch(deleted, [])], [undefined, undefined])
  t.match(cluster.mismatch(lost, []), /lacks y/)
  t.match(cluster.mismatch(deleted, ['x']), /shows x/)
})
