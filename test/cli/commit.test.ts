import t from 'tap'
import { errorOf } from '../../api/requests/errors.ts'
import { fault } from '../../model/fault.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

/** A plan in which a host leaves. The cluster has the host `a`. */
function leaveOf(host: string, state: string) {
  const changes = [{ change: 'leave', host, stands: 'waiting' }]
  return { id: 1, state, changes, waits_for: [], replicas_to_move: 4, bytes_to_move: 2048 }
}

/** Runs the command on virtual time. @param plans the host's replies in turn, then no plan @param reply a text is a refusal */
async function commit(plans: object[], reply: object | string, ...flags: string[]) {
  const cluster = new TestCluster({
    cluster: () => ({ hosts: [{ name: 'a', state: 'up' }] }),
    plan: () => ({ plan: null, ...plans.shift() }),
    'plan.commit'() {
      if (typeof reply === 'string') throw errorOf(fault('not_found', reply))
      return { plan: reply }
    }
  })
  const clock = new VirtualClock()
  const terminal = Object.assign(new TestTerminal(cluster), { clock })
  const ticks = setInterval(() => clock.run(clock.now() + 1_000), 1)
  const status = await run(terminal, 'commit', ...flags).finally(() => clearInterval(ticks))
  return { status, out: terminal.out, err: terminal.err }
}

const nothing = 'nothing is staged'
const ended = (host: string) => ({ ended: leaveOf(host, '').changes })

t.test('commit --wait: the plan has just ended → exit 0 if its changes are done, and 1 if it was aborted', async t => {
  fits(t, await commit([{}, ended('gone')], nothing, '--wait'), {
    status: 0,
    out: 'done already: leave gone\n',
    err: /^warning: nothing was staged/
  })
  const { out } = await commit([{}, ended('gone')], nothing, '--wait', '--json')
  fits(t, JSON.parse(out), { already: true, moved: { replicas: 0, bytes: 0 } })
  fits(t, await commit([{}, ended('a')], nothing, '--wait'), { status: 1, err: /not done: leave a; the plan was/ })
  const running = { plan: leaveOf('gone', 'under way') }
  fits(t, await commit([running, running], nothing, '--wait'), { status: 0, out: /done in \d+ s: 4 replicas, about 2\.0 KiB\n$/ })
})

t.test('commit --wait: no plan, or a refused change → exit 1', async t => {
  fits(t, await commit([], nothing, '--wait'), { status: 1, err: /nothing is staged/ })
  const staged = { plan: leaveOf('gone', 'staged') }
  fits(t, await commit([staged, staged], 'there is no such host', '--wait'), { status: 1, err: /no such host/ })
})
