import { setTimeout as wait } from 'node:timers/promises'
import type { Ref } from '../../bus/bus.ts'
import type { AnyBehaviour, Behaviour } from '../../runtime/actor.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { ask, cpuNs } from '../question.ts'

/* `node build/bench/runtime/tell.js [--seconds 1] [--json]` lets two actors send pings to each other, on the event loop. */
const warmUpMs = 300
const ping = { kind: 'ping' } as const
type Other = () => Ref<typeof ping>

const player: Behaviour<{ readonly other: Other }, typeof ping, Other> = {
  kind: 'player',
  start: other => ({ other }),
  receive(state, _, context) {
    context.send(state.other(), ping)
  }
}

await ask('What does it cost to send a message to an actor in the same thread, and to handle it?', async bench => {
  for (const inFlight of [1, 100]) {
    const system = new ActorSystem<undefined>({
      host: 'bench',
      thread: 't',
      clock: systemClock,
      random: new SeededRandom(1),
      resources: undefined,
      log: silentLog,
      metrics: new MetricRegistry()
    })
    const names = ['one', 'two']
    const children = names.map(
      (name, at) => ({ type: 'actor', name, behaviour: player as AnyBehaviour, args: () => players[1 - at]! }) as const
    )
    system.start({ type: 'supervisor', name: 'root', strategy: 'one-for-one', intensity: 0, periodMs: 1_000, children })
    const players = names.map(name => system.lookup<typeof ping>(name)!)
    for (const to of players) for (let each = 0; each < inFlight; each++) system.send(to, ping)
    const handled = (): number => system.describe().children.reduce((sum, { mailbox }) => sum + mailbox.handled, 0)
    await wait(warmUpMs)
    const [before, used] = [handled(), cpuNs()]
    await wait(bench.option('seconds', 1) * 1_000)
    const operations = handled() - before
    bench.row({ what: `2 actors, ${inFlight} each, on the event loop`, cpu_ns: (cpuNs() - used) / operations, operations })
    await system.stop()
  }
})
