// test: seconds 300
import t from 'tap'
import { runConsumers } from '../../../simulation/consumers/consumer-run.ts'
import { drawConsumerScenario } from '../../../simulation/consumers/consumer-scenario.ts'

/** Seeds that have shown faults, with their settings. Those hold only while the scenario draws as it does. */
const seeds = {
  2: 'a poison key and a wiped host',
  6: 'a leave',
  7: 'a host that is away during an overflow',
  20: 'a pause past a purge',
  22: 'a slow handler in a consistent bucket',
  26: 'all hosts replaced while consumers are away',
  42: 'a partition that comes to the same host twice',
  89: 'a start from snapshots while a group keeps running',
  30: 'a slow handler'
}

for (const [seed, setting] of Object.entries(seeds))
  t.test(`I40 to I45: ${setting} (carillon simulate --consumers --seed ${seed} --placement spread) → no violations`, async t => {
    const { violations } = await runConsumers({ ...drawConsumerScenario(Number(seed)), placement: 'spread' })
    t.same(
      violations.slice(0, 3).map(({ invariant, text }) => `${invariant}: ${text}`),
      []
    )
  })
