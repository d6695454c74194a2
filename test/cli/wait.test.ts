import t from 'tap'
import type { WorkItem } from '../../actors/repair/work/work-protocol.ts'
import { errorOf } from '../../api/requests/errors.ts'
import { fault, type FaultCode } from '../../model/fault.ts'
import type { BucketNeeds, PendingHints } from '../../ops/cluster/checkup.ts'
import type { HealthReason } from '../../ops/findings/health-table.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'
import { fileWorkDone } from '../file-work.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

/** What three hosts report at one moment. Host a leads the only exchange. */
interface Moment {
  readonly refusal?: FaultCode
  readonly reason?: HealthReason
  readonly incarnation?: number
  readonly exchange?: Partial<WorkItem>
  readonly isCut?: true
  readonly hints?: PendingHints
  readonly defaults?: BucketNeeds
  readonly bucket?: BucketNeeds
}

/** Goes through its moments, one a second, and stays at the last. */
class ChangingCluster extends TestCluster {
  readonly clock = new VirtualClock()
  readonly #startMs = this.clock.now()
  moments: readonly Moment[] = []

  get second(): number {
    return Math.floor((this.clock.now() - this.#startMs) / 1_000)
  }

  override async admin(name: string): Promise<unknown> {
    const moment = this.moments[this.second] ?? this.moments.at(-1)!
    const { refusal, reason, incarnation = 1, exchange, isCut, hints, defaults = { n: 3, r: 0, w: 0 }, bucket } = moment
    if (refusal !== undefined) throw errorOf(fault(refusal, 'no'))
    const items = [
      { job: 'exchange/b', kind: 'exchange', subject: 'b', state: 'waiting', ready: true, runs: 0, figures: {}, ...exchange },
      { job: 'handoff/b', kind: 'handoff', subject: 'b', ready: isCut !== true }
    ]
    const names = ['a', 'b', 'c']
    const members = names.map((name, uid) => ({ name, uid, incarnation, state: 'up' }))
    if (name === 'cluster') return { hosts: members, plan: null, health: { reasons: reason === undefined ? [] : [reason] } }
    const own = { items, hints: hints === undefined ? [] : [hints] }
    const hosts = names.map(host => ({ host, reached: true, ...(host === 'a' ? own : { items: [], hints: [] }) }))
    return { hosts, defaults, buckets: bucket === undefined ? [] : [{ bucket: 'cache', ...bucket }] }
  }
}

async function waited(moments: readonly Moment[], ...words: string[]) {
  const cluster = new ChangingCluster()
  cluster.moments = moments
  const terminal = new (class extends TestTerminal {
    override readonly clock: Clock = cluster.clock
  })(cluster)
  let status: number | undefined
  void run(terminal, 'wait', '--within', '20', ...words).then(ended => (status = ended))
  for (;;) {
    await fileWorkDone()
    if (status !== undefined) break
    // Time stands still until the command has been loaded.
    if (terminal.connections.length > 0) cluster.clock.advance(1_000)
  }
  return { status, second: cluster.second, out: terminal.out, err: terminal.err }
}

const down: Moment = { reason: { code: 'host_away', host: 'b', detail: 'b is down' } }
const after = (runs: number, more: Moment = {}): Moment => ({ ...more, exchange: { runs, ...more.exchange } })
const cases: readonly (readonly [string, readonly Moment[]])[] = [
  ['no host answers, then one is down, then all compare', [{ refusal: 'unavailable' }, down, after(4), after(4), after(5)]],
  ['an exchange had begun before', [after(4, { exchange: { state: 'running' } }), after(5), after(6)]],
  ['an exchange ends early', [after(4), after(5, { exchange: { unfinished: true } }), after(6)]],
  ['a host restarts between two looks', [after(4), after(5, { incarnation: 2 }), after(6, { incarnation: 2 })]],
  ['a host is down meanwhile', [after(4), down, after(5), after(6)]],
  ['one host does not reach another', [after(4), after(5, { isCut: true }), after(6), after(7)]],
  [
    'old hints are delivered, new ones stay',
    [after(4), ...[60_000, 10].map(ms => after(5, { hints: { target: 'b', pending: 2, oldest_ms: ms } }))]
  ],
  ['a clock is wrong', [4, 5].map(runs => after(runs, { reason: { code: 'clock_apart', host: 'b', detail: 'late' } }))]
]

for (const [what, moments] of cases) {
  t.test(`wait: ${what} → exit 0 once the replicas have caught up, and no sooner`, async t => {
    fits(t, await waited(moments), {
      status: 0,
      second: moments.length - 1,
      out: 'all replicas are up to date, so it is safe to stop one host\n'
    })
  })
}

t.test('wait: a host stays down → exit 1 when the time is over, with the reason', async t => {
  t.strictSame(await waited([down], '--json'), {
    status: 1,
    second: 20,
    out: '{"safe":false,"waits_for":["b is down"]}\n',
    err: 'waiting: b is down\ncarillon: it is not yet safe to stop a host: b is down\n'
  })
})

t.test('wait: a wrong token, or a cluster with n=2 → exit 1 without waiting on; a bucket with w=3 → a warning', async t => {
  fits(t, await waited([{ refusal: 'unauthorized' }]), { status: 1, second: 0 })
  const two = await waited([after(4), after(5, { defaults: { n: 2, r: 0, w: 0 } })])
  fits(t, two, { status: 1, second: 1, err: /not safe to stop a host: requests need 2 of the 2 replicas/ })
  fits(t, await waited([after(4), after(5, { bucket: { n: 3, r: 0, w: 3 } })]), {
    status: 0,
    err: /bucket cache cannot tolerate stopping/
  })
})
