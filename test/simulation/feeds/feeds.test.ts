// test: slow, seconds 240
import t from 'tap'
import type { ChangesPulled } from '../../../actors/feed/feed-protocol.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { runScenario } from '../../../simulation/run.ts'
import { drawScenario } from '../../../simulation/scenario.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits, throwsWith } from '../../patterns.ts'
import { pull, shown, startPull } from './feed-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

/** Further seeds are among those of `test/simulation/seeds.test.ts`. */
const seeds = Number(process.env['CARILLON_FEED_SEEDS'] ?? 1)

for (let seed = 1; seed <= seeds; seed++) {
  t.test(
    `feeds, seed ${seed}: kills, partitions and frozen hosts → consumers end with the latest state of each key, in order`,
    async t => {
      const workloads = ['set', 'register', 'recreate'] as const
      const drawn = drawScenario({ seed, hosts: 4, minutes: 0.2, clients: 3, faults: ['kill', 'partition', 'pause'], workloads })
      const { violations, healedMs } = runScenario({ ...drawn, hasFeeds: true })
      t.same(violations, [])
      t.ok(Number.isFinite(healedMs))
    }
  )
}

t.test('feeds: a position, then changes while no host of the feed is there → a resuming consumer gets them', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 3, partitions: 8 })
  const key = (name: string) => keyOfText('b', name)
  client.put('h1', key('before'), 'x')
  const { position } = pull(cluster, 'h1', '')
  client.put('h1', key('a'), '1')
  client.put('h2', key('b'), '2')
  cluster.kill('h1', false)
  const next = pullAll(cluster, 'h2', position, 2)
  t.same(shown(next), ['put a 1', 'put b 2'])
  const again = pullAll(cluster, 'h3', position, 2)
  t.same(again.map(({ op, key }) => `${op} ${key.slice(2)}`).sort(), ['put a', 'put b'])
})

t.test('feeds: the bucket allows one watcher → a second is refused while the first is there, which may go on', async t => {
  const { cluster } = servingCluster({ seed: 3, hosts: 1, partitions: 8, defaults: { watchers: 1 } })
  const first = pull(cluster, 'h1', '', 100)
  throwsWith(t, () => pull(cluster, 'h1', '', 100), { message: /rate_limited.*bucket b is limited to 1 open feed at this host/ })
  const next = pull(cluster, 'h1', first.position, 100)
  cluster.clock.run(cluster.clock.now() + 6_000)
  t.ok(pull(cluster, 'h1', '', 100).position)
  t.ok(pull(cluster, 'h1', next.position, 100).position, 'it was away, and continues')
})

t.test('feeds: a thread has as many as it may, and their consumers have gone → they make room for new ones', async t => {
  const { cluster } = servingCluster({ seed: 4, hosts: 1, partitions: 8 })
  const first = pull(cluster, 'h1', '', 100)
  for (let feed = 1; feed < limits.feedsMax; feed++) pull(cluster, 'h1', '', 100)
  throwsWith(t, () => pull(cluster, 'h1', '', 100), { message: /overloaded.*256 change feeds are open on this thread/ })
  cluster.clock.run(cluster.clock.now() + 6_000)
  t.ok(pull(cluster, 'h1', '', 100).position)
  t.equal(pull(cluster, 'h1', first.position, 100).gap, undefined, 'one that made room continues')
})

t.test(
  'feeds: a thread stops while a consumer and a member of a group wait → both are told at once to go on at another host',
  async t => {
    const { cluster } = servingCluster({ seed: 5, hosts: 1, partitions: 8 })
    const { position } = pull(cluster, 'h1', '', 100)
    const share = { group: 'g', member: 'm', seen: 0 }
    const begun = startPull(cluster, 'h1', { since: '', waitMs: 100, share })
    t.ok(cluster.simulation.runUntil(() => begun.length > 0, 20_000, 10))
    const waiting = [
      startPull(cluster, 'h1', { since: position, waitMs: 5_000 }),
      startPull(cluster, 'h1', { since: '', waitMs: 5_000, share: { ...share, seen: begun[0]!.number ?? 0 } })
    ]
    cluster.clock.advance(200)
    t.same(waiting, [[], []])
    void cluster.host('h1').threads.get('data-0')!.system.stop()
    cluster.clock.advance(500)
    for (const replies of waiting) fits(t, replies[0], { kind: 'refused', fault: { code: 'unavailable', detail: /is stopping/ } })
  }
)

t.test('feeds: the only member of a group is busy for a minute → it goes on, unless a new one names a position', async t => {
  const { cluster, client } = servingCluster({ seed: 6, hosts: 1, partitions: 8, defaults: { watchers: 1 } })
  const ask = (member: string, since: string, seen = 0): ChangesPulled => {
    const replies = startPull(cluster, 'h1', { since, waitMs: 1_000, share: { group: 'g', member, seen } })
    cluster.simulation.runUntil(() => replies.length > 0, 20_000, 10)
    return replies[0]!
  }
  const busyWith = (name: string, { position, number }: ChangesPulled): ChangesPulled => {
    client.put('h1', keyOfText('b', name), '1')
    const pulled = ask('slow', position, number)
    t.same(shown(pulled.changes), [`put ${name} 1`])
    cluster.clock.advance(60_000)
    return pulled
  }
  const begun = ask('slow', '')
  busyWith('second', busyWith('first', begun))
  const { position, number } = ask('new', begun.position)
  t.same(shown(ask('new', position, number).changes).sort(), ['put first 1', 'put second 1'], 'the group starts over')
  cluster.clock.advance(60_000)
  fits(t, pull(cluster, 'h1', '', 100), { kind: 'changes-pulled' }, 'a group that waits for its members is no watcher')
})

t.test('feeds: values expire and are erased → each expiry is reported once, also that of a sibling, and no erasure', async t => {
  const { cluster, client } = servingCluster({ seed: 7, hosts: 3, partitions: 8 })
  client.setBucket('locks', { type: 'consistent' })
  for (const bucket of ['b', 'locks']) {
    const reported: string[] = []
    let { position } = pull(cluster, 'h1', '', 0, bucket)
    const first = position
    const follow = (forMs: number): void => {
      for (const untilMs = cluster.clock.now() + forMs; cluster.clock.now() < untilMs; ) {
        const pulled = pull(cluster, 'h1', position, 500, bucket)
        reported.push(...pulled.changes.map(change => `${shown([change])[0]}${change.isRepeated ? ' again' : ''}`))
        ;({ position } = pulled)
      }
    }
    const put = (name: string, value: string, ttlSeconds: number): void => {
      client.put('h2', keyOfText(bucket, name), value, undefined, { level: 'all' }, { ttlSeconds })
      follow(300)
    }
    put('banner', 'usual', 0)
    put('banner', 'sale', 3)
    put('session', 'alice', 12)
    follow(60_000)
    const ofBanner = bucket === 'b' ? ['put banner usual,sale', 'put banner usual'] : ['put banner sale', 'expire banner']
    const expected = ['put banner usual', ofBanner[0], 'put session alice', ofBanner[1], 'expire session']
    t.same(reported, expected)
    const late = pullAll(cluster, 'h3', first, 2, bucket).filter(({ key }) => key.endsWith('session'))
    t.same(
      late.map(({ op, siblings }) => [op, siblings.length]),
      [['expire', 0]],
      'a consumer that resumes after the purge'
    )
  }
})

function pullAll(
  cluster: SimulatedCluster,
  host: string,
  since: string,
  count: number,
  bucket = 'b'
): ChangesPulled['changes'][number][] {
  const changes: ChangesPulled['changes'][number][] = []
  for (let [position, pulls] = [since, 0]; changes.length < count && pulls < 10; pulls++) {
    const pulled = pull(cluster, host, position, 5_000, bucket)
    changes.push(...pulled.changes)
    ;({ position } = pulled)
  }
  return changes
}
