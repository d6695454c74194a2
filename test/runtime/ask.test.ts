import t from 'tap'
import { limits } from '../../model/limits.ts'
import {
  actor,
  ActorControl,
  ActorSystem,
  type AnyBehaviour,
  AskError,
  type Behaviour,
  type Context,
  type Message,
  type Ref,
  silentLog,
  supervisor,
  VirtualClock
} from '../../runtime/index.ts'
import { Simulation } from '../../simulation/index.ts'
import { fits, rejectsWith } from '../patterns.ts'
import { rig } from './rig.ts'

type Request =
  | { kind: 'double'; value: number; replyTo: Ref<{ kind: 'doubled'; value: number }> }
  | { kind: 'ignore' | 'throw' | 'reject' | 'exit' | 'hang' | 'reply-and-throw'; replyTo: Ref<{ kind: 'done' }> }
  | { kind: 'note' }

const server: Behaviour<null, Request> = {
  kind: 'server',
  start: () => null,
  receive(_, message, context) {
    if (message.kind === 'double') context.send(message.replyTo, { kind: 'doubled', value: message.value * 2 })
    if (message.kind === 'reply-and-throw') context.send(message.replyTo, { kind: 'done' })
    if (message.kind === 'exit') context.exit(new Error('broken'))
    if (message.kind.endsWith('throw')) throw new Error('broken')
    if (message.kind === 'reject') return Promise.reject(new Error('broken'))
    return message.kind === 'hang' ? new Promise(() => {}) : undefined
  }
}

const outcomeOf = (reply: Promise<Message>): Promise<string> =>
  reply.then(
    ({ kind }) => kind,
    (error: Error) => (error instanceof AskError ? error.reason : String(error))
  )

for (const place of ['its thread', 'another host']) {
  const setting = () => {
    const world = new Simulation({ seed: 1, weather: { delayMinMs: 1, delayMaxMs: 1 } })
    const tree = supervisor('root', [actor('server', server, { mailboxMax: 2 })], { intensity: 10 })
    const home = world.host('a').thread('main', { tree })
    const system = place === 'its thread' ? home : world.host('b').thread('main')
    const outcomes = (...replies: Promise<Message>[]) => world.clock.until(Promise.all(replies.map(outcomeOf)))
    return { world, home, system, to: system.ref<Request>('a.main.server'), outcomes }
  }

  t.test(`ask from ${place}: two at once → each gets its own reply, with its type`, async t => {
    const { world, system, to } = setting()
    const replies = await world.clock.until(Promise.all([1, 2].map(value => system.ask(to, { kind: 'double', value }))))
    t.same(replies.map(reply => reply.value) satisfies number[], [2, 4])
  })

  t.test(`ask from ${place}: the actor fails → crashed, with its error; a retry at once finds the new incarnation`, async t => {
    const { world, system, to } = setting()
    for (const kind of ['throw', 'reject', 'exit'] as const) {
      const retried = system.ask(to, { kind }).catch((error: unknown) => {
        fits(t, error, { reason: 'crashed', message: /^asking a.main.server for '\w+' failed: .*\(Error: broken\)$/ })
        return system.ask(to, { kind: 'double', value: 1 })
      })
      fits(t, await world.clock.until(retried), { value: 2 })
    }
    t.equal(world.crashes.length, 3)
  })

  t.test(`ask from ${place}: an error with a code, a function and circular causes → it is the cause, or its copy is`, async t => {
    const { world, home, system } = setting()
    const thrown = Object.assign(new RangeError('no seat is left'), { code: 'SOLD_OUT', retry() {} })
    thrown.cause = new TypeError('the hall is closed', { cause: thrown })
    const to = home.spawn('seats', { ...server, receive: () => Promise.reject(thrown) })
    const { cause } = await world.clock.until(system.ask(to, { kind: 'ignore' }).catch(error => error))
    t.type(cause, Error)
    t.equal(cause === thrown, system === home)
    t.strictSame(
      [String(cause), cause.stack, cause.code, String(cause.cause)],
      ['RangeError: no seat is left', thrown.stack, 'SOLD_OUT', 'TypeError: the hall is closed']
    )
  })

  t.test(`ask from ${place}: no actor, a full mailbox, a crash before or after the reply, silence → its reason`, async t => {
    const { world, system, to, outcomes } = setting()
    const double = () => system.ask(to, { kind: 'double', value: 1 })
    t.same(await outcomes(system.ask(system.ref<Request>('a.main.nobody'), { kind: 'ignore' })), ['no-such-actor'])
    t.same(await outcomes(double(), double(), double()), ['doubled', 'doubled', 'overloaded'])
    t.same(await outcomes(system.ask(to, { kind: 'reply-and-throw' }), double()), ['done', 'stale-incarnation'])
    t.same(await outcomes(system.ask(system.ref<Request>('a.gone.server'), { kind: 'ignore' })), ['unreachable'])
    const before = world.clock.now()
    t.same(await outcomes(system.ask(to, { kind: 'ignore' })), ['timeout'])
    t.equal(world.clock.now() - before, 5_000)
  })

  t.test(`ask from ${place}: the handler outlasts the drain → crashed`, async t => {
    const { world, home, system, to, outcomes } = setting()
    const reply = system.ask(to, { kind: 'hang' }, 60_000)
    world.at(10, () => home.stopChild('root', 'server'))
    t.same(await outcomes(reply), ['crashed'])
  })
}

t.test('ask: a reply to an earlier life of the thread → it does not answer a new ask', async t => {
  const world = new Simulation({ seed: 1, weather: { delayMinMs: 10, delayMaxMs: 10 } })
  const to = world.host('a').thread('main').spawn('server', server)
  void world.host('b').thread('main').ask(to, { kind: 'double', value: 1 })
  world.run(5)
  world.host('b').kill()
  fits(t, await world.clock.until(world.host('b').thread('main').ask(to, { kind: 'double', value: 21 })), { value: 42 })
})

t.test('ask: bad input, no bus, the limit, a stop → rejected, and no timer is left', async t => {
  const { system, clock } = rig()
  const to = system.spawn('server', server, { mailboxMax: 100_000 })
  for (const timeoutMs of [0, -1, Number.NaN, Number.POSITIVE_INFINITY])
    await t.rejects(system.ask(to, { kind: 'ignore' }, timeoutMs), /the timeout of an ask is/)
  // @ts-expect-error ask sets replyTo
  await t.rejects(system.ask(to, { kind: 'ignore', replyTo: system.ref('server') }), /leave it out/)
  await rejectsWith(t, system.ask(system.ref<Request>('other.server'), { kind: 'ignore' }), {
    name: 'AskError',
    reason: 'unreachable'
  })
  const waiting = Array.from({ length: limits.asksPerThreadMax }, () => outcomeOf(system.ask(to, { kind: 'ignore' })))
  // @ts-expect-error the value is missing
  await rejectsWith(t, system.ask(to, { kind: 'double' }), { name: 'AskError', reason: 'overloaded' })
  await clock.until(system.stop())
  t.same(new Set(await Promise.all(waiting)), new Set(['stopped']))
  // @ts-expect-error this message has no reply
  await rejectsWith(t, system.ask(to, { kind: 'note' }), { name: 'AskError', reason: 'stopped' })
  t.equal(clock.advance(10_000), 0)
  await t.rejects(clock.until(new Promise(() => {})), /has not settled after 0 events/)
})

/** An actor `a` with these handlers, on virtual time. `history` also gets the texts of the log. */
function awaiting(handlers: (history: string[], sleep: (ms: number) => Promise<void>) => Partial<AnyBehaviour>) {
  const clock = new VirtualClock()
  const history: string[] = []
  const note = (_: unknown, text: string): void => void history.push(text)
  const system = new ActorSystem({ clock, log: { ...silentLog, warn: note, error: note } })
  const sleep = (ms: number) => new Promise<void>(resolve => clock.after(ms, resolve))
  const behaviour = { kind: 'a', start: () => ({}), receive() {}, ...handlers(history, sleep) }
  system.start(supervisor('root', [actor('server', server), actor('a', behaviour)], { strategy: 'rest-for-one' }))
  const send = (kind: string, to = 'a'): void => system.send(system.ref(to), { kind })
  return { clock, history, system, send }
}

t.test('async handlers: messages and timers arrive meanwhile → they wait, and the context stays that of the message', async t => {
  const { clock, history, system, send } = awaiting((history, sleep) => ({
    async start(_, context) {
      context.after(15, { kind: 'timer' })
      await sleep(10)
      return { name: 'state' }
    },
    async receive(state, { kind }, context) {
      await sleep(10)
      history.push(`${state.name} ${kind} ${context.correlation} at ${context.now()}`)
    }
  }))
  system.send({ ...system.ref('a'), correlation: 7 }, { kind: 'one' })
  send('two')
  t.equal(system.cell('a')?.describe().state, 'starting')
  new ActorControl(system).obey({ actor: 'a', order: { what: 'watch', seconds: 1, messages: 10 } })
  await clock.advanceAsync(40)
  t.same(history, ['state one 7 at 20', 'state timer 0 at 30', 'state two 0 at 40'])
})

for (const handler of ['start', 'receive', 'undelivered', 'unreachable'] as const) {
  t.test(`async ${handler}: it rejects → the supervisor restarts the actor`, async t => {
    let failures = 1
    const { clock, system, send } = awaiting((_, sleep) => ({
      receive: (_state, _message, context) => context.send(system.ref('nobody'), { kind: 'x', replyTo: context.replyRef(1) }),
      async [handler]() {
        await sleep(1)
        if (failures-- > 0) throw new Error('the database is down')
      }
    }))
    send('go')
    system.unreachable(system.thread)
    await clock.advanceAsync(10)
    fits(t, system.crashes(), [{ actor: 'a', error: 'Error: the database is down' }])
    fits(t, system.cell('a')?.describe(), { state: 'running', restarts: 1 })
  })
}

t.test('async receive: its group restarts meanwhile → what it sends is dropped, and its failure only logged', async t => {
  const { clock, history, system, send } = awaiting((history, sleep) => ({
    async receive(_, { kind }, context) {
      history.push(kind)
      if (kind !== 'slow') return
      await sleep(100)
      context.send(context.self, { kind: 'late' })
      throw new Error('late')
    }
  }))
  send('slow')
  send('throw', 'server')
  await clock.advanceAsync(1)
  send('next')
  await clock.advanceAsync(200)
  t.same(history, ['slow', 'an actor crashed', 'next', 'a handler failed after its actor had ended'])
  t.equal(system.cell('a')?.describe().restarts, 1)
})

t.test('context.ask: a reply → the handler continues; a restart first → it never does', async t => {
  const { clock, history, system, send } = awaiting(history => ({
    async receive(_, _message, context: Context) {
      const to = system.ref<Request>('server')
      history.push(`got ${(await context.ask(to, { kind: 'double', value: 2 })).value}`)
      history.push(await outcomeOf(context.ask(to, { kind: 'throw' })))
    }
  }))
  send('go')
  await clock.advanceAsync(10_000)
  t.same(history, ['got 4', 'an actor crashed'])
})

t.test('async start: the actor is restarted meanwhile → stop gets the late state, once', async t => {
  let starts = 0
  const { clock, history, send } = awaiting((history, sleep) => ({
    start: () => sleep(10).then(() => ++starts),
    stop: (state, reason) => history.push(`stop ${state} ${(reason as Error).name}`)
  }))
  send('throw', 'server')
  await clock.advanceAsync(100)
  t.same(history, ['an actor crashed', 'stop 1 Shutdown'])
})

t.test('async receive: it calls exit → the actor ends when the handler has', async t => {
  const { clock, history, send } = awaiting((history, sleep) => ({
    async receive(_, _message, context) {
      await sleep(1)
      context.exit('normal')
      await sleep(1)
      history.push('handled')
    },
    stop: (_, reason) => history.push(String(reason))
  }))
  send('one')
  send('two')
  await clock.advanceAsync(10)
  t.same(history, ['handled', 'normal', 'a message was dropped: the actor ended before it could handle the message'])
})

for (const [stopMs, endMs, logged] of [
  [10, 30, 'the stop handler of an actor failed'],
  [60_000, 5_000, 'an actor did not drain in time and was stopped']
] as const) {
  t.test(`drain: an async stop of ${stopMs} ms → waits for the handlers and for stop, at most shutdownMs`, async t => {
    const { clock, history, system, send } = awaiting((history, sleep) => ({
      receive: (_, { kind }) => sleep(10).then(() => history.push(kind)),
      async stop() {
        history.push('stop')
        await sleep(stopMs)
        throw new Error('not closed')
      }
    }))
    send('one')
    send('two')
    await clock.until(system.stop())
    t.same([history, clock.now()], [['one', 'two', 'stop', logged], endMs])
  })
}

t.test('async idle and summary: they cannot be awaited → an error says so, and no rejection escapes', async t => {
  const reject = () => Promise.reject(new Error('broken')) as never
  const { clock, system } = awaiting(() => ({ idle: reject, summary: reject }))
  await clock.until(system.stop())
  fits(t, system.crashes(), [{ error: /idle returned a promise/, summary: { summary_failed: /summary returned a promise/ } }])
})

t.test('spawn and ref: a bad name, a failed start, the wrong root → an error that says why', async t => {
  const { system, clock } = rig()
  system.spawn('server', server)
  for (const name of ['server', 'root', '__ask']) t.throws(() => system.spawn(name, server), /is in use/)
  const failing: Behaviour<null, Request, string> = { ...server, start: text => JSON.parse(text) as null }
  t.throws(() => system.spawn('b', failing, { args: '{' }), /b did not start: SyntaxError/)
  // @ts-expect-error the behaviour needs args
  t.throws(() => system.spawn('b', failing), /b did not start/)
  for (const path of ['', 'a..b', 'a.b.c.d']) t.throws(() => system.ref(path), /is not the path of an actor/)
  t.throws(() => awaiting(() => ({})).system.spawn('b', server), /the root supervisor has the strategy rest-for-one/)
  await clock.until(system.stop())
  t.throws(() => system.spawn('b', server), /is not running/)
})

t.test('spawn: three errors in each of ten actors → all restart; a fourth in one of them → the root gives up', async t => {
  const clock = new VirtualClock()
  const errors: Error[] = []
  const system = new ActorSystem({ clock, log: silentLog, onGiveUp: error => errors.push(error) })
  const all = Array.from({ length: 10 }, (_, at) => system.spawn(`server-${at}`, server))
  const crash = (to: Ref<Request>) => clock.until(outcomeOf(system.ask(to, { kind: 'throw' })))
  for (const to of [...all, ...all, ...all]) await crash(to)
  fits(
    t,
    system.describe().children,
    all.map(() => ({ state: 'running', restarts: 3 }))
  )
  t.strictSame([errors, system.crashes().at(-1)?.restarted_by], [[], 'root'])
  await crash(all[7]!)
  t.strictSame([errors.length, system.crashes().at(-1)?.restarted_by], [1, null])
  t.throws(() => rig().system.start(supervisor('root', [], { intensityPer: 'actor' as never })), /intensityPer is "actor"/)
})
