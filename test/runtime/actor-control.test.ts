import t from 'tap'
import { isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { ActorControl } from '../../runtime/inspection/actor-control.ts'
import type { ActorAnswer, ActorOrder, ActorShown } from '../../runtime/inspection/actor-order.ts'
import type { WatchShown } from '../../runtime/inspection/message-watch.ts'
import { stateView } from '../../runtime/inspection/state-view.ts'
import { fits } from '../patterns.ts'
import { actor, refOf, type Rig, rig, root, tell } from './rig.ts'

/** A thread with two actors, and its control. */
function controlRig(): { r: Rig; history: string[]; obey(name: string, order: ActorOrder): ActorAnswer['shown'] } {
  const r = rig()
  const history: string[] = []
  r.system.start(root([actor('a', { history }), actor('b', { history })]))
  const control = new ActorControl(r.system)
  const obey = (name: string, order: ActorOrder): ActorAnswer['shown'] => {
    const answer = control.obey({ actor: name, order })
    if (isFault(answer)) throw new Error(`${answer.code}: ${answer.detail}`)
    return answer.shown
  }
  return { r, history, obey }
}

t.test('actor control: an actor that has crashed → its state, mailbox and the message of the crash', async t => {
  const { r, obey } = controlRig()
  tell(r, 'a', { kind: 'crash' }, 1)
  const shown = obey('a', { what: 'show' }) as ActorShown
  fits(t, shown, { name: 'a', kind: 'probe', state: 'running', restarts: 1, contents: { name: 'a' } })
  fits(t, shown.crashes, [{ message_kind: 'crash', error: /a crashes/ }])
  t.throws(() => obey('c', { what: 'show' }), /not_found: there is no actor c/)
})

t.test('actor control: a watched actor → its messages with sender, size and times, and nothing of other actors', async t => {
  const { r, history, obey } = controlRig()
  obey('a', { what: 'watch', seconds: 5, messages: 3 })
  const replyTo = { address: refOf(r, 'b').address, correlation: 0, incarnation: 0 }
  tell(r, 'a', { kind: 'ping', replyTo })
  tell(r, 'b', { kind: 'do', work: context => context.send(refOf(r, 'a'), { kind: 'note', text: 'x'.repeat(500) }) }, 10)
  tell(r, 'a', { kind: 'crash' }, 10)
  tell(r, 'a', { kind: 'ping' }, 10)
  const watched = obey('a', { what: 'read-watch', after: 0 }) as WatchShown
  fits(t, watched, { state: 'running', handled: 4 })
  fits(t, watched.messages, [
    { number: 1, kind: 'ping', from: 'h.t.b', crashed: false, waited_ms: 0 },
    { number: 2, kind: 'note', from: 'h.t.b', crashed: false },
    { number: 3, kind: 'crash', from: null, crashed: true }
  ])
  t.ok(watched.messages[1]!.bytes >= 500)
  t.equal(watched.messages.length, 3, 'no more than wanted')
  fits(
    t,
    watched.kinds.find(({ kind }) => kind === 'ping'),
    { messages: 2 }
  )
  t.strictSame(
    (obey('a', { what: 'read-watch', after: 2 }) as WatchShown).messages.map(({ number }) => number),
    [3]
  )
  t.ok(history.includes('a:ping'), 'the actor works as before')
})

t.test('actor control: the time of a watch is over → it counts no more, is kept for a minute, and another can begin', async t => {
  const { r, obey } = controlRig()
  obey('a', { what: 'watch', seconds: 5, messages: 100 })
  t.throws(() => obey('a', { what: 'watch', seconds: 1, messages: 1 }), /already_running.*retry in 5 s/)
  tell(r, 'a', { kind: 'ping' }, 5_000)
  tell(r, 'a', { kind: 'ping' }, 10)
  fits(t, obey('a', { what: 'read-watch', after: 0 }), { state: 'done', left_ms: 0, handled: 1 })
  r.clock.advance(limits.watchKeptMs)
  t.throws(() => obey('a', { what: 'read-watch', after: 0 }), /not_found/)
  fits(t, obey('a', { what: 'watch', seconds: 1, messages: 1 }), { state: 'running', handled: 0 })
})

t.test('actor control: a suspended actor → its messages wait up to the limit of its mailbox, until the time is over', async t => {
  const r = rig()
  const history: string[] = []
  r.system.start(root([actor('a', { history }, { mailboxMax: 3 }), actor('b', { history })]))
  const control = new ActorControl(r.system)
  const suspended = control.obey({ actor: 'a', order: { what: 'suspend', seconds: 5, isForced: false } })
  fits(t, suspended, { shown: { state: 'suspended', suspended_ms: 5_000 } })
  const replyTo = { address: refOf(r, 'b').address, correlation: 7, incarnation: 0 }
  for (let count = 0; count < 4; count++) tell(r, 'a', { kind: 'ping', replyTo })
  tell(r, 'b', { kind: 'ping' }, 1_000)
  t.strictSame(history, ['+a', '+b', 'b?7 overloaded', 'b:ping'])
  fits(t, r.system.describe().children[0], { state: 'suspended', mailbox: { length: 3, refused: 1 } })
  r.clock.advance(4_000)
  t.strictSame(history.slice(4, 7), ['a:ping', 'a:ping', 'a:ping'])
  tell(r, 'a', { kind: 'note', text: 'more' }, 1)
  t.equal(history.at(-1), 'a:more')
})

t.test('actor control: a suspended actor → handles everything at once when it is resumed, restarted or drained', async t => {
  for (const end of ['resume', 'restart', 'stop'] as const) {
    const r = rig()
    const history: string[] = []
    r.system.start(root([actor('a', { history })]))
    const control = new ActorControl(r.system)
    // Once with a message that is scheduled already.
    r.system.send(refOf(r, 'a'), { kind: 'note', text: '1' })
    control.obey({ actor: 'a', order: { what: 'suspend', seconds: 100, isForced: false } })
    r.clock.advance(10)
    t.strictSame(history, ['+a'], end)
    if (end === 'stop') {
      control.close()
      void r.system.stop()
    } else control.obey({ actor: 'a', order: { what: end } })
    r.clock.advance(10)
    if (end !== 'stop') tell(r, 'a', { kind: 'note', text: '2' }, 10)
    const expected = { resume: ['a:1', 'a:2'], restart: ['a:1', '-a drained', '+a', 'a:2'], stop: ['a:1', '-a drained'] }
    t.strictSame(history.slice(1), expected[end], end)
  }
})

t.test('actor control: others depend on an actor → it is suspended only by force, or never', async t => {
  const r = rig()
  const history: string[] = []
  const careful = actor('a', { history }, { suspension: { effect: 'requests fail' } })
  r.system.start(root([careful, actor('b', { history }, { suspension: { effect: 'the host is lost', isRefused: true } })]))
  const control = new ActorControl(r.system)
  const suspend = (name: string, isForced: boolean) =>
    control.obey({ actor: name, order: { what: 'suspend', seconds: 1, isForced } })
  fits(t, suspend('a', false), { code: 'bad_request', detail: /requests fail.*force/ })
  fits(t, suspend('a', true), { shown: { state: 'suspended' } })
  fits(t, suspend('b', true), { code: 'bad_request', detail: /cannot be suspended, because the host is lost/ })
  fits(t, control.obey({ actor: 'b', order: { what: 'show' } }), { shown: { suspension: { is_refused: true } } })
})

t.test(
  'actor control: a restart by hand during work → it waits for the work, and another failure does not confuse it',
  async t => {
    for (const event of ['idle', 'crash'] as const) {
      const r = rig()
      const history: string[] = []
      let isBusy = true
      const busy = actor('b', { history, idle: () => !isBusy })
      r.system.start(root([actor('a', { history }), busy, actor('c', { history })], { strategy: 'rest-for-one' }))
      const control = new ActorControl(r.system)
      control.obey({ actor: 'a', order: { what: 'restart' } })
      r.clock.advance(100)
      t.strictSame(history.splice(0), ['+a', '+b', '+c', '-c drained'])
      isBusy = false
      if (event === 'crash') tell(r, 'a', { kind: 'crash' }, 100)
      else r.system.signal(refOf(r, 'b'), { kind: 'exit' })
      r.clock.advance(100)
      t.strictSame(
        history.splice(0),
        event === 'idle' ? ['-b normal', '-a drained', '+a', '+b', '+c'] : ['-a Error', '-b Shutdown', '+a', '+b', '+c']
      )
      r.clock.advance(10_000)
      t.strictSame(history, [], 'once')
    }
  }
)

t.test('actor control: restarts by hand → the group of the supervisor restarts, and its limit is not touched', async t => {
  const r = rig()
  const history: string[] = []
  const children = ['a', 'b', 'c'].map(name => actor(name, { history }))
  r.system.start(root(children, { strategy: 'rest-for-one', intensity: 1, backoff: { baseMs: 1_000, maxMs: 1_000 } }))
  const control = new ActorControl(r.system)
  for (let count = 0; count < 5; count++) {
    history.length = 0
    fits(t, control.obey({ actor: 'b', order: { what: 'restart' } }), { shown: { restarted: ['b', 'c'] } })
    r.clock.advance(0)
    t.strictSame(history, ['-c drained', '-b drained', '+b', '+c'])
  }
  fits(t, r.system.describe().children[1], { state: 'running', restarts: 5, last_crash: null })
  tell(r, 'b', { kind: 'crash' }, 10)
  t.equal(r.system.describe().children[1]!.state, 'restarting')
  control.obey({ actor: 'b', order: { what: 'restart' } })
  r.clock.advance(0)
  t.equal(r.system.describe().children[1]!.state, 'running', 'without the delay after a crash')
  t.strictSame(r.gaveUp, [])
})

t.test('state view: bytes, secrets, objects of a library, deep and long collections → bounded, and without values', async t => {
  class Connection {
    readonly sent = 3
    readonly isOpen = true
    readonly options = { pass: 'hunter2' }
    readonly server = 'nats://user:hunter2@host'
  }
  let deep: unknown = 'bottom'
  for (let level = 0; level < 50; level++) deep = { deep }
  const cyclic: Record<string, unknown> = {}
  cyclic['self'] = cyclic
  const state = {
    value: Buffer.from('hunter2'),
    token: 'hunter2',
    connection: new Connection(),
    keys: new Map([['b\0k', 1]]),
    many: Array.from({ length: 10_000 }, (_, at) => at),
    long: 'x'.repeat(10_000),
    call: () => 'hunter2',
    nothing: null,
    missing: undefined,
    infinite: Number.POSITIVE_INFINITY,
    big: 10n,
    deep,
    cyclic
  }
  const view = stateView(state, text => text.replace('\0', '/')) as Record<string, unknown>
  const text = JSON.stringify(view)
  t.notMatch(text, /hunter2/)
  t.ok(text.length < 5_000)
  fits(t, view, {
    value: '7 bytes',
    token: 'hidden',
    connection: { class: 'Connection', sent: 3, isOpen: true },
    keys: { 'b/k': 1 },
    nothing: null,
    infinite: 'Infinity',
    big: '10'
  })
  t.equal((view['many'] as unknown[]).at(-1), '… 9980 more')
  t.notOk('missing' in view)
  t.notOk('call' in view)
})
