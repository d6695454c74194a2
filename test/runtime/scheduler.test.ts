import t from 'tap'
import type { Message, Ref } from '../../bus/bus.ts'
import type { Sighting } from '../../runtime/inspection/taps.ts'
import { limits } from '../../model/limits.ts'
import type { AnyBehaviour, Context } from '../../runtime/actor.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import { RunQueue, type TurnOptions } from '../../runtime/scheduling/run-queue.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { actor, type ProbeMessage, refOf, rig, root, tell } from './rig.ts'

t.test('scheduler: an actor floods itself with messages → another gets its turn after 64 of them at most', t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('flood', { history: [] }), actor('b', { history })]))
  let floods = 0
  let floodsBefore = -1
  const again = (context: { send(to: unknown, message: unknown): void; self: unknown }): void => {
    floods += 1
    if (floods < 10_000) context.send(context.self, { kind: 'do', work: again })
  }
  r.system.send(refOf(r, 'flood'), { kind: 'do', work: again })
  r.system.send(refOf(r, 'b'), { kind: 'do', work: () => void (floodsBefore = floods) })
  r.clock.advance(0)
  t.equal(floods, 10_000)
  t.ok(floodsBefore <= limits.actorTurnMessagesMax, `after ${floodsBefore}`)
  t.end()
})

t.test('scheduler: two actors with 128 messages each → they take turns of 64, in the order in which messages arrived', t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('a', { history: [] }), actor('b', { history: [] })]))
  for (const name of ['a', 'b']) {
    for (let i = 0; i < 128; i += 1) r.system.send(refOf(r, name), { kind: 'do', work: () => void history.push(name) })
  }
  r.clock.advance(0)
  const runs = history
    .join('')
    .match(/a+|b+/g)!
    .map(run => `${run[0]}${run.length}`)
  t.same(runs, ['a64', 'b64', 'a64', 'b64'])
  t.end()
})

t.test('scheduler: an actor sends to itself between two requests → both are handled before it takes a reply', t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root(['a', 'b', 'c'].map(name => actor(name, { history: [] }))))
  const ask = (name: string, context: Context<ProbeMessage, undefined>): void => {
    const work = (asked: Context<ProbeMessage, undefined>): void => {
      history.push(name)
      asked.send(refOf(r, 'a'), { kind: 'do', work: () => void history.push(`reply of ${name}`) })
    }
    context.send(refOf(r, name), { kind: 'do', work })
  }
  const work = (context: Context<ProbeMessage, undefined>): void => {
    ask('b', context)
    context.send(context.self, { kind: 'do', work: () => void history.push('own') })
    ask('c', context)
  }
  r.system.send(refOf(r, 'a'), { kind: 'do', work })
  r.clock.advance(0)
  t.same(history, ['own', 'b', 'c', 'reply of b', 'reply of c'])
  t.end()
})

/** A system that gathers messages after turns with four or more, and the number of messages in each flush that had some. */
function gathering() {
  let queued = 0
  const batches: number[] = []
  const flush = (): void => {
    if (queued > 0) batches.push(queued)
    queued = 0
  }
  const gateway = { send: () => ++queued > 0, flush }
  const r = rig({ gateways: new Map([['out', gateway]]), gatherFrom: 4 })
  r.system.start(root([actor('a', { history: [] })]))
  const out = { address: 'out.t.x', correlation: 0, incarnation: 0 } as unknown as Ref<Message>
  /** Has the actor handle this many messages and send one for each. @param then called while it handles the first */
  const busy = (messages: number, then: () => void = () => {}): void => {
    for (let i = 0; i < messages; i += 1) {
      const work = (context: Context<ProbeMessage, undefined>): void => {
        context.send(out, { kind: 'm' })
        if (i === 0) then()
      }
      r.system.send(refOf(r, 'a'), { kind: 'do', work })
    }
  }
  return { r, batches, busy }
}

t.test('scheduler: gathering, a busy turn → its messages leave with those of the next turn, and wait for no third', t => {
  const { r, batches, busy } = gathering()
  busy(4, () => r.clock.after(0, () => busy(5, () => r.clock.after(0, () => busy(6)))))
  r.clock.advance(0)
  t.same(batches, [9, 6])
  busy(4)
  r.clock.advance(0)
  t.same(batches, [9, 6, 4], 'they leave though no further work arrived')
  t.end()
})

t.test('scheduler: gathering, a turn with little work, or a stop → messages leave at once', async t => {
  const { r, batches, busy } = gathering()
  busy(3, () => r.clock.after(0, () => busy(2)))
  r.clock.advance(0)
  t.same(batches, [3, 2])
  busy(7)
  const stopped = r.system.stop()
  r.clock.advance(0)
  await stopped
  t.same(batches, [3, 2, 7])
})

t.test('scheduler: the same seed and program → the same trace, message by message', t => {
  const trace = (seed: number): string => {
    const sightings: Sighting[] = []
    const r = rig({ seed })
    const behaviour: AnyBehaviour = {
      kind: 'gossip',
      start: (_args, context) => void context.after(context.random() * 10, { kind: 'round' }),
      receive(_state, message, context) {
        const peer = Math.floor(context.random() * 10)
        if (message.kind === 'round') {
          context.send(r.system.lookup(`g${peer}`)!, { kind: 'rumour' })
          context.after(context.random() * 10, { kind: 'round' })
        } else if (context.random() < 0.01) throw new Error('a crash by chance')
      }
    }
    const children = Array.from({ length: 10 }, (_, i) => ({ type: 'actor', name: `g${i}`, behaviour }) as const)
    r.system.start(root(children, { intensity: 1_000 }))
    r.system.watch(undefined, sighting => sightings.push(sighting))
    r.clock.run(2_000)
    t.ok(sightings.length > 1_000 && r.crashes.length > 5, `${sightings.length} messages, ${r.crashes.length} crashes`)
    return JSON.stringify([sightings, r.system.describe(), r.crashes.map(crash => ({ ...crash, stack: '' }))])
  }
  t.equal(trace(7), trace(7))
  t.not(trace(7), trace(8))
  t.end()
})

t.test('scheduler: one actor is watched → messages to and from it are seen, until the watch ends', t => {
  const r = rig()
  r.system.start(root([actor('a', { history: [] }), actor('b', { history: [] }), actor('c', { history: [] })]))
  const seen: string[] = []
  const stop = r.system.watch('b', ({ kind, from, to }) => seen.push(`${from ?? '-'} ${kind} ${to}`))
  const b = refOf(r, 'b')
  tell(r, 'a', { kind: 'do', work: context => context.send(b, { kind: 'ping', replyTo: context.replyRef<Message>(1) }) })
  tell(r, 'c', { kind: 'ping' })
  stop()
  tell(r, 'b', { kind: 'ping' })
  t.same(seen, ['h.t.a ping h.t.b', 'h.t.b pong h.t.a'])
  t.end()
})

t.test('scheduler: 100,000 actors on one thread → each handles its timer, those that crash restart, and all stop', async t => {
  const count = 100_000
  const r = rig()
  r.system.start(root([], { intensity: 1_000 }))
  let handled = 0
  const behaviour: AnyBehaviour = {
    kind: 'one-of-many',
    start: (_args, context) => void context.after(1_000, { kind: 'tick' }),
    receive(_state, message) {
      handled += 1
      if (message.kind === 'crash') throw new Error('crash on request')
    }
  }
  for (let i = 0; i < count; i += 1) r.system.startChild('root', { type: 'actor', name: `a${i}`, behaviour })
  t.equal(r.system.timers.waiting, count)
  r.clock.run(1_000)
  t.equal(handled, count)
  for (let i = 0; i < count; i += 1_000) r.system.send(r.system.lookup(`a${i}`)!, { kind: 'crash' })
  r.clock.advance(0)
  t.equal(r.crashes.length, 100)
  t.equal(r.gaveUp.length, 0)
  t.equal(r.system.crashes().length, limits.crashHistoryMax)
  const stopped = r.system.stop()
  r.clock.advance(0)
  await stopped
  t.equal(r.system.timers.waiting, 0)
})

t.test('scheduler: hurrying → turns begin at once after small ones, but not soon after a busy one, and not for ever', t => {
  const begun: string[] = []
  const due: (() => void)[] = []
  const schedule = (how: string) => (run: () => void) => {
    begun.push(how)
    due.push(run)
  }
  const clock = { ...systemClock, defer: schedule('deferred'), hurry: schedule('hurried') }
  const queue = new RunQueue(clock, () => {}, { hurryBelow: 4 })
  const turnOf = (messages: number): void => {
    queue.soon(() => {
      for (let left = messages; left > 0; left--) queue.tick()
    })
    due.shift()!()
  }
  for (const messages of [1, 3, 4, ...Array<number>(9).fill(1)]) turnOf(messages)
  t.same(begun.splice(0), ['deferred', 'hurried', 'hurried', ...Array<string>(8).fill('deferred'), 'hurried'])
  for (let turn = 0; turn < 20; turn++) turnOf(1)
  t.equal(begun.filter(how => how === 'deferred').length, 1)
  t.end()
})

t.test('scheduler: 40 messages of 1 ms each → a turn ends at the first reading of the clock after turnMsMax', t => {
  const turnsWith = (options: TurnOptions): number[] => {
    let nowMs = 0
    const due: (() => void)[] = []
    const system = new ActorSystem({ ...options, clock: { ...systemClock, now: () => nowMs, defer: run => void due.push(run) } })
    system.start(root([actor('a', { history: [] })]))
    const a = system.lookup<ProbeMessage>('a')!
    for (let sent = 0; sent < 40; sent++) system.send(a, { kind: 'do', work: () => void nowMs++ })
    const ends: number[] = []
    for (const turn of due) {
      turn()
      ends.push(nowMs)
    }
    return ends
  }
  t.same(turnsWith({}), [8, 16, 24, 32, 40])
  t.same(turnsWith({ turnMsMax: 20 }), [24, 40])
  for (const turnMsMax of [0, Number.NaN, Number.POSITIVE_INFINITY]) t.throws(() => turnsWith({ turnMsMax }), /turnMsMax is/)
  t.end()
})
