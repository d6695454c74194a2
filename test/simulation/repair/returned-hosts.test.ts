import t from 'tap'
import { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { crashesOf, startAll, watchRing } from './exchange-cluster.ts'

t.test(
  'isBack: hosts have just joined → not set; a host was killed → set on all hosts after its return, for a while',
  async t => {
    const cluster = new SimulatedCluster({ seed: 11, hosts: 3, partitions: 8, workBehaviours: {} })
    const { clock, simulation } = cluster
    startAll(cluster)
    const views = watchRing(cluster)
    const names = cluster.machines.map(({ name }) => name)
    const isWhole = (): boolean =>
      names.every(name => views.get(name)?.hosts.filter(({ standing }) => standing === 'up').length === 3)
    t.ok(simulation.runUntil(isWhole, 120_000, 500))
    const back = (of: string): string[] => (views.get(of)?.hosts ?? []).filter(host => host.isBack).map(host => host.name)
    t.same(names.map(back), [[], [], []])
    cluster.kill('h2', false)
    clock.run(clock.now() + 20_000)
    cluster.start('h2')
    t.ok(
      simulation.runUntil(() => names.every(name => back(name).includes('h2')), 60_000, 500),
      'all hosts mark h2 as returned, including h2'
    )
    t.ok(
      simulation.runUntil(() => names.every(name => back(name).length === 0), 700_000, 5_000),
      'the mark expires'
    )
    t.same(crashesOf(cluster), [])
  }
)
