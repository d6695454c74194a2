// test: gate
import t from 'tap'
import { errorOf } from '../../api/requests/errors.ts'
import { fault } from '../../model/fault.ts'
import { keyOfText } from '../../model/key.ts'
import { Site } from '../../simulation/operator/site.ts'
import { fits, rejectsWith } from '../patterns.ts'
import { JobRig } from '../simulation/jobs/operated-jobs-rig.ts'
import { servingCluster } from '../simulation/serving-cluster.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

const keys = Array.from({ length: 64 }, (_, index) => keyOfText('b', `k${index}`))
const value = 'v'.repeat(2_000)

/** The command, on six simulated hosts. It asks the first that runs. */
function sixHosts() {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 6, partitions: 16, threads: 1, diskHighWater: 0.8 })
  for (const key of keys) client.put('h1', key, value, undefined, { level: 'all' })
  const site = new Site(cluster)
  const admin = (name: 'plan', request: object) => site.admin(site.running[0]!, name, request)
  return {
    cluster,
    site,
    lost: () => keys.filter(key => client.values(site.running[0]!, key)?.join() !== value),
    staged: async () => (await admin('plan', { brief: true })).plan?.changes.map(({ host }) => host),
    async leave(words: string) {
      const terminal = Object.assign(new TestTerminal(Object.assign(new TestCluster(), { admin })), { clock: site.clock })
      return { status: await run(terminal, 'leave', ...words.split(' ')), out: terminal.out, err: terminal.err }
    }
  }
}

t.test('leave: three hosts with --now --wait, the keeper among them → it goes last, and all keys stay', async t => {
  const { site, leave, lost } = sixHosts()
  const { status, out } = await leave('h1 h5 h6 --now --wait --json')
  fits(t, JSON.parse(out), { changes: ['h5', 'h6', 'h1'].map(host => ({ change: 'leave', host, stands: 'done' })) })
  t.same([status, site.running, lost()], [0, ['h2', 'h3', 'h4'], []])
})

t.test('leave: one of several hosts cannot leave → none is staged', async t => {
  const { cluster, site, leave, staged } = sixHosts()
  cluster.kill('h6', true)
  site.wait(20_000)
  for (const [words, err] of [
    ['h2 h3 h2', /"h2" is named twice/],
    ['h2 h9', /there is no host "h9"/],
    ['h2 h6', /h6 is down/],
    ['h2 h3 h4 h5', /only 2 hosts would remain/],
    ['h2 h3 --now --abort', /no plan includes the departure of h2, h3:/]
  ] as const) {
    fits(t, await leave(words), { status: 1, err })
    t.equal(await staged(), undefined, words)
  }
  for (const request of [{ hosts: [] }, { hosts: 'h2' }, { hosts: [2] }, { hosts: ['h2'], ignore_room: true }])
    await rejectsWith(t, site.admin('h1', 'plan.leave', request as never), { code: 'bad_request' })
})

t.test('leave: another operator has staged a change → it counts, and is neither committed nor aborted', async t => {
  const { site, leave, staged } = sixHosts()
  await site.admin('h2', 'plan.stage', { change: 'leave', host: 'h6' })
  fits(t, await leave('h3 h4 h5'), { status: 1, err: /only 2 hosts/ })
  fits(t, await leave('h4 h5 --now'), { status: 1, err: /changes are already staged/ })
  t.same(await staged(), ['h6'])
  fits(t, await leave('h4 h5'), { status: 0, out: /^plan of 3 changes, staged; managed by h2/ })
  fits(t, await leave('h4 h5 --now --abort'), { status: 1, err: /other changes \(leave h6\)/ })
  fits(t, await leave('h4 h5 h6 --now --abort'), { status: 0, out: 'the plan was aborted\n' })
})

t.test('leave: another operator stages at the same moment → nothing begins, and the error says what is staged', async t => {
  const { site } = sixHosts()
  const leaves = site.admin('h1', 'plan.leave', { hosts: ['h4', 'h5'], commit: true })
  const other = site.admin('h1', 'plan.stage', { change: 'leave', host: 'h6' })
  await rejectsWith(t, leaves, { message: /failed after staging the departure of h4, h5 .*changes are already staged/ })
  await other
  fits(t, await site.admin('h1', 'plan', { brief: true }), { plan: { state: 'staged' } })
})

t.test('leave: the disks lack room for all leaves → --now stages nothing, unless it has --ignore-room', async t => {
  const { cluster, site, leave, staged } = sixHosts()
  for (const { name, disk } of cluster.machines) cluster.resize(name, 2 * disk.dataBytes)
  site.wait(30_000)
  fits(t, await leave('h4 h5 h6 --now'), { status: 1, err: /add --ignore-room.*storage_full/ })
  t.equal(await staged(), undefined)
  fits(t, await leave('h4 h5 h6 --now --ignore-room'), { status: 0, out: /^plan of 3 changes, under way/ })
})

t.test('leave: --abort for one host that waits for its turn in a plan → refused, since it would not stay', async t => {
  const { site, leave } = sixHosts()
  await leave('h1 h5 h6 --now')
  fits(t, await site.admin('h1', 'leave', { host: 'h1', order: 'tell' }), { stands: 'up' })
  fits(t, await leave('h1 --now --abort'), { status: 1, err: /h1 is leaving as part of a plan: run carillon abort/ })
  fits(t, await leave('h2 --now --abort'), { status: 0, out: 'h2 stays\n' })
})

t.test('carillon abort: a host has already left the ring → a warning says that its departure is not undone', async t => {
  const rig = new JobRig(9, { hosts: 4 })
  await rig.carillon('leave h4')
  t.equal((await rig.carillon('abort')).err, '', 'a staged change is discarded')
  await rig.carillon('leave h4')
  await rig.carillon('commit')
  const stands = async () => (await rig.admin('h1', 'plan', { brief: true })).plan?.changes[0]?.stands
  for (let ms = 0; ms < 60_000 && (await stands()) !== 'ending'; ms += 10) rig.wait(10)
  t.equal((await rig.carillon('abort')).err, 'warning: "leave h4" has already taken effect, and is not undone\n')
})

t.test('carillon abort: the plan cannot be read first → it is aborted anyway', async t => {
  const { site, leave, staged } = sixHosts()
  await leave('h4')
  t.same(await staged(), ['h4'])
  const admin = async (name: 'plan' | 'plan.abort') => {
    if (name === 'plan') throw errorOf(fault('timeout', 'no answer'))
    return site.admin('h1', name, {})
  }
  t.equal(await run(new TestTerminal(Object.assign(new TestCluster(), { admin })), 'abort'), 0)
  t.equal(await staged(), undefined)
})

t.test('remove --abort: the host is already out of the cluster → a warning says that this is not undone', async t => {
  const rig = new JobRig(9, { hosts: 4 })
  rig.cluster.kill('h4', true)
  rig.wait(20_000)
  await rig.carillon('remove h4 --wait')
  fits(t, await rig.carillon('remove h4 --abort'), {
    out: 'h4 was removed from the cluster\n',
    err: 'warning: the change has already taken effect, and is not undone\n'
  })
})
