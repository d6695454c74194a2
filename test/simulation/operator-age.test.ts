// test: soak, seconds 900
import t from 'tap'
import { runWithOperator } from '../../simulation/run.ts'
import { drawScenario } from '../../simulation/scenario.ts'

t.test('I39: one of 3 hosts crashes 2,000 times, and writes a key in each run → the record stops growing', async t => {
  const calm = { ...drawScenario({ seed: 3, hosts: 3, minutes: 0.02, faults: [] }), threads: 1, partitions: 8, encodes: false }
  const { violations } = await runWithOperator({ ...calm, acts: [{ kind: 'restarts', seed: 1, times: 2_000 }] })
  t.same(violations, [])
})
