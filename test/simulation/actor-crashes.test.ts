// test: slow, own process, seconds 300
import t from 'tap'
import { dataTree } from '../../actors/tree.ts'
import { vnode } from '../../actors/vnode/vnode.ts'
import { type Address, addressOf, hostOf, type Message, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { AnyBehaviour } from '../../runtime/actor.ts'
import { runScenario } from '../../simulation/run.ts'
import { drawScenario, type Scenario } from '../../simulation/scenario.ts'
import type { SimulatedCluster } from '../../simulation/cluster/simulated-cluster.ts'
import { actorsIn } from '../../runtime/supervision/supervision.ts'

/*
 * The actors that need a connection to NATS are not simulated. test/api/event-publisher.test.ts crashes those.
 */

const seeds = Number(process.env['CARILLON_SIMULATION_SEEDS'] ?? 2)
const hosts = 4
const planted = 'a planted bug'
/** An actor crashes when it next sends a message, so in the middle of some work. If it has none, it crashes after this time. */
const idleMsMax = 6_000

const actors = new Map<string, AnyBehaviour>(['vnode-0', 'vnode-1', 'vnode-2'].map(name => [name, vnode]))
for (const { name, behaviour } of actorsIn(dataTree(undefined))) actors.set(name, behaviour)

for (const behaviour of new Set(actors.values())) {
  const { receive } = behaviour
  behaviour.receive = (state, message, context) => {
    if (message.kind === 'crash') throw new Error(planted)
    return receive(state, message, context)
  }
}

/** Crashes each actor on two hosts, which stays within what the supervisor of a thread allows. */
function runWithCrashes(scenario: Scenario) {
  let cluster!: SimulatedCluster
  const doomed = new Set<Address>()
  const crash = (address: Address | undefined): void => {
    if (address === undefined || !doomed.delete(address)) return
    cluster.host(hostOf(address)).threads.get('data-0')!.system.signal(refTo<Message>(address), { kind: 'crash' })
  }
  const onCluster = (started: SimulatedCluster): void => {
    cluster = started
    const dice = cluster.random.fork('crashes')
    for (const [turn, name] of [...actors.keys()].flatMap(name => [name, name]).entries()) {
      const address = addressOf(threadAddressOf(`h${1 + (turn % hosts)}`, 'data-0'), name)
      const atMs = scenario.fromMs + dice.below(scenario.untilMs - scenario.fromMs - idleMsMax)
      cluster.simulation.at(atMs, () => void doomed.add(address))
      cluster.simulation.at(atMs + idleMsMax, () => crash(address))
    }
  }
  const outcome = runScenario(scenario, { onCluster, onMessage: ({ from }) => crash(from) })
  return { outcome, crashes: cluster.crashes }
}

for (let seed = 1; seed <= seeds; seed++)
  t.test(`isolation: each kind of actor of a data thread crashes under all workloads, seed ${seed} → no violations`, async t => {
    const drawn = drawScenario({ seed, hosts, minutes: 0.4, pauseMs: 200, faults: [], isConsistent: true, hasLocks: true })
    const { outcome, crashes } = runWithCrashes({
      ...drawn,
      // Requests in flight at a crashed actor may fail. The checker allows that only in a run with a fault; this one does nothing.
      faults: [{ kind: 'skew', host: 'h1', offsetMs: 0, atMs: drawn.fromMs, lastsMs: drawn.untilMs - drawn.fromMs }],
      threads: 1,
      hasFeeds: true,
      hasExpiry: true,
      hasClears: true,
      hasTallies: true,
      hasSets: true
    })
    t.same(new Set(crashes.map(({ actor }) => actor.split('.').at(-1))), new Set(actors.keys()))
    t.same(
      crashes.filter(({ error }) => !error.includes(planted)),
      [],
      'no other actor crashes'
    )
    t.same(
      outcome.violations.filter(({ text }) => !text.includes(planted)),
      []
    )
    t.ok(outcome.acknowledged > outcome.operations / 2, `${outcome.acknowledged} of ${outcome.operations} were acknowledged`)
  })
