import t from 'tap'
import { SeededRandom } from '../../runtime/random.ts'
import { planFaults } from '../../chaos/faults.ts'
import { faultKinds, readOptions, UsageError } from '../../chaos/options.ts'

const spanMs = 600_000

t.test('chaos schedule: ten minutes → every kind of fault, the same ones for the same seed', async t => {
  const plan = planFaults(faultKinds, 5, spanMs, new SeededRandom(1))
  t.same(planFaults(faultKinds, 5, spanMs, new SeededRandom(1)), plan)
  t.not(JSON.stringify(planFaults(faultKinds, 5, spanMs, new SeededRandom(2))), JSON.stringify(plan))
  t.same(new Set(plan.map(({ kind }) => kind)), new Set(faultKinds))
  t.ok(plan.every(({ atMs }) => atMs < spanMs))
  t.ok(plan.every(({ hosts, count }) => count >= 1 && count <= hosts.length && new Set(hosts).size === hosts.length))
  t.ok(plan.every(({ cuts }) => cuts.every(({ from, to }) => from !== to)))
})

t.test('chaos schedule: one-way and non-transitive cuts → one direction of a link, or both directions of one pair', async t => {
  const plan = planFaults(['one-way', 'non-transitive'], 5, spanMs, new SeededRandom(3))
  for (const { kind, cuts } of plan) {
    const isBothWays = cuts.every(cut => cuts.some(other => other.from === cut.to && other.to === cut.from))
    if (kind === 'one-way') t.notOk(isBothWays)
    else t.ok(isBothWays && cuts.length === 2)
  }
})

t.test('chaos options: an invalid value → an error that names it; no seed → a random one', async t => {
  t.throws(() => readOptions(['--faults', 'kill,flood']), /flood/)
  t.throws(() => readOptions(['--hosts', '2']), /from 3 to 9/)
  t.throws(() => readOptions(['--scenario', 'resize', '--hosts', '4']), /from 5 to 9/)
  t.ok(readOptions(['--scenario', 'resize', '--kills']).kills)
  t.equal(readOptions(['--scenario', 'hanging-disk']).hosts, 3)
  t.equal(readOptions(['--scenario', 'narrow-link']).datacenters, 2)
  t.throws(
    () => readOptions(['--scenario', 'x']),
    new UsageError('--scenario is x: expected one-down, two-down, pair-cut, frozen, hanging-disk, slow-disk, wiped')
  )
  t.same(readOptions(['--faults', 'kill,power', '--minutes', '0.5', '--seed', '7']).faults, ['kill', 'power'])
  t.type(readOptions([]).seed, 'number')
})
