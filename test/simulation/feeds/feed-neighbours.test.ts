import t from 'tap'
import { type ChangesPulled, feedServerOf, wholeReply } from '../../../actors/feed/feed-protocol.ts'
import { listerOn } from '../../../actors/feed/list-protocol.ts'
import { headKeyOf } from '../../../actors/vnode/changes/list-keys.ts'
import { addressOf, type Message, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { treeOf } from '../../../simulation/clients/client-crew.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { BusyCluster, servedOf } from '../load/busy-cluster.ts'
import { FollowedCluster, pull, shown, startPull } from './feed-rig.ts'
import { JobRig } from '../jobs/operated-jobs-rig.ts'

/** Has the first thread of h1 follow new buckets, each as soon as the last has begun. */
function followRooms(cluster: SimulatedCluster, count: number): void {
  const lister = listerOn(threadAddressOf('h1', 'data-0')) as Ref<Message>
  let left = count
  const behaviour: Behaviour<void, Message> = {
    kind: 'rooms',
    start: (_, context) => void context.after(0, { kind: 'begin' }),
    receive(_, _reply, context) {
      const request = { kind: 'list-notes', prefix: `room${left}\0`, rememberedMs: 0, waitMs: 0, replyTo: context.replyRef(1) }
      if (left-- > 0) context.send(lister, request)
    }
  }
  cluster.simulation.host('rooms').thread('client', { tree: treeOf(behaviour, undefined) })
  if (!cluster.simulation.runUntil(() => left < 0, 120_000, 100)) throw new Error(`${left} buckets are not followed`)
}

t.test('feeds: a consumer catches up in a bucket with rate=2 → it is not held up, and clients have all of the rate', async t => {
  const rig = new FollowedCluster(1, 3)
  rig.wait(limits.feedIdleMsMax + 1_000)
  for (let at = 0; at < 100; at++) rig.set(`k${at}`, '1')
  rig.client.setBucket('b', { rate: 2 })
  rig.wait(5_000)
  const startedMs = rig.cluster.clock.now()
  for (let count = 0; count < 100; ) count += rig.follow(1).length
  t.ok(rig.cluster.clock.now() - startedMs < 1_000)
  const kinds = [1, 2, 3].map(() => rig.client.get('h1', keyOfText('b', 'k0'))?.kind)
  t.same([kinds[0], kinds[2]], ['got', 'refused'])
})

t.test(
  'feeds: a bucket with expiring values is newly followed → they expire in its feed, as do those of an older feed',
  async t => {
    const rig = new FollowedCluster(2, 1)
    rig.client.put('h1', keyOfText('later', 'old'), '1', undefined, {}, { ttlSeconds: 10 })
    rig.set('k', '1', 10)
    rig.follow()
    const { position } = pull(rig.cluster, 'h1', '', 5_000, 'later')
    rig.wait(9_000)
    t.same([shown(pull(rig.cluster, 'h1', position, 500, 'later').changes), rig.follow(1)], [['expire old'], ['expire k']])
  }
)

t.test('feeds: two buckets too many are followed → a dropped one and the idlest without a group lose their lists', async t => {
  const rig = await new JobRig(3, { hosts: 1 }).setUp()
  const share = { group: 'g', member: 'm', seen: 0 }
  for (const each of [share, { ...share, leavesAfter: wholeReply }]) {
    startPull(rig.cluster, 'h1', { bucket: 'grouped', since: '', waitMs: 100, share: each })
    rig.wait(1_000)
  }
  for (const bucket of ['idlest', 'idle', 'dropped']) {
    rig.wait(limits.feedIdleMsMax + 5_000)
    pull(rig.cluster, 'h1', '', 5_000, bucket)
  }
  await rig.during(rig.store.bucket('dropped').set('k', 1))
  await rig.during(rig.store.dropBucket('dropped'))
  rig.wait(limits.feedIdleMsMax + 5_000)
  followRooms(rig.cluster, limits.listsMax - 2)
  rig.wait(2_000)
  const stored = new Set(rig.cluster.machine('h1').disk.pairs(0)!.keys())
  t.same(
    ['grouped', 'idlest', 'idle', 'dropped'].filter(bucket => stored.has(headKeyOf(bucket))),
    ['grouped', 'idle']
  )
})

t.test('feeds: further buckets are followed → the expiring values of an older feed are not scanned again', async t => {
  const rig = new FollowedCluster(4, 1, each => {
    for (let at = 0; at < 40; at++) each.set(`k${at}`, '1', 86_400)
  })
  const { metrics } = rig.cluster.simulation.host('h1').threads.get('data-0')!
  const scannedSeconds = () =>
    metrics
      .snapshot()
      .find(({ name }) => name === 'background_seconds_total')!
      .series.find(({ labels }) => labels['work'] === 'expiry')!.value
  rig.wait(30_000)
  const before = scannedSeconds()
  followRooms(rig.cluster, 5)
  rig.wait(2_000)
  t.equal(scannedSeconds(), before)
})

t.test('feeds: a consumer returns while writes saturate the hosts → it gets more changes than are written', async t => {
  const cluster = new BusyCluster(3)
  const { system } = cluster.hosts[0]!
  const server = refTo<Message>(feedServerOf(system.thread))
  const consumer = { since: '', changes: 0, isAway: true }
  const behaviour: Behaviour<void, ChangesPulled | { kind: 'begin' }> = {
    kind: 'consumer',
    start() {},
    receive(_, message, context) {
      if (message.kind === 'changes-pulled') {
        consumer.since = message.position
        consumer.changes += message.changes.length
      }
      const ends = message.kind !== 'begin' && consumer.isAway
      const request = { kind: 'pull-changes', bucket: 'b', prefix: '', since: consumer.since, waitMs: 100, ends }
      context.send(server, { ...request, replyTo: ends ? refTo(addressOf(system.thread, 'nobody')) : context.replyRef(1) })
    }
  }
  const ref = system.startChild('services', { type: 'actor', name: 'consumer', behaviour }) as Ref<Message>
  system.signal(ref, { kind: 'begin' })
  cluster.run(10)
  // These hosts have no ring keeper that would answer the server.
  system.signal(server, { ...cluster.news, kind: 'cluster', cluster: { id: 'c' } } as Message)
  cluster.run(100)
  cluster.offer(cluster.capacity / 2, 1_000, ['create'])
  consumer.isAway = false
  system.signal(ref, { kind: 'begin' })
  const written = servedOf(cluster.offer(cluster.capacity / 2, 1_000, ['create']))
  t.ok(written > 0 && consumer.changes > written, `${consumer.changes} changes, ${written} writes`)
})
