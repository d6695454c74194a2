import t from 'tap'
import type { WorkItem } from '../../actors/repair/work/work-protocol.ts'
import { DatacenterRepair } from '../../ops/repair/datacenter-repair.ts'
import { RepairProgress } from '../../ops/repair/repair-progress.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { fits } from '../patterns.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

const idle: WorkItem = {
  job: 'exchange/b',
  kind: 'exchange',
  subject: 'b',
  state: 'waiting',
  ready: true,
  fence: 1,
  lost: 0,
  runs: 4,
  figures: {},
  totals: { repaired: 10, failed: 1, bytes: 1_000 }
}

/** Returns the given replies to admin requests in turn, and repeats the last one. */
class RepairedCluster extends TestCluster {
  readonly requests: string[] = []
  readonly #replies: readonly WorkShown[]

  constructor(...replies: WorkShown[]) {
    super()
    this.#replies = replies
  }

  override async admin(name: string): Promise<unknown> {
    this.requests.push(name)
    return this.#replies[Math.min(this.requests.length, this.#replies.length) - 1]
  }
}

function workOf(...items: WorkItem[]): WorkShown {
  return { hosts: [{ host: 'a', reached: true, items }] }
}

t.test(
  'repair: two jobs, one of them waiting for its host, and a silent host → one job started, the silent host named',
  async t => {
    const cluster = new RepairedCluster({
      hosts: [...workOf(idle, { ...idle, job: 'exchange/c', ready: false }).hosts, { host: 'd', reached: false, items: [] }]
    })
    const terminal = new TestTerminal(cluster)
    t.equal(await run(terminal, 'repair'), 0)
    t.equal(terminal.out, 'started 1 repair task; no answer from d\n')
    const json = new TestTerminal(cluster)
    t.equal(await run(json, 'repair', '--json'), 0)
    t.same(JSON.parse(json.out), { begun: 1, away: ['d'] })
  }
)

t.test(
  'repair --wait: an idle job and a running one → waits for one more run of the first and two of the second, then sums up',
  async t => {
    const running: WorkItem = { ...idle, job: 'handoff/c', kind: 'handoff', state: 'running', runs: 7, totals: { hints: 2 } }
    const cluster = new RepairedCluster(
      workOf(idle, running),
      workOf({ ...idle, runs: 5, totals: { repaired: 13, failed: 1, bytes: 3_048 } }, { ...running, runs: 8 }),
      workOf(
        { ...idle, runs: 5, totals: { repaired: 13, failed: 1, bytes: 3_048 } },
        { ...running, runs: 9, last_complete_run: 9, totals: { hints: 6 } }
      )
    )
    const terminal = new TestTerminal(cluster)
    t.equal(await run(terminal, 'repair', '--wait', '--json'), 0)
    t.same(cluster.requests, ['repair', 'work', 'work'])
    t.same(JSON.parse(terminal.out), {
      pieces: 2,
      through: 2,
      repaired: 3,
      delivered: 4,
      failed: 0,
      bytes: 2_048,
      away: [],
      interrupted: false
    })
  }
)

t.test('repair --wait: a record cannot be repaired, a host does not answer, or the time is up → exit 1', async t => {
  const failed = new RepairedCluster(
    workOf(idle),
    workOf({ ...idle, state: 'running', totals: { repaired: 10, failed: 3, abandoned: 1, bytes: 1_000 } })
  )
  const first = new TestTerminal(failed)
  t.equal(await run(first, 'repair', '--wait'), 1)
  t.match(first.out, /0 of 1 complete, 0 records repaired, 0 hints delivered, 2 failed/)
  t.match(first.err, /2 records could not be repaired/)

  const silent = { host: 'b', reached: false, items: [] }
  const incomplete = new RepairedCluster({ hosts: [...workOf().hosts, silent] })
  const second = new TestTerminal(incomplete)
  t.equal(await run(second, 'repair', '--wait'), 1)
  t.match(second.err, /some hosts did not answer: b/)

  const third = new TestTerminal(new RepairedCluster(workOf(idle)))
  t.equal(await run(third, 'repair', '--wait', '--within', '1'), 1)
  t.match(third.err, /not complete after 1 seconds/)
})

t.test('repair --wait: a host restarts and its counts start over → its run counts as complete', async t => {
  const cluster = new RepairedCluster(workOf(idle), workOf({ ...idle, runs: 1, totals: { repaired: 5 } }))
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'repair', '--wait', '--json'), 0)
  fits(t, JSON.parse(terminal.out), { through: 1, repaired: 5 })
})

const comparing: WorkItem = { ...idle, state: 'running', last_complete_run: 4 }
const handoff: WorkItem = { ...idle, job: 'handoff/b', kind: 'handoff', last_complete_run: 4 }
const failing = (item: WorkItem) =>
  [5, 6, 7].map(runs => workOf({ ...item, runs, unfinished: true, totals: { ...idle.totals, failed: runs } }))
const noAnswer: WorkShown = { hosts: [{ host: 'a', reached: false, items: [] }] }
const cutOff = workOf({ ...idle, ready: false })

/** Reports are 30 s apart, and the repair has to end at the last one. */
const courses: readonly (readonly [title: string, first: WorkItem, later: readonly WorkShown[], failure?: RegExp])[] = [
  [
    'a merge fails, and a later run makes it good',
    idle,
    [4, 4, 4, 5].map(runs => workOf({ ...comparing, runs, last_complete_run: runs, totals: { ...idle.totals, failed: 9 } }))
  ],
  [
    '0.4.0 counts an incomplete run, makes a partial one, and misses its peer',
    idle,
    [{ runs: 5, unfinished: true }, { runs: 5 }, { runs: 6, figures: { trees: 0, bytes: 0 } }, { runs: 7 }].map(run =>
      workOf({ ...idle, unfinished: false, ...run })
    )
  ],
  [
    'a handoff leaves hints, and new ones arrive during the next',
    handoff,
    [workOf({ ...handoff, runs: 5 }), workOf({ ...handoff, runs: 6, last_complete_run: 6, unfinished: true })]
  ],
  ['a host is silent while it restarts', idle, [noAnswer, workOf({ ...idle, runs: 0 }), workOf({ ...idle, runs: 1 })]],
  ['a starting host lists no work', idle, [workOf(), workOf({ ...idle, runs: 1 })]],
  ['the ring gives a host another peer', idle, [0, 1].map(runs => workOf({ ...idle, job: 'exchange/c', runs }))],
  ['a host stays silent', idle, [noAnswer, noAnswer], /did not answer: a/],
  ['a peer becomes unreachable', idle, [cutOff, cutOff], /a cannot reach b/],
  ['a peer is unreachable from the start', { ...idle, ready: false }, [], /a cannot reach b/],
  ['0.4.0 fails to merge in each run', idle, failing(idle), /^1 record could not/],
  ['a hint is refused in each run', handoff, failing(handoff), /^1 record could not/]
]

for (const [title, first, later, failure] of courses)
  t.test(`repair: ${title} → ${failure ? 'it fails' : 'it waits for a complete run'}`, async t => {
    const repair = new RepairProgress(workOf(first), 0)
    for (const [at, report] of later.entries()) {
      t.notOk(repair.hasEnded, `before report ${at}`)
      repair.follow(report, 30_000 * (at + 1))
    }
    fits(t, [repair.hasEnded, repair.failure ?? 'none'], [true, failure ?? 'none'])
  })

t.test('repair: a host goes away while datacenters are compared → the progress is kept for a minute, then it fails', async t => {
  const repair = new DatacenterRepair()
  repair.follow({ waits_for: ['the datacenters to compare their data'], cursor: '1.2.3' }, 5_000)
  repair.follow({ waits_for: ['b to answer'], cursor: null }, 64_000)
  t.same([repair.state, repair.cursor], ['open', '1.2.3'])
  repair.follow({ waits_for: ['b to answer'], cursor: null }, 65_000)
  t.equal(repair.state, 'failed')
})
