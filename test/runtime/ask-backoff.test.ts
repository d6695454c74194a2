import t from 'tap'
import type { ChildSpec, SupervisorSpec } from '../../runtime/actor.ts'
import type { AskError } from '../../runtime/ask.ts'
import { supervisor } from '../../runtime/supervision/supervision.ts'
import { actor, refOf, rig, root, tell } from './rig.ts'

/** The actor `a` has crashed at time 0. Its restarts are due at 100, 300 and 700 ms. */
function crashed(options: Partial<SupervisorSpec> = {}, place = (child: ChildSpec) => child) {
  const r = rig()
  const args = { history: [] as string[], failures: { start: 0 } }
  const children = [actor('first', args), place(actor('a', args, { mailboxMax: 2 }))]
  r.system.start(root(children, { backoff: { baseMs: 100, maxMs: 1_000 }, ...options }))
  tell(r, 'a', { kind: 'crash' }, 10)
  const ask = async (timeoutMs: number): Promise<string> => {
    const outcome = await r.system.ask(refOf(r, 'a'), { kind: 'ping' }, timeoutMs).then(
      ({ kind }) => kind,
      (error: AskError) => error.reason
    )
    return `${outcome} at ${r.clock.now()}`
  }
  return { r, ...args, outcomes: (...timeouts: number[]) => r.clock.until(Promise.all(timeouts.map(ask))) }
}

t.test('ask during a backoff: of the actor, its group or its supervisor → answered after the restart', async t => {
  const below = (child: ChildSpec) => supervisor('inner', [child], { intensity: 0 })
  for (const { outcomes } of [crashed(), crashed({ strategy: 'one-for-all' }), crashed({}, below)])
    t.same(await outcomes(5_000), ['pong at 100'])
})

t.test('ask during a backoff: a shorter timeout, more than the mailbox holds, a send → refused at once', async t => {
  const { r, history, outcomes } = crashed()
  tell(r, 'a', { kind: 'note', text: 'sent' })
  t.same(await outcomes(50, 5_000, 5_000, 5_000), ['no-such-actor at 10', 'pong at 100', 'pong at 100', 'overloaded at 10'])
  t.notOk(history.includes('a:sent'))
})

t.test('ask during a backoff: the restart fails, or a sibling puts it off → it waits for the next, if there is time', async t => {
  const failing = crashed()
  failing.failures.start = 1
  t.same(await failing.outcomes(200, 5_000), ['no-such-actor at 100', 'pong at 300'])
  const { r, outcomes } = crashed({ strategy: 'rest-for-one' })
  r.clock.after(10, () => r.system.send(refOf(r, 'first'), { kind: 'crash' }))
  t.same(await outcomes(5_000), ['pong at 220'])
})

t.test('ask during a backoff: the supervisor gives up, or the child is stopped → refused then', async t => {
  const failing = crashed({ intensity: 1 })
  failing.failures.start = 1
  t.same(await failing.outcomes(5_000), ['no-such-actor at 100'])
  const { r, outcomes } = crashed()
  r.clock.after(10, () => r.system.stopChild('root', 'a'))
  t.same(await outcomes(5_000), ['no-such-actor at 20'])
})
