import t from 'tap'
import type { Message } from '../../bus/bus.ts'
import { actor, refOf, rig, root, tell } from './rig.ts'

t.test('drain: stop() → waiting messages are handled, then all actors stop in reverse order, on all levels', async t => {
  const history: string[] = []
  const r = rig()
  const low = root([actor('b', { history }), actor('c', { history })], { name: 'low' })
  r.system.start(root([actor('a', { history }), low, actor('d', { history })]))
  for (const name of ['a', 'b', 'c', 'd']) r.system.send(refOf(r, name), { kind: 'note', text: 'work' })
  const stopped = r.system.stop()
  r.clock.advance(0)
  await stopped
  t.equal(history.join(' '), '+a +b +c +d a:work b:work c:work d:work -d drained -c drained -b drained -a drained')
  t.equal(r.system.describe().state, 'stopped')
  t.end()
})

t.test('drain: an actor with work in flight → it takes replies, timers and its own messages, but no new work', async t => {
  const history: string[] = []
  let busy = true
  const r = rig()
  r.system.start(root([actor('client', { history }), actor('a', { history, idle: () => !busy })]))
  let reply: Parameters<typeof r.system.send>[0] | undefined
  tell(r, 'a', {
    kind: 'do',
    work(context) {
      reply = context.replyRef(9)
      context.after(10, { kind: 'do', work: inner => inner.send(inner.self, { kind: 'note', text: 'own' }) })
    }
  })
  r.system.stopChild('root', 'a')
  r.clock.advance(0)
  const a = refOf(r, 'a')
  tell(r, 'client', { kind: 'do', work: context => context.send(a, { kind: 'ping', replyTo: context.replyRef<Message>(1) }) })
  r.system.send(reply!, { kind: 'note', text: 'reply' } as never)
  r.clock.advance(20)
  t.equal(r.system.describe().children[1]!.state, 'draining')
  t.equal(history.join(' '), '+client +a client?1 no-such-actor a:reply a:own')
  busy = false
  tell(r, 'client', { kind: 'ping' })
  t.equal(history.at(-1), '-a drained')
  t.equal(r.system.lookup('a'), undefined)
  t.end()
})

t.test('drain: an actor holds a message → it stops only after it has received it again', async t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('a', { history })]))
  let release = (): void => {}
  const held = { kind: 'note', text: 'held' }
  tell(r, 'a', { kind: 'do', work: context => (release = context.hold(held)) })
  r.system.stopChild('root', 'a')
  r.clock.advance(10)
  t.equal(history.join(' '), '+a')
  release()
  r.clock.advance(0)
  t.equal(history.join(' '), '+a a:held -a drained')
})

t.test('hold: the actor has ended meanwhile → the sender is told', async t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('client', { history }), actor('a', { history }, { shutdownMs: 5 })]))
  let release = (): void => {}
  let replyTo: Message['replyTo']
  tell(r, 'client', { kind: 'do', work: context => (replyTo = context.replyRef(7)) })
  tell(r, 'a', { kind: 'do', work: context => (release = context.hold({ kind: 'ping', replyTo: replyTo! })) })
  r.system.stopChild('root', 'a')
  r.clock.advance(10)
  release()
  r.clock.advance(0)
  t.equal(history.join(' '), '+client +a -a Shutdown client?7 stale-incarnation')
})

t.test('drain: an actor that stays busy → it is stopped after shutdownMs', async t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('b', { history }), actor('a', { history, idle: () => false }, { shutdownMs: 300 })]))
  const stopped = r.system.stop()
  r.clock.run(299)
  t.equal(history.join(' '), '+b +a', 'actors that started before it wait')
  r.clock.run(300)
  await stopped
  t.equal(history.join(' '), '+b +a -a Shutdown -b drained')
  t.end()
})

t.test('drain: an actor crashes while draining → it is reported and not restarted, and the others stop', async t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('b', { history }), actor('a', { history, idle: () => false })]))
  const stopped = r.system.stop()
  r.system.signal(refOf(r, 'a'), { kind: 'crash' })
  r.clock.advance(0)
  await stopped
  t.equal(history.join(' '), '+b +a -a Error -b drained')
  t.equal(r.crashes.length, 1)
  t.end()
})

t.test('drain: a child waits for its restart → it is not started again', async t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('a', { history })], { backoff: { baseMs: 50, maxMs: 50 } }))
  tell(r, 'a', { kind: 'crash' })
  const stopped = r.system.stop()
  r.clock.advance(1_000)
  await stopped
  t.equal(history.join(' '), '+a -a Error')
  t.equal(r.clock.waiting, 0, 'no timer is left')
  t.end()
})

t.test('drain: stop() twice, before a start, or after giving up → it resolves', async t => {
  const idle = rig()
  await Promise.all([idle.system.stop(), idle.system.stop()])
  const dead = rig()
  dead.system.start(root([actor('a', { history: [] })], { intensity: 0 }))
  tell(dead, 'a', { kind: 'crash' })
  await dead.system.stop()
  t.pass('both systems stopped')
})

t.test('drain: an actor is stopped while it drains for a restart → it does not start again', async t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('a', { history, idle: () => false }, { shutdownMs: 300 })]))
  t.equal(r.system.supervisorOf('a')?.restartChild('a'), true)
  r.system.stopChild('root', 'a')
  r.clock.advance(1_000)
  t.equal(history.join(' '), '+a -a Shutdown')
  t.equal(r.system.lookup('a'), undefined)
})
