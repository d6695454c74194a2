import t from 'tap'
import { errorOf } from '../../api/client/errors.ts'
import { fault } from '../../model/fault.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'
import { MemoryCluster } from './memory-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

/** A plan in which a host leaves. The cluster in memory has the host `a`. */
function leaveOf(host: string, state: string): object {
  const changes = [{ change: 'leave', host, stands: 'waiting' }]
  return { id: 1, state, changes, waits_for: [], replicas_to_move: 4, bytes_to_move: 2048 }
}

/** Runs the command on virtual time. @param plans what the host shows in turn, then none @param reply a text is a refusal */
async function commit(plans: (object | null)[], reply: object | string, ...flags: string[]) {
  class PlanningCluster extends MemoryCluster {
    override async admin(name: string, request: Readonly<Record<string, unknown>>): Promise<unknown> {
      if (name === 'plan') return { plan: plans.shift() ?? null }
      if (name !== 'plan.commit') return super.admin(name, request)
      if (typeof reply === 'string') throw errorOf(fault('not_found', reply))
      return { plan: reply }
    }
  }
  const clock = new VirtualClock()
  const terminal = Object.assign(new TestTerminal(new PlanningCluster()), { clock })
  const ticks = setInterval(() => clock.run(clock.now() + 1_000), 1)
  const status = await run(terminal, 'commit', ...flags).finally(() => clearInterval(ticks))
  return { status, out: terminal.out, err: terminal.err }
}

const nothing = 'nothing is staged'
const done = { status: 0, out: /done in \d+ s: 4 replicas, about 2\.0 KiB\n$/, err: '' }

t.test('commit: the plan ended before the command began → with --wait a warning and exit 0, otherwise exit 1', async t => {
  fits(t, await commit([], nothing, '--wait'), { status: 0, out: 'nothing to wait for\n', err: /^warning: nothing is staged/ })
  const { out } = await commit([], nothing, '--wait', '--json')
  t.strictSame(JSON.parse(out), { seconds: 0, moved: { replicas: 0, bytes: 0 }, changes: [] })
  fits(t, await commit([], nothing), { status: 1, err: /nothing is staged/ })
})

t.test('commit --wait: the plan ends just after the first look → judged by the hosts', async t => {
  fits(t, await commit([leaveOf('gone', 'under way'), leaveOf('gone', 'under way')], nothing, '--wait'), done)
  fits(t, await commit([leaveOf('gone', 'paused')], nothing, '--wait'), done)
  fits(t, await commit([leaveOf('a', 'under way')], nothing, '--wait'), { status: 1, err: /not done: leave a; the plan was/ })
})

t.test('commit --wait: the host hears late of the staged plan → it is carried out; a refused change → exit 1', async t => {
  const staged = leaveOf('gone', 'staged')
  fits(t, await commit([null, staged], leaveOf('gone', 'under way'), '--wait'), done)
  fits(t, await commit([staged, staged], 'there is no such host', '--wait'), { status: 1, err: /no such host/ })
})
