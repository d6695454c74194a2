// test: slow
import t from 'tap'
import type { ScenarioOptions } from '../../simulation/scenario.ts'
import { runSeeds } from '../../simulation/seed-pool.ts'

t.test('seed pool: a run throws → an error that names its seed; the signal is aborted → no further runs', async t => {
  const short = { minutes: 0.02, faults: [], hosts: 3 }
  const broken = { seed: 7, ...short, workloads: ['no-such'] } as unknown as ScenarioOptions
  await t.rejects(runSeeds({ scenarios: [broken], threads: 1, onOutcome: () => {} }), /the simulation of seed 7 was aborted: ./)
  const stop = new AbortController()
  const ran: number[] = []
  await runSeeds({
    scenarios: [1, 2, 3].map(seed => ({ seed, ...short })),
    threads: 1,
    signal: stop.signal,
    onOutcome: ({ seed }) => {
      ran.push(seed)
      stop.abort()
    }
  })
  t.same(ran, [1])
})
