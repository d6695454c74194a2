import t from 'tap'
import type { AnyBehaviour, Context } from '../../runtime/actor.ts'
import { fits } from '../patterns.ts'
import { actor, refOf, rig, root, tell } from './rig.ts'

t.test('lifecycle: a transient actor exits during its start → it ends normally', t => {
  const history: string[] = []
  const r = rig()
  const behaviour: AnyBehaviour = {
    kind: 'brief',
    start: (_args, context) => context.exit('normal'),
    receive: () => undefined,
    stop: (_state, reason) => void history.push(String(reason))
  }
  r.system.start(root([{ type: 'actor', name: 'a', behaviour, restart: 'transient' }]))
  r.clock.advance(0)
  t.same(history, ['normal'])
  t.equal(r.system.describe().children[0]!.state, 'stopped')
  t.end()
})

t.test('lifecycle: an actor starts a child, sends it a message, stops it, and finally has itself stopped', t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('a', { history })]))
  tell(r, 'a', {
    kind: 'do',
    work(context) {
      const child = context.startChild('root', actor('child', { history }))
      context.send(child!, { kind: 'note', text: 'hello' } as never)
    }
  })
  tell(r, 'a', { kind: 'do', work: context => context.stopChild('root', 'child') })
  tell(r, 'a', { kind: 'do', work: context => context.stopChild('root', 'a') })
  t.same(history, ['+a', '+child', 'child:hello', '-child drained', '-a drained'])
  t.equal(r.system.describe().children.length, 0)
  t.end()
})

t.test('lifecycle: a crashed actor sends a message in stop() and throws → the message arrives, the error is logged', t => {
  const history: string[] = []
  const r = rig()
  const behaviour: AnyBehaviour = {
    kind: 'talkative',
    start: () => ({}),
    receive: () => {
      throw new Error('crash')
    },
    stop: (_state, _reason, context: Context) => {
      context.send(refOf(r, 'b'), { kind: 'note', text: 'farewell' })
      throw new Error('and more')
    }
  }
  r.system.start(root([{ type: 'actor', name: 'a', behaviour }, actor('b', { history })]))
  tell(r, 'a', { kind: 'ping' })
  t.same(history, ['+b', 'b:farewell'])
  t.equal(r.crashes.length, 1)
  t.equal(r.system.describe().children[0]!.state, 'running')
  t.end()
})

t.test('lifecycle: an actor throws a string, and its summary throws → the crash report says both', t => {
  const r = rig()
  const behaviour: AnyBehaviour = {
    kind: 'odd',
    start: () => ({}),
    receive: () => {
      const odd: unknown = 'a string'
      throw odd
    },
    summary: () => {
      throw new Error('no summary')
    }
  }
  r.system.start(root([{ type: 'actor', name: 'a', behaviour }]))
  tell(r, 'a', { kind: 'ping' })
  fits(t, r.crashes[0], { error: 'Error: thrown: a string', summary: { summary_failed: 'Error: no summary' } })
  t.end()
})

t.test('lifecycle: a context used outside a message, as by a completion → it can send and exit, and its correlation is 0', t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([actor('a', { history }), actor('b', { history })]))
  let kept: Context<never> | undefined
  tell(r, 'a', { kind: 'do', work: context => void (kept = context as never) })
  t.equal(kept!.correlation, 0)
  t.equal(kept!.deadlineMs, Number.POSITIVE_INFINITY)
  kept!.send(refOf(r, 'b'), { kind: 'note', text: 'completed' })
  r.clock.advance(0)
  kept!.exit(new Error('the disk is gone'))
  r.clock.advance(0)
  t.same(history, ['+a', '+b', 'b:completed', '-a Error', '+a'])
  fits(t, r.crashes[0], { error: 'Error: the disk is gone', message_kind: null })
  t.end()
})
