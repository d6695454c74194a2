// test: slow
import t, { type Test } from 'tap'
import { BusyCluster, type Sent, servedOf } from './busy-cluster.ts'

const outcomesOf = (sent: readonly Sent[]): string[] => [...new Set(sent.map(({ outcome }) => outcome))].sort()

function hasNoExtraWork(t: Test, { work: { writes, hints, hedges } }: BusyCluster): void {
  t.ok(hints <= 0.01, `${hints} hints for each request`)
  t.ok(hedges <= 0.03, `${hedges} hedges`)
  t.ok(writes <= 1.7, `${writes} writes`)
}

for (const [hosts, times] of [
  [3, 1.5],
  [6, 3]
] as const) {
  t.test(`overload: ${hosts} hosts are offered ${times} times their capacity → no extra work, and they recover`, async t => {
    const cluster = new BusyCluster(hosts)
    const { capacity } = cluster
    cluster.offer(capacity / 2, 500)
    const flood = cluster.offer(times * capacity, 5_000)
    cluster.offer(capacity / 2, 1_500)
    const after = cluster.offer(capacity / 2, 500)
    cluster.run(3_000)
    const served = servedOf(flood) / (5 * capacity)
    t.ok(served >= 0.85, `served ${served}`)
    hasNoExtraWork(t, cluster)
    t.same(outcomesOf(flood), ['overloaded', 'served'], 'what was accepted is finished')
    t.equal(servedOf(after, 100), after.length)
  })
}

for (const hosts of [3, 6]) {
  t.test(`overload: two thirds of ${hosts} hosts are slow → the quick ones refuse too, and add no work`, async t => {
    const cluster = new BusyCluster(hosts)
    for (const [at, host] of cluster.hosts.entries()) if (at % 3 !== 0) host.slowdown = 2
    cluster.offer(cluster.capacity / 2, 1_000)
    const sent = cluster.offer(1.5 * cluster.capacity, 8_000)
    cluster.run(3_000)
    t.same(outcomesOf(sent), ['overloaded', 'served'])
    hasNoExtraWork(t, cluster)
  })
}

t.test('overload: a burst that takes 0.8 s → it waits at the doors, and is served', async t => {
  const cluster = new BusyCluster(3)
  const sent = cluster.offer(800 * cluster.capacity, 1)
  cluster.run(3_000)
  t.same(outcomesOf(sent), ['served'])
})

t.test('overload is over, and a host freezes → the spent budget does not keep gets from passing it by', async t => {
  const cluster = new BusyCluster(3)
  cluster.offer(3 * cluster.capacity, 2_000)
  cluster.offer(cluster.capacity / 3, 3_000)
  cluster.hosts[2]!.isFrozen = true
  const sent = cluster.offer(cluster.capacity / 3, 1_000)
  cluster.run(1_000)
  t.equal(servedOf(sent, 100), sent.length)
})

t.test('a host freezes that decides a third of the writes → those do not keep the others out of the door', async t => {
  const cluster = new BusyCluster(3)
  cluster.offer(1_000, 1_000, ['create'])
  cluster.hosts[2]!.isFrozen = true
  const sent = cluster.offer(1_500, 2_000, ['create'])
  cluster.run(3_000)
  t.same(outcomesOf(sent), ['served', 'timeout'])
  t.ok(servedOf(sent, 100) > 0.62 * sent.length, `${servedOf(sent, 100)} of ${sent.length}`)
})

t.test(
  'two of three hosts stall for 0.9 s during a large burst → the door lets all of it in, instead of refusing the rest',
  async t => {
    const cluster = new BusyCluster(3)
    for (const [at, host] of cluster.hosts.entries()) Object.assign(host, { slowdown: 0.01, isFrozen: at > 0 })
    cluster.offer(6_000_000, 1, ['set'])
    cluster.run(900)
    t.ok(cluster.hosts[0]!.writes >= 6_000, `${cluster.hosts[0]!.writes} have begun`)
  }
)
