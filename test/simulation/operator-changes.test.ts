// test: seconds 300
import t from 'tap'
import type { SimulatedCluster } from '../../simulation/cluster/simulated-cluster.ts'
import type { Act } from '../../simulation/operator/act.ts'
import { runWithOperator } from '../../simulation/run.ts'
import { drawScenario } from '../../simulation/scenario.ts'
import { fits } from '../patterns.ts'

/** @param meddle is called at each step of the operator @returns the violations, and the operator's steps as one text */
async function play(hosts: number, act: Act, meddle?: (step: string, cluster: SimulatedCluster) => void) {
  const calm = drawScenario({ seed: act.seed, hosts, minutes: 0.02, faults: [], workloads: ['set'], clients: 1 })
  const steps: string[] = []
  let cluster: SimulatedCluster
  const { violations } = await runWithOperator(
    { ...calm, acts: [act] },
    {
      onCluster: given => (cluster = given),
      onFault(_, step) {
        steps.push(step)
        meddle?.(step, cluster)
      }
    }
  )
  return { violations, steps: steps.join('\n') }
}

const shortMoves = [
  ['leave', 'tight', 11, undefined, 'it is refused, and done with larger disks', /^refused: /m],
  ['join', 'tight', 15, 'enlarge', 'the newcomers wait until their disks are larger', /^health: h5/m],
  ['remove', 'shrinks', 21, 'take back', 'it waits, is taken back, and done later', /^the operator takes back/m],
  ['replace', 'forced', 24, 'take back', 'it waits, is taken back, and done later', /^the operator takes back/m],
  ['weight', 'shrinks', 29, undefined, 'health names the lack of room until writes work again', /^health: /m],
  ['n', 'forced', 32, 'delete', 'deletes make room', /^the operator deletes/m]
] as const

for (const [move, shortage, seed, firstRemedy, result, step] of shortMoves)
  t.test(`I57: 4 hosts, the move ${move} with the shortage ${shortage} → ${result}`, async t => {
    const { violations, steps } = await play(4, { kind: 'full-disks', seed, move, shortage, ...(firstRemedy && { firstRemedy }) })
    t.same(violations, [])
    t.ok(step.test(steps), steps)
  })

t.test('I57: other files take the last byte of each disk after a refusal → the failed delete is reported', async t => {
  const { violations } = await play(4, { kind: 'full-disks', seed: 11, move: 'leave', shortage: 'tight' }, (step, cluster) => {
    if (step.startsWith('refused')) for (const { disk } of cluster.machines) disk.otherBytes += disk.freeBytes
  })
  fits(t, violations[0], { invariant: 'I57', text: /^a delete fails/ })
})

t.test(
  'I58: 3 hosts move to three zones, and one of three more has a wrong zone → it is corrected, and teams remain',
  async t => {
    const { violations, steps } = await play(3, { kind: 'wrong-zone', seed: 1 })
    t.same(violations, [])
    t.match(steps, /^health: h7/m)
  }
)

t.test('I58: a newcomer has a wrong dc → health names it, and nothing is owed to that datacenter', async t => {
  const { violations, steps } = await play(3, { kind: 'wrong-dc', seed: 1 })
  t.same(violations, [])
  t.match(steps, /^health: h4/m)
})

t.test('I38: a newcomer with a wrong dc founds that datacenter, and the operator does not know → it is reported', async t => {
  const { violations } = await play(3, { kind: 'wrong-dc', seed: 1 }, (step, cluster) => {
    if (step.startsWith('h4 is launched')) Object.assign(cluster.machine('h4'), { founds: true })
  })
  fits(t, violations.at(-1), { invariant: 'I38', text: /^health does not say that h4 is misplaced/ })
})
