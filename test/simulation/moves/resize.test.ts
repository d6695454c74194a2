// test: slow, seconds 200
import t from 'tap'
import { faultKinds } from '../../../simulation/faults/fault-plan.ts'
import { type Outcome, runScenario } from '../../../simulation/run.ts'
import { drawScenario, type Scenario } from '../../../simulation/scenario.ts'

const seeds = Number(process.env['CARILLON_RESIZE_SEEDS'] ?? 4)
const shortened = { hosts: 3, minutes: 0.6, pauseMs: 400, course: 'resize' } as const
const drawn = (seed: number): Scenario => drawScenario({ ...shortened, seed, faults: faultKinds })

t.test('resize course: the same seed → the same course; new hosts have faults, and no other host joins or leaves', async t => {
  const seen = { calm: 0, faulty: 0, newcomers: 0, planned: 0, waiting: 0 }
  for (let seed = 1; seed <= 100; seed++) {
    const scenario = drawn(seed)
    t.same(drawn(seed), scenario)
    const { course, faults } = scenario
    t.ok(course !== undefined && new Set(course.leaving).size === 2)
    if (faults.length === 0) seen.calm++
    else seen.faulty++
    if (/"h[45]"/.test(JSON.stringify(faults))) seen.newcomers++
    if (course?.isPlanned === true) seen.planned++
    if (course?.asksFirst === true) seen.waiting++
    t.notOk(faults.some(({ kind }) => ['join', 'leave', 'remove', 'replace', 'weight'].includes(kind)))
    t.notOk(faults.some(fault => ['wipe', 'restore'].includes(fault.kind) && 'host' in fault && /h[45]/.test(fault.host)))
  }
  t.ok(
    Object.values(seen).every(count => count >= 10),
    JSON.stringify(seen)
  )
})

t.test(
  `I5, I18: 3 hosts under load, all faults, ${seeds} seeds → each grows to 5 hosts and shrinks to 3, without violations`,
  async t => {
    for (let seed = 1; seed <= seeds; seed++) {
      const { violations, course, acknowledged }: Outcome = runScenario(drawn(seed))
      t.same(
        violations.map(({ invariant, text }) => `${invariant}: ${text}`),
        [],
        `seed ${seed}`
      )
      t.ok(course?.grownMs !== undefined && course.shrunkMs !== undefined && course.grownMs < course.shrunkMs)
      t.ok(acknowledged > 20, `${acknowledged} writes were acknowledged`)
    }
  }
)

t.test('resize course: no planned faults, but a host is isolated → failed requests count as violations', async t => {
  const calm: Scenario = { ...drawScenario({ ...shortened, seed: 1, faults: [] }), faults: [] }
  const { violations } = runScenario(calm, {
    onCluster: ({ simulation, network }) => simulation.at(calm.fromMs + 1_000, () => network.isolate('h1'))
  })
  t.ok(violations.some(({ invariant }) => invariant === 'no request fails'))
})

t.test('resize course: the new hosts are isolated → a violation says that they do not join', async t => {
  const scenario: Scenario = { ...drawn(1), healMsMax: 10_000 }
  const { violations, course } = runScenario(scenario, {
    onCluster({ simulation, network }) {
      const isolate = (): void => ['h4', 'h5'].forEach(name => network.isolate(name))
      simulation.at(1, isolate)
      simulation.at(scenario.untilMs + 1, isolate)
    }
  })
  t.equal(course?.grownMs, undefined)
  t.match(violations.map(({ text }) => text).join('\n'), /the new hosts have not joined 10 s after all faults were healed/)
})
