// test: gate, seconds 120
import t from 'tap'
import { reasonFindings } from '../../../ops/findings/health-table.ts'
import { fits } from '../../patterns.ts'
import { SmallDisks } from '../load/small-disks-rig.ts'

const threeHosts = (): SmallDisks => new SmallDisks([100, 100, 100], { healAfterMs: 10_000, healToTwo: true })

t.test('healToTwo: the disks were full before the cluster healed to two → the host returns, beyond its mark', async t => {
  const rig = threeHosts()
  await rig.fill('kept', 50)
  rig.kill('h3')
  rig.site.wait(20_000)
  t.ok((await rig.reasons()).some(({ code }) => code === 'healed_to_two'))
  rig.start('h3')
  rig.site.wait(30_000)
  fits(t, (await rig.site.admin('h1', 'cluster', {})).hosts, [{ state: 'up' }, { state: 'up' }, { state: 'up' }])
})

t.test('healToTwo: files keep the returned host out → no plan is advised; its own old data counts as free', async t => {
  const rig = threeHosts()
  rig.kill('h3')
  await rig.fill('kept', 24)
  rig.site.wait(15_000)
  const { disk } = rig.cluster.machine('h3')
  disk.otherBytes = 45_000
  rig.start('h3')
  rig.site.wait(15_000)
  const about = await rig.site.admin('h1', 'cluster', {})
  fits(t, about.health.reasons, [{ code: 'healed_to_two' }, { code: 'join_lacks_room' }])
  fits(t, reasonFindings(about.health.reasons[0]!, about)[0]!.ways, [{ text: /keeps h3 from joining/ }, { text: /a third host/ }])
  disk.setAsideBytes = disk.otherBytes
  t.ok(rig.cluster.simulation.runUntil(() => rig.shareOf('h3') > 0.2, 30_000, 100))
  disk.setAsideBytes = disk.otherBytes = 0
  rig.site.wait(30_000)
  t.same(await rig.reasons(), [])
})

t.test('healToTwo: the absent host has writeQuorum 1, and no healToTwo → the cluster keeps waiting, and says why', async t => {
  const rig = threeHosts()
  rig.cluster.stop('h3')
  Object.assign(rig.cluster.machine('h3'), { healToTwo: false, settings: { defaults: { w: 1 } } })
  rig.start('h3')
  rig.kill('h3')
  await rig.fill('kept', 24)
  rig.site.wait(15_000)
  t.match((await rig.site.admin('h1', 'cluster', {})).healing?.detail, /h3 has writeQuorum 1/)
})
