import t from 'tap'
import { marginOf } from '../../cli/connection/cluster-shapes.ts'
import type { RingShown, HostShown } from '../../ops/cluster/cluster.ts'

t.test(
  'margin: one host of a cluster that is still being founded → its partitions have no quorum; as a whole cluster they do',
  async t => {
    const ring = { owners: [['a'], ['a']], replicas: 3 } as unknown as RingShown
    const hosts = [{ name: 'a', state: 'up' }] as unknown as HostShown[]
    t.same(marginOf(ring, hosts, true), { fewest: 1, belowQuorum: 2 })
    t.same(marginOf(ring, hosts), { fewest: 1, belowQuorum: 0 })
  }
)
