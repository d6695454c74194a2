import t from 'tap'
import { SimulatedClient } from '../serving-cluster.ts'
import { crashesOf, keyAt, place, recordOf, rowOf, stoppedCluster } from '../repair/exchange-cluster.ts'

const partitions = 16
const keys = Array.from({ length: 60 }, (_, index) => keyAt(index))

t.test(
  'I5, I18: a host joins while the only host with the data is down → it waits for that host, and copies the data',
  async t => {
    // Exchanges are off, so that only the join copies records.
    const cluster = stoppedCluster({ seed: 41, hosts: 3, partitions, workBehaviours: {} })
    for (const [index, key] of keys.entries()) place(cluster.machine('h2'), key, recordOf(7, index + 1), partitions)
    cluster.start('h1')
    cluster.start('h3')
    const newcomer = cluster.add()
    cluster.start(newcomer.name)
    const { clock, simulation } = cluster
    const standing = (): string | undefined => rowOf(newcomer)?.standing
    t.ok(simulation.runUntil(() => standing() === 'joining', 30_000, 100))
    clock.run(clock.now() + 60_000)
    t.equal(standing(), 'joining', 'it is not up yet')
    cluster.start('h2')
    t.ok(
      simulation.runUntil(() => standing() === 'up', 60_000, 100),
      'it is up once the other host is back'
    )
    clock.run(clock.now() + 5_000)
    const client = new SimulatedClient(cluster, partitions)
    const lost = keys.filter(key => client.values('h4', key, { level: 'all' })?.length !== 1)
    t.same(lost, [])
    t.same(crashesOf(cluster), [])
  }
)
