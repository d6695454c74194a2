// test: slow, seconds 300
import t from 'tap'
import { faultKinds } from '../../simulation/faults/fault-plan.ts'
import { actKinds } from '../../simulation/operator/act.ts'
import { runScenario, runWithOperator } from '../../simulation/run.ts'
import { drawScenario } from '../../simulation/scenario.ts'

t.test('I16: a disk is put back to the time before a newcomer came → that newcomer does not count as gone', async t => {
  const scenario = drawScenario({ seed: 908_532_460, minutes: 0.25, threads: 5, faults: faultKinds })
  t.ok(scenario.faults.some(({ kind }) => kind === 'restore'))
  t.strictSame(runScenario(scenario).violations, [])
})

t.test('I57: the successor of a dead host has no room for a partition, even above its mark → the plan is refused', async t => {
  const scenario = drawScenario({ seed: 908_532_451, minutes: 0.25, threads: 4, faults: faultKinds, acts: actKinds })
  const steps: string[] = []
  const { violations } = await runWithOperator(
    { ...scenario, acts: scenario.acts!.slice(0, 2) },
    { onFault: (_, step) => void steps.push(step) }
  )
  t.strictSame(violations, [])
  t.ok(/^gone for good: h10\nreplace h10 h16, with the shortage tight$.*^refused: /ms.test(steps.join('\n')), steps.join('\n'))
})
