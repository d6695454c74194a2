import t from 'tap'
import { obstacleOf } from '../../ops/plans/healing-text.ts'
import { JobRig } from '../simulation/jobs/operated-jobs-rig.ts'

t.test('healing is blocked → status names the dead host once, gives the reason, and leaves the advice to the doctor', async t => {
  const rig = new JobRig(9, { healAfterMs: 10_000 })
  rig.cluster.kill('h3', false)
  rig.wait(60_000)
  const { out } = await rig.carillon('status')
  t.match(out.replaceAll(/\s+/g, ' '), 'healing h3 is down, and the cluster cannot heal itself: 2 hosts are too few')
  t.notMatch(out, '--accept-loss')
})

t.test('a host of 0.9.0 says why healing is blocked → only its reason is shown', async t => {
  const detail = 'h3 is down, and the cluster does not heal: 2 hosts are too few. Start it, replace it, or run carillon remove h3'
  t.equal(obstacleOf({ state: 'blocked', host: 'h3', seconds_left: null, seconds_postponed: 0, detail }), '2 hosts are too few')
})

t.test('the healing plan is paused → status names the dead host once, and says how to continue', async t => {
  const rig = new JobRig(9, { hosts: 4, healAfterMs: 10_000 })
  rig.cluster.kill('h4', false)
  for (let ms = 0; ms < 60_000 && (await rig.admin('h1', 'plan', { brief: true })).plan === null; ms += 20) rig.wait(20)
  await rig.carillon('pause')
  const { out } = await rig.carillon('status')
  t.match(out.replaceAll(/\s+/g, ' '), 'h4 is down, and the cluster cannot heal itself: the healing plan is paused: run')
})
