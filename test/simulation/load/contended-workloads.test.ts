// test: slow, seconds 240
import t from 'tap'
import { limits } from '../../../model/limits.ts'
import { runScenario } from '../../../simulation/run.ts'
import { drawScenario, type Scenario } from '../../../simulation/scenario.ts'
import type { SeenMessage } from '../../../simulation/cluster/watched-system.ts'
import type { WorkloadName } from '../../../simulation/clients/workload.ts'

function scenario(seed: number, workloads: readonly WorkloadName[]): Scenario {
  return drawScenario({ seed, hosts: 3, minutes: 0.05, clients: workloads.length, faults: [], workloads })
}

t.test(
  'one winner, I5, I8: several clients write on the same condition, no faults → one succeeds, the others are refused',
  async t => {
    for (const seed of [1, 2]) {
      const { acknowledged, refused, indeterminate, violations } = runScenario(scenario(seed, ['conditional', 'increment']))
      t.same(violations, [], `seed ${seed}`)
      t.ok(acknowledged > 50 && refused > 50, `${acknowledged} acknowledged, ${refused} refused`)
      t.equal(indeterminate, 0)
    }
  }
)

t.test(
  'no key disturbs another: a key is filled with the largest values → further writes are refused, and it can be read and emptied',
  async t => {
    let bytesMax = 0
    const onMessage = ({ message }: SeenMessage): void => {
      const { siblings } = message as { siblings?: Uint8Array }
      bytesMax = Math.max(bytesMax, siblings?.length ?? 0)
    }
    const { refused, violations } = runScenario({ ...scenario(1, ['large']), pairBytesMax: 32_768 }, { onMessage })
    t.same(violations, [])
    t.ok(refused > 0, `${refused} writes were refused`)
    const { keyRecordBytesMax } = limits
    t.ok(bytesMax > 0.9 * keyRecordBytesMax && bytesMax <= keyRecordBytesMax, `the largest record had ${bytesMax} bytes`)
  }
)
