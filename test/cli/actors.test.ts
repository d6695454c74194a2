import t from 'tap'
import type { ActorDescription } from '../../runtime/actor.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

const quiet: Omit<ActorDescription, 'name' | 'kind' | 'summary' | 'children'> = {
  thread: 'a.system',
  state: 'running',
  incarnation: 1,
  restarts: 0,
  mailbox: { length: 0, limit: 10, handled: 4, refused: 0 },
  last_crash: null
}

/** A cluster whose actor tree is one supervisor with one actor. */
class OneActor extends TestCluster {
  readonly #summary: Readonly<Record<string, unknown>>

  constructor(summary: Readonly<Record<string, unknown>>) {
    super()
    this.#summary = summary
  }

  override async admin(): Promise<unknown> {
    const actor: ActorDescription = { ...quiet, name: 'scale', kind: 'autoscaler', summary: this.#summary, children: [] }
    return { host: 'a', tree: { ...quiet, name: 'work', kind: 'supervisor', children: [actor] } satisfies ActorDescription }
  }
}

t.test('carillon actors: an autoscaler → its line shows the reason for its last decision, and the pressure', async t => {
  const terminal = new TestTerminal(new OneActor({ why: 'rests; CPU at 131 % of its target', pressure: 1.3094 }))
  t.equal(await run(terminal, 'actors'), 0)
  t.match(terminal.out.replaceAll(/\s+/g, ' '), /scale .* rests; CPU at 131 % of its target pressure 1\.31 $/)
  const fresh = new TestTerminal(new OneActor({ why: null, pressure: null }))
  t.equal(await run(fresh, 'actors'), 0)
  t.notMatch(fresh.out, /pressure|null/)
})

t.test('carillon actors restart without a host → refused, since any host might answer', async t => {
  const terminal = new TestTerminal(new OneActor({}))
  t.equal(await run(terminal, 'actors', 'restart', 'scale'), 2)
  t.match(terminal.err, /--host <NAME>/)
})

t.test('carillon actors show → keys and states as indented lines, without control characters', async t => {
  const shown = {
    ...quiet,
    host: 'a',
    actor: 'data-0.vnode-1',
    kind: 'vnode',
    contents: { keys: ['b/\x1b[2J', 3], none: {} },
    crashes: []
  }
  const cluster = Object.assign(new OneActor({}), { admin: async () => shown })
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'actors', 'show', 'vnode-1'), 0, terminal.err)
  t.match(terminal.out, /^data-0\.vnode-1 of a: vnode, running\n/)
  t.ok(terminal.out.includes('  keys:\n    - b/\\x1b[2J\n    - 3\n  none: none\n'), terminal.out)
})
