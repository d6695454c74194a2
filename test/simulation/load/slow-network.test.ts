import t from 'tap'
import { withDegradations } from '../../../actors/membership/degraded-hosts.ts'
import { NetworkHealth } from '../../../model/membership/network-health.ts'
import { clusterHealthOf } from '../../../ops/cluster/cluster-health.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { servingCluster } from '../serving-cluster.ts'

async function reasonsAt(site: Site, host: string): Promise<string[]> {
  return clusterHealthOf((await site.describe(host)).view).reasons.map(({ code, host }) => `${code} ${host}`)
}

t.test('slow network: one of three hosts is 200 or 400 ms late → all name only that one, until it is quick again', async t => {
  const { cluster } = servingCluster({ seed: 1, hosts: 3, threads: 1, partitions: 8 })
  const site = new Site(cluster)
  for (const lateMs of [200, 0, 400]) {
    cluster.network.setLate('h2', lateMs)
    site.wait(15_000)
    for (const host of ['h1', 'h2']) t.same(await reasonsAt(site, host), lateMs === 0 ? [] : ['network_slow h2'])
  }
})

t.test('slow network: the only host of a datacenter is 200 ms from all others → it is not named', async t => {
  const { cluster } = servingCluster({ seed: 1, hosts: 3, threads: 1, partitions: 8 })
  const site = new Site(cluster)
  const { name } = cluster.add({ dc: 'dc2' })
  cluster.network.setLate(name, 200)
  cluster.start(name)
  site.wait(40_000)
  t.equal((await site.describe('h1')).view.others?.length, 1)
  t.same(await reasonsAt(site, 'h1'), [])
})

t.test('slow network: timers are late too, a round trip is quick, one peer answers, or all is old → not slow', async t => {
  const isSlow = ({ lateMs = 0, quickAt = -1, peers = 2, nowMs = 0 }): boolean => {
    const health = new NetworkHealth()
    health.ranLate(lateMs)
    for (let at = 0; at < 20; at++) health.measured(at % peers, at === quickAt ? 5 : 200, 0)
    return health.isSlow(nowMs)
  }
  t.same([{}, { lateMs: 40 }, { quickAt: 3 }, { peers: 1 }, { nowMs: 60_000 }].map(isSlow), [true, false, false, false, false])
})

t.test('slow network: two of three hosts have one, and one of them a slow disk → only that one is bypassed', async t => {
  const { cluster } = servingCluster({ seed: 1, hosts: 3, threads: 1, partitions: 8 })
  const { view } = await new Site(cluster).describe('h1')
  const causes = ['network_slow', 'network_slow', 'disk_slow'] as const
  const reports = causes.map((cause, at) => ({ uid: view.hosts[at % 2]!.uid, degradation: { cause, isFull: false } }))
  t.same(
    withDegradations(view, reports).hosts.map(({ isBypassed }) => isBypassed === true),
    [true, false, false]
  )
})
