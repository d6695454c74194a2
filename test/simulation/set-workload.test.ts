// test: slow, seconds 300
import t, { type Test } from 'tap'
import { type Outcome, runScenario } from '../../simulation/run.ts'
import { drawScenario, type Scenario } from '../../simulation/scenario.ts'

const seeds = Number(process.env['CARILLON_SIMULATION_SEEDS'] ?? 12)
const firstSeed = Number(process.env['CARILLON_SIMULATION_FIRST_SEED'] ?? 1)

function scenario(seed: number, change: Partial<Scenario> = {}): Scenario {
  return { ...drawScenario({ seed, hosts: 3, minutes: 0.2, clients: 4, faults: [], workloads: ['set'] }), ...change }
}

function sweep(t: Test, run: (seed: number) => Outcome): void {
  let acknowledged = 0
  let events = 0
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const outcome = run(seed)
    acknowledged += outcome.acknowledged
    events += outcome.events
    if (outcome.violations.length > 0) {
      t.fail(`seed ${seed}; replay with CARILLON_SIMULATION_SEEDS=1 CARILLON_SIMULATION_FIRST_SEED=${seed}`, {
        violations: outcome.violations.slice(0, 3)
      })
    }
  }
  t.ok(acknowledged > seeds * 30, `${acknowledged} writes were acknowledged in ${events} events`)
}

t.test(
  'I5, I7: 3 hosts, delayed and reordered messages → no acknowledged value is lost, and no replaced one returns',
  async t => {
    const weather = { delayMinMs: 0.1, delayMaxMs: 20, reordering: 0.3, loss: 0, duplication: 0 }
    sweep(t, seed => runScenario(scenario(seed, { weather })))
  }
)

t.test(
  'I5, I6, I7: 3 hosts, unreliable network, hosts killed and without power → no acknowledged value is lost, no replaced one returns',
  async t => {
    sweep(t, seed => {
      const faults = ['delay', 'loss', 'duplication', 'reordering', 'kill', 'power'] as const
      return runScenario(drawScenario({ seed, hosts: 3, minutes: 0.2, clients: 4, faults, workloads: ['set'] }))
    })
  }
)

t.test('I8: half of all messages arrive twice → no write is applied twice', async t => {
  const weather = { delayMinMs: 0.1, delayMaxMs: 20, reordering: 0.5, loss: 0, duplication: 0.5 }
  sweep(t, seed => runScenario(scenario(seed, { weather })))
})
