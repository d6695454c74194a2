// test: quick
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import type { Message } from '../../bus/bus.ts'
import { addressOf, threadAddressOf } from '../../bus/bus.ts'
import { assert, costlyAssertions } from '../../model/assertion.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import { NeverRests, Simulation, type WorldOptions } from '../../simulation/index.ts'
import { throwsWith } from '../patterns.ts'
import { rootTree } from './repair/root-tree.ts'

/** Records when each message arrives, by its own clock. */
const journal: Behaviour<undefined, Message, string[]> = {
  kind: 'journal',
  start(entries, context) {
    entries.push(`started ${context.incarnation % 1_000_000} at ${context.now()}`)
    context.after(100, { kind: 'alarm' })
    return undefined
  },
  receive(_, { kind }, context) {
    entriesOf(context.resources).push(`${kind} at ${context.now()}`)
  }
}

const entriesOf = (resources: unknown): string[] => resources as string[]

const treeOf = (args: string[]) => rootTree({ type: 'actor', name: 'journal', behaviour: journal, args })

/** Two simulated hosts. The first one records the messages that it gets. */
function world(options: Partial<WorldOptions> = {}) {
  const simulation = new Simulation({ seed: 1, weather: { delayMinMs: 10, delayMaxMs: 10 }, ...options })
  const entries: string[] = []
  const start = () => simulation.host('a').thread('main', { resources: () => entries, tree: treeOf(entries) })
  start()
  const sender = simulation.host('b').thread('main')
  const to = { address: addressOf(threadAddressOf('a', 'main'), 'journal'), correlation: 0, incarnation: 0 }
  const tell = (kind: string) => sender.send(to, { kind })
  return { simulation, entries, start, tell }
}

t.test('simulation: a paused host → its timers and messages wait, and arrive in order once it resumes', async t => {
  const { simulation, entries, tell } = world()
  simulation.host('a').pause()
  tell('first')
  simulation.run(50)
  tell('second')
  simulation.run(500)
  t.same(entries, ['started 1 at 0'])
  simulation.host('a').resume()
  simulation.run(501)
  t.same(entries.slice(1).sort(), ['alarm at 500', 'first at 500', 'second at 500'])
  t.ok(entries.indexOf('first at 500') < entries.indexOf('second at 500'))
})

t.test('simulation: a host is killed and restarts → a new incarnation, without the old messages and timers', async t => {
  const { simulation, entries, start, tell } = world()
  tell('lost')
  simulation.at(5, () => simulation.host('a').kill())
  simulation.run(60)
  start()
  tell('found')
  simulation.run(300)
  t.same(entries, ['started 1 at 0', 'started 1 at 60', 'found at 70', 'alarm at 160'])
})

t.test('simulation: one thread of a host ends → the other one continues', async t => {
  const { simulation, entries } = world()
  const others: string[] = []
  simulation.host('a').thread('other', { resources: () => others, tree: treeOf(others) })
  simulation.host('a').endThread('main')
  simulation.run(200)
  t.same(entries, ['started 1 at 0'])
  t.same(others, ['started 1 at 0', 'alarm at 100'])
  t.throws(() => simulation.host('a').thread('other'), /already has a thread named other/)
})

t.test(
  'simulation: skew → the wall clock of one host moves, also for threads that start later; its monotonic clock does not',
  async t => {
    const { simulation } = world()
    const host = simulation.host('a')
    host.skew(3_600_000)
    const later = host.thread('later')
    const sound = simulation.host('b').threads.get('main')!.system
    for (const system of [host.threads.get('main')!.system, later]) {
      t.equal(system.clock.wallMs() - sound.clock.wallMs(), 3_600_000)
      t.equal(system.clock.now(), sound.clock.now())
    }
  }
)

t.test('I29: the same seed → the same history; another seed or an added note → another history', async t => {
  const run = (seed: number, note = false): string => {
    const { simulation, tell } = world({ seed, weather: { delayMinMs: 1, delayMaxMs: 90, loss: 0.3, reordering: 0.5 } })
    if (note) simulation.note('noted')
    for (let sent = 0; sent < 50; sent++) {
      tell(`m${sent}`)
      simulation.run(sent * 10)
    }
    return simulation.traceHash
  }
  t.equal(run(1), run(1))
  t.not(run(1), run(2))
  t.not(run(1), run(1, true))
})

t.test('simulation: events → counts handled messages and fired timers, including those of hosts that died later', async t => {
  const { simulation, tell } = world()
  tell('one')
  tell('two')
  simulation.run(200)
  t.equal(simulation.events, 3)
  simulation.host('a').kill()
  t.equal(simulation.events, 3)
})

t.test('simulation: watch → shows every message with its contents, until it is turned off', async t => {
  const { simulation, tell } = world()
  const seen: string[] = []
  simulation.watch(({ message, isArrival }) => void seen.push(`${message.kind} ${isArrival}`))
  tell('one')
  simulation.run(20)
  simulation.watch(undefined)
  tell('two')
  simulation.run(40)
  t.same(seen, ['one false', 'one true'])
})

t.test('simulation: two actors send a message back and forth at the same time for ever → NeverRests', async t => {
  const addressed = (host: string) => ({
    address: addressOf(threadAddressOf(host, 'main'), 'echo'),
    correlation: 0,
    incarnation: 0
  })
  const echo: Behaviour<undefined, Message, string> = {
    kind: 'echo',
    start: () => undefined,
    receive: (_, message, context) => context.signal(addressed(context.host === 'a' ? 'b' : 'a'), message)
  }
  const simulation = new Simulation({ seed: 1, encode: false })
  const child = { type: 'actor', name: 'echo', behaviour: echo, args: '' } as const
  for (const host of ['a', 'b']) simulation.host(host).thread('main', { tree: rootTree(child) })
  simulation.run(10)
  simulation.host('a').threads.get('main')!.system.signal(addressed('b'), { kind: 'ball' })
  t.throws(() => simulation.run(2_000), NeverRests)
  t.throws(() => simulation.runUntil(() => false, 2_000), NeverRests)
})

t.test('examples/simulated-actors → prints the same in each run, as docs/runtime.md shows', async t => {
  const program = fileURLToPath(new URL('../../examples/simulated-actors/main.js', import.meta.url))
  const run = async () => (await promisify(execFile)(process.execPath, [program])).stdout
  const printed = await run()
  t.match(printed, /^seed 1: Momo, asked for \d+ times; \d+ ms later, trace \d+:[0-9a-f]{16}\nseed 2: /)
  t.equal(await run(), printed)
  t.ok(readFileSync('docs/runtime.md', 'utf8').includes(printed), 'the document shows what it prints')
})

t.test(
  'simulation: an actor breaks a costly invariant → the run ends, although a supervisor would restart the actor',
  async t => {
    const simulation = new Simulation({ seed: 1 })
    const receive = (): void => assert(!costlyAssertions.areOn, 'the books balance')
    const tree = rootTree({ type: 'actor', name: 'clerk', behaviour: { ...journal, receive }, args: [] })
    simulation.host('a').thread('main', { tree })
    throwsWith(t, () => simulation.run(1_000), { name: 'BrokenInvariant', message: /clerk crashed: .*the books balance/ })
  }
)
