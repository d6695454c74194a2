import { VirtualClock } from '../../runtime/virtual-clock.ts'
import { ask } from '../question.ts'
import { type BenchMessage, benchActorSpec, startSystem } from './bench-system.ts'

const roundMax = 10_000

/* `node --expose-gc build/bench/runtime/timer.js [--ms 100] [--json]` */
await ask('What does a timer cost an actor, if it is cancelled and if it fires?', bench => {
  for (const pending of [0, 10_000]) {
    const clock = new VirtualClock()
    const system = startSystem(clock, [benchActorSpec('a', {}), benchActorSpec('b', {})])
    const ref = system.lookup<BenchMessage>('a')!
    // Pending timers, like those of requests with a long deadline. They belong to another actor, so that they do not count
    // against the measured actor's timer limit.
    system.send(system.lookup<BenchMessage>('b')!, { kind: 'set', count: pending, delayMs: 1e9 })
    clock.advance(1)
    const rounds = (operations: number, kind: 'set' | 'set-and-cancel', advanceMs: number): void => {
      for (let left = operations; left > 0; left -= roundMax) {
        system.send(ref, { kind, count: Math.min(left, roundMax), delayMs: 2_000 })
        clock.advance(advanceMs)
      }
    }
    bench.measure(`set and cancelled, ${pending} others pending`, operations => rounds(operations, 'set-and-cancel', 1))
    bench.measure(`set and fired, ${pending} others pending`, operations => rounds(operations, 'set', 3_000))
  }
})
