// test: slow
import t from 'tap'
import { type ConsumerObserver, runConsumers } from '../../../simulation/consumers/consumer-run.ts'
import { type ConsumerScenario, drawConsumerScenario } from '../../../simulation/consumers/consumer-scenario.ts'

const steady = { start: 'now', handlerTimeoutMs: 15_000, failsOnPoison: false, hasShortRuns: false } as const
const calm: ConsumerScenario = {
  seed: 1,
  hosts: 1,
  threads: 1,
  kind: 'plain',
  n: 1,
  limits: {},
  oldKeys: 30,
  followers: [{ name: 'group', isGroup: true, consumers: [[], []], ...steady }],
  events: ['rush']
}

async function brokenBy(onStart: NonNullable<ConsumerObserver['onStart']>): Promise<string[]> {
  const { violations } = await runConsumers(calm, { onStart })
  return [...new Set(violations.map(({ invariant }) => invariant))].sort()
}

t.test('consumers: a steady group on one host → no violations', async t => {
  t.same(await brokenBy(() => {}), [])
})

t.test('I40, I44, I45: the copy ignores deletes → it differs, changes wait, and `behind` is wrong', async t => {
  t.same(await brokenBy((_, [follower]) => void (follower!.copy.delete = () => false)), ['I40', 'I44', 'I45'])
})

t.test('I42, I43: a key gets its first value again, without a mark → order and repetition are reported', async t => {
  const broken = await brokenBy((_, [follower]) => {
    const begin = follower!.begin.bind(follower)
    // From its third change on, a key seems to get its first one again.
    follower!.begin = (process, change) => {
      const [first, second] = follower!.calls.get(change.key) ?? []
      if (second === undefined) return begin(process, change)
      return begin(process, first!.change)
    }
  })
  t.same(
    broken.filter(invariant => invariant === 'I42' || invariant === 'I43'),
    ['I42', 'I43']
  )
})

t.test('I29: consumers that hang, throw and die while a host is killed, twice → the same history', async t => {
  const consumers = [['hangs', 'dies'], ['throws', 'leaves'], ['slow']] as const
  const scenario: ConsumerScenario = {
    ...calm,
    hosts: 3,
    n: 3,
    followers: [
      { name: 'feed', isGroup: false, consumers: [['breaks', 'dies']], ...steady },
      { name: 'group', isGroup: true, consumers, ...steady }
    ],
    events: ['kill']
  }
  const [first, second] = await Promise.all([runConsumers(scenario), runConsumers(scenario)])
  t.same(second, first)
  t.not((await runConsumers({ ...scenario, seed: 2 })).traceHash, first.traceHash)
})

t.test('consumers: 1,000 seeds → each kind of event is in at least one run of twelve', async t => {
  const kinds = Array.from({ length: 1_000 }, (_, seed) => [...new Set(drawConsumerScenario(seed).events)]).flat()
  const rare = [...new Set(kinds)].filter(kind => kinds.filter(each => each === kind).length < 1_000 / 12)
  t.same([new Set(kinds).size, rare], [19, []])
})
