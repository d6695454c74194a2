// test: own process, seconds 700
import { availableParallelism } from 'node:os'
import t from 'tap'
import type { Placement } from '../../model/ring/teams.ts'
import { faultKinds } from '../../simulation/faults/fault-plan.ts'
import { actKinds } from '../../simulation/operator/act.ts'
import type { Outcome } from '../../simulation/run.ts'
import type { ScenarioOptions } from '../../simulation/scenario.ts'
import { runSeeds } from '../../simulation/seed-pool.ts'

const seeds = Number(process.env['CARILLON_SIMULATION_SEEDS'] ?? 14)
const firstSeed = Number(process.env['CARILLON_SIMULATION_FIRST_SEED'] ?? 1)
const minutes = 0.25
/** One seed in this many goes on with an operator. */
const operatedShare = 7
/** Two seeds in this many have the placement of clusters that earlier releases have founded. */
const spreadShare = 11
const threadsMax = 2

function* scenarios(): Generator<ScenarioOptions> {
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++)
    yield { seed, minutes, placement: placementOf(seed), faults: faultKinds, acts: seed % operatedShare === 0 ? actKinds : [] }
}

function placementOf(seed: number): Placement {
  return seed % spreadShare < 2 ? 'spread' : 'teams'
}

t.test(
  `I5, I6, I7, I8, I9, I10, I12, I13, I15, I16, I18, I19, I31: 5 hosts, all workloads, all faults, ${seeds} seeds → no violations`,
  async t => {
    const outcomes: Outcome[] = []
    const threads = Math.min(threadsMax, availableParallelism())
    await runSeeds({ scenarios: scenarios(), threads, onOutcome: outcome => void outcomes.push(outcome) })
    t.equal(outcomes.length, seeds)
    for (const { seed, violations } of outcomes.toSorted((a, b) => a.seed - b.seed)) {
      if (violations.length === 0) continue
      t.fail(`seed ${seed}; replay: carillon simulate --seed ${seed} --minutes ${minutes} --placement ${placementOf(seed)}`, {
        violations: violations.slice(0, 3).map(({ invariant, text }) => `${invariant}: ${text}`)
      })
    }
    const sum = (figure: (outcome: Outcome) => number): number => outcomes.reduce((total, outcome) => total + figure(outcome), 0)
    t.equal(
      sum(outcome => outcome.undecided),
      0,
      'every history of a consistent key was checked'
    )
    const [acknowledged, operations] = [sum(outcome => outcome.acknowledged), sum(outcome => outcome.operations)]
    t.ok(
      acknowledged > operations / 3,
      `${acknowledged} of ${operations} writes were acknowledged, in ${sum(each => each.events)} events`
    )
  }
)
