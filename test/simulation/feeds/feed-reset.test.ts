import t from 'tap'
import { feedServerOf } from '../../../actors/feed/feed-protocol.ts'
import { listerOn, listPauseMs, type ResetLists, type ResetStepTaken } from '../../../actors/feed/list-protocol.ts'
import { ringKeeperOf, type RingKeeperReply } from '../../../actors/membership/ring-keeper-protocol.ts'
import type { Store } from '../../../api/client/store.ts'
import { refTo, threadAddressOf } from '../../../bus/bus.ts'
import { decodePosition, encodePosition, type FeedPosition } from '../../../model/feed-position.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { rejectsWith } from '../../patterns.ts'
import { FollowedCluster, startAsking, startPull } from './feed-rig.ts'
import { JobRig } from '../jobs/operated-jobs-rig.ts'

function inCluster(script: (world: ProgramWorld, store: Store) => Promise<void>): Promise<void> {
  const world = new ProgramWorld({ seed: 1, hosts: 3, threads: 2 }, 'b')
  for (const host of world.hosts) world.cluster.start(host)
  return world.run(
    world.pause(10_000).then(async () => {
      const { store } = new ClientProcess(world, 'app')
      await world.pause(1_000)
      await store.bucket('b').set('old', 1)
      await script(world, store)
    })
  )
}

/** Collects `gap`, and the keys since then. */
function consumer(world: ProgramWorld, store: Store, from: { group?: string; since?: string }) {
  const got = new Set<unknown>()
  const onGap = (): void => {
    got.clear()
    got.add('gap')
  }
  const feed = store.bucket('b').changes({ onGap, ...from })
  const consume = async (): Promise<void> => {
    for await (const { key } of feed) got.add(key)
  }
  world.spawn(consume())
  return { feed, got }
}

for (const wiped of [[], ['h3']])
  t.test(`reset: after a start from snapshots, ${wiped.length} refilled → running and stopped consumers get a gap`, t =>
    inCluster(async (world, store) => {
      const { cluster } = world
      const running = [{}, { group: 'running' }].map(from => consumer(world, store, from))
      const stopped = [{}, { group: 'stopped' }, { group: 'rewound' }].map(from => consumer(world, store, from))
      await world.pause(3_000)
      const snapshots = world.hosts.map(host => [host, cluster.backUp(host)] as const)
      await store.bucket('b').set('lost', 1)
      await world.pause(3_000)
      for (const { feed } of stopped) await feed.return()
      for (const host of world.hosts) cluster.kill(host, true)
      for (const [host, snapshot] of snapshots) cluster.restore(host, snapshot)
      for (const host of wiped) cluster.wipe(host)
      for (const host of world.hosts) cluster.start(host)
      await world.pause(60_000)
      await store.admin('group-reset', { bucket: 'b', group: 'rewound', to: 'first' })
      for (const { got } of running) got.clear()
      t.equal((await store.admin('feeds-reset')).hosts, 3)
      for (const host of world.hosts) cluster.kill(host, true)
      for (const host of world.hosts) cluster.start(host)
      await world.pause(15_000)
      const resumed = [{ since: stopped[0]!.feed.position }, { group: 'stopped' }, { group: 'rewound' }]
      const all = [...running, ...resumed.map(from => consumer(world, store, from))]
      await world.pause(20_000)
      for (const { got } of all) t.same([...got], ['gap', 'old'])
    })
  )

t.test('reset: a host has just died, or is down → it fails and names the host, and a feed goes on without a gap', t =>
  inCluster(async (world, store) => {
    const { got } = consumer(world, store, {})
    await world.pause(3_000)
    world.cluster.kill('h3', true)
    for (const message of [/no feed was reset, because h3.data-0 did not confirm/, /because h3 cannot be reached/]) {
      await rejectsWith(t, store.admin('feeds-reset'), { code: 'unavailable', message })
      await world.pause(20_000)
    }
    await store.bucket('b').set('new', 1)
    await world.pause(3_000)
    t.same([...got], ['new'])
  })
)

/** @returns whether all threads of the host have confirmed the step */
function take(rig: FollowedCluster, host: string, step: ResetLists['step']): boolean {
  const order = { kind: 'reset-lists', step, id: 'reset' }
  const replies = Array.from({ length: rig.cluster.threads }, (_, at) =>
    startAsking<ResetStepTaken>(rig.cluster, listerOn(threadAddressOf(host, `data-${at}`)), order)
  )
  rig.wait(200)
  return replies.every(([reply]) => typeof reply!.failure !== 'string')
}

t.test('reset: the hosts replace their lists seconds apart → a running feed still gets a gap', async t => {
  const rig = new FollowedCluster(2, 3)
  const hosts = ['h1', 'h2', 'h3']
  for (const host of hosts) take(rig, host, 'pause')
  for (const host of hosts) {
    t.ok(take(rig, host, 'replace'))
    rig.follow()
    rig.wait(1_500)
  }
  rig.follow()
  t.ok(rig.ledger.gaps > 0)
})

t.test('reset: the pause runs out → the thread serves again, and does not confirm the reset', async t => {
  const rig = new FollowedCluster(3, 1)
  take(rig, 'h1', 'pause')
  rig.set('k', '1')
  rig.wait(listPauseMs)
  t.same([take(rig, 'h1', 'replace'), rig.follow(), rig.ledger.gaps], [false, ['put k 1'], 0])
})

t.test('reset: a group of another datacenter stands at its first key → it gets a gap too', async t => {
  const rig = new JobRig(1, { hosts: 1, datacenters: 2 })
  const server = refTo(feedServerOf(threadAddressOf('h2', 'data-0')))
  const order = { kind: 'restore-group', bucket: 'b', group: 'far', prefix: '' }
  startAsking(rig.cluster, server, order)
  rig.wait(2_000)
  await rig.admin('h2', 'group-reset', { bucket: 'b', group: 'far', to: 'first' })
  await rig.admin('h1', 'feeds-reset', {})
  t.same(
    (await rig.admin('h2', 'groups', {})).groups.map(({ position }) => position),
    ['gap']
  )
})

t.test('restore: a position of another cluster → one gap and all keys, alone or in any group; of another bucket → refused', t =>
  inCluster(async (world, store) => {
    const { cluster } = world
    const keeper = ringKeeperOf(threadAddressOf('h1', 'system'))
    const described = startAsking<RingKeeperReply>(cluster, keeper, { kind: 'describe-cluster' })
    const { feed } = consumer(world, store, { group: 'existing' })
    await world.pause(5_000)
    await feed.return()
    const position = decodePosition(feed.position, `${described[0]!.cluster.id} b`) as FeedPosition
    for (const group of [undefined, 'unknown', 'existing']) {
      const got: string[] = []
      let [since, seen] = [encodePosition(position, 'lost b'), 7]
      for (let turn = 0; turn < 6; turn++) {
        const share = group === undefined ? undefined : { group, member: 'm', seen }
        const replies = startPull(cluster, 'h1', { since, waitMs: 500, share })
        await world.until(() => replies.length > 0, 20_000, 50)
        const pulled = replies[0]!
        if (pulled.gap !== undefined) got.push('gap')
        got.push(...pulled.changes.map(({ key }) => key))
        since = pulled.position
        seen = pulled.number ?? 0
      }
      t.strictSame(got, ['gap', 'b\0old'], group ?? 'alone')
    }
    await rejectsWith(t, store.bucket('other').changes({ since: feed.position }).ready(), { code: 'bad_request' })
  })
)
