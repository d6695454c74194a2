import { setTimeout as wait } from 'node:timers/promises'
import { systemClock } from '../../runtime/system-clock.ts'
import { VirtualClock } from '../../runtime/virtual-clock.ts'
import { ask, cpuNs } from '../question.ts'
import { ping, startPairs } from './bench-system.ts'

/* `node --expose-gc build/bench/runtime/tell.js [--ms 100] [--seconds 1] [--json]` */
await ask('What does it cost to send a message to an actor in the same thread, and to handle it?', async bench => {
  for (const [pairs, inFlight] of [
    [1, 1],
    [1, 100],
    [500, 2]
  ] as const) {
    const clock = new VirtualClock()
    const { system, countdown, actors } = startPairs(clock, pairs)
    bench.measure(`${pairs * 2} actors, ${inFlight} messages each in flight`, operations => {
      countdown.left = operations
      for (const to of actors) for (let each = 0; each < inFlight; each++) system.send(to, ping)
      clock.advance(1)
      if (countdown.left > 0) throw new Error(`${countdown.left} messages were not handled`)
    })
  }
  const clock = new VirtualClock()
  const { system, countdown, actors } = startPairs(clock, 1)
  bench.measure('2 actors, each replies to `replyTo`', operations => {
    countdown.left = operations
    system.send(actors[0]!, { kind: 'ping', replyTo: actors[1]! })
    clock.advance(1)
  })
  // The same with real time, where the event loop runs between turns.
  for (const inFlight of [1, 100]) {
    const { system, countdown, actors } = startPairs(systemClock, 1)
    countdown.left = Number.POSITIVE_INFINITY
    for (const to of actors) for (let each = 0; each < inFlight; each++) system.send(to, ping)
    const handled = (): number => system.describe().children.reduce((sum, { mailbox }) => sum + mailbox.handled, 0)
    await wait(300)
    const [before, used] = [handled(), cpuNs()]
    await wait(bench.option('seconds', 1) * 1_000)
    const operations = handled() - before
    bench.row({ what: `2 actors, ${inFlight} each, on the event loop`, cpu_ns: (cpuNs() - used) / operations, operations })
    await system.stop()
  }
})
