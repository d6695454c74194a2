// test: slow
import t from 'tap'
import { workWanted } from '../../../actors/repair/work/work-wanted.ts'
import { versionWithRange, wireOfScalerByName } from '../../../model/wire-version.ts'
import { ringOfHosts, withHostChanges } from '../../actors/host-views.ts'
import type { BucketReply, GossipMessage } from '../../../actors/membership/gossip-protocol.ts'
import { refTo, addressOf, type Ref, threadAddressOf } from '../../../bus/bus.ts'
import { planIn } from '../../../model/moves/plan.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { fits } from '../../patterns.ts'
import { AutoscalerRig, settings } from './autoscaler-rig.ts'
import { rootTree } from '../repair/root-tree.ts'

t.test('autoscaler: load rises, then falls → two hosts are requested at once, then leave one at a time down to N', async t => {
  const rig = new AutoscalerRig(1, 3)
  rig.cluster.clock.advance(40_000)
  t.same(rig.orders, [], 'three idle hosts stay')
  rig.load = 2.8
  t.ok(
    rig.until(() => rig.up === 5, 300),
    `${rig.up} hosts are up`
  )
  rig.cluster.clock.advance(60_000)
  t.equal(rig.up, 5, 'and stay up')
  rig.load = 9
  rig.cluster.clock.advance(60_000)
  t.equal(rig.up, 5, 'hostsMax is reached')
  rig.load = 0.5
  t.ok(
    rig.until(() => rig.up === 3, 900),
    `${rig.up} hosts are left`
  )
  rig.cluster.clock.advance(120_000)
  t.equal(rig.up, 3)
  t.same(
    rig.cluster.machines.filter(({ hasLeft }) => hasLeft).map(({ name }) => name),
    ['h4', 'h5'],
    'the last to join leave first'
  )
  t.same(
    rig.orders.map(({ order }) => [order.hosts, order.left]),
    [
      [5, ''],
      [4, 'h5'],
      [3, 'h4']
    ]
  )
  t.same(rig.cluster.crashes, [])
})

t.test('autoscaler: two requested hosts start some checks apart, and wait → one plan lets both join', async t => {
  const rig = new AutoscalerRig(5, 3)
  rig.doNewcomersWait = true
  rig.load = 2.8
  const members = () => rig.cluster.machine('h1').saved?.members ?? []
  rig.cluster.simulation.runUntil(() => planIn(members()) !== undefined, 60_000, 20)
  fits(t, planIn(members())?.plan, { by: 'autoscaler', changes: [{ kind: 'join' }, { kind: 'join' }] })
  t.ok(rig.until(() => members().filter(({ state }) => state === 'up').length === 5, 60))
  t.equal(rig.orders.length, 1)
})

t.test('autoscaler: its host is killed → another host takes over, and acts only once all hosts are up', async t => {
  const rig = new AutoscalerRig(2, 4)
  rig.load = 1.9
  rig.cluster.clock.advance(30_000)
  rig.load = 3.5
  t.ok(rig.until(() => rig.orders.length > 0, 60))
  const leader = rig.orders[0]!.by
  t.ok(rig.until(() => rig.up === 5 && rig.cluster.machines.every(({ isRunning }) => isRunning), 200))
  rig.load = 0.5
  rig.cluster.kill(leader, false)
  const orders = rig.orders.length
  rig.cluster.clock.advance(120_000)
  t.equal(rig.orders.length, orders, 'no orders while a host is down')
  rig.load = 1.9
  rig.start(leader)
  rig.cluster.clock.advance(60_000)
  rig.load = 0.3
  t.ok(
    rig.until(() => rig.up === 3, 900),
    `${rig.up} hosts are left`
  )
  t.same(rig.cluster.crashes, [])
})

t.test('autoscaler: requested hosts never start → at most one request per waitMs', async t => {
  const rig = new AutoscalerRig(3, 3)
  rig.isOutOfMachines = true
  rig.load = 3
  rig.cluster.clock.advance(200_000)
  const times = rig.orders.map(({ atMs }) => atMs)
  t.ok(times.length >= 2 && times.length <= 4, `${times.length} orders`)
  t.ok(times.every((atMs, at) => at === 0 || atMs - times[at - 1]! >= settings.waitMs))
})

t.test('autoscaler: a bucket with n=4, no load → four hosts stay', async t => {
  const rig = new AutoscalerRig(4, 4)
  rig.load = 1.9
  rig.cluster.clock.advance(20_000)
  const client = rig.cluster.client('asker', undefined)
  client.start(rootTree({ type: 'actor', name: 'asker', behaviour: bucketSetter }))
  rig.cluster.clock.advance(5_000)
  rig.load = 0
  rig.cluster.clock.advance(180_000)
  t.equal(rig.up, 4)
  t.same(rig.orders, [])
})

const bucketSetter: Behaviour<undefined, BucketReply> = {
  kind: 'bucket-setter',
  start(_, context) {
    const to: Ref<GossipMessage> = refTo(addressOf(threadAddressOf('h1', 'system'), 'gossip-agent'))
    context.send(to, { kind: 'set-bucket', bucket: 'wide', properties: { n: 4 }, replyTo: context.replyRef<BucketReply>(0) })
    return undefined
  },
  receive() {}
}

t.test('autoscaler: the host that is let go has the lowest uid, and leaves at once → its machine is still removed', async t => {
  const rig = new AutoscalerRig(8, 3)
  rig.cluster.clock.advance(5_000)
  rig.start(Object.assign(rig.cluster.add(), { uid: 1 }).name)
  rig.load = 0.4
  t.ok(rig.until(() => rig.cluster.machine('h4').hasLeft, 120))
  rig.cluster.clock.advance(10_000)
  t.strictSame(
    rig.orders.map(({ by, order }) => [by, order.left]),
    [['h1', 'h4']]
  )
})

t.test('autoscaler: the lowest name and the lowest uid differ → it runs at the name, or beside 0.4.0 at the uid', async t => {
  const placesWith = (most: number): string[] => {
    const version = versionWithRange('0', { least: 3, most })
    const view = withHostChanges(ringOfHosts(['h10', 'h9', 'h11']), { h11: { version } })
    return view.hosts.filter(host => workWanted(view, host, new Set(['scale']), 3, []).length > 0).map(({ name }) => name)
  }
  t.strictSame([placesWith(wireOfScalerByName), placesWith(17)], [['h9'], ['h10']])
})
