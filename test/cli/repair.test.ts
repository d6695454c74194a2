import t from 'tap'
import type { WorkItem } from '../../actors/repair/work/work-protocol.ts'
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
    t.equal(terminal.out, 'started 1 job; no answer from d\n')
    const json = new TestTerminal(cluster)
    t.equal(await run(json, 'repair', '--json'), 0)
    t.same(JSON.parse(json.out), { begun: 1, away: ['d'] })
  }
)

t.test(
  'repair --wait: an idle job and a running one → waits for one more run of the first and two of the second, then sums up',
  async t => {
    const running: WorkItem = { ...idle, job: 'handoff/c', kind: 'handoff', state: 'running', runs: 7, totals: { delivered: 2 } }
    const cluster = new RepairedCluster(
      workOf(idle, running),
      workOf({ ...idle, runs: 5, totals: { repaired: 13, failed: 1, bytes: 3_048 } }, { ...running, runs: 8 }),
      workOf(
        { ...idle, runs: 5, totals: { repaired: 13, failed: 1, bytes: 3_048 } },
        { ...running, runs: 9, totals: { delivered: 6 } }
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
    workOf({ ...idle, runs: 5, totals: { repaired: 10, failed: 3, bytes: 1_000 } })
  )
  const first = new TestTerminal(failed)
  t.equal(await run(first, 'repair', '--wait'), 1)
  t.match(first.out, /1 of 1 complete, 0 records repaired, 0 hints delivered, 2 failed/)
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
