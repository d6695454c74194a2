import t from 'tap'
import { refTo, addressOf, threadAddressOf } from '../../../bus/bus.ts'
import { isGone } from '../../../model/membership/membership.ts'
import { membershipEpoch } from '../../../model/moves/ring-change.ts'
import { MembershipCluster } from '../../../simulation/cluster/membership-cluster.ts'

const seeds = [1, 2, 3]
const weather = { delayMinMs: 0.2, delayMaxMs: 5, reordering: 0.2 }

function calmCluster(seed: number, hosts: number): MembershipCluster {
  const cluster = new MembershipCluster({ seed, hosts, areMembers: true, weather })
  cluster.startAll()
  cluster.run(3_000)
  return cluster
}

t.test('membership: 5 new hosts → the first founds a cluster, the others join it, and all have the same view', async t => {
  for (const seed of seeds) {
    const cluster = new MembershipCluster({ seed, hosts: 5, weather })
    cluster.startAll()
    t.ok(
      cluster.until(() => cluster.isConverged() && cluster.host('h1').view.length === 5, 20_000),
      `seed ${seed}`
    )
    t.same(
      cluster
        .host('h1')
        .view.map(member => member.seat)
        .sort(),
      [0, 1, 2, 3, 4],
      'each has its own seat'
    )
    t.same(cluster.crashes, [])
  }
})

t.test(
  'I16: 5 hosts, one loses its disk → it rejoins in its old place without help, and its old identity is removed for good',
  async t => {
    for (const seed of seeds) {
      const cluster = calmCluster(seed, 5)
      const before = cluster.host('h1').view
      const seat = before.find(member => member.name === 'h3')?.seat
      cluster.wipe('h3', 7777)
      cluster.start('h3')
      let wasOldReachable = false
      const isBack = cluster.until(() => {
        for (const host of cluster.running) {
          const old = host.view.find(member => member.uid === 1003)
          const renewed = host.view.find(member => member.uid === 7777)
          if (renewed?.seenState === 'joining' && old?.seenState !== 'down') wasOldReachable = true
        }
        // The removal of the old identity may arrive in a later message than the new one's row.
        const hasOld = cluster.running.some(({ view }) => view.some(({ uid, state }) => uid === 1003 && !isGone(state)))
        return cluster.isConverged() && !hasOld
      }, 30_000)
      t.ok(isBack, `seed ${seed}: all hosts see it as up`)
      t.notOk(
        wasOldReachable,
        'once the new identity is known, the old one never counts as reachable, because its messages would reach the new one'
      )
      for (const host of cluster.running) {
        const rows = host.view.filter(member => member.name === 'h3')
        t.same(
          rows.filter(member => !isGone(member.state)).map(member => [member.uid, member.seat]),
          [[7777, seat]],
          'it has the same seat'
        )
        t.equal(rows.find(member => member.uid === 1003)?.state, 'removed')
      }
      t.same(cluster.crashes, [])
    }
  }
)

t.test(
  'I16: a host loses its data but still knows its old identity → it rejoins at once, before the old one is considered down',
  async t => {
    const cluster = calmCluster(1, 5)
    const saved = cluster.host('h3').saved
    cluster.wipe('h3', 7777)
    cluster.host('h3').saved = saved
    cluster.start('h3')
    const startMs = cluster.clock.now()
    t.ok(cluster.until(() => cluster.isConverged() && cluster.host('h1').view.some(member => member.uid === 7777), 2_000))
    t.comment(`after ${Math.round(cluster.clock.now() - startMs)} ms`)
    t.same(cluster.crashes, [])
  }
)

t.test(
  'I16: the founder of a cluster loses its disk → it founds another one, then finds the old cluster and rejoins it',
  async t => {
    const cluster = calmCluster(1, 3)
    const { id } = cluster.host('h2').cluster!
    cluster.wipe('h1', 7777)
    cluster.start('h1')
    t.ok(cluster.until(() => cluster.isConverged() && cluster.host('h1').cluster?.id === id, 30_000))
    t.equal(cluster.host('h1').view.filter(member => !isGone(member.state)).length, 3)
    t.same(cluster.crashes, [])
  }
)

t.test('I16: the founder returns with an empty disk after the others have gone on without it → it joins them', async t => {
  const cluster = calmCluster(1, 4)
  const { id } = cluster.host('h2').cluster!
  cluster.wipe('h1', 7777)
  t.ok(cluster.until(() => cluster.stateOf('h2', 'h1') === 'down', 30_000))
  cluster
    .host('h2')
    .tells({ kind: 'remove', name: 'h1', order: 'begin', replyTo: refTo(addressOf(threadAddressOf('h2', 'api'), 'operator')) })
  t.ok(cluster.until(() => cluster.running.every(({ name }) => cluster.stateOf(name, 'h1') === 'removed'), 30_000))
  cluster.start('h1')
  t.ok(cluster.until(() => cluster.isConverged() && cluster.host('h1').cluster?.id === id, 30_000))
})

t.test('membership: a host loses its disk twice before it has rejoined → its latest identity gets the place', async t => {
  const cluster = calmCluster(2, 5)
  cluster.wipe('h3', 7777)
  cluster.start('h3')
  // No host can complete a join while another one is down.
  cluster.kill('h5')
  t.ok(cluster.until(() => cluster.stateOf('h1', 'h3') === 'joining', 20_000))
  cluster.run(3_000)
  cluster.wipe('h3', 8888)
  cluster.start('h3')
  cluster.run(20_000)
  cluster.start('h5')
  t.ok(cluster.until(() => cluster.isConverged(), 30_000))
  const rows = cluster.host('h1').view.filter(member => member.name === 'h3')
  t.same(
    rows.filter(member => !isGone(member.state)).map(member => member.uid),
    [8888]
  )
  t.same(cluster.crashes, [])
})

t.test(
  'membership: only a host that is away knows the latest incarnation of one that lost its disk → it rejoins all the same',
  async t => {
    const cluster = calmCluster(4, 5)
    cluster.wipe('h3', 7777)
    cluster.kill('h5')
    const away = cluster.host('h5')
    const members = away.saved!.members.map(row => (row.uid === 1003 ? { ...row, incarnation: row.incarnation + 9 } : row))
    away.saved = { ...away.saved!, members }
    cluster.start('h3')
    t.ok(cluster.until(() => cluster.stateOf('h1', 'h3') === 'joining', 20_000))
    cluster.start('h5')
    t.ok(cluster.until(() => cluster.isConverged() && cluster.host('h5').view.some(({ uid }) => uid === 7777), 60_000))
    t.same(cluster.crashes, [])
  }
)

t.test(
  'membership: a lost disk returns before the new identity has joined → the old identity keeps its place, the new one is removed',
  async t => {
    const cluster = calmCluster(3, 5)
    const saved = cluster.host('h3').saved
    cluster.wipe('h3', 7777)
    cluster.start('h3')
    cluster.kill('h5')
    t.ok(cluster.until(() => cluster.stateOf('h1', 'h3') === 'joining', 20_000))
    cluster.run(3_000)
    cluster.wipe('h3', 1003)
    cluster.host('h3').saved = saved
    cluster.start('h3')
    cluster.run(20_000)
    cluster.start('h5')
    t.ok(cluster.until(() => cluster.isConverged(), 60_000))
    t.ok(
      cluster.until(
        () => cluster.running.every(host => host.view.find(member => member.uid === 7777)?.state === 'removed'),
        30_000
      )
    )
    t.equal(new Set(cluster.running.map(host => membershipEpoch(host.view))).size, 1)
    t.same(cluster.crashes, [])
  }
)

t.test('membership: 3 hosts, another one has the name of a running host → refused', async t => {
  const cluster = calmCluster(1, 3)
  // The address of that name is taken, so the fourth host uses another.
  const other = cluster.network.bus(threadAddressOf('x', 'system'))
  other.listen({ deliver() {}, delivered() {}, unreachable() {} })
  const row = cluster.host('h1').view.find(member => member.name === 'h2')!
  const hello = (member: object) => {
    const to = refTo(addressOf(threadAddressOf('h1', 'system'), 'gossip-agent'))
    const message = { kind: 'gossip-hello', member, founded: false, formerly: 0 } as never
    other.send({ to, lane: 'control', budgetMs: 0, traceparent: undefined, message })
    other.flush()
    cluster.run(5_000)
  }
  hello({ ...row, uid: 7777 })
  t.notOk(cluster.host('h1').view.some(member => member.uid === 7777))
  t.ok(cluster.isConverged(), 'the running host is not affected')
  cluster.kill('h2')
  t.ok(cluster.until(() => cluster.stateOf('h1', 'h2') === 'down', 20_000))
  hello({ ...row, uid: 7777, route: 'other:6222' })
  t.notOk(
    cluster.host('h1').view.some(member => member.uid === 7777),
    'a host at another address is refused even while the named host is down'
  )
})
