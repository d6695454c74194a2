import t from 'tap'
import type { WorkItem, WorkLoss } from '../../actors/repair/work/work-protocol.ts'
import { actorRows, fullnessOf, groupsOf, idOf, ratesOf, totalsOf } from '../../console/model/actor-rows.ts'
import { crashesOf, crashSentence } from '../../console/model/crashes.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { fits } from '../patterns.ts'

const mailbox = { length: 0, limit: 9, handled: 0, refused: 0 }

function actor(name: string, kind: string, more: Partial<ActorDescription> = {}): ActorDescription {
  const idle = { state: 'running', incarnation: 1, restarts: 0, mailbox, last_crash: null, children: [] } as const
  return { name, kind, thread: 'a.system', ...idle, ...more }
}

const crashAt = (ms: number) => ({ at: new Date(ms).toISOString(), error: 'no room\n  at put', message_kind: 'put' })

function handoff(loss?: WorkLoss): WorkItem {
  const item = { job: 'handoff/b', kind: 'handoff', subject: 'b', state: 'waiting', ready: true } as const
  return { ...item, fence: 1, lost: 1, runs: 1, figures: {}, totals: {}, ...(loss && { last_loss: loss }) }
}

t.test('9 vnodes among other children → one group in their place; 8 stay apart', async t => {
  const vnodes = Array.from({ length: 9 }, (_, at) => actor(`vnode-${at}`, 'vnode'))
  const sizes = (children: ActorDescription[]) => groupsOf(children).map(group => group.length)
  t.strictSame(sizes([actor('first', 'door'), ...vnodes, actor('last', 'door')]), [1, 9, 1])
  t.equal(sizes(vnodes.slice(1)).length, 8)
  t.equal(sizes(vnodes.map(({ name }) => actor(name, 'thread'))).length, 9, 'threads are never folded')
})

t.test('two answers 2 s apart → messages a second, but none for an actor that is new or was replaced', async t => {
  const tree = (...counts: number[]) =>
    actor('top', 'supervisor', {
      children: counts.map((handled, at) => actor(`${at}`, 'x', { mailbox: { ...mailbox, handled } }))
    })
  const after = tree(30, 1, 50)
  const rates = ratesOf(tree(10, 99), after, 2)
  t.strictSame(
    after.children.map(child => rates.get(idOf(child))),
    [10, 0, 0]
  )
  t.equal(totalsOf(actorRows(after)).actors, 3)
  t.strictSame([fullnessOf(mailbox), fullnessOf({ ...mailbox, length: 9 })], [0, 1])
})

t.test('a crash in the list of its thread, and on the actor → one entry, with the supervisor that the list names', async t => {
  const vnodes = actor('vnodes', 'supervisor', { children: [actor('vnode-1', 'vnode', { restarts: 1, last_crash: crashAt(5) })] })
  const listed = [{ ...crashAt(5), actor: 'vnode-1', kind: 'vnode', restarted_by: 'data' }]
  const crashes = crashesOf('a', actor('system', 'thread', { children: [vnodes], actor_crashes: listed }))
  t.equal(crashes.length, 1)
  fits(t, crashes[0], { name: 'vnode-1', reason: /^no room$/, restartedBy: 'data', actor: { restarts: 1 } })
  fits(t, crashesOf('a', vnodes), [{ restartedBy: 'vnodes' }], 'an earlier release has no list')
})

t.test('a nats-server has died → the headline names it; nothing has → it says so', async t => {
  const server = actor('nats-server', 'process', { restarts: 1, last_crash: { ...crashAt(5), message_kind: null } })
  const sentence = (tree: ActorDescription) => crashSentence(crashesOf('a', tree), ['a', 'b'], 5)
  t.match(sentence(actor('a', 'host', { children: [server] })), /^nats-server on a died at [\d:]+, and its host restarted it\.$/)
  t.equal(sentence(actor('a', 'host', { restarts: 2 })), 'Nothing has crashed on 2 hosts since they started.')
})

t.test('a handoff worker was lost, and has left the tree → its entry says who took over', async t => {
  const listed = [{ ...crashAt(5), actor: 'handoff-b', kind: 'handoff-agent', restarted_by: 'work' }]
  const thread = actor('system', 'thread', { actor_crashes: listed })
  const entries = (loss: Partial<WorkLoss>) =>
    crashesOf('a', thread, [handoff({ at_ms: 6, cause: 'crash', successor: 'new', completed: true, ...loss })])
  const text = 'Task: hand off hints to b (completed)'
  fits(t, entries({}), [{ reason: 'no room', restartedBy: 'work', work: { title: 'a new worker took over', text } }])
  fits(t, entries({ successor: null, completed: false }), [{ work: { isTaken: false, text: /queued/ } }])
  fits(t, entries({ cause: 'silence' }), [{ event: 'stopped responding', restartedBy: null, work: { isTaken: true } }])
  t.equal(entries({ cause: 'silence' }).length, 1)
  t.equal(entries({ at_ms: 4 })[0]!.work, undefined, 'an earlier loss says nothing about this crash')
  const died = actor('system', 'thread', { last_crash: crashAt(5) })
  fits(t, crashesOf('a', died, [handoff()]), [{ work: { text: 'Handoff to 1 of 1 host has run since then.' } }])
})
