import { pino } from 'pino'
import t from 'tap'
import { ActorSystem as StoreSystem } from '../../runtime/actor-system.ts'
import { ActorSystem, type LogFields, silentLog, VirtualClock } from '../../runtime/index.ts'
import { fits } from '../patterns.ts'
import { probe } from './rig.ts'

function setting(System = ActorSystem) {
  const clock = new VirtualClock()
  const lines: LogFields[] = []
  const system = new System<undefined>({ clock, log: { ...silentLog, warn: fields => lines.push(fields) } })
  return { clock, lines, system, to: system.spawn('a', probe, { args: { history: [] }, mailboxMax: 4 }) }
}

t.test('dead letters: a burst at a full mailbox → the 1st, 10th and 100th are logged, and again a minute later', async t => {
  const { clock, lines, system, to } = setting()
  for (let round = 0; round < 2; round++) {
    for (let sent = 0; sent < 500; sent++) system.send(to, { kind: 'ping' })
    t.strictSame(
      lines.splice(0),
      [1, 10, 100].map(count => ({ to: 'local.main.a', kind: 'ping', reason: 'overloaded', count }))
    )
    clock.advance(60_000)
  }
})

t.test('dead letters: no actor, no bus, a crash with mail waiting → logged, but not asks, timers or reports', async t => {
  const { clock, lines, system, to } = setting()
  system.send(system.ref('nobody'), { kind: 'ping' })
  system.send(system.ref('other.a'), { kind: 'ping' })
  system.send(to, {
    kind: 'do',
    work(context) {
      context.after(0, { kind: 'exit' })
      context.send(system.ref('nobody'), { kind: 'ping', replyTo: context.self })
      throw new Error('broken')
    }
  })
  const reply = system.ask(to, { kind: 'ping' })
  system.send(to, { kind: 'note', text: 'late' })
  await t.rejects(clock.until(reply))
  fits(t, lines, [
    { to: 'local.main.nobody', reason: 'no-such-actor' },
    { to: 'local.other.a', reason: 'unreachable' },
    { to: 'local.main.a', reason: 'stale-incarnation', kind: 'note' }
  ])
})

t.test('dead letters: 5,000 different receivers → all but 64 share a count', async t => {
  const { lines, system } = setting()
  for (let sent = 0; sent < 5_000; sent++) system.send(system.ref(`nobody-${sent}`), { kind: 'ping' })
  t.strictSame(
    lines.slice(64).map(({ count }) => count),
    [1, 10, 100, 1_000]
  )
})

t.test('the system of the store: a dead letter and a line of an actor → nothing is added to its log', async t => {
  const { clock, lines, system, to } = setting(StoreSystem)
  system.send(system.ref('nobody'), { kind: 'ping' })
  system.send(to, { kind: 'do', work: context => context.log.warn({ keys: 1 }, 'a line') })
  clock.advance(1)
  t.strictSame(lines, [{ keys: 1 }])
})

t.test('dead letters: untyped code gives a number as the kind → logged like any other', async t => {
  const { lines, system } = setting()
  system.send(system.ref('nobody'), { kind: 7 as never })
  fits(t, lines, [{ kind: 7, reason: 'no-such-actor' }])
})

t.test('the log of an actor is pino → its other forms of calls and its other methods still work', async t => {
  const lines: unknown[] = []
  const log = pino({}, { write: line => lines.push(JSON.parse(line)) })
  new ActorSystem({ clock: new VirtualClock(), log }).spawn('a', {
    kind: 'writer',
    start(_, context) {
      const own = context.log as typeof log
      own.info('text alone')
      own.error(new Error('why'), 'failed')
      own.info({ n: 1 }, '%d left', 5)
      own.child({ order: 7 }).info('sold')
    },
    receive() {}
  })
  fits(t, lines, [{ msg: 'text alone' }, { err: { message: 'why' } }, { actor: 'a', n: 1, msg: '5 left' }, { order: 7 }])
})

t.test('dead letters: untyped code gives a log that only has error → the send does not throw', async t => {
  const system = new ActorSystem({ clock: new VirtualClock(), log: { error() {} } as never })
  t.doesNotThrow(() => system.send(system.ref('nobody'), { kind: 'note' }))
})
