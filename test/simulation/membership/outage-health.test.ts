import t from 'tap'
import { observeRing } from '../../../ops/cluster/ring-metrics.ts'
import { reasonFindings } from '../../../ops/findings/health-table.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { fits } from '../../patterns.ts'
import { JobRig } from '../jobs/operated-jobs-rig.ts'
import { SmallDisks } from '../load/small-disks-rig.ts'

async function metricsOf({ site }: SmallDisks): Promise<Record<string, number>> {
  const { view } = await site.describe('h1')
  const metrics = new MetricRegistry()
  observeRing(metrics, () => view)(view)
  const families = metrics.snapshot().filter(({ name }) => name === 'host_down' || name === 'healed_to_two')
  return Object.fromEntries(
    families.flatMap(({ name, series }) => series.map(each => [each.labels['member'] ?? name, each.value]))
  )
}

async function healedToTwo(): Promise<SmallDisks> {
  const rig = new SmallDisks([300, 300, 300], { healAfterMs: 10_000, healToTwo: true })
  rig.kill('h3')
  t.match(
    (await rig.site.admin('h1', 'cluster', {})).healing?.detail,
    /healToTwo takes effect only when a disk is full, or when data/
  )
  await rig.fill('kept', 70)
  rig.site.wait(30_000)
  return rig
}

t.test('outage: 1 of 3 hosts is down, and the disks are full → refusals and a metric name that host', async t => {
  const rig = new SmallDisks([100, 100, 100])
  rig.kill('h3')
  const errors = await rig.fill('sessions', 60, { ttl: 1 })
  t.not(errors.length, 0)
  t.same(
    errors.filter(({ message }) => !/erased while h3 is down: start it/.test(message) || /add hosts|delete keys/i.test(message)),
    []
  )
  t.same(await metricsOf(rig), { healed_to_two: 0, h3: 1 })
})

t.test('outage: the cluster has healed to two → unhealthy until the host has returned, as advised', async t => {
  const rig = await healedToTwo()
  const about = await rig.site.admin('h1', 'cluster', {})
  fits(t, about.health, { healthy: false, reasons: [{ code: 'healed_to_two', without: ['h3'] }] })
  fits(t, reasonFindings(about.health.reasons[0]!, about)[0]!.ways, [
    { text: /^start h3 again/ },
    { commands: [/^carillon host --name h4 --zone \S+ --join \S+$/] }
  ])
  t.same(await metricsOf(rig), { healed_to_two: 1 })
  rig.start('h3')
  rig.site.wait(60_000)
  t.same(await rig.reasons(), [])
})

t.test('outage: the cluster has healed to two, and an operator removes that host for good → healthy with two', async t => {
  const rig = await healedToTwo()
  await rig.site.admin('h1', 'remove', { host: 'h3' })
  rig.site.wait(10_000)
  t.same(await rig.reasons(), [])
})

t.test('outage: 3 hosts with 2 replicas heal to two hosts → healthy, since no copy is missing', async t => {
  const rig = new JobRig(1, { replicas: 2, healAfterMs: 10_000, diskHighWater: 0.8 })
  for (const host of rig.hosts) rig.cluster.resize(host, 1e6)
  rig.cluster.kill('h3', true)
  rig.wait(60_000)
  t.same(await rig.healthReasons('h1'), [])
})
