import t from 'tap'
import type { ActorDescription } from '../../runtime/actor.ts'
import { fits, throwsWith } from '../patterns.ts'
import { actor, rig, root, tell } from './rig.ts'

/** Backoff, reports of failures, and refused specifications. `supervision-table.test.ts` has all other cases. */

t.test(
  'I21: backoff from 100 to 300 ms → restarts after 100, 200, 300 and 300 ms, and after 100 ms again once it was quiet',
  t => {
    const history: string[] = []
    const r = rig()
    r.system.start(root([actor('a', { history })], { intensity: 10, periodMs: 10_000, backoff: { baseMs: 100, maxMs: 300 } }))
    const delays: number[] = []
    for (let i = 0; i < 5; i += 1) {
      if (i === 4) r.clock.advance(20_000)
      const starts = history.filter(entry => entry === '+a').length
      const since = r.clock.now()
      tell(r, 'a', { kind: 'crash' })
      t.equal(r.system.describe().children[0]!.state, 'restarting')
      while (history.filter(entry => entry === '+a').length === starts && r.clock.step());
      delays.push(r.clock.now() - since)
    }
    t.same(delays, [100, 200, 300, 300, 100])
    t.end()
  }
)

t.test(
  'I21: a group waits in backoff, and an earlier child crashes → all wait for the later backoff, then start in order, once',
  t => {
    const history: string[] = []
    const r = rig()
    const strategy = 'rest-for-one'
    r.system.start(
      root(
        ['a', 'b', 'c'].map(name => actor(name, { history })),
        { strategy, backoff: { baseMs: 100, maxMs: 100 } }
      )
    )
    tell(r, 'c', { kind: 'crash' }, 50)
    tell(r, 'a', { kind: 'crash' }, 50)
    t.equal(history.join(' '), '+a +b +c -c Error -a Error -b Shutdown', 'c was waiting, and now a and b wait, too')
    r.clock.advance(50)
    t.equal(history.slice(6).join(' '), '+a +b +c', 'all start in order, once')
    t.end()
  }
)

t.test('I21: a supervisor gives up → the one above restarts it with all its children; its sibling is untouched', t => {
  const history: string[] = []
  const r = rig()
  const lower = root([actor('a', { history }), actor('b', { history })], { name: 'lower', intensity: 1 })
  r.system.start(root([actor('sibling', { history }), lower]))
  tell(r, 'a', { kind: 'crash' })
  tell(r, 'b', { kind: 'crash' })
  t.equal(history.join(' '), '+sibling +a +b -a Error +a -b Error -a Shutdown +a +b')
  t.equal(r.gaveUp.length, 0)
  t.strictSame(
    r.crashes.map(crash => crash.restarted_by),
    ['lower', 'root']
  )
  const description = find(r.system.describe(), 'lower')
  fits(t, description, { restarts: 1, state: 'running', last_crash: { error: /lower gave up.*because Error: b crashes/ } })
  fits(
    t,
    find(r.system.describe(), 'a'),
    { restarts: 2, last_crash: { error: 'Error: a crashes' } },
    'crashes before the escalation are remembered'
  )
  t.end()
})

t.test('I21: a temporary supervisor gives up → it is not restarted', t => {
  const r = rig()
  r.system.start(root([root([actor('a', { history: [] })], { name: 'lower', intensity: 0, restart: 'temporary' })]))
  tell(r, 'a', { kind: 'crash' })
  t.equal(r.system.describe().children.length, 0)
  t.equal(r.system.lookup('a'), undefined)
  t.equal(r.gaveUp.length, 0)
  t.end()
})

t.test(
  'I21: the first start fails → earlier children stop in reverse order, and start() names the failed child and the cause',
  t => {
    const history: string[] = []
    const r = rig()
    const children = [
      actor('a', { history }),
      actor('b', { history }),
      actor('c', { history, failures: { start: 1 } }),
      actor('d', { history })
    ]
    throwsWith(t, () => r.system.start(root(children)), {
      message: 'supervisor root did not start: its child c failed: c does not start',
      cause: { message: 'c does not start' }
    })
    t.equal(history.join(' '), '+a +b !c -b Shutdown -a Shutdown')
    t.equal(r.crashes[0]?.message_kind, null)
    t.end()
  }
)

t.test('I21: children are added to a pool and removed → they restart like the others, and are lost when the pool restarts', t => {
  const history: string[] = []
  const r = rig()
  r.system.start(root([root([], { name: 'pool', intensity: 1 })]))
  const ref = r.system.startChild('pool', actor('x', { history }))
  t.equal(ref?.address, 'h.t.x')
  t.equal(r.system.startChild('pool', actor('x', { history })), undefined, 'the name is taken')
  t.equal(r.system.startChild('nobody', actor('y', { history })), undefined, 'no such supervisor')
  t.equal(r.system.startChild('pool', actor('z', { history, failures: { start: 1 } })), undefined, 'it does not start')
  t.throws(
    () => r.system.startChild('pool', { ...actor('w', { history }), restart: 'always' as 'permanent' }),
    /restart is "always": use permanent, transient, temporary/
  )
  tell(r, 'x', { kind: 'crash' })
  t.equal(history.join(' '), '+x !z -x Error +x', 'it is restarted like the others')
  r.system.stopChild('pool', 'x')
  r.clock.advance(0)
  t.equal(history.at(-1), '-x drained')
  t.equal(r.system.lookup('x'), undefined)
  t.ok(r.system.startChild('pool', actor('x', { history })), 'the name is free again')
  r.system.startChild('pool', actor('v', { history }))
  tell(r, 'x', { kind: 'crash' })
  t.equal(find(r.system.describe(), 'pool')?.restarts, 1)
  t.equal(r.system.lookup('v'), undefined, 'the pool gave up and restarted empty')
  t.end()
})

const invalid: readonly { readonly name: string; readonly spec: unknown; readonly error: RegExp }[] = [
  {
    name: 'an unknown strategy',
    spec: { ...root([]), strategy: 'all-for-one' },
    error: /root: strategy is "all-for-one": use one-for-one, one-for-all, rest-for-one/
  },
  { name: 'a negative intensity', spec: root([], { intensity: -1 }), error: /intensity is -1: use a whole number of 0 or more/ },
  { name: 'half an intensity', spec: root([], { intensity: 0.5 }), error: /intensity is 0\.5: use a whole number/ },
  { name: 'no period', spec: root([], { periodMs: 0 }), error: /periodMs is 0: use a finite number above 0/ },
  {
    name: 'a backoff whose base exceeds its maximum',
    spec: root([], { backoff: { baseMs: 9, maxMs: 3 } }),
    error: /backoff is from 9 to 3 ms: use 0 ≤ baseMs ≤ maxMs/
  },
  {
    name: 'two children of the same name',
    spec: root([actor('a', { history: [] }), actor('a', { history: [] })]),
    error: /root\/a: the name a is in use/
  },
  {
    name: 'the same name on two levels',
    spec: root([actor('a', { history: [] }), root([actor('a', { history: [] })], { name: 'low' })]),
    error: /root\/low\/a: the name a is in use/
  },
  {
    name: 'a name with a dot',
    spec: root([actor('a.b', { history: [] })]),
    error: /root\/a\.b: the name "a\.b" is not valid/
  },
  {
    name: 'an unknown restart type',
    spec: root([actor('a', { history: [] }, { restart: 'always' as 'permanent' })]),
    error: /restart is "always": use permanent, transient, temporary/
  },
  {
    name: 'no behaviour',
    spec: root([{ type: 'actor', name: 'a', behaviour: {} as never }]),
    error: /the behaviour is incomplete: give it kind, start and receive/
  },
  {
    name: 'a mailbox of size 0',
    spec: root([actor('a', { history: [] }, { mailboxMax: 0 })]),
    error: /mailboxMax is 0: use a whole number of 1 or more/
  },
  {
    name: 'a reply lane of size 0.5',
    spec: root([actor('a', { history: [] }, { repliesMax: 0.5 })]),
    error: /repliesMax is 0\.5: use a whole number of 1 or more/
  },
  {
    name: 'a negative shutdown time',
    spec: root([actor('a', { history: [] }, { shutdownMs: -1 })]),
    error: /shutdownMs is -1: use 0 or more/
  },
  {
    name: 'an unknown type',
    spec: root([{ type: 'thread', name: 'a' } as never]),
    error: /type is "thread": use actor or supervisor/
  }
]

for (const { name, spec, error } of invalid) {
  t.test(`supervision: ${name} → refused before anything starts`, t => {
    t.throws(() => rig().system.start(spec as never), error)
    t.end()
  })
}

function find(description: ActorDescription, name: string): ActorDescription | undefined {
  if (description.name === name) return description
  for (const child of description.children) {
    const found = find(child, name)
    if (found !== undefined) return found
  }
  return undefined
}
