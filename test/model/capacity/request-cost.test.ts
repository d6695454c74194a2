import t from 'tap'
import { capacityOf, estimateCapacity } from '../../../model/capacity/capacity.ts'
import { capacityConstants as known } from '../../../model/capacity/capacity-constants.ts'
import { capacityDefaults, type CapacityPlan } from '../../../model/capacity/capacity-plan.ts'
import { type Caller, callers, forwardedShare, measuredCosts } from '../../../model/capacity/request-cost.ts'
import fc from '../../properties.ts'

const plan: CapacityPlan = {
  ...capacityDefaults,
  keys: 1e6,
  keyBytes: 24,
  valueBytes: 100,
  readsPerSecond: 1e5,
  writesPerSecond: 0
}

t.test('request cost: each kind of caller → the share of its requests that arrives at a thread without the key', async t => {
  const shares = (hosts: number, threads: number, n: number) =>
    callers.map(caller => forwardedShare({ caller, hosts, threads, n }))
  t.strictSame(shares(3, 1, 3), [0, 0, 0, 1])
  t.strictSame(shares(2, 1, 3), [0, 0, 0, 1])
  t.strictSame(shares(12, 1, 3), [0.75, 0, 0, 1])
  t.strictSame(shares(3, 4, 3), [0.75, 0, 0, 1])
  t.strictSame(shares(4, 2, 1), [0.875, 0, 0, 1])
})

t.test('capacity: the largest cluster → a request costs its base and at most one hop, whose price does not follow n', async t => {
  const { base, hop } = measuredCosts
  const cost = (caller: Caller, n = 3) =>
    (capacityOf({ ...plan, caller, n, hostCpu: 64 }, 4_096).host.putUs / known.putUs.value).toFixed(2)
  t.strictSame(
    [...callers.map(caller => cost(caller)), cost('nats', 6)],
    [base.nats + hop, base.owner, base.client, base.http + hop, 2 * base.nats + hop].map(each => each.toFixed(2))
  )
})

t.test('capacity: large values → only a hop to another host needs the network', async t => {
  const network = (caller: Caller, hosts: number) => capacityOf({ ...plan, valueBytes: 1e5, caller }, hosts).host.network
  const ratios = (hosts: number) => callers.map(caller => (network(caller, hosts) / network('owner', hosts)).toFixed(1)).join(' ')
  t.strictSame([3, 6].map(ratios), ['1.0 1.0 1.0 1.0', '1.5 1.0 1.0 1.5'])
})

t.test('capacity: large hosts get twice the cores → fewer of them, except for HTTP with its one thread', async t => {
  const hosts = (caller: Caller, hostCpu: number) =>
    estimateCapacity({ ...plan, caller, hostCpu, readsPerSecond: 1e6, hostNetwork: 1e10 })!.hosts
  t.strictSame(
    callers.filter(caller => hosts(caller, 16) >= hosts(caller, 8)),
    ['http']
  )
})

t.test(
  'capacity: any load that fills 30 to 60 hosts → ten times its keys and requests need at most eleven times the hosts',
  async () => {
    const anyLoad = fc.record({
      caller: fc.constantFrom(...callers),
      keys: fc.integer({ min: 1, max: 1e6 }),
      valueBytes: fc.constantFrom(10, 100, 1_000, 10_000),
      readsPerSecond: fc.integer({ min: 1, max: 2_000 }),
      writesPerSecond: fc.nat(500),
      hostCpu: fc.integer({ min: 4, max: 32 }),
      hostMemory: fc.constantFrom(16e9, 64e9, 256e9),
      hostNetwork: fc.constantFrom(125e6, 1.25e9)
    })
    fc.assert(
      fc.property(anyLoad, load => {
        const hostsAt = (times: number): number =>
          estimateCapacity({
            ...plan,
            ...load,
            keys: load.keys * times,
            readsPerSecond: load.readsPerSecond * times,
            writesPerSecond: load.writesPerSecond * times
          })!.hosts
        let times = 1
        while (hostsAt(times) < 30) times *= 2
        return hostsAt(10 * times) <= 11 * hostsAt(times)
      }),
      { numRuns: 50 }
    )
  }
)
